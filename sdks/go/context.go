package holdfast

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"time"

	"holdfast/internal/wire"
)

// Context is the first argument of a handler, and of every durable operation.
//
// Only the handler's goroutine may pass it to a durable operation, and not from inside a step. Any other use
// returns [ErrWrongGoroutine] and pauses the invocation. Note that errgroup and [iter.Pull] use other goroutines.
// The methods below are safe in any goroutine.
//
// As a [context.Context], it is done once the invocation is cancelled or the attempt has ended, and its values
// reach the handler's steps. Use it to interrupt work, but branch on the errors of durable operations: a replay
// can see Err change earlier than the first execution did. Deadline reports none, because the server enforces
// deadlines by cancelling the invocation. To limit an operation, use [Timeout] or [Select] with [After], because
// [context.WithTimeout] does not return a Context.
type Context interface {
	context.Context

	// Invocation describes the running invocation.
	Invocation() InvocationInfo

	scope() *handlerContext
}

// InvocationInfo describes an invocation and its current attempt.
type InvocationInfo struct {
	ID             string
	Service        string
	Handler        string
	Key            string // of the object or workflow
	Scope          string
	LimitKey       string
	IdempotencyKey string            // of the call; steps have their own, see [IdempotencyKey]
	Attempt        int               // starts at 1, and differs on replay
	Headers        map[string]string // with lowercase names
	Schedule       string            // the schedule that started the invocation, if any
	Due            time.Time         // when that schedule was due
	Events         []EventInfo       // the events that started the invocation, in the order of the input
}

var (
	// ErrWrongGoroutine is returned by a durable operation that a step or another goroutine calls.
	ErrWrongGoroutine = errors.New("a handler's Context can be used only by the handler's goroutine, outside steps")

	// ErrAttemptEnded is returned by a durable operation that a deferred function calls while the attempt
	// suspends, is aborted or panics. The operation has no effect. The function runs again in the next attempt.
	ErrAttemptEnded = errors.New("the attempt has ended")
)

const (
	failureInfoHeader = "x-holdfast-failure"
	eventsHeader      = "x-holdfast-events"
	scheduleHeader    = "x-holdfast-schedule"
)

type handlerContext struct {
	session   *session
	lifetime  context.Context // holds no values
	values    context.Context
	isCleanup bool
}

type sessionKey struct{}

func (c *handlerContext) scope() *handlerContext      { return c }
func (c *handlerContext) Deadline() (time.Time, bool) { return time.Time{}, false }

func (c *handlerContext) Done() <-chan struct{} {
	c.watch()
	return c.lifetime.Done()
}

func (c *handlerContext) Err() error {
	c.watch()
	return c.lifetime.Err()
}

// watch records that the handler can learn of a cancellation without a durable operation.
func (c *handlerContext) watch() {
	if s := c.session; !c.isCleanup && !s.isWatched.Load() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.isWatched.Store(true)
		s.stopIfWatched()
	}
}

func (c *handlerContext) Value(key any) any {
	if key == (sessionKey{}) {
		return c.session
	}
	// The context package finds the cause of a cancellation through a private key.
	if value := c.lifetime.Value(key); value != nil {
		return value
	}
	return c.values.Value(key)
}

func (c *handlerContext) Invocation() InvocationInfo {
	start, headers := c.session.start, c.session.headers()
	due, _ := time.Parse(time.RFC3339, headers["x-holdfast-due"])
	events, _, _ := parseEvents(c.session.inputHeader(eventsHeader)) // A handler starts only with a valid header.
	return InvocationInfo{
		ID: start.InvocationID, Service: start.Service, Handler: start.Handler, Key: start.Key,
		Scope: start.Scope, LimitKey: start.LimitKey, IdempotencyKey: start.IdempotencyKey,
		Attempt: int(start.Attempt), Headers: headers, Schedule: headers[scheduleHeader], Due: due,
		Events: events,
	}
}

func (s *session) inputHeader(name string) string {
	for _, header := range s.input.Headers {
		if header.Key == name {
			return header.Value
		}
	}
	return ""
}

// headers omits those that describe the input, because a callee that received one would misread its own.
func (s *session) headers() map[string]string {
	headers := make(map[string]string, len(s.input.Headers))
	for _, header := range s.input.Headers {
		if header.Key != failureInfoHeader && header.Key != eventsHeader {
			headers[strings.ToLower(header.Key)] = header.Value
		}
	}
	return headers
}

