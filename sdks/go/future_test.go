package holdfast

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/internal/wire"
)

func failedWith(message string) wire.Result {
	return wire.FailureResult(&wire.Failure{Code: 409, Message: message})
}

// expectReplays checks the output, and then crashes after each entry of the journal. No step may propose a result.
func (e *fakeEngine) expectReplays(want string) {
	e.t.Helper()
	e.expectOutput(want)
	complete := e.journal
	for length := 1; length <= len(complete); length++ {
		continueJournal(e, complete, length)
	}
}

func TestAllReturnsTheFirstFailureInTheJournal(t *testing.T) {
	signal := NewSignal[string]("go")
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		calls := []*Future[string]{startRegion.Future(ctx, "eu", Void{}), startRegion.Future(ctx, "us", Void{})}
		failure := All(ctx, signal.Future(ctx), signal.Future(ctx), calls[0], calls[1])
		next, _ := signal.Get(ctx)
		index, err := SelectIndex(ctx, calls...)
		return fmt.Sprintf("%v %s %d %v", failure, next, index, All[Awaitable](ctx)), err
	})
	eu, us := e.open().until(wire.TypeCall), e.until(wire.TypeCall)
	e.signal("go", `"first"`)
	e.completeCall(us, failedWith("us"))
	e.completeCall(eu, failedWith("eu"))
	e.signal("go", `"second"`)
	e.expectReplays("us second 1 <nil>")
}

func TestAllReceivesOnlyTheResultsBeforeAFailure(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		var calls []*Future[string]
		for i := range 5 {
			calls = append(calls, startRegion.Future(ctx, fmt.Sprint(i), Void{}))
		}
		failure := All(ctx, calls...)
		for _, call := range calls {
			if err := call.Cancel(ctx); err != nil {
				return "", err
			}
		}
		return fmt.Sprint(failure), nil
	})
	calls := []wire.Message{e.open().until(wire.TypeCall)}
	for range 4 {
		calls = append(calls, e.until(wire.TypeCall))
	}
	up := wire.ValueResult([]byte(`"up"`))
	for i, result := range []wire.Result{up, up, failedWith("first"), up, failedWith("second")} {
		e.completeCall(calls[4-i], result)
	}
	e.expectReplays("first")
	expectEqual(t, strings.Join(e.commands()[5:], ", "), "cancel call, cancel call, return")
}

func TestCancelledCallReturnsTheOutcomeOfItsCallee(t *testing.T) {
	for _, order := range []string{"completed before", "completed after", "cancelled"} {
		e := newFakeEngine(t, func(ctx Context) (string, error) {
			eu, us := startRegion.Future(ctx, "eu", Void{}), startRegion.Future(ctx, "us", Void{})
			failure := errors.Join(All(ctx, eu), eu.Cancel(ctx), us.Cancel(ctx), us.Cancel(ctx))
			value, err := us.Get(ctx)
			return fmt.Sprint(value, errors.Is(err, context.Canceled)), failure
		})
		eu, us := e.open().until(wire.TypeCall), e.until(wire.TypeCall)
		result, want := wire.ValueResult([]byte(`"up "`)), "up false"
		if order == "completed before" {
			e.completeCall(us, result)
		}
		e.completeCall(eu, result)
		expectEqual(t, e.until(wire.TypeCancelCalls).(*wire.Command).Call, us.(*wire.Command).CompletionID)
		if order == "cancelled" {
			result, want = failedWith("cancelled"), "true"
		}
		if order != "completed before" {
			e.completeCall(us, result)
		}
		e.expectReplays(want)
		expectEqual(t, strings.Join(e.commands()[2:], ", "), "cancel call, return")
	}
}

func TestCancellingAnotherCallIsAMismatch(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		calls := []*Future[string]{startRegion.Future(ctx, "eu", Void{}), startRegion.Future(ctx, "us", Void{})}
		return "", errors.Join(calls[ctx.Invocation().Attempt-1].Cancel(ctx), Sleep(ctx, time.Hour))
	})
	e.open().until(wire.TypeSuspension)
	expectEqual(t, strings.Contains(e.open().attemptError().Message, "cancelled call: recorded 2, now 4"), true)
}

