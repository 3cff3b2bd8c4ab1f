package holdfast

import (
	"fmt"
	"runtime"
)

// areMarksReliable is false if this toolchain breaks what marks assume about return addresses, for example by merging
// the cases of spell. Owners then use goroutine IDs.
var areMarksReliable = verifyMarks(spell)

// verifyMarks spells every digit, and checks the owner before, during and after a panic.
func verifyMarks(spell func(uint32, func())) bool {
	const mark = 0o1_0123_4567
	var owner goroutineOwner
	owner.mark.Store(mark)
	passed := 0
	expect := func(isOwner, isPanicking bool) {
		if caller, ok := owner.check(); ok == isOwner && caller.isPanicking == isPanicking {
			passed++
		}
	}
	expect(false, false)
	spell(mark, func() {
		expect(true, false)
		duringPanic(func() { expect(true, true) })
		expect(true, false)
	})
	return passed == 4
}

func duringPanic(fn func()) {
	defer func() {
		fn()
		_ = recover()
	}()
	panic("holdfast: this panic only tests the goroutine check")
}

// panicFunction is the runtime's function that a panic statement calls. Its name is not part of Go's API.
var panicFunction = func() (name string) {
	var stack []uintptr
	var panicking string
	func() {
		defer func() {
			stack = callers(make([]uintptr, stackDepth), 0)
			_ = recover()
		}()
		panicking = framesOf(callers(make([]uintptr, stackDepth), 0))[0].Function
		panic("holdfast: this panic only tests the goroutine check")
	}()
	for _, frame := range framesOf(stack) {
		if frame.Function == panicking {
			break
		}
		name = frame.Function
	}
	return name
}()

// goroutineID reads the first line of a stack trace, such as "goroutine 7 [running]:". If that format ever changes, all
// goroutines have the ID -1, so misuse goes undetected but correct handlers still run.
func goroutineID() int64 {
	var buf [64]byte
	id := int64(-1)
	_, _ = fmt.Sscanf(string(buf[:runtime.Stack(buf[:], false)]), "goroutine %d", &id)
	return id
}

// checkByID is check without any comparison of return addresses.
func (o *goroutineOwner) checkByID() (caller callerInfo, ok bool) {
	if o.id.Load() != goroutineID() {
		return caller, false
	}
	for _, frame := range framesOf(callers(make([]uintptr, stackDepth), 3)) {
		caller = caller.calledBy(describeFrame(frame))
	}
	return caller, true
}

func framesOf(stack []uintptr) (all []runtime.Frame) {
	for frames := runtime.CallersFrames(stack); ; {
		frame, hasMore := frames.Next()
		if all = append(all, frame); !hasMore {
			return all
		}
	}
}
