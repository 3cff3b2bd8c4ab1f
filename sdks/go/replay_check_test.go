package holdfast

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/internal/sqlbridge"
	"holdfast/internal/wire"
)

var (
	checkSignal  = NewSignal[int]("approval")
	checkPromise = NewPromise[int]("upload")
	checkCallee  = NewObjectHandler[int, int]("account", "charge")
)

// A checkOp is one line of a handler.
type checkOp func(Context) error

func handlerOf(ops ...checkOp) func(Context) (string, error) {
	return func(ctx Context) (string, error) {
		for _, op := range ops {
			if err := op(ctx); err != nil {
				return "", err
			}
		}
		return "done", nil
	}
}

func errorOf[T any](_ T, err error) error { return err }

func stepOp(name string, options ...StepOption) checkOp {
	return func(ctx Context) error {
		return errorOf(Run(ctx, name, func(context.Context) (int, error) { return 1, nil }, options...))
	}
}

func sleepOp(d time.Duration) checkOp { return func(ctx Context) error { return Sleep(ctx, d) } }
func failOp(err error) checkOp        { return func(Context) error { return err } }
func callOp(n int) checkOp {
	return func(ctx Context) error { return errorOf(checkCallee.Call(ctx, "secret", n)) }
}
func signalOp(ctx Context) error  { return errorOf(checkSignal.Get(ctx)) }
func promiseOp(ctx Context) error { return errorOf(checkPromise.Get(ctx)) }
func awakeableOp(ctx Context) error {
	_, future := NewAwakeable[int](ctx)
	return errorOf(future.Get(ctx))
}
func eventOp(name, key string) checkOp {
	return func(ctx Context) error { return errorOf(NewEvent[int](name, nil).Get(ctx, key)) }
}
func emitOp(key string) checkOp {
	return func(ctx Context) error { return NewEvent[int]("paid", nil).Emit(ctx, 1, EventKey(key)) }
}
func writeOp(key string) checkOp {
	return func(ctx Context) error { return NewStream[int]("log").Sub(key).Write(ctx, 1) }
}
func timedSignalOp(d time.Duration) checkOp {
	return func(ctx Context) error { return errorOf(Select(ctx, checkSignal.Future(ctx), After(ctx, d))) }
}

const checkNow = 1_900_000_000_000

// recordCheckCase runs a handler until it suspends, and prepares the Start of a check. Without ops, it does not start.
func recordCheckCase(t *testing.T, ops ...checkOp) *fakeEngine {
	e := newFakeEngine(t, handlerOf(ops...))
	e.start.TestTime, e.start.LookAhead = checkNow, &wire.LookAhead{Now: checkNow + 60_000, HasPromises: true}
	if len(ops) > 0 {
		e.open().session.Receive(&wire.SuspendRequest{})
		e.start.AwaitedBefore = &e.until(wire.TypeSuspension).(*wire.Suspension).Awaited
		for _, id := range e.start.AwaitedBefore.Completions {
			e.start.LookAhead.Sleeps = append(e.start.LookAhead.Sleeps, wire.OperationValue{CompletionID: id, Value: checkNow})
		}
	}
	return e
}

// check fails unless the first message is a verdict.
func (e *fakeEngine) check(ops []checkOp, more ...Definition) (v verdict) {
	e.t.Helper()
	c := newFakeEngine(e.t, handlerOf(ops...), more...)
	c.journal, c.start = e.journal, e.start
	c.start.IsReplayCheck = true
	message, ok := receiveFrom(e.t, c.open().out).(*wire.Error)
	if !ok || message.Code != wire.CodeReplayVerdict || json.Unmarshal([]byte(message.Message), &v) != nil {
		e.t.Fatalf("the response is not a verdict: %+v", message)
	}
	return v
}

func setCheckTimeout(t *testing.T, d time.Duration) {
	before := checkTimeout
	checkTimeout = d
	t.Cleanup(func() { checkTimeout = before })
}