// WithValue is [context.WithValue] for a handler's context.
func WithValue(parent Context, key, value any) Context {
	c := *parent.scope()
	c.values = context.WithValue(parent, key, value)
	return &c
}

// enter begins every durable operation. If it succeeds, the caller is the goroutine of a running handler.
func enter(ctx Context, operation string) (*handlerContext, error) {
	c := ctx.scope()
	s := c.session
	caller, ok := s.owner.check()
	if !ok {
		return nil, s.rejectCaller(operation)
	}
	s.callSite = caller.site
	// The next attempt may get past the panic, and would then find this operation in its way.
	if caller.isPanicking && !s.isUnwinding && s.skipped == "" && !s.stopIfCancelled() {
		s.skipped = operation
	}
	if s.isUnwinding || s.skipped != "" || s.isHandlerDismissed.Load() {
		return nil, s.unwind()
	}
	if s.points > 0 && !c.isCleanup {
		c = &handlerContext{session: s, lifetime: s.cleanupCtx, values: c.values, isCleanup: true}
	}
	return c, nil
}

// rejectCaller pauses the invocation, because the caller may ignore the error, and a replay would differ.
func (s *session) rejectCaller(operation string) error {
	err := &wrongGoroutineError{operation}
	fault := describeError(Pause(err))
	fault.stack = currentStack()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isOver {
		s.warn(operation + " has no effect, because the attempt has ended. Use the Context only until the handler returns.")
	}
	s.endWithError(fault.attemptError(), abortSteps)
	return err
}

type wrongGoroutineError struct{ operation string }

func (e *wrongGoroutineError) Unwrap() error { return ErrWrongGoroutine }
func (e *wrongGoroutineError) Error() string {
	return e.operation + ": " + ErrWrongGoroutine.Error() +
		". Call it before or after the step. For concurrent work, use Go, Future and Select."
}

// maxDiscarded is the number of operations after which a deferred function is assumed to retry forever.
const maxDiscarded = 1000

// unwind ends the handler's goroutine with runtime.Goexit, which recover cannot intercept. In a deferred
// function, it returns instead, so that the rest of that function can release its resources.
func (s *session) unwind() error {
	if (s.isUnwinding || s.skipped != "") && s.discarded < maxDiscarded {
		s.discarded++
		return ErrAttemptEnded
	}
	s.isUnwinding, s.discarded = true, 0
	runtime.Goexit()
	return nil
}

// fail ends the attempt because of a defect that the handler must not handle, such as a value that cannot be
// stored. A cancellation takes precedence, or it could never end such an invocation.
func (c *handlerContext) fail(err error) error {
	s, fault := c.session, describeError(err)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isCancelDue() {
		s.stop()
	}
	if err := c.rejection(); err != nil {
		return err
	}
	s.failAttempt(fault)
	return s.unwind()
}

// issue adds a command without a result. On replay, it returns the recorded command.
func (c *handlerContext) issue(command *wire.Command) (*wire.Command, error) {
	s := c.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := c.rejection(); err != nil {
		s.reportRejectedCommand(command)
		return nil, err
	}
	return c.issueLocked(command)
}

func (c *handlerContext) issueLocked(command *wire.Command) (*wire.Command, error) {
	command.IsCleanup, command.CallSite = c.isCleanup, c.session.callSite
	issued := c.session.issue(command, true)
	if issued == nil {
		return nil, c.session.unwind()
	}
	return issued, nil
}

// request adds a command with a result, and assigns its completion IDs. A rejected command uses none, so the IDs
// and idempotency keys of a cleanup do not depend on how many operations were rejected before it.
func (c *handlerContext) request(command *wire.Command) *operation {
	s := c.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := c.rejection(); err != nil {
		s.reportRejectedCommand(command)
		return &operation{err: err}
	}
	op := &operation{session: s, command: command, isExempt: c.isCleanup}
	if command.Type == wire.TypeCall || command.Type == wire.TypeOneWayCall {
		command.InvocationIDCompletionID = s.nextCompletionID()
	}
	if command.Type == wire.TypeCall {
		command.Positions = s.followsPosition()
	}
	if command.Type == wire.TypeOneWayCall {
		// The message has been sent, and a cleanup may need the ID to cancel it.
		op.key.id, op.isExempt = command.InvocationIDCompletionID, true
	} else {
		command.CompletionID = s.nextCompletionID()
		op.key.id = command.CompletionID
	}
	op.command, op.err = c.issueLocked(command)
	if op.err == nil {
		s.register(op)
	}
	return op
}
