package holdfast

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"holdfast/internal/wire"
)

func (e *fakeEngine) setConcurrentUndos(isOn bool) *fakeEngine {
	e.runner.endpoint.lookup("program", "run").hasConcurrentUndos = isOn
	return e
}

// undoCommands returns the recorded commands that follow the handler's own.
func (e *fakeEngine) undoCommands() string {
	commands := e.commands()
	first := slices.IndexFunc(commands, func(text string) bool { return text == "fail" || strings.Contains(text, "undo") })
	return strings.Join(commands[first:], ", ")
}

func TestRetryingUndoBlocksOnlyTheWorkThatItFollowed(t *testing.T) {
	for isOn, want := range map[bool][2]string{
		true:  {`run "undo us 2", run "undo eu 2", run "undo ap", run "undo us 1", run "undo eu 1"`, `, run "undo build", return`},
		false: {`run "undo us 2", run "undo eu 2", run "undo ap"`, `, run "undo us 1", run "undo eu 1", run "undo build", return`},
	} {
		var hasRecovered atomic.Bool
		us2Undone, us1Undone := make(chan struct{}), make(chan struct{}, 1)
		undoAfter := func(gate chan struct{}) StepOption {
			return Undo(func(context.Context, *Void) error { <-gate; return nil })
		}
		e := newFakeEngine(t, func(ctx Context) (string, error) {
			start := func(name string, undo StepOption) *Future[Void] {
				return Go(ctx, name, func(context.Context) (Void, error) { return Void{}, nil }, undo)
			}
			_ = Do(ctx, "build", noop, undoNothing)
			eu, us := start("eu 1", undoNothing), start("us 1", undoNothing)
			Go(ctx, "ap", func(ctx context.Context) (Void, error) { <-ctx.Done(); return Void{}, ctx.Err() },
				Undo(func(context.Context, *Void) error {
					if hasRecovered.Load() {
						return nil
					}
					<-us1Undone
					return errors.New("unreachable")
				}))
			_ = Wait(ctx, eu, us)
			_ = Wait(ctx, start("eu 2", undoAfter(us2Undone)), start("us 2", undoNothing))
			return "", NewError("rejected")
		}).setConcurrentUndos(isOn).open()
		untilStep := func(name string) {
			for e.until(wire.TypeRun).(*wire.Command).Name != name {
			}
		}
		untilStep("undo eu 2")
		close(us2Undone)
		if isOn {
			untilStep("undo eu 1")
		}
		close(us1Undone)
		e.attemptError()
		expectEqual(t, e.undoCommands(), want[0])

		// The order is recorded, so a release that changes the option has no effect on it.
		hasRecovered.Store(true)
		e.setConcurrentUndos(!isOn).open().output()
		expectEqual(t, e.undoCommands(), want[0]+want[1])
		expectEqual(t, e.replayFailure().Message, "rejected")
	}
}

func TestCompensatingCallDoesNotWaitForAConcurrentCallee(t *testing.T) {
	for _, takesEarlyUndos := range []bool{true, false} {
		e := newFakeEngine(t, func(ctx Context) (string, error) {
			_ = Do(ctx, "build", noop, undoNothing)
			return "", Wait(ctx, startRegion.Future(ctx, "eu", Void{}, undoRegion), startRegion.Future(ctx, "ap", Void{}))
		}).setConcurrentUndos(true)
		e.start.TakesEarlyUndos = takesEarlyUndos
		eu, ap := e.open().until(wire.TypeCall), e.until(wire.TypeCall)
		e.completeCall(eu, wire.ValueResult([]byte(`"eu"`)))
		e.cancel()
		e.until(wire.TypeEndCalls)
		want := "fail"
		if takesEarlyUndos {
			e.completeCall(e.until(wire.TypeCall), wire.ValueResult(nil))
			want += ", call regions/eu/stop"
		}
		e.session.Receive(&wire.SuspendRequest{})
		e.until(wire.TypeSuspension)
		expectEqual(t, e.undoCommands(), want)

		e.completeCall(ap, wire.FailureResult(&wire.Failure{Code: 409, Message: "cancelled"}))
		e.notify(&wire.Notification{Type: wire.TypeEndCallsCompletion, CompletionID: endCallsID})
		if e.open(); !takesEarlyUndos {
			e.completeCall(e.until(wire.TypeCall), wire.ValueResult(nil))
		}
		e.output()
		expectEqual(t, e.undoCommands(), `fail, call regions/eu/stop, run "undo build", return`)
	}
}

func TestUndosContinueAfterAnOperatorEndsTheWaitForACallee(t *testing.T) {
	for _, isOn := range []bool{true, false} {
		var hasRecovered atomic.Bool
		e := newFakeEngine(t, func(ctx Context) (string, error) {
			_ = Do(ctx, "build", noop, Undo(func(context.Context, *Void) error {
				if hasRecovered.Load() {
					return nil
				}
				return errors.New("unreachable")
			}))
			return "", Wait(ctx, startRegion.Future(ctx, "ap", Void{}, undoRegion))
		}).setConcurrentUndos(isOn)
		ap := e.open().until(wire.TypeCall)
		e.cancel()
		e.until(wire.TypeEndCalls)
		e.notify(&wire.Notification{Type: wire.TypeEndCallsCompletion, CompletionID: endCallsID})
		e.attemptError()
		expectEqual(t, e.undoCommands(), `fail, run "undo build"`)

		// The callee succeeds after its turn. Only concurrent undos can still reverse it.
		hasRecovered.Store(true)
		e.completeCall(ap, wire.ValueResult([]byte(`"ap"`)))
		want := `fail, run "undo build", return`
		if e.open(); isOn {
			e.completeCall(e.until(wire.TypeCall), wire.ValueResult(nil))
			want = `fail, run "undo build", call regions/ap/stop, return`
		}
		failure := e.output().Failure
		expectEqual(t, e.undoCommands(), want)
		expectEqual(t, slices.ContainsFunc(failure.Metadata, func(p wire.Pair) bool { return p.Key == metadataFailedUndos }), !isOn)
	}
}