func TestReplayCheckVerdicts(t *testing.T) {
	setCheckTimeout(t, hangLimit)
	type ops = []checkOp
	a, b, c, day := stepOp("a"), stepOp("b"), stepOp("c"), sleepOp(24*time.Hour)
	undone := stepOp("a", Undo(func(context.Context, *int) error { return nil }))
	terminal := failOp(Terminal(errors.New("no")))
	otherSignal := func(ctx Context) error { return errorOf(NewSignal[int]("other").Get(ctx)) }
	textStep := func(ctx Context) error {
		return errorOf(Run(ctx, "a", func(context.Context) (string, error) { return "", nil }))
	}
	uuid := func(ctx Context) error { UUID(ctx); return nil }
	panics := func(Context) error { panic("defect") }
	running := func(e *fakeEngine) { e.start.AwaitedBefore = nil }
	arrive := func(value string) func(*fakeEngine) {
		return func(e *fakeEngine) { e.signal("approval", value) }
	}
	for _, test := range []struct {
		name     string
		old, new ops
		prepare  func(*fakeEngine)
		want     string // the kind, the cause, the command, and whether the server compares with the current code
	}{
		{"a promise", ops{a, promiseOp}, ops{a, promiseOp, b}, nil, "goes-on"},
		{"a signal", ops{a, signalOp}, ops{a, signalOp, b}, nil, "goes-on"},
		{"an awakeable", ops{a, awakeableOp}, ops{a, awakeableOp}, nil, "goes-on"},
		{"an event", ops{eventOp("paid", "secret")}, ops{eventOp("paid", "secret"), a}, nil, "goes-on"},
		{"a later event", ops{day}, ops{day, eventOp("paid", "secret")}, nil, "goes-on baseline"},
		{"a call", ops{callOp(1)}, ops{callOp(1)}, nil, "goes-on"},
		{"a changed timeout", ops{timedSignalOp(time.Hour)}, ops{timedSignalOp(9 * time.Hour), terminal}, nil, "goes-on"},
		{"a sleep", ops{day}, ops{day, a}, nil, "goes-on"},
		{"a loop of sleeps", ops{day}, slices.Repeat(ops{day}, 2*maxCheckTimers), nil, "goes-on"},
		{"a changed last sleep", ops{day}, ops{sleepOp(time.Hour)}, nil, "goes-on"},
		{"not started", nil, ops{a, panics}, nil, "goes-on"},
		{"not started, with a wait", nil, ops{signalOp}, nil, "goes-on baseline"},
		{"cancelled", ops{undone, signalOp}, ops{undone, signalOp}, func(e *fakeEngine) { e.cancel(); running(e) }, "goes-on baseline"},

		{"an inserted step", ops{a, day}, ops{a, b, day}, nil, "stops inserted `sleep`"},
		{"a removed step", ops{a, b, day}, ops{b, day}, nil, "stops removed `a`"},
		{"a moved step", ops{a, b, day}, ops{b, a, day}, nil, "stops removed `a`"},
		{"a renamed step", ops{a, b, day}, ops{a, c, day}, nil, "stops replaced `b`"},
		{"an early return", ops{a, day}, ops{a}, nil, "stops removed `sleep`"},
		{"an inserted wait", ops{a, day}, ops{signalOp, a, day}, nil, "stops removed `a`"},
		{"other arguments", ops{callOp(1)}, ops{callOp(2)}, nil, "stops other-arguments `call account/charge`"},
		{"another event", ops{eventOp("paid", "secret")}, ops{eventOp("sent", "secret")}, nil, "stops replaced `waitFor paid`"},
		{"another event key", ops{emitOp("secret"), day}, ops{emitOp("secret 2"), day}, nil, "stops other-arguments `emit paid`"},
		{"another stream", ops{writeOp("secret"), day}, ops{writeOp("secret 2"), day}, nil, "stops other-arguments `stream.write`"},
		{"other UUIDs", ops{uuid, day}, ops{uuid, uuid, day}, nil, "stops other-values `sleep`"},
		{"a removed undo", ops{undone, day}, ops{a, day}, nil, "cannot-tell undo-removed `a`"},
		{"another result type", ops{a, day}, ops{textStep, day}, nil, "stops schema"},
		{"an inserted sleep", ops{day}, ops{sleepOp(time.Hour), day}, nil, "cannot-tell other-wait"},

		{"a renamed signal", ops{signalOp}, ops{otherSignal}, nil, "stops other-wait"},
		{"a promise instead of an awakeable", ops{awakeableOp}, ops{promiseOp}, nil, "stops other-wait"},
		{"an event instead of a signal", ops{signalOp}, ops{eventOp("paid", "secret")}, nil, "stops other-wait"},
		{"a step before the wait", ops{signalOp}, ops{a, signalOp}, nil, "cannot-tell other-wait"},
		{"a removed wait", ops{signalOp}, nil, nil, "cannot-tell other-wait"},
		{"a wait that the server does not know", ops{signalOp}, ops{signalOp}, running, "cannot-tell no-baseline baseline"},
		{"an early signal", ops{day}, ops{day, signalOp}, arrive("1"), "goes-on"},
		{"an early signal that is renamed", ops{day}, ops{day, otherSignal}, arrive("1"), "cannot-tell no-baseline baseline"},
		{"an early signal of another type", ops{day}, ops{day, signalOp}, arrive(`"x"`), "cannot-tell no-baseline baseline"},
		{"a settled promise", nil, ops{promiseOp, panics}, func(e *fakeEngine) {
			e.start.LookAhead.Promises = []wire.SettledPromise{{Name: "upload", Result: wire.ValueResult([]byte("1"))}}
		}, "stops throws baseline"},

		{"a failure in the journal", ops{a, day}, ops{terminal}, nil, "stops throws"},
		{"an error in the journal", ops{a, day}, ops{failOp(errors.New("no"))}, nil, "stops throws"},
		{"a failure before the wait", ops{a, signalOp}, ops{a, terminal}, nil, "stops throws"},
		{"a failure after a sleep", ops{day}, ops{day, terminal}, nil, "cannot-tell no-baseline baseline"},
		{"a panic after the clock", nil, ops{func(ctx Context) error { return errorOf(Now(ctx)) }, panics}, nil, "stops throws baseline"},
		{"Goexit", ops{a, day}, ops{func(Context) error { runtime.Goexit(); return nil }}, nil, "stops throws"},
		{"another goroutine", nil, ops{func(ctx Context) error {
			result := make(chan error)
			go func() { result <- a(ctx) }()
			return <-result
		}}, nil, "stops throws"},
		{"a loop of commands", nil, ops{func(ctx Context) error {
			for {
				_, _ = checkCallee.Send(ctx, "k", 1)
			}
		}}, nil, "cannot-tell hangs"},
	} {
		t.Run(test.name, func(t *testing.T) {
			e := recordCheckCase(t, test.old...)
			if test.prepare != nil {
				test.prepare(e)
			}
			v := e.check(test.new)
			got := strings.TrimSpace(v.Kind + " " + v.Cause + " " + v.At)
			if v.Outlook != nil && v.Outlook.NeedsBaseline {
				got += " baseline"
			}
			if got != test.want || v.Kind == "goes-on" && v.Outlook == nil {
				t.Errorf("got %q, want %q: %+v", got, test.want, v)
			}
			if strings.Contains(v.Reason+v.Edit, "secret") {
				t.Errorf("the finding contains a key: %+v", v)
			}
		})
	}
}

