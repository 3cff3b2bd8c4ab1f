package holdfast

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/internal/transport"
	"holdfast/internal/wire"
)

var (
	testState  = NewState[string]("s")
	testSignal = NewSignal[string]("go")
)

func noop(context.Context) error { return nil }

func expectEqual[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func expectCommands(t *testing.T, e *fakeEngine, want ...string) {
	t.Helper()
	if got := e.commands(); !slices.Equal(got, want) {
		t.Fatalf("commands = %q, want %q", got, want)
	}
}

func TestSuspensionDiscardsDeferredOperations(t *testing.T) {
	deferred := make(chan error, 2)
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		defer func() {
			_ = recover()
			deferred <- testState.Set(ctx, "deferred")
		}()
		return "woke", Sleep(ctx, time.Hour)
	})
	e.open().until(wire.TypeSuspension)
	expectEqual(t, receiveFrom(t, deferred), ErrAttemptEnded)
	expectEqual(t, len(e.out), 0)
	e.notify(&wire.Notification{Type: wire.TypeSleepCompletion, CompletionID: 1})
	e.open().expectOutput("woke")
	expectCommands(t, e, "sleep", `state.set "s"`, "return")
}

func TestDeferredRetryLoopEndsWithTheAttempt(t *testing.T) {
	exited := make(chan struct{})
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		defer close(exited)
		defer func() {
			for Do(ctx, "unlock", noop) != nil {
			}
		}()
		return "", Sleep(ctx, time.Hour)
	})
	e.open().until(wire.TypeSuspension)
	receiveFrom(t, exited)
}

func TestMisuseOfTheContextPauses(t *testing.T) {
	inGoroutine := func(fn func() error) error {
		result := make(chan error)
		go func() { result <- fn() }()
		return <-result
	}
	for name, misuse := range map[string]func(Context, chan<- error){
		"goroutine": func(ctx Context, errs chan<- error) {
			errs <- inGoroutine(func() error { return testState.Set(ctx, "") })
		},
		"step": func(ctx Context, errs chan<- error) {
			_ = Do(ctx, "outer", func(context.Context) error {
				errs <- Do(ctx, "inner", noop)
				return nil
			})
		},
		"another handler": func(ctx Context, errs chan<- error) {
			newFakeEngine(t, func(Context) (string, error) {
				errs <- Sleep(ctx, 0)
				return "", nil
			}).open().output()
		},
	} {
		t.Run(name, func(t *testing.T) {
			errs := make(chan error, 1)
			e := newFakeEngine(t, func(ctx Context) (string, error) {
				misuse(ctx, errs)
				return "ignored", nil
			})
			expectEqual(t, e.open().attemptError().Behavior, wire.BehaviorPause)
			expectEqual(t, errors.Is(receiveFrom(t, errs), ErrWrongGoroutine), true)
		})
	}
}

func TestDefectsPauseBeforeAnyEffect(t *testing.T) {
	var effects atomic.Int32
	effect := func(context.Context) (string, error) { effects.Add(1); return "", nil }
	for name, defect := range map[string]func(Context){
		"undo of another type": func(ctx Context) {
			Go(ctx, "a", effect, Undo(func(context.Context, *int) error { return nil }))
		},
		"contradictory options": func(ctx Context) { Go(ctx, "a", effect, AtMostOnce(), RetryPolicy{}) },
		"result that cannot be stored": func(ctx Context) {
			Go(ctx, "a", func(context.Context) (chan int, error) { effects.Add(1); return nil, nil })
		},
		"key of the handler's context": func(ctx Context) {
			_ = Do(ctx, "a", func(context.Context) error { IdempotencyKey(ctx); effects.Add(1); return nil })
		},
		"delayed call":   func(ctx Context) { _, _ = echoHandler.Call(ctx, "", Delay(time.Second)) },
		"bad priority":   func(ctx Context) { _, _ = echoHandler.Send(ctx, "", Priority(11)) },
		"empty key":      func(ctx Context) { _, _ = testWorkflow.Send(ctx, "", Void{}) },
		"empty Select":   func(ctx Context) { _, _ = Select(ctx) },
		"forgotten call": func(ctx Context) { echoHandler.Future(ctx, "") },
	} {
		t.Run(name, func(t *testing.T) {
			e := newFakeEngine(t, func(ctx Context) (string, error) { defect(ctx); return "", nil })
			expectEqual(t, e.open().attemptError().Behavior, wire.BehaviorPause)
			expectEqual(t, effects.Load(), 0)
		})
	}
}

