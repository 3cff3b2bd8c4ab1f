package holdfast

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/internal/encryption"
	"holdfast/internal/transport"
	"holdfast/internal/wire"
)

// A runner holds what the attempts of one endpoint share.
type runner struct {
	endpoint *Endpoint
	logger   *slog.Logger
	replays  *forcedReplays // nil outside tests
	orphans

	partlyReadTypes sync.Map // has each reflect.Type for which a partial read was logged
	droppedFields   sync.Map // has the name of each field whose loss was logged

	attemptsMu sync.Mutex
	attempts   map[invocationKey]*session
}

// invocationKey includes the deployment, because workflows have the same invocation IDs on every server.
type invocationKey struct{ deployment, id string }

func newRunner(endpoint *Endpoint, logger *slog.Logger) *runner {
	if logger == nil {
		logger = slog.Default()
	}
	return &runner{endpoint: endpoint, logger: logger, attempts: map[invocationKey]*session{}}
}

// A session is one attempt. It runs the handler from its start, compares the commands with the journal, and then
// continues live.
//
// Methods of a session require mu, unless they say otherwise. Application code never runs under mu, because the
// connection's reader needs it. The lock order is mu, then the runner's locks.
type session struct {
	runner   *runner
	start    *wire.Start
	input    *wire.Command
	handler  *handler
	out      transport.Sender
	keyring  *encryption.Keyring // nil if values are not encrypted
	check    *replayCheck        // nil in a real attempt
	received *receivedValues     // nil without a restore window

	ctx       context.Context
	cancelCtx context.CancelCauseFunc

	owner              goroutineOwner
	isHandlerDismissed atomic.Bool // the handler can issue no more commands
	isWatched          atomic.Bool // someone has called Done or Err

	// Only the handler's goroutine uses these.
	callSite    string
	isUnwinding bool
	discarded   int
	skipped     string         // the first operation that was discarded because of a panic
	deferred    []func() error // see Defer
	state       stateCache
	random      *seededRandom
	releases    []<-chan struct{} // of transaction tickets
	topics      map[string]*eventTopic
	undoChecks  []func(context.Context) error // see requireNoLostUndos

	mu   sync.Mutex
	wake sync.Cond
	journal
	cancellation
	stepTable
	suspension
	stateFetch
	isOver  bool
	outcome AttemptOutcome
	over    chan struct{} // closed with isOver, if interceptors wait for that
}

func (r *runner) newSession(start *wire.Start, out transport.Sender) *session {
	s := &session{runner: r, start: start, out: out, keyring: r.endpoint.keys, handler: r.endpoint.lookup(start.Service, start.Handler)}
	s.wake.L = &s.mu
	s.owner.usesID = !areMarksReliable
	s.ctx, s.cancelCtx = context.WithCancelCause(context.Background())
	s.fence = start.Fence.Value
	return s
}

// Open implements [transport.Runner].
func (r *runner) Open(start *wire.Start, entries []wire.Message, out transport.Sender) transport.Session {
	if name, ok := strings.CutSuffix(start.Handler, verifySuffix); ok && start.IsReplayCheck {
		return r.openVerification(start, name, entries[0].(*wire.Command), out)
	}
	if start.IsReplayCheck {
		return r.openCheck(start, entries, out)
	}
	s := r.newSession(start, out)
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.replays != nil {
		r.replays.resume(s)
	}
	s.load(entries)
	switch {
	case s.isOver:
	case s.input == nil:
		s.failProtocol("a journal without an input")
	case !start.EndsCalls || !start.TakesSchemaNotes || !start.LostEntries.Set:
		s.failIncompatible("the Go SDK requires a newer Holdfast server. Upgrade the server")
	case s.handler == nil:
		s.failIncompatible(`this endpoint serves no handler "` + start.Service + "/" + start.Handler +
			`". Restore the handler under this name until its invocations have completed.`)
	default:
		older := r.replace(s)
		go func() {
			if older != nil {
				older.Abort(&transport.AbortError{Code: transport.AbortConnectionLost, Reason: "a newer attempt has started"})
			}
			s.run()
		}()
	}
	return s
}

