package holdfast

import (
	"cmp"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// A goroutineOwner recognizes the goroutine that runs a handler.
//
// Go has no goroutine IDs, and parsing one out of runtime.Stack takes a global lock and formats every frame. The
// outermost frames of a goroutine never change, however, and runtime.Callers reads them cheaply. A handler
// therefore runs below a few frames that spell a number which no other running handler has.
type goroutineOwner struct {
	base []uintptr // the outermost frames; written once, before the handler can share its context
}

// stackMarks hands out the smallest numbers that it can, because each base-4 digit costs one frame.
var stackMarks struct {
	sync.Mutex
	free  []uint32
	count uint32
}

// run calls fn, and makes the current goroutine the owner until fn ends. It calls released before another
// goroutine can get the same frames.
func (o *goroutineOwner) run(fn, released func()) {
	stackMarks.Lock()
	mark := stackMarks.count
	if n := len(stackMarks.free); n > 0 {
		mark, stackMarks.free = stackMarks.free[n-1], stackMarks.free[:n-1]
	} else {
		stackMarks.count++
	}
	stackMarks.Unlock()
	defer func() {
		released()
		stackMarks.Lock()
		defer stackMarks.Unlock()
		if stackMarks.free = append(stackMarks.free, mark); len(stackMarks.free) == int(stackMarks.count) {
			stackMarks.free, stackMarks.count = stackMarks.free[:0], 0
		}
	}()
	o.spell(mark, fn)
}

// spell adds one frame for each digit of mark. The cases differ in their return addresses.
//
//go:noinline
func (o *goroutineOwner) spell(mark uint32, fn func()) {
	switch {
	case mark == 0:
		o.call(fn)
	case mark%4 == 0:
		o.spell(mark/4, fn)
	case mark%4 == 1:
		o.spell(mark/4, fn)
	case mark%4 == 2:
		o.spell(mark/4, fn)
	default:
		o.spell(mark/4, fn)
	}
}

// call records the frames below it. The innermost one ends the number, so no base is a suffix of another.
//
//go:noinline
func (o *goroutineOwner) call(fn func()) {
	var buf [stackDepth]uintptr
	o.base = slices.Clone(callers(buf[:], 1))
	fn()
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

// check reports whether the owner is the caller and, if so, describes the call.
func (o *goroutineOwner) check() (caller callerInfo, ok bool) {
	var buf [stackDepth]uintptr
	stack := callers(buf[:], 2)
	inner := len(stack) - len(o.base)
	if inner < 0 || !slices.Equal(stack[inner:], o.base) {
		return caller, false
	}
	for _, pc := range stack[:inner] {
		frame := callerAt(pc)
		caller = callerInfo{cmp.Or(caller.site, frame.site), caller.isPanicking || frame.isPanicking}
	}
	return caller, true
}

// callerInfos caches the description of each return address, so the size of the program bounds it.
var callerInfos sync.Map

var packageDir = func() string {
	_, file, _, _ := runtime.Caller(0)
	return path.Dir(file)
}()

// callerAt describes one frame. A frame of this package, hfsql or the runtime has no site.
func callerAt(pc uintptr) (info callerInfo) {
	if cached, ok := callerInfos.Load(pc); ok {
		return cached.(callerInfo)
	}
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	if strings.HasPrefix(frame.Function, "runtime.") {
		info.isPanicking = frame.Function == "runtime.gopanic" || frame.Function == "runtime.Goexit"
	} else if dir := path.Dir(frame.File); dir != packageDir && dir != packageDir+"/hfsql" || strings.HasSuffix(frame.File, "_test.go") {
		info.site = path.Base(frame.File) + ":" + strconv.Itoa(frame.Line)
	}
	callerInfos.Store(pc, info)
	return info
}