func TestUnstoredResultHasItsOwnCode(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		_, err := Run(ctx, "a", func(context.Context) (any, error) { return make(chan int), nil })
		return "", err
	})
	expectEqual(t, e.open().attemptError().Code, wire.CodeUnstoredResult)
}

type nilPointerError struct{ text string }

func (e *nilPointerError) Error() string { return e.text }

func TestPanicsFailOnlyTheAttempt(t *testing.T) {
	for kind, crash := range map[string]func() error{
		"panic":       func() error { panic(Terminal(errors.New("boom"))) },
		"Goexit":      func() error { runtime.Goexit(); return nil },
		"nil pointer": func() error { return (*nilPointerError)(nil) },
	} {
		step := func(ctx Context) (string, error) { return "", Do(ctx, "a", noop) }
		for place, e := range map[string]*fakeEngine{
			"handler": newFakeEngine(t, func(Context) (string, error) { return "", crash() }),
			"step": newFakeEngine(t, func(ctx Context) (string, error) {
				return "", Do(ctx, "a", func(context.Context) error { return crash() })
			}),
			"undo": newFakeEngine(t, func(ctx Context) (string, error) {
				_ = Do(ctx, "a", noop, Undo(func(context.Context, *Void) error { return crash() }))
				return "", Terminal(errors.New("failed"))
			}),
			"attempt interceptor": newFakeEngine(t, step, Intercept(Interceptor{
				Attempt: func(context.Context, AttemptInfo, func(context.Context) AttemptOutcome) error { return crash() },
			})),
			"step interceptor": newFakeEngine(t, step, Intercept(Interceptor{
				Step: func(context.Context, StepInfo, func(context.Context) error) error { return crash() },
			})),
		} {
			if m := e.open().attemptError(); m.Code != wire.CodeHandlerError || m.Behavior != wire.BehaviorRetry {
				t.Errorf("%s in the %s: %+v", kind, place, m)
			}
		}
	}
}

func TestAnAttemptInterceptorsErrorHasAPrefix(t *testing.T) {
	e := newFakeEngine(t, func(Context) (string, error) { return "", nil }, Intercept(Interceptor{
		Attempt: func(context.Context, AttemptInfo, func(context.Context) AttemptOutcome) error {
			return errors.New("no tenant")
		},
	}))
	if m := e.open().attemptError(); m.Message != "interceptor: no tenant" {
		t.Errorf("%+v", m)
	}
}

func TestAPanicValueIsAPayloadUnlessItIsAMessage(t *testing.T) {
	type order struct{ Card string }
	for value, want := range map[any][2]string{
		"no stock":             {"panic: no stock", ""},
		errors.New("no stock"): {"panic: no stock", ""},
		order{"4242"}:          {"panic: a value of type holdfast.order", "panic: a value of type holdfast.order: {4242}"},
	} {
		m := newFakeEngine(t, func(Context) (string, error) { panic(value) }).open().attemptError()
		if m.Message != want[0] || m.Details.Value != want[1] || m.Stacktrace == "" {
			t.Errorf("%v: %+v", value, m)
		}
	}
}

func TestInterceptorsSurviveSuspensionAndPassValues(t *testing.T) {
	type key string
	outcomes := make(chan AttemptStatus, 1)
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		text, _ := Run(WithValue(ctx, key("handler"), "b"), "a", func(ctx context.Context) (string, error) {
			return fmt.Sprint(ctx.Value(key("attempt")), ctx.Value(key("handler")), ctx.Value(key("step"))), nil
		})
		return text, Sleep(ctx, time.Hour)
	}, Intercept(Interceptor{
		Attempt: func(ctx context.Context, _ AttemptInfo, next func(context.Context) AttemptOutcome) error {
			outcomes <- next(context.WithValue(ctx, key("attempt"), "a")).Status
			return errors.New("only logged")
		},
		Step: func(ctx context.Context, _ StepInfo, next func(context.Context) error) error {
			_ = next(context.WithValue(ctx, key("step"), "c"))
			return errors.New("cannot fail a step that has succeeded")
		},
	}))
	e.open().until(wire.TypeSuspension)
	expectEqual(t, receiveFrom(t, outcomes), AttemptSuspended)
	e.notify(&wire.Notification{Type: wire.TypeSleepCompletion, CompletionID: 2})
	e.open().expectOutput("abc")
	expectEqual(t, receiveFrom(t, outcomes), AttemptSucceeded)
}

