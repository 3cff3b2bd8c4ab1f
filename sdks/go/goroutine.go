package holdfast

import (
	"cmp"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// A goroutineOwner recognizes the goroutine that runs a handler.
//
// Go has no goroutine IDs, and parsing one out of runtime.Stack takes a global lock and formats every frame.
// runtime.Callers is cheaper, so a handler runs below a few frames that spell its mark: a number that no other
// running handler has. Every frame between the mark and a check adds to the cost of that check.
type goroutineOwner struct {
	mark  atomic.Uint32 // 0 while there is no owner
	depth atomic.Int32  // the most frames that a check has needed to read the mark

	usesID bool         // see areMarksReliable
	id     atomic.Int64 // replaces mark if usesID is set
}

// stackMarks hands out the smallest numbers that it can, because each digit costs one frame.
var stackMarks struct {
	sync.Mutex
	free  []uint32
	count uint32
}

// run calls fn, and makes the current goroutine the owner until fn ends.
func (o *goroutineOwner) run(fn func()) {
	if o.usesID {
		o.id.Store(goroutineID())
		defer o.id.Store(0)
		fn()
		return
	}
	defer o.release()
	spell(o.acquire(), fn)
}

func (o *goroutineOwner) acquire() (mark uint32) {
	stackMarks.Lock()
	defer stackMarks.Unlock()
	if n := len(stackMarks.free); n > 0 {
		mark, stackMarks.free = stackMarks.free[n-1], stackMarks.free[:n-1]
	} else {
		stackMarks.count++
		mark = stackMarks.count
	}
	o.mark.Store(mark)
	return mark
}

// release clears the mark before another goroutine can acquire it.
func (o *goroutineOwner) release() {
	stackMarks.Lock()
	defer stackMarks.Unlock()
	if stackMarks.free = append(stackMarks.free, o.mark.Swap(0)); len(stackMarks.free) == int(stackMarks.count) {
		stackMarks.free, stackMarks.count = stackMarks.free[:0], 0
	}
}

const markBase = 8

// spell adds one frame for each digit of mark, and one that calls fn. The cases differ in their return addresses.
//
//go:noinline
func spell(mark uint32, fn func()) {
	switch rest, digit := mark/markBase, mark%markBase; {
	case mark == 0:
		fn()
	case digit == 0:
		spell(rest, fn)
	case digit == 1:
		spell(rest, fn)
	case digit == 2:
		spell(rest, fn)
	case digit == 3:
		spell(rest, fn)
	case digit == 4:
		spell(rest, fn)
	case digit == 5:
		spell(rest, fn)
	case digit == 6:
		spell(rest, fn)
	default:
		spell(rest, fn)
	}
}

// markPC and digitPCs are the return addresses in spell: of the call of fn, and of each digit's case.
var markPC, digitPCs = func() (mark uintptr, digits [markBase]uintptr) {
	for digit := range digits {
		var stack [3]uintptr // the call of fn, a leading 1, and the digit
		spell(uint32(markBase+digit), func() { runtime.Callers(2, stack[:]) })
		mark, digits[digit] = stack[0], stack[2]
	}
	return mark, digits
}()

// readMark returns the mark that stack[start:end] spells, or 0 if the stack has no complete mark. Only the frame
// after the digits shows that a mark is complete, so the range includes it.
func readMark(stack []uintptr) (mark uint32, start, end int) {
	if start = slices.Index(stack, markPC); start >= 0 {
		for i := start + 1; i < len(stack); i++ {
			digit := slices.Index(digitPCs[:], stack[i])
			if digit < 0 {
				return mark, start, i + 1
			}
			mark = mark*markBase + uint32(digit)
		}
	}
	return 0, 0, 0
}

const stackDepth = 48

// callers returns the whole stack of its caller, without the innermost skip frames.
func callers(buf []uintptr, skip int) []uintptr {
	for {
		if n := runtime.Callers(skip+2, buf); n < len(buf) {
			return buf[:n]
		}
		buf = make([]uintptr, 4*len(buf))
	}
}

// A callerInfo describes a frame, or the frames between a handler's start and a durable operation.
type callerInfo struct {
	site        string // where the application called this package, such as "deploy.go:14"
	isPanicking bool   // a panic or runtime.Goexit is running the deferred functions
}

func (c callerInfo) calledBy(outer callerInfo) callerInfo {
	return callerInfo{cmp.Or(c.site, outer.site), c.isPanicking || outer.isPanicking}
}

// check reports whether the owner is the caller and, if so, describes the call.
func (o *goroutineOwner) check() (caller callerInfo, ok bool) {
	if o.usesID {
		return o.checkByID()
	}
	var buf [stackDepth]uintptr
	var stack []uintptr
	depth := int(o.depth.Load())
	if depth <= len(buf) {
		stack = buf[:runtime.Callers(3, buf[:depth])]
	}
	mark, start, end := readMark(stack)
	if mark == 0 {
		stack = callers(buf[:], 2)
		mark, start, end = readMark(stack)
	}
	if mark == 0 || mark != o.mark.Load() {
		return caller, false
	}
	if end > depth {
		o.depth.Store(int32(end))
	}
	for _, pc := range stack[:start] {
		caller = caller.calledBy(callerAt(pc))
	}
	return caller, true
}

// callerInfos caches the description of each return address, so the size of the program bounds it.
var callerInfos sync.Map

var packageDir = func() string {
	_, file, _, _ := runtime.Caller(0)
	return path.Dir(file)
}()

func callerAt(pc uintptr) callerInfo {
	if cached, ok := callerInfos.Load(pc); ok {
		return cached.(callerInfo)
	}
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	info := describeFrame(frame)
	callerInfos.Store(pc, info)
	return info
}

// describeFrame gives no site to a frame of this package, hfsql or the runtime.
func describeFrame(frame runtime.Frame) (info callerInfo) {
	if strings.HasPrefix(frame.Function, "runtime.") {
		info.isPanicking = frame.Function == panicFunction || frame.Function == "runtime.Goexit"
	} else if dir := path.Dir(frame.File); dir != packageDir && dir != packageDir+"/hfsql" || strings.HasSuffix(frame.File, "_test.go") {
		info.site = path.Base(frame.File) + ":" + strconv.Itoa(frame.Line)
	}
	return info
}