func TestReplayCheckNamesTheLine(t *testing.T) {
	setCheckTimeout(t, hangLimit)
	e := recordCheckCase(t, stepOp("a", Undo(func(context.Context, *int) error { return nil })), promiseOp)
	_, _, first, _ := runtime.Caller(0)
	for i, op := range []checkOp{
		func(ctx Context) error { return Do(ctx, "renamed", nil) },
		func(ctx Context) error { return Do(ctx, "a", nil) },
		func(ctx Context) error { return errorOf(Run[string](ctx, "a", nil)) },
		func(ctx Context) error { return errorOf(checkSignal.Get(ctx)) },
		func(Context) error { return (*struct{ err error })(nil).err },
	} {
		if v, want := e.check([]checkOp{op, promiseOp}), fmt.Sprint("replay_check_test.go:", first+2+i); v.Place != want {
			t.Errorf("want the place %s: %+v", want, v)
		}
	}
}

func TestReplayCheckExecutesNothing(t *testing.T) {
	setCheckTimeout(t, hangLimit)
	var log bytes.Buffer
	logger := slog.New(NewLogHandler(slog.NewTextHandler(&log, nil)))
	executed := func(context.Context) error { t.Error("a step or an undo was executed"); return nil }
	undo := Undo(func(ctx context.Context, _ *int) error { return executed(ctx) })
	interceptor := Intercept(Interceptor{Attempt: func(ctx context.Context, _ AttemptInfo, _ func(context.Context) AttemptOutcome) error {
		return executed(ctx)
	}})
	e := recordCheckCase(t, stepOp("a", Undo(func(context.Context, *int) error { return nil })), sleepOp(time.Hour))
	for _, last := range []checkOp{
		func(ctx Context) error { return Do(ctx, "b", executed) },
		failOp(Terminal(errors.New("no"))),
	} {
		v := e.check([]checkOp{stepOp("a", undo), sleepOp(time.Hour), func(ctx Context) error {
			logger.InfoContext(ctx, "sending")
			return errorOf(checkCallee.Send(ctx, "k", 1))
		}, last}, interceptor)
		if v.Outlook == nil || log.Len() > 0 {
			t.Errorf("verdict %+v, log %q", v, log.String())
		}
	}
}