func TestLiveResultsAreDecoded(t *testing.T) {
	type value struct{ Kept, lost string }
	unregistered := errors.New("unregistered")
	newFakeEngine(t, func(ctx Context) (string, error) {
		v, _ := Run(ctx, "a", func(context.Context) (value, error) { return value{"kept", "lost"}, nil })
		err := Do(ctx, "b", func(context.Context) error { return Terminal(unregistered) })
		return fmt.Sprint(v, errors.Is(err, unregistered), IsTerminal(err)), nil
	}).open().expectOutput("{kept } false true")
}

func TestNextAttemptAdoptsARunningStep(t *testing.T) {
	var executions atomic.Int32
	started, release := make(chan struct{}, 2), make(chan struct{})
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		slow := Go(ctx, "slow", func(context.Context) (string, error) {
			executions.Add(1)
			started <- struct{}{}
			<-release
			return "done", ctx.Err() // the handler's context, from an attempt that has ended
		})
		if ctx.Invocation().Attempt == 1 {
			<-started
			return "", errors.New("retried")
		}
		return slow.Get(ctx)
	})
	e.open().attemptError()
	expectEqual(t, e.runner.IsAtWork(testInvocationID), true)
	waitUntilIdle(e.open().session.(*session))
	close(release)
	e.expectOutput("done")
	expectEqual(t, executions.Load(), 1)
	expectEqual(t, len(e.runner.AtWork()), 0)
}

// stubbornStep returns a step whose first execution ignores its context until release is closed.
func stubbornStep(events chan<- string, release <-chan struct{}) func(context.Context) error {
	var executions atomic.Int32
	return func(ctx context.Context) error {
		if events <- "started"; executions.Add(1) == 1 {
			<-ctx.Done()
			events <- "aborted"
			<-release
			events <- "returned"
		}
		return nil
	}
}

func expectEvents(t *testing.T, events <-chan string, want ...string) {
	t.Helper()
	for _, event := range want {
		expectEqual(t, receiveFrom(t, events), event)
	}
}

func TestRepetitionWaitsForAnAbortedExecution(t *testing.T) {
	events, release := make(chan string, 10), make(chan struct{})
	step := stubbornStep(events, release)
	e := newFakeEngine(t, func(ctx Context) (string, error) { return "", Do(ctx, "a", step, StopTimeout(time.Hour)) })
	e.open().until(wire.TypeRun)
	expectEvents(t, events, "started")
	e.session.Abort(&transport.AbortError{Reason: "the connection was lost"})
	waitUntilIdle(e.open().session.(*session))
	expectEvents(t, events, "aborted")
	close(release)
	expectEvents(t, events, "returned", "started")
	e.expectOutput("")
}

func TestUnacknowledgedResultSurvivesALostConnection(t *testing.T) {
	for name, c := range map[string]struct {
		first, second wire.Opt[uint64]
		want          string
	}{
		"the same journal": {wire.Some[uint64](1), wire.Some[uint64](1), "1"},
		"another journal":  {wire.Some[uint64](1), wire.Some[uint64](2), "2"},
		"an older server":  {want: "2"},
	} {
		t.Run(name, func(t *testing.T) {
			executions := 0
			e := newFakeEngine(t, func(ctx Context) (string, error) {
				return Run(ctx, "a", func(context.Context) (string, error) {
					executions++
					return fmt.Sprint(executions), nil
				})
			})
			e.start.JournalID = c.first
			e.open().until(wire.TypeRun)
			expectEqual(t, receiveFrom(t, e.out).MessageType(), wire.TypeProposeRunCompletion)
			e.session.Abort(&transport.AbortError{Code: transport.AbortConnectionLost})
			e.start.JournalID = c.second
			e.open().expectOutput(c.want)
		})
	}
}

