package holdfast

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"holdfast/internal/wire"
)

func unlock(ctx Context) error { return Do(ctx, "unlock", noop) }

func TestDeferredOperationsHaveNoEffectDuringAPanic(t *testing.T) {
	for name, crash := range map[string]func(){"boom": func() { panic("boom") }, errGoexit.Error(): runtime.Goexit} {
		t.Run(name, func(t *testing.T) {
			e := newFakeEngine(t, func(ctx Context) (string, error) {
				defer testState.Clear(ctx)
				defer Cleanup(ctx, unlock)
				if ctx.Invocation().Attempt == 1 {
					crash()
				}
				return "done", Do(ctx, "work", noop)
			})
			m := e.open().attemptError()
			expectEqual(t, m.Behavior, wire.BehaviorRetry)
			expectEqual(t, strings.Contains(m.Message, name), true)
			e.open().expectOutput("done")
			expectCommands(t, e, `run "work"`, `run "unlock"`, `state.clear "s"`, "return")
		})
	}
}

func TestRecoveredPanicCannotLoseADeferredOperation(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		_ = catchPanic(func() error {
			defer Cleanup(ctx, unlock)
			panic("boom")
		})
		_ = Do(ctx, "work", noop)
		return "done", nil
	})
	expectEqual(t, e.open().attemptError().Behavior, wire.BehaviorPause)
	expectCommands(t, e)
}

func TestCancelledHandlerCleansUpDuringAPanic(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		Defer(ctx, testState.Clear)
		defer Cleanup(ctx, unlock)
		_, err := testSignal.Get(ctx)
		panic(err)
	})
	e.open().cancel()
	expectEqual(t, e.failure().CancelReason, CancelRequest)
	expectCommands(t, e, `run "unlock"`, `state.clear "s"`, "return")
}

func TestDeferWaitsForTheOutcome(t *testing.T) {
	for name, outcome := range map[string]error{"success": nil, "failure": Terminal(errors.New("failed"))} {
		t.Run(name, func(t *testing.T) {
			e := newFakeEngine(t, func(ctx Context) (string, error) {
				Defer(ctx, testState.Clear)
				Defer(ctx, unlock)
				switch ctx.Invocation().Attempt {
				case 1:
					return "", errors.New("retried")
				case 2:
					panic("boom")
				}
				return "", errors.Join(Sleep(ctx, time.Hour), outcome)
			})
			e.open().attemptError()
			e.open().attemptError()
			e.open().until(wire.TypeSuspension)
			e.notify(&wire.Notification{Type: wire.TypeSleepCompletion, CompletionID: 1})
			expectEqual(t, e.open().output().Failure != nil, outcome != nil)
			expectCommands(t, e, "sleep", `run "unlock"`, `state.clear "s"`, "return")
		})
	}
}

func TestErrorOfDeferIsTheHandlers(t *testing.T) {
	errStuck := NewError("stuck")
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		Defer(ctx, unlock)
		Defer(ctx, func(ctx Context) error {
			if ctx.Invocation().Attempt == 1 {
				return errors.New("retried")
			}
			return errStuck
		})
		return "done", nil
	})
	e.open().attemptError()
	expectCommands(t, e)
	expectEqual(t, errors.Is(e.open().failure(), errStuck), true)
	expectCommands(t, e, `run "unlock"`, "return")
}

func TestCancellationAfterASkippedCleanupDoesNotLoseIt(t *testing.T) {
	skipped, cancelled := make(chan struct{}), make(chan struct{})
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		if ctx.Invocation().Attempt == 1 {
			defer func() { close(skipped); <-cancelled }()
		}
		defer Cleanup(ctx, unlock)
		panic("boom")
	})
	e.open()
	receiveFrom(t, skipped)
	e.cancel()
	close(cancelled)
	e.attemptError()
	expectEqual(t, errors.Is(e.open().failure(), context.Canceled), true)
	expectCommands(t, e, `run "unlock"`, "return")
}

func TestMismatchExplainsADeferStatementBeforeARetry(t *testing.T) {
	cleanUp := func(ctx Context) error { return Cleanup(ctx, unlock) }
	work := func(ctx Context) error { return Do(ctx, "work", noop) }
	wait := func(ctx Context) error { _, err := testSignal.Get(ctx); return err }
	for name, c := range map[string]struct{ deferred, next func(Context) error }{
		"cleanup":                  {cleanUp, work},
		"step":                     {unlock, work},
		"step, and a wait":         {unlock, wait},
		"cleanup, and another one": {cleanUp, func(ctx Context) error { return Cleanup(ctx, work) }},
	} {
		t.Run(name, func(t *testing.T) {
			e := newFakeEngine(t, func(ctx Context) (string, error) {
				defer c.deferred(ctx)
				if ctx.Invocation().Attempt == 1 {
					return "", errors.New("retried")
				}
				return "", c.next(ctx)
			})
			e.open().attemptError()
			m := e.open().attemptError()
			expectEqual(t, m.Code, wire.CodeJournalMismatch)
			expectEqual(t, strings.Contains(m.Message, "Use Defer"), true)
			expectCommands(t, e, `run "unlock"`)
		})
	}
}
