package holdfast

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"holdfast/internal/transport"
	"holdfast/internal/value"
	"holdfast/internal/wire"
)

const testInvocationID = "inv_1foAirY4KKzi4tTP0Tg6aeuiRBSQFCQt9k"

// hangLimit only turns a deadlock into a readable failure.
const hangLimit = time.Minute

func receiveFrom[T any](t testing.TB, c <-chan T) T {
	t.Helper()
	select {
	case value := <-c:
		return value
	case <-time.After(hangLimit):
		t.Fatal("nothing arrived")
		panic("unreachable")
	}
}

// outbox collects what a session sends, after a trip through the codec.
type outbox chan wire.Message

func (o outbox) Send(messages ...wire.Message) bool {
	for _, message := range messages {
		decoded, err := wire.Decode(message.MessageType(), wire.Append(nil, message))
		if err != nil {
			panic(err)
		}
		o <- decoded
	}
	return true
}

func newTestRunner(t testing.TB, definitions ...Definition) *runner {
	t.Helper()
	endpoint, err := NewEndpoint(definitions...)
	if err != nil {
		t.Fatal(err)
	}
	return newRunner(endpoint, slog.New(slog.DiscardHandler))
}

var testWorkflow = NewWorkflow[Void, string]("program")

// A fakeEngine keeps the journal of one invocation, and plays the server's side of its attempts.
type fakeEngine struct {
	t       testing.TB
	runner  *runner
	start   wire.Start
	journal []wire.Message
	session transport.Session
	out     outbox
}

func newFakeEngine(t testing.TB, handler func(Context) (string, error), more ...Definition) *fakeEngine {
	t.Helper()
	rawID, _ := wire.ParseInvocationID(testInvocationID)
	definition := testWorkflow.Handle(func(ctx Context, _ Void) (string, error) { return handler(ctx) })
	return &fakeEngine{
		t: t, runner: newTestRunner(t, append(more, definition)...),
		journal: []wire.Message{&wire.Command{Type: wire.TypeInput}},
		start: wire.Start{
			InvocationID: testInvocationID, RawID: rawID, Service: "program", Handler: "run", Key: "k", Deployment: "dp_1",
			RandomSeed: 7, EndsCalls: true, TakesSchemaNotes: true, LostEntries: wire.Some[uint32](0), PartialState: true,
		},
	}
}

// open starts the next attempt.
func (e *fakeEngine) open() *fakeEngine {
	e.start.Attempt++
	e.start.KnownEntries, e.start.Fence = uint32(len(e.journal)), wire.Some(uint64(len(e.journal))+uint64(e.start.Attempt))
	start := e.start
	e.out = make(outbox, 10_000)
	session := e.runner.Open(&start, slices.Clone(e.journal), e.out)
	e.session = session
	e.t.Cleanup(func() { session.Abort(&transport.AbortError{Code: transport.AbortKilled}) })
	return e
}

// next records the session's next message, and acknowledges it if it is a proposal.
func (e *fakeEngine) next() wire.Message {
	e.t.Helper()
	message := receiveFrom(e.t, e.out)
	switch m := message.(type) {
	case *wire.Command:
		e.journal = append(e.journal, m)
	case *wire.ProposeRunCompletion:
		e.journal = append(e.journal, &wire.Notification{Type: wire.TypeRunCompletion, CompletionID: m.CompletionID, Result: m.Result})
		e.session.Receive(&wire.RunAck{CompletionID: m.CompletionID})
	case *wire.ProposeSchemaNote:
		e.notify(&wire.Notification{Type: wire.TypeSignal, SignalIndex: wire.NoteSignalIndex, Note: &m.Note, Result: m.Result})
	case *wire.Error:
		e.start.FailedEntries = uint32(len(e.journal))
	case *wire.Suspension:
		e.start.PassedEntries = uint32(len(e.journal))
	}
	return message
}

// until processes messages up to one of this type. The attempt must not end before it.
func (e *fakeEngine) until(kind wire.Type) wire.Message {
	e.t.Helper()
	for {
		if m := e.next(); m.MessageType() == kind {
			return m
		} else if m.MessageType().IsFinal() {
			e.t.Fatalf("expected %v, but the attempt ended with %v %+v", kind, m.MessageType(), m)
		}
	}
}

func (e *fakeEngine) notify(n *wire.Notification) {
	e.journal = append(e.journal, n)
	e.session.Receive(n)
}

func (e *fakeEngine) cancel() {
	e.notify(&wire.Notification{Type: wire.TypeSignal, SignalIndex: wire.CancelSignalIndex})
}

func (e *fakeEngine) signal(name, value string) {
	e.notify(&wire.Notification{Type: wire.TypeSignal, SignalName: name, Result: wire.ValueResult([]byte(value))})
}

func (e *fakeEngine) attemptError() *wire.Error {
	e.t.Helper()
	return e.until(wire.TypeError).(*wire.Error)
}

func (e *fakeEngine) output() wire.Result {
	e.t.Helper()
	return e.until(wire.TypeOutput).(*wire.Command).Result
}

func (e *fakeEngine) expectOutput(want string) {
	e.t.Helper()
	if result := e.output(); string(result.Value) != value.Quote(want) {
		e.t.Fatalf("output = %s (failure %+v), want %q", result.Value, result.Failure, want)
	}
}

func (e *fakeEngine) failure() *Error {
	e.t.Helper()
	result := e.output()
	if result.Failure == nil {
		e.t.Fatalf("output = %s, want a failure", result.Value)
	}
	return fromFailure(*result.Failure)
}

// commands describes the journal's commands after the input.
func (e *fakeEngine) commands() (texts []string) {
	for _, entry := range e.journal[1:] {
		if command, ok := entry.(*wire.Command); ok {
			texts = append(texts, describeCommand(command))
		}
	}
	return texts
}