func TestUnacknowledgedResultSurvivesAHandover(t *testing.T) {
	executions := 0
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		return Run(ctx, "a", func(context.Context) (string, error) {
			executions++
			return fmt.Sprint(executions), nil
		})
	})
	e.start.JournalID = wire.Some[uint64](1)
	e.open().until(wire.TypeRun)
	expectEqual(t, receiveFrom(t, e.out).MessageType(), wire.TypeProposeRunCompletion)
	e.session.Abort(&transport.AbortError{Code: transport.AbortServerShutdown})
	e.open().expectOutput("1")
}

func TestUnacknowledgedFailureSurvivesAHandover(t *testing.T) {
	executions := 0
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		_, err := Run(ctx, "a", func(context.Context) (string, error) {
			executions++
			return "", Terminal(errors.New("declined"))
		})
		return fmt.Sprint(executions, err != nil), nil
	})
	e.start.JournalID = wire.Some[uint64](1)
	e.open().until(wire.TypeRun)
	expectEqual(t, receiveFrom(t, e.out).MessageType(), wire.TypeProposeRunCompletion)
	e.session.Abort(&transport.AbortError{Code: transport.AbortServerShutdown})
	e.open().expectOutput("1 true")
}

func TestUnacknowledgedResultRequiresTheSameState(t *testing.T) {
	for value, want := range map[string]string{`"old"`: "old 1", `"new"`: "new 2"} {
		executions, address := 0, NewState[string]("address")
		e := newFakeEngine(t, func(ctx Context) (string, error) {
			read, err := address.Get(ctx)
			if err != nil {
				return "", err
			}
			return Run(ctx, "ship", func(context.Context) (string, error) {
				executions++
				return fmt.Sprint(read, " ", executions), nil
			})
		})
		e.start.JournalID = wire.Some[uint64](1)
		e.start.State = []wire.StateEntry{{Key: "address", Value: []byte(`"old"`)}}
		e.open().loseProposal()
		e.start.State = []wire.StateEntry{{Key: "address", Value: []byte(value)}}
		e.open().expectOutput(want)
	}
}

func TestCleanupDoesNotUseTheResultOfALostStep(t *testing.T) {
	events := make(chan string, 10)
	setStatus := func(ctx Context, status string) error {
		return Do(ctx, "set status", func(context.Context) error {
			events <- status
			return nil
		})
	}
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		err := ctx.Err()
		if err == nil {
			err = setStatus(ctx, "active")
		}
		return "", errors.Join(err, Cleanup(ctx, func(ctx Context) error { return setStatus(ctx, "closed") }))
	})
	e.start.JournalID = wire.Some[uint64](1)
	e.open().loseProposal()
	e.cancel()
	e.open().failure()
	expectEvents(t, events, "active", "closed")
}

// loseProposal breaks the connection when a step has proposed its result. None of the attempt's messages is recorded.
func (e *fakeEngine) loseProposal() {
	for receiveFrom(e.t, e.out).MessageType() != wire.TypeProposeRunCompletion {
	}
	e.session.Abort(&transport.AbortError{Code: transport.AbortConnectionLost})
}

func TestStepWaitsForAnExecutionOfAnotherJournal(t *testing.T) {
	for _, code := range []transport.AbortCode{transport.AbortConnectionLost, transport.AbortServerShutdown} {
		events, release := make(chan string, 10), make(chan struct{})
		step := stubbornStep(events, release)
		e := newFakeEngine(t, func(ctx Context) (string, error) { return "", Do(ctx, "a", step, StopTimeout(time.Hour)) })
		e.start.JournalID = wire.Some[uint64](1)
		e.open().until(wire.TypeRun)
		expectEvents(t, events, "started")
		e.session.Abort(&transport.AbortError{Code: code})
		e.start.JournalID = wire.Some[uint64](2)
		waitUntilIdle(e.open().session.(*session))
		expectEvents(t, events, "aborted")
		close(release)
		expectEvents(t, events, "returned", "started")
		e.expectOutput("")
	}
}