// The check runs on every prefix of a journal with transactions, their undos and stream items.
func TestReplayCheckUsesNoDatabaseOrStream(t *testing.T) {
	setCheckTimeout(t, hangLimit)
	program := func(use func()) []checkOp {
		describe := func(name string) *sqlbridge.Transaction {
			return &sqlbridge.Transaction{
				Name: name, ResultType: reflect.TypeFor[Void](),
				Issue: func(context.Context) (string, error) { use(); return strings.Repeat("a", 36), nil },
				Execute: func(ctx context.Context, _ sqlbridge.Execution) ([]byte, error) {
					use()
					return []byte{}, NewStream[int]("log").Write(ctx, 1)
				},
				Release: func(string, bool) <-chan struct{} {
					use()
					done := make(chan struct{})
					close(done)
					return done
				},
			}
		}
		debit, read := describe("debit"), describe("read")
		debit.Undo, read.IsReadOnly = describe("undo debit"), true
		run := func(transaction *sqlbridge.Transaction) checkOp {
			return func(ctx Context) error { return sqlbridge.Run(ctx, transaction, func([]byte) error { return nil }) }
		}
		return []checkOp{run(debit), writeOp("k"), run(read), emitOp("k"), failOp(Terminal(errors.New("no")))}
	}
	var uses atomic.Int32
	e := recordCheckCase(t)
	e.runner = newFakeEngine(t, handlerOf(program(func() { uses.Add(1) })...)).runner
	if e.open().failure(); uses.Load() != 7 {
		t.Fatalf("the real attempt used the database %d times", uses.Load())
	}
	journal := e.journal
	for length := 1; length < len(journal); length++ {
		e.journal = journal[:length]
		if v := e.check(program(func() { t.Errorf("the check of %d entries used the database", length) })); v.Outlook == nil {
			t.Errorf("the check of %d entries found a difference: %+v", length, v)
		}
	}
}

func TestReplayCheckReportsGuardsAndUncheckedCode(t *testing.T) {
	setCheckTimeout(t, hangLimit)
	guarded := func(ctx Context) error {
		if Since(ctx, "backup") {
			return stepOp("backup")(ctx)
		}
		return nil
	}
	v := recordCheckCase(t, stepOp("a"), promiseOp).check([]checkOp{guarded, stepOp("a"), promiseOp})
	if v.Kind != "goes-on" || !slices.Equal(v.Since, [][2]any{{"backup", false}}) || !v.Outlook.IsPartial {
		t.Errorf("%+v", v)
	}
}

func TestReplayCheckEndsAHandlerThatHangs(t *testing.T) {
	setCheckTimeout(t, time.Millisecond)
	release := make(chan struct{})
	defer close(release)
	if v := recordCheckCase(t).check([]checkOp{func(Context) error { <-release; return nil }}); v.Cause != "hangs" {
		t.Errorf("%+v", v)
	}
}

func TestReplayCheckReportsStateAccess(t *testing.T) {
	e := recordCheckCase(t)
	e.start.PartialState = false
	e.start.State = []wire.StateEntry{{Key: "cents", Value: []byte("5")}, {Key: "tax", Value: []byte("1")}}
	read := func(name string) checkOp {
		return func(ctx Context) error { return errorOf(NewState[int](name).Get(ctx)) }
	}
	got := e.check([]checkOp{read("amount"), read("tax"), stepOp("charge")}).Outlook
	want := &stateAccess{Stored: []string{"tax"}, Absent: []string{"amount"}, HasOther: true}
	if !reflect.DeepEqual(got.StateAccess, want) || !slices.Equal(got.NextWork, []string{"`charge`"}) {
		t.Errorf("got %+v before %v", got.StateAccess, got.NextWork)
	}
}

func TestReplayCheckIgnoresTheTimerOfAFinishedWait(t *testing.T) {
	day := sleepOp(24 * time.Hour)
	finished := func(d time.Duration) checkOp {
		return func(ctx Context) error {
			return errorOf(Select(ctx, Go(ctx, "a", func(context.Context) (int, error) { return 1, nil }), After(ctx, d)))
		}
	}
	e := recordCheckCase(t, finished(time.Hour), day)
	if v := e.check([]checkOp{finished(9 * time.Hour), day, stepOp("b")}); v.Kind != "goes-on" {
		t.Errorf("got %+v", v)
	}
}
