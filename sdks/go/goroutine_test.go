package holdfast

import (
	"fmt"
	"iter"
	"runtime"
	"sync"
	"testing"
)

func TestOwnerWithBothMethods(t *testing.T) {
	for name, test := range map[string]func(*testing.T, bool){
		"other goroutines": testEachOwnerRecognizesOnlyItsGoroutine,
		"former owner":     testOwnerRejectsAReusedMark,
		"iterators":        testOwnerFollowsIterators,
		"panics":           testOwnerDetectsAPanic,
		"call site":        testOwnerNamesTheCallSite,
	} {
		t.Run(name+" with marks", func(t *testing.T) { test(t, false) })
		t.Run(name+" with IDs", func(t *testing.T) { test(t, true) })
	}
}

func testEachOwnerRecognizesOnlyItsGoroutine(t *testing.T, usesID bool) {
	owners := make([]goroutineOwner, 70) // enough for marks of three digits
	var started, checked sync.WaitGroup
	started.Add(len(owners))
	checked.Add(len(owners))
	for i := range owners {
		owners[i].usesID = usesID
		go owners[i].run(func() {
			started.Done()
			started.Wait()
			for j := range owners {
				atDepth(2*i, func() {
					if _, ok := owners[j].check(); ok != (i == j) {
						t.Errorf("owner %d accepts goroutine %d: %v", j, i, ok)
					}
				})
			}
			checked.Done()
			checked.Wait()
		})
	}
	checked.Wait()
}

func testOwnerRejectsAReusedMark(t *testing.T, usesID bool) {
	former, current := goroutineOwner{usesID: usesID}, goroutineOwner{usesID: usesID}
	former.run(func() {})
	if _, ok := former.check(); ok {
		t.Error("a goroutine without a mark was accepted")
	}
	current.run(func() {
		if _, ok := former.check(); ok {
			t.Error("the next goroutine with the mark was accepted")
		}
	})
}

// A check reads only as many frames as earlier ones needed, which can end within a mark.
func TestOwnerReadsTheWholeMarkAtEveryDepth(t *testing.T) {
	var owner, prefix goroutineOwner
	owner.mark.Store(0o1234)
	prefix.mark.Store(0o12)
	spell(0o1234, func() {
		for depth := range 2 * stackDepth {
			prefix.depth.Store(stackDepth / 2)
			atDepth(depth, func() {
				_, isOwner := owner.check()
				if _, isPrefix := prefix.check(); !isOwner || isPrefix {
					t.Errorf("at depth %d: the mark matches: %v, its prefix matches: %v", depth, isOwner, isPrefix)
				}
			})
		}
	})
}

//go:noinline
func atDepth(depth int, fn func()) {
	if depth == 0 {
		fn()
	} else {
		atDepth(depth-1, fn)
	}
}

func BenchmarkGoroutineCheck(b *testing.B) {
	var owner goroutineOwner
	measure := func(name string, check func()) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			owner.run(func() {
				atDepth(6, func() {
					for b.Loop() {
						check()
					}
				})
			})
		})
	}
	measure("marks", func() { owner.check() })
	buf := make([]byte, 64)
	measure("runtime.Stack", func() { runtime.Stack(buf, false) })
}

func testOwnerFollowsIterators(t *testing.T, usesID bool) {
	owner := goroutineOwner{usesID: usesID}
	isOwner := func() bool { _, ok := owner.check(); return ok }
	checks := func(yield func(bool) bool) { yield(isOwner()) }
	owner.run(func() {
		for inIterator := range checks {
			if caller, ok := owner.check(); !ok || !inIterator || caller.isPanicking {
				t.Errorf("in a range loop: iterator %v, body %v, %+v", inIterator, ok, caller)
			}
		}
		next, stop := iter.Pull(checks)
		defer stop()
		if ok, _ := next(); ok {
			t.Error("the goroutine of iter.Pull was accepted")
		}
	})
}

func testOwnerDetectsAPanic(t *testing.T, usesID bool) {
	var missing *callerInfo
	for name, fail := range map[string]func(){
		"panic": func() { panic("boom") }, "nil pointer": func() { missing.site = "" }, "Goexit": runtime.Goexit,
	} {
		owner := goroutineOwner{usesID: usesID}
		var during, after callerInfo
		check := func(caller *callerInfo) { *caller, _ = owner.check() }
		done := make(chan struct{})
		go owner.run(func() {
			defer close(done)
			defer check(&after)
			defer func() { _ = recover() }()
			defer check(&during)
			fail()
		})
		if <-done; !during.isPanicking || after.isPanicking != (name == "Goexit") {
			t.Errorf("during %s: %+v, after recover: %+v", name, during, after)
		}
	}
}

func testOwnerNamesTheCallSite(t *testing.T, usesID bool) {
	owner := goroutineOwner{usesID: usesID}
	site := func() string { caller, _ := owner.check(); return caller.site }
	owner.run(func() {
		_, _, line, _ := runtime.Caller(0)
		expectEqual(t, site(), fmt.Sprint("goroutine_test.go:", line+1))
	})
}

func TestOwnerVerifiesMarks(t *testing.T) {
	if !areMarksReliable {
		t.Error("this toolchain needs the slower method")
	}
	for name, broken := range map[string]func(uint32, func()){
		"merged cases":   func(mark uint32, fn func()) { spell(mark&^1, fn) },
		"omitted frames": func(_ uint32, fn func()) { fn() },
	} {
		if verifyMarks(broken) {
			t.Errorf("marks with %s passed the verification", name)
		}
	}
}
