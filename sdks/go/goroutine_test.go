package holdfast

import (
	"iter"
	"runtime"
	"sync"
	"testing"
)

func TestEachOwnerRecognizesOnlyItsGoroutine(t *testing.T) {
	owners := make([]goroutineOwner, 70) // enough for marks of three digits
	var started, checked sync.WaitGroup
	started.Add(len(owners))
	checked.Add(len(owners))
	for i := range owners {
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

func TestOwnerRejectsAReusedMark(t *testing.T) {
	var former, current goroutineOwner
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

func TestOwnerFollowsIterators(t *testing.T) {
	var owner goroutineOwner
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

func TestOwnerDetectsAPanic(t *testing.T) {
	var owner goroutineOwner
	var during, after callerInfo
	check := func(caller *callerInfo) { *caller, _ = owner.check() }
	owner.run(func() {
		defer check(&after)
		defer func() { _ = recover() }()
		defer check(&during)
		panic("boom")
	})
	if !during.isPanicking || after.isPanicking {
		t.Errorf("during the panic: %+v, after its recovery: %+v", during, after)
	}
}
