package holdfast

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"holdfast/internal/transport"
	"holdfast/internal/wire"
)

// randomProgram returns operations whose steps never return, so that the seed alone decides the order of results.
func randomProgram(r *rand.Rand, length int, prefix string) (program []programOp) {
	var started []string
	for i := range length {
		kinds := []string{"run", "run", "run", "sleep", "call", "send", "signal", "awakeable", "promise", "get", "set", "uuid", "race", "race", "cleanup"}
		op := programOp{Op: kinds[r.IntN(len(kinds))], Name: string(rune('a' + r.IntN(2))), Value: fmt.Sprint(i), Catch: r.IntN(3) > 0}
		op.Ms, op.Executions = new(int), []string{"block"}
		switch op.Op {
		case "run", "sleep", "call", "signal", "awakeable":
			if r.IntN(2) == 0 {
				op.Undo = "block"
			}
			if r.IntN(2) == 0 {
				op.As = fmt.Sprint(prefix, i)
				started = append(started, op.As)
			}
		case "race":
			if len(started) == 0 {
				continue
			}
			op.Of = []string{started[r.IntN(len(started))], started[r.IntN(len(started))], started[len(started)-1]}
		case "cleanup":
			op.Program = randomProgram(r, length/4, fmt.Sprint(prefix, i, "."))
		}
		program = append(program, op)
	}
	for _, name := range started {
		program = append(program, programOp{Op: "await", Of: []string{name}, Catch: true})
	}
	if r.IntN(4) == 0 {
		program = append(program, programOp{Op: "fail"})
	}
	return program
}

// recordJournal runs one attempt, and delivers one random notification whenever the handler is blocked.
func recordJournal(e *fakeEngine, r *rand.Rand) {
	var due []*wire.Notification
	result := func() wire.Result {
		if r.IntN(6) == 0 {
			return wire.FailureResult(&wire.Failure{Code: 422, Message: "rejected"})
		}
		return wire.ValueResult(fmt.Appendf(nil, `"%d"`, r.IntN(1000)))
	}
	s, awakeables := e.open().session.(*session), uint32(0)
	for {
		for waitUntilIdle(s); len(e.out) > 0; waitUntilIdle(s) {
			switch m := e.next().(type) {
			case *wire.End:
				return
			case *wire.Error:
				e.t.Fatal(m.Message)
			case *wire.Command:
				if m.InvocationIDCompletionID != 0 {
					id := wire.Result{Kind: wire.ResultInvocationID, InvocationID: testInvocationID}
					e.notify(&wire.Notification{Type: wire.TypeCallInvocationIDCompletion, CompletionID: m.InvocationIDCompletionID, Result: id})
				}
				if n := (&wire.Notification{Type: m.Type.Completion(), CompletionID: m.CompletionID}); m.CompletionID != 0 {
					if m.Type != wire.TypeSleep && m.Type != wire.TypeEndCalls && m.Undoes == 0 {
						n.Result = result()
					}
					due = append(due, n)
				}
			}
		}
		switch choice := r.IntN(30); {
		case choice == 0:
			e.cancel()
		case choice < 20 && len(due) > 0:
			at := r.IntN(len(due))
			n := due[at]
			due = slices.Delete(due, at, at+1)
			s.mu.Lock()
			op := s.pending[resultKey{id: n.CompletionID}]
			isAbandoned := op != nil && op.step != nil && op.step.state == stepDone
			s.mu.Unlock()
			if !isAbandoned {
				e.notify(n)
			}
		case choice%3 == 0:
			e.notify(&wire.Notification{Type: wire.TypeSignal, SignalIndex: wire.FirstAwakeableIndex + awakeables, Result: result()})
			awakeables++
		default:
			e.notify(&wire.Notification{Type: wire.TypeSignal, SignalName: string(rune('a' + r.IntN(2))), Result: result()})
		}
	}
}

// continueJournal starts from a prefix, delivers the other notifications without waiting for the handler, and
// expects the other commands with all their metadata.
func continueJournal(e *fakeEngine, complete []wire.Message, length int) {
	e.journal, e.start.State = slices.Clone(complete[:length]), nil
	for _, entry := range e.journal {
		if c, ok := entry.(*wire.Command); ok && c.Type == wire.TypeSetState {
			e.start.State = append(e.start.State, wire.StateEntry{Key: c.Key, Value: c.Value})
		}
	}
	e.open()
	defer e.session.Abort(&transport.AbortError{Code: transport.AbortKilled})
	nextCommand := func() wire.Message {
		for {
			if m := e.next(); m.MessageType() != wire.TypeProposeSchemaNote {
				return m
			}
		}
	}
	for i, entry := range complete[length:] {
		if n, ok := entry.(*wire.Notification); ok {
			if n.Note == nil {
				e.notify(n)
			}
			continue
		}
		want := *entry.(*wire.Command)
		want.At, want.CallSite = 0, ""
		got := nextCommand()
		if c, ok := got.(*wire.Command); ok {
			copied := *c
			copied.At, copied.CallSite, got = 0, "", &copied
		}
		if !reflect.DeepEqual(got, &want) {
			e.t.Fatalf("from %d entries, entry %d:\n got %+v\nwant %+v", length, length+i+1, got, &want)
		}
	}
	if m := nextCommand(); m.MessageType() != wire.TypeEnd {
		e.t.Fatalf("from %d entries: got %+v, want End", length, m)
	}
}

func TestEveryPrefixReplaysToTheSameJournal(t *testing.T) {
	for seed := range uint64(100) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(seed, 0))
			program := randomProgram(r, 12, "")
			e := newFakeEngine(t, func(ctx Context) (string, error) {
				results, err := runProgram(ctx, program, func(string) {})
				return strings.Join(results, ","), err
			})
			e.start.PartialState = false
			recordJournal(e, r)
			complete := e.journal
			for length := 1; length <= len(complete); length++ {
				continueJournal(e, complete, length)
			}
		})
	}
}
