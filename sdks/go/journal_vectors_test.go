package holdfast

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/internal/transport"
	"holdfast/internal/wire"
)

// A programOp is one operation of a handler in the format of sdks/protocol/README.md.
type programOp struct {
	Op, Name, As, Role, Undo, Behavior, Value, Stream string
	Executions, Of                                    []string
	Attempts                                          int
	Ms                                                *int
	Catch                                             bool
	Program                                           []programOp
}

var (
	echoHandler   = NewHandler[string, string]("callee", "echo")
	uploadPromise = NewPromise[string]("upload")
)

type programRun struct {
	executed func(string)
	started  map[string]Awaitable
	results  []string
}

func behave(ctx context.Context, behavior string) error {
	switch behavior {
	case "error":
		return errors.New("unavailable")
	case "terminal":
		return &Error{Status: 422, Message: "rejected"}
	case "pause":
		return Pause(errors.New("paused"))
	case "block":
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}

func (p *programRun) run(ctx Context, program []programOp) error {
	for _, op := range program {
		result, future, err := p.start(ctx, op)
		if op.As != "" {
			p.started[op.As] = future
			continue
		}
		switch future := future.(type) {
		case *Future[string]:
			result, err = future.Get(ctx)
		case *Future[Void]:
			_, err = future.Get(ctx)
		}
		if failure := (*Error)(nil); op.Catch && errors.As(err, &failure) {
			result = fmt.Sprint("error ", failure.Status)
		} else if err != nil {
			return err
		}
		p.results = append(p.results, result)
	}
	return nil
}

func (p *programRun) start(ctx Context, op programOp) (result string, future Awaitable, err error) {
	switch op.Op {
	case "run":
		future = p.step(ctx, op)
	case "transaction":
		result, err = p.transaction(ctx, op)
	case "sleep":
		future = After(ctx, time.Duration(*op.Ms)*time.Millisecond)
	case "call":
		future = echoHandler.Future(ctx, op.Value)
	case "send":
		var options []CallOption
		if op.Ms != nil {
			options = append(options, Delay(time.Duration(*op.Ms)*time.Millisecond))
		}
		var sent *Invocation[string]
		if sent, err = echoHandler.Send(ctx, op.Value, options...); err == nil && op.As == "" {
			result, err = sent.ID(ctx)
		}
	case "signal":
		future = NewSignal[string](op.Name).Future(ctx)
	case "awakeable":
		_, future = NewAwakeable[string](ctx)
	case "promise":
		future = uploadPromise.Future(ctx)
	case "get":
		result, err = NewState[string](op.Name).Get(ctx)
	case "set":
		err = NewState[string](op.Name).Set(ctx, op.Value)
	case "clear":
		err = NewState[string](op.Name).Clear(ctx)
	case "keys":
		var keys []string
		keys, err = StateKeys(ctx)
		result = strings.Join(keys, ",")
	case "write":
		err = NewStream[string](op.Name, StreamRetention(time.Hour), KeepFailed(true)).Write(ctx, op.Value)
	case "emit":
		err = NewEvent[string](op.Name, nil).Emit(ctx, op.Value, EventKey("k"))
	case "event":
		var options []WaitOption
		if op.Ms != nil {
			options = append(options, LookBack(time.Duration(*op.Ms)*time.Millisecond))
		}
		future = NewEvent[string](op.Name, nil).Future(ctx, "k", options...)
	case "uuid":
		result = UUID(ctx)
	case "since":
		result = strconv.FormatBool(Since(ctx, op.Name))
	case "await":
		future = p.started[op.Of[0]]
	case "race":
		var futures []Awaitable
		for _, name := range op.Of {
			futures = append(futures, p.started[name])
		}
		future, err = Select(ctx, futures...)
	case "cleanup":
		inner := &programRun{executed: p.executed, started: p.started}
		err = Cleanup(ctx, func(ctx Context) error { return inner.run(ctx, op.Program) })
	case "fail":
		if op.Behavior == "" {
			op.Behavior = "terminal"
		}
		err = behave(ctx, op.Behavior)
	default:
		panic("unknown operation " + op.Op)
	}
	return result, future, err
}

func (p *programRun) step(ctx Context, op programOp) *Future[string] {
	var options []StepOption
	if op.Attempts > 0 {
		options = append(options, RetryPolicy{MaxAttempts: op.Attempts, InitialInterval: time.Millisecond})
	}
	if role, ok := map[string]StepOption{"repeatable": Repeatable(), "at-most-once": AtMostOnce()}[op.Role]; ok {
		options = append(options, role)
	}
	if op.Undo != "" {
		options = append(options, Undo(func(ctx context.Context, result *string) error {
			of := "unknown"
			if result != nil {
				of = *result
			}
			p.executed("undo " + op.Name + " " + IdempotencyKey(ctx) + " of " + of)
			return behave(ctx, op.Undo)
		}))
	}
	behaviors := op.Executions
	return Go(ctx, op.Name, func(ctx context.Context) (string, error) {
		p.executed(op.Name + " " + IdempotencyKey(ctx))
		if op.Stream != "" {
			if err := NewStream[string](op.Stream).Write(ctx, fmt.Sprint(op.Name, " ", StepAttempt(ctx))); err != nil {
				return "", err
			}
		}
		behavior := ""
		if len(behaviors) > 0 {
			behavior = behaviors[min(StepAttempt(ctx), len(behaviors))-1]
		}
		return op.Name + " done", behave(ctx, behavior)
	}, options...)
}

func runProgram(ctx Context, program []programOp, executed func(string)) ([]string, error) {
	p := &programRun{executed, map[string]Awaitable{}, []string{}}
	err := p.run(ctx, program)
	return p.results, err
}

func readVectors(t *testing.T, name string, into any) {
	t.Helper()
	data, err := os.ReadFile("../protocol/vectors/" + name)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// normalize clears what SDKs may send differently.
func normalize(message wire.Message) wire.Message {
	byKey := func(a, b wire.Pair) int { return strings.Compare(a.Key, b.Key) }
	failure := func(f *wire.Failure) {
		if f == nil {
			return
		}
		compared := []string{"abandoned-step", "cancel-reason", "code", "may-have-happened", "not-undone", "outcome"}
		var metadata []wire.Pair
		for _, p := range f.Metadata {
			if slices.Contains(compared, strings.TrimPrefix(p.Key, "holdfast.")) || p.Value == "CancelledError" || p.Value == "StepExhausted" {
				metadata = append(metadata, p)
			}
		}
		slices.SortStableFunc(metadata, byKey)
		f.Message, f.Metadata = "", metadata
	}
	awaited := func(a *wire.Awaited) {
		if a != nil {
			slices.Sort(a.Completions)
			slices.Sort(a.Signals)
		}
	}
	switch m := message.(type) {
	case *wire.Command:
		m.CallSite, m.At = "", 0
		slices.SortFunc(m.Positions, byKey)
		failure(m.Result.Failure)
	case *wire.ProposeRunCompletion:
		failure(m.Result.Failure)
	case *wire.RunAttemptFailed:
		failure(&m.Failure)
	case *wire.Error:
		m.Message, m.Stacktrace, m.Details = "", "", wire.Opt[string]{}
		awaited(m.Awaiting)
	case *wire.Suspension:
		awaited(&m.Awaited)
	case *wire.Awaiting:
		awaited(&m.Awaited)
	}
	return message
}

// waitUntilIdle returns once the attempt has ended, or can proceed only after a message or a step's return.
func waitUntilIdle(s *session) {
	for isIdle := false; !isIdle; time.Sleep(100 * time.Microsecond) {
		s.mu.Lock()
		isIdle = s.isOver || s.isFetching || s.hasFinished && s.busySteps > 0 && len(s.awaited) == 0 || len(s.awaited) > 0 && !slices.ContainsFunc(s.awaited, func(op *operation) bool {
			_, isReady := op.next()
			return isReady || op.isInterrupted()
		})
		s.mu.Unlock()
	}
}

func TestJournalVectors(t *testing.T) {
	var vectors []struct {
		Name    string
		Program []programOp
		Script  []struct {
			From, Body, Execution string
			Code                  wire.Type
		}
	}
	readVectors(t, "journals.json", &vectors)
	for _, vector := range vectors {
		t.Run(vector.Name, func(t *testing.T) {
			t.Parallel()
			executions, out := make(chan string, 100), make(outbox, 100)
			r := newTestRunner(t, NewWorkflow[Void, []string]("program").Handle(func(ctx Context, _ Void) ([]string, error) {
				return runProgram(ctx, vector.Program, func(text string) { executions <- text })
			}))
			var s *session
			var start *wire.Start
			var journal []wire.Message
			var early []string // concurrent steps start in any order
			for i, line := range vector.Script {
				if line.Execution != "" {
					for !slices.Contains(early, line.Execution) {
						early = append(early, receiveFrom(t, executions))
					}
					at := slices.Index(early, line.Execution)
					early = slices.Delete(early, at, at+1)
					continue
				}
				body, _ := hex.DecodeString(line.Body)
				message, err := wire.Decode(line.Code, body)
				switch {
				case err != nil:
					t.Fatal(err)
				case line.From == "sdk":
					if got, want := normalize(receiveFrom(t, out)), normalize(message); !reflect.DeepEqual(got, want) {
						gotText, _ := json.Marshal(got)
						wantText, _ := json.Marshal(want)
						t.Fatalf("line %d:\n got %T %s\nwant %T %s", i, got, gotText, want, wantText)
					}
				case start == nil:
					start = message.(*wire.Start)
				case s == nil:
					if journal = append(journal, message); len(journal) == int(start.KnownEntries) {
						s = r.Open(start, journal, out).(*session)
						defer s.Abort(&transport.AbortError{Code: transport.AbortKilled})
					}
				default:
					if waitUntilIdle(s); len(out)+len(executions)+len(early) > 0 {
						t.Fatalf("line %d: %d unexpected messages, %d unexpected executions", i, len(out), len(executions)+len(early))
					}
					s.Receive(message)
				}
			}
			if waitUntilIdle(s); len(out)+len(executions)+len(early) > 0 {
				t.Fatalf("%d more messages, %d more executions", len(out), len(executions)+len(early))
			}
		})
	}
}