func TestUndoWaitsForItsStep(t *testing.T) {
	events, release := make(chan string, 10), make(chan struct{})
	step := stubbornStep(events, release)
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		return "", Do(ctx, "a", step, StopTimeout(time.Millisecond), Undo(func(_ context.Context, result *Void) error {
			events <- fmt.Sprint("undo ", result)
			return nil
		}))
	})
	e.open().until(wire.TypeProposeSchemaNote)
	expectEvents(t, events, "started")
	e.cancel()
	expectEqual(t, e.attemptError().Behavior, wire.BehaviorPause)
	close(release)
	expectEvents(t, events, "aborted", "returned")
	for e.runner.IsAtWork(testInvocationID) {
		runtime.Gosched()
	}
	expectEqual(t, errors.Is(e.open().failure(), context.Canceled), true)
	expectEvents(t, events, "undo &{}")
}

func TestTimeoutsAreRetriedWithGrowingTokensAndUndone(t *testing.T) {
	tokens, undone := make(chan uint64, 2), make(chan bool, 1)
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		return "", Do(ctx, "a", func(ctx context.Context) error {
			tokens <- FencingToken(ctx)
			<-ctx.Done()
			return ctx.Err()
		}, Timeout(time.Millisecond), RetryPolicy{MaxAttempts: 2, InitialInterval: time.Millisecond},
			Undo(func(_ context.Context, result *Void) error { undone <- result == nil; return nil }))
	})
	failure := e.open().failure()
	expectEqual(t, errors.Is(failure, ErrStepExhausted) && errors.Is(failure, context.DeadlineExceeded), true)
	expectEqual(t, receiveFrom(t, undone), true)
	first, second := receiveFrom(t, tokens), receiveFrom(t, tokens)
	expectEqual(t, max(first, second)-min(first, second), 1)
}

func TestCancellationReachesAHandlerOutsideOperations(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		_ = testState.Set(ctx, "before")
		derived, cancel := context.WithCancel(ctx)
		defer cancel()
		<-derived.Done()
		_ = testState.Set(ctx, "rejected")
		return "ignored", Cleanup(ctx, func(ctx Context) error { return errors.Join(ctx.Err(), testState.Clear(ctx)) })
	})
	e.open().until(wire.TypeSetState)
	e.cancel()
	expectEqual(t, e.failure().CancelReason, CancelRequest)
	expectCommands(t, e, `state.set "s"`, `state.clear "s"`, "return")
	e.journal = e.journal[:len(e.journal)-1]
	expectEqual(t, e.open().failure().CancelReason, CancelRequest)
}

func TestErrorAfterCancellationIsItsCause(t *testing.T) {
	for _, own := range []error{nil, NewError("declined"), errors.New("broken")} {
		e := newFakeEngine(t, func(ctx Context) (string, error) {
			_ = testState.Set(ctx, "before")
			if _, err := testSignal.Get(ctx); own == nil {
				return "", err
			}
			return "", own
		})
		e.open().until(wire.TypeSetState)
		e.cancel()
		failure := e.failure()
		expectEqual(t, failure.CancelReason, CancelRequest)
		expectEqual(t, fmt.Sprint(errors.Unwrap(failure)), fmt.Sprint(own))
		expectEqual(t, errors.Is(failure, NewError("declined")), false)
	}
}

func TestUndoWithTheCancelledContextIsNotLost(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		_ = Do(ctx, "a", noop, Undo(func(context.Context, *Void) error { return context.Cause(ctx) }))
		return testSignal.Get(ctx)
	})
	e.open().until(wire.TypeProposeRunCompletion)
	e.cancel()
	expectEqual(t, e.attemptError().RelatedCommandName.Value, "undo a")
}

func TestHandlerThatIgnoresCancellationIsAbandoned(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		_ = Do(ctx, "a", noop, Undo(func(context.Context, *Void) error { return nil }))
		for {
			_ = Sleep(ctx, time.Second)
		}
	})
	e.open().until(wire.TypeSleep)
	e.cancel()
	expectEqual(t, errors.Is(e.failure(), context.Canceled), true)
	expectCommands(t, e, `run "a"`, "sleep", `run "undo a"`, "return")
}