// replace registers an attempt, and returns an older one that is still open because its connection broke silently.
func (r *runner) replace(s *session) *session {
	r.attemptsMu.Lock()
	defer r.attemptsMu.Unlock()
	older := r.attempts[s.invocationKey()]
	r.attempts[s.invocationKey()] = s
	if older == nil || older.start.Attempt >= s.start.Attempt {
		return nil
	}
	return older
}

func (s *session) invocationKey() invocationKey {
	return invocationKey{s.start.Deployment, s.start.InvocationID}
}

// Receive implements [transport.Session].
func (s *session) Receive(message wire.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isOver {
		return
	}
	switch m := message.(type) {
	case *wire.Notification:
		if m.Note != nil {
			s.noteRecorded()
			break
		}
		s.isSuspendRequestedEarly = false
		s.notify(m)
	case *wire.RunAck:
		s.isSuspendRequestedEarly = false
		if s.received != nil && len(m.Links) > 0 {
			s.received.links = m.Links
		}
		s.acknowledge(m.CompletionID)
	case *wire.SuspendRequest:
		s.isDraining = s.isDraining || m.Drains
		s.isSuspendRequested = s.isSuspendRequested || m.Early == 0
		s.isSuspendRequestedEarly = m.Early != 0
	case *wire.FetchedState:
		s.receiveFetchedState(m)
	case *wire.AwaitingRequest:
		s.send(&wire.Awaiting{Awaited: awaitedSet(s.awaited)})
	default:
		s.failProtocol("an unexpected " + message.MessageType().String() + " message")
	}
	s.changed()
}

// Abort implements [transport.Session].
func (s *session) Abort(cause *transport.AbortError) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isOver {
		return
	}
	disposal := abortSteps
	switch cause.Code {
	case transport.AbortServerShutdown:
		disposal = keepSteps
		s.keepProposedResults() // A result can be on its way while the server closes the session.
	case transport.AbortKilled:
		disposal = forgetSteps
	case transport.AbortConnectionLost:
		s.keepProposedResults()
	}
	s.end(AttemptOutcome{Status: AttemptAborted, Err: cause}, disposal)
}

func (s *session) send(messages ...wire.Message) {
	if !s.isOver {
		// If this fails, the transport aborts the session.
		s.out.Send(messages...)
	}
}

// end closes the session with its last messages. The steps are handed over first, because the transport reports
// them to the server together with an error.
func (s *session) end(outcome AttemptOutcome, disposal stepDisposal, last ...wire.Message) {
	if s.isOver {
		return
	}
	cause := outcome.Err
	if outcome.Status != AttemptAborted {
		cause = ErrAttemptEnded
	}
	running := s.disposeSteps(disposal, cause)
	if len(last) > 0 {
		s.send(last...)
	}
	s.isOver, s.outcome = true, outcome
	s.isHandlerDismissed.Store(true)
	stopTimer(s.decisionTimer)
	stopTimer(s.watchdog)
	s.wake.Broadcast()
	if s.over != nil {
		close(s.over)
	}
	s.cancelContexts(running, cause)

	r := s.runner
	r.attemptsMu.Lock()
	defer r.attemptsMu.Unlock()
	if r.attempts[s.invocationKey()] == s {
		delete(r.attempts, s.invocationKey())
	}
}

// cancelContexts waits for the step functions that outlive the attempt, because they may use the handler's context.
func (s *session) cancelContexts(running []*execution, cause error) {
	cancel, cancelCleanup := s.cancelCtx, s.cancelCleanupCtx
	release := func() {
		for _, e := range running {
			<-e.Done()
		}
		cancel(cause)
		if cancelCleanup != nil {
			cancelCleanup(cause)
		}
	}
	if len(running) == 0 {
		release()
	} else {
		go release()
	}
}

// after calls fn under mu, unless the session ends first.
func (s *session) after(d time.Duration, fn func()) *time.Timer {
	return time.AfterFunc(d, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.isOver {
			fn()
			s.changed()
		}
	})
}

func stopTimer(timer *time.Timer) {
	if timer != nil {
		timer.Stop()
	}
}

// now returns the wall clock, or the time of a test server, which stands still during an attempt. It needs no lock.
func (s *session) now() time.Time {
	if s.start.TestTime != 0 {
		return time.UnixMilli(int64(s.start.TestTime))
	}
	return time.Now()
}