func TestCancelledWaitsIgnoreTheirResults(t *testing.T) {
	signal := NewSignal[string]("go")
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		_, awakeable := NewAwakeable[string](ctx)
		timer := After(ctx, time.Hour)
		waits := []*Future[string]{
			awakeable, signal.Future(ctx), NewPromise[string]("p").Future(ctx),
			NewEvent[string]("e", nil).Future(ctx, ""), Attach[string](ctx, testInvocationID),
		}
		err := timer.Cancel(ctx)
		for _, wait := range waits {
			err = errors.Join(err, wait.Cancel(ctx))
		}
		text, _ := signal.Get(ctx)
		for _, wait := range waits {
			text += " " + string(errorOf(wait.Get(ctx)).(*Error).CancelReason)
		}
		return fmt.Sprint(text, " ", errors.Is(errorOf(timer.Get(ctx)), context.Canceled)), err
	})
	e.open().until(wire.TypeAttachInvocation)
	e.notify(&wire.Notification{Type: wire.TypeSleepCompletion, CompletionID: 1})
	e.notify(&wire.Notification{Type: wire.TypeSignal, SignalIndex: wire.FirstAwakeableIndex, Result: wire.ValueResult([]byte(`"a"`))})
	e.signal("go", `"kept"`)
	e.expectReplays("kept race race race race race true")
}

// cancelStepOnSignal returns a handler that cancels a step, and then ends with the step's outcome.
func cancelStepOnSignal(fn func(context.Context) (string, error), options ...StepOption) func(Context) (string, error) {
	return func(ctx Context) (string, error) {
		step := Go(ctx, "book", fn, options...)
		if err := errors.Join(signalOp(ctx), step.Cancel(ctx)); err != nil {
			return "", err
		}
		return step.Get(ctx)
	}
}

func TestCancelledStepIsUndoneAfterACrashAtAnyPoint(t *testing.T) {
	started, undone := make(chan Void, 100), make(chan *string, 100)
	e := newFakeEngine(t, cancelStepOnSignal(func(ctx context.Context) (string, error) {
		started <- Void{}
		<-ctx.Done()
		return "late", nil
	}, Undo(func(_ context.Context, booking *string) error {
		undone <- booking
		return nil
	})))
	e.open().until(wire.TypeProposeSchemaNote)
	receiveFrom(t, started)
	e.signal("approval", "1")
	signalled := len(e.journal)
	expectEqual(t, e.failure().CancelReason, CancelRace)
	expectEqual(t, *receiveFrom(t, undone), "late")
	// The last two entries are the result of the undo and the output.
	for complete, length := e.journal, signalled; length <= len(complete)-2; length++ {
		e.runner = newRunner(e.runner.endpoint, slog.New(slog.DiscardHandler))
		e.journal, e.start.LostEntries = slices.Clone(complete[:length]), wire.Some(uint32(length))
		expectEqual(t, e.open().failure().CancelReason, CancelRace)
		expectEqual(t, len(undone), 1)
		receiveFrom(t, undone)
	}
}

func TestCancellationKeepsAProposedResult(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		step := Go(ctx, "book", func(context.Context) (string, error) { return "booked", nil })
		_ = errors.Join(signalOp(ctx), step.Cancel(ctx))
		After(ctx, time.Hour)
		return step.Get(ctx)
	})
	e.open().until(wire.TypeRun)
	proposal := receiveFrom(t, e.out)
	e.signal("approval", "1")
	expectEqual(t, e.next().MessageType(), wire.TypeSleep)
	e.out <- proposal
	e.expectOutput("booked")
}

func TestCancellationEndsTheRetriesOfAStep(t *testing.T) {
	e := newFakeEngine(t, cancelStepOnSignal(func(context.Context) (string, error) { return "", errors.New("down") },
		RetryPolicy{InitialInterval: time.Hour, MaxInterval: time.Hour}))
	e.open().until(wire.TypeRunAttemptFailed)
	e.signal("approval", "1")
	expectEqual(t, e.failure().CancelReason, CancelRace)
}

type logChannel chan string

func (c logChannel) Write(line []byte) (int, error) {
	c <- string(line)
	return len(line), nil
}

func TestCancelledStepDoesNotStartInAReplay(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		step := Go(ctx, "book", func(context.Context) (Void, error) { return Void{}, nil }, undoNothing)
		return "done", errors.Join(step.Cancel(ctx), Sleep(ctx, time.Hour))
	})
	// The note is not acknowledged, so the step is still held when the process dies.
	e.open().until(wire.TypeRun)
	receiveFrom(t, e.out)
	e.until(wire.TypeSleep)
	log := make(logChannel, 10)
	e.runner = newRunner(e.runner.endpoint, slog.New(slog.NewTextHandler(log, nil)))
	proposal := e.open().until(wire.TypeProposeRunCompletion).(*wire.ProposeRunCompletion)
	expectEqual(t, fromFailure(*proposal.Result.Failure).CancelReason, CancelRace)
	e.until(wire.TypeSuspension)
	e.notify(&wire.Notification{Type: wire.TypeSleepCompletion, CompletionID: 2})
	e.open().expectOutput("done")
	expectEqual(t, strings.Contains(receiveFrom(t, log), "Its undo does not run"), true)
}