func TestMismatchNamesBothCommands(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		_ = Do(ctx, fmt.Sprint("step ", ctx.Invocation().Attempt), noop)
		return "", Sleep(ctx, time.Hour)
	})
	e.open().until(wire.TypeSuspension)
	m := e.open().attemptError()
	expectEqual(t, m.Code, wire.CodeJournalMismatch)
	for _, want := range []string{`recorded: run "step 1" (session_test.go:`, `now:      run "step 2" (session_test.go:`} {
		if !strings.Contains(m.Message, want) {
			t.Errorf("the message lacks %q:\n%s", want, m.Message)
		}
	}
}

func TestInvalidSignalIsTerminalAlsoOnReplay(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		_, invalid := testSignal.Get(ctx)
		_ = testState.Set(ctx, fmt.Sprint(errors.Is(invalid, ErrInputInvalid)))
		return testSignal.Get(ctx)
	})
	e.open().signal("go", "7")
	expectEqual(t, string(e.until(wire.TypeSetState).(*wire.Command).Value), `"true"`)
	e.open().signal("go", `"valid"`)
	e.expectOutput("valid")
}

type lockedBuffer struct {
	sync.Mutex
	bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.Lock()
	defer b.Unlock()
	return b.Buffer.Write(p)
}

func TestLogHandlerWritesEachRecordOnce(t *testing.T) {
	var output lockedBuffer
	logger := slog.New(NewLogHandler(slog.NewTextHandler(&output, nil)))
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		logger.InfoContext(ctx, "first")
		_ = Do(ctx, "a", func(ctx context.Context) error { logger.InfoContext(ctx, "inside"); return nil })
		timer := After(ctx, time.Hour)
		logger.InfoContext(ctx, "sleeping")
		_, err := timer.Get(ctx)
		logger.InfoContext(ctx, "woke")
		return "", err
	})
	e.open().until(wire.TypeSuspension)
	e.notify(&wire.Notification{Type: wire.TypeSleepCompletion, CompletionID: 2})
	e.signal("unrelated", "")
	e.open().output()
	output.Lock()
	defer output.Unlock()
	for text, want := range map[string]int{"=first": 1, "=inside": 1, "=sleeping": 1, "=woke": 1, "step=a": 1, "invocationId=" + testInvocationID: 4} {
		if got := strings.Count(output.String(), text); got != want {
			t.Errorf("%q occurs %d times, want %d:\n%s", text, got, want, output.String())
		}
	}
}

func TestTagsAreSentOnlyIfTheyDiffer(t *testing.T) {
	e := newFakeEngine(t, nil)
	e.runner = newTestRunner(t, testWorkflow.Handle(func(ctx Context, _ Void) (string, error) { return "", Sleep(ctx, time.Hour) },
		Tags(func(Void) map[string]string { return map[string]string{"team": "a"} })))
	e.start.Tags = &wire.SetTags{}
	e.start.Tags = e.open().next().(*wire.SetTags)
	expectEqual(t, fmt.Sprint(e.start.Tags.Tags), "[{team a}]")
	expectEqual(t, e.open().next().MessageType(), wire.TypeSleep)
}

func BenchmarkTenSteps(b *testing.B) {
	e := newFakeEngine(b, func(ctx Context) (text string, err error) {
		for i := 0; i < 10 && err == nil; i++ {
			text, err = Run(ctx, "step", func(context.Context) (string, error) { return "done", nil })
		}
		return text, err
	})
	b.ReportAllocs()
	out := make(outbox, 32)
	for b.Loop() {
		s := e.runner.Open(&e.start, e.journal, out)
		for m := range out {
			if proposal, ok := m.(*wire.ProposeRunCompletion); ok {
				s.Receive(&wire.RunAck{CompletionID: proposal.CompletionID})
			} else if m.MessageType().IsFinal() {
				break
			}
		}
	}
}

func TestReplayRejectsTheSameWaitsAfterAStepWatchedTheContext(t *testing.T) {
	cancelled := make(chan struct{})
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		_ = Do(ctx, "a", func(context.Context) error { return ctx.Err() }) // A replay does not run this.
		<-cancelled
		value, _ := testSignal.Get(ctx)
		return "", Cleanup(ctx, func(ctx Context) error { return testState.Set(ctx, value) })
	})
	e.open().until(wire.TypeProposeRunCompletion)
	e.signal("go", `"early"`)
	e.cancel()
	close(cancelled)
	expectEqual(t, e.failure().CancelReason, CancelRequest)
	e.journal = e.journal[:len(e.journal)-1]
	expectEqual(t, e.open().failure().CancelReason, CancelRequest)
}

func TestTerminalErrorAtTheDeadlineIsUndone(t *testing.T) {
	for range 10 {
		e := newFakeEngine(t, func(ctx Context) (string, error) {
			return Run(ctx, "a", func(ctx context.Context) (string, error) {
				// Like a socket, this reaches the deadline without waiting for the context's own timer.
				for deadline, _ := ctx.Deadline(); time.Now().Before(deadline); {
				}
				return "", Terminal(errors.New("i/o timeout"))
			}, Timeout(2*time.Millisecond), RetryPolicy{MaxAttempts: 1}, Undo(func(context.Context, *string) error { return nil }))
		})
		e.open().failure()
		expectCommands(t, e, `run "a"`, `run "`+undoPrefix+`a"`, "return")
	}
}

func TestTerminalErrorAfterATimeoutIsUndone(t *testing.T) {
	var undone atomic.Bool
	started := make(chan struct{}, 2)
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		slow := Go(ctx, "a", func(ctx context.Context) (Void, error) {
			started <- struct{}{}
			<-ctx.Done()
			return Void{}, Terminal(ctx.Err())
		}, Timeout(200*time.Millisecond), RetryPolicy{MaxAttempts: 1},
			Undo(func(context.Context, *Void) error { undone.Store(true); return nil }))
		if ctx.Invocation().Attempt == 1 {
			<-started
			return "", errors.New("retried")
		}
		return "", Wait(ctx, slow)
	})
	// Between two attempts, the function returns before any session sees the timeout.
	e.open().attemptError()
	e.runner.mu.Lock()
	orphans := slices.Clone(e.runner.byInvocation[testInvocationID])
	e.runner.mu.Unlock()
	for _, orphan := range orphans {
		receiveFrom(t, orphan.returned)
	}
	e.open().failure()
	expectEqual(t, undone.Load(), true)
}

func TestRetryWithoutDelayNeedsNoAdvanceOfATestClock(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		return Run(ctx, "flaky", func(ctx context.Context) (string, error) {
			// Each retry races with the handler's decision to end the attempt.
			if StepAttempt(ctx) < 200 {
				return "", RetryAfter(errors.New("unavailable"), 0)
			}
			return "done", nil
		}, RetryPolicy{})
	})
	e.start.TestTime = 1
	e.open().expectOutput("done")
}

// A new attempt would need an advance of the clock, so a suspension request must not end this one.
func TestRetryWithoutDelayIgnoresASuspensionRequestOfATestServer(t *testing.T) {
	requested := make(chan struct{})
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		return Run(ctx, "a", func(ctx context.Context) (string, error) {
			if <-requested; StepAttempt(ctx) < 100 {
				return "", RetryAfter(errors.New("busy"), 0)
			}
			return "done", nil
		}, RetryPolicy{})
	})
	e.start.TestTime = 1
	e.open().session.Receive(&wire.SuspendRequest{})
	close(requested)
	e.expectOutput("done")
}

func TestServerRaisesTheLimitForSleepsButNotForBackoffs(t *testing.T) {
	for _, wait := range []time.Duration{time.Minute, time.Hour} {
		handlers := map[wire.Type]func(Context) (string, error){
			wire.TypeSuspension: func(ctx Context) (string, error) { return "", Sleep(ctx, wait) },
			wire.TypeError: func(ctx Context) (string, error) {
				return Run(ctx, "a", func(context.Context) (string, error) {
					return "", RetryAfter(errors.New("busy"), wait)
				}, RetryPolicy{})
			},
		}
		for end, handler := range handlers {
			synctest.Test(t, func(t *testing.T) {
				e := newFakeEngine(t, handler)
				e.start.SuspendSleepMs = 900_000
				e.open()
				if wait == time.Minute && end == wire.TypeSuspension {
					synctest.Wait()
					for len(e.out) > 0 {
						expectEqual(t, e.next().MessageType().IsFinal(), false)
					}
					e.session.Receive(&wire.SuspendRequest{Early: 1})
				}
				e.until(end)
			})
		}
	}
}
