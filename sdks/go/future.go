package holdfast

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// An operation is anything that a handler can wait for.
type operation struct {
	session *session
	command *wire.Command // nil for an awakeable or a named signal
	key     resultKey
	signal  *signalQueue // set for a named signal, which has no key
	event   *eventWait   // set, with signal, for an event
	step    *step
	undo    *callUndo
	err     error // set if the operation never started

	mainHandler string // of an attached workflow, whose command does not name it

	result      notification // valid once its position is not 0
	isExempt    bool         // a cancellation does not interrupt it
	isAwaited   bool
	isReceived  bool // the handler knows the result
	isCancelled bool // by Future.Cancel
}

// resultKey identifies the notification that completes an operation.
type resultKey struct {
	id       uint32 // a completion ID or a signal index
	isSignal bool
}

// A notification is a result and its place in the journal. Every decision of a handler depends only on these
// positions, and never on how many notifications have arrived, so a replay makes the same decisions.
type notification struct {
	wire.Result
	position uint32
}

// next returns the result that the operation has or would consume, unless a cancellation precedes it.
func (op *operation) next() (notification, bool) {
	n := op.result
	switch {
	case n.position != 0:
	case op.event != nil:
		if request := op.event.request; request != nil {
			n = request.result
		}
	case op.signal != nil && len(op.signal.unconsumed) > 0:
		n = op.signal.unconsumed[0]
	}
	return n, n.position != 0 && !(op.isInterrupted() && n.position > op.session.cancelPosition)
}

func (op *operation) isInterrupted() bool { return !op.isExempt && op.session.cancelPosition != 0 }

func (op *operation) String() string {
	switch {
	case op.command != nil:
		return describeCommand(op.command)
	case op.event != nil:
		return op.signal.name
	case op.signal != nil:
		return "signal " + strconv.Quote(op.signal.name)
	}
	return "awakeable " + strconv.Itoa(int(op.key.id))
}

// Awaitable is a [Future] of any type.
type Awaitable interface{ operation() *operation }

// A Future is the result of an operation that has started. It is valid only in the handler call that created it.
// If the operation could not start, Get returns the reason.
type Future[T any] struct{ op *operation }

func (f *Future[T]) operation() *operation { return f.op }

func failedFuture[T any](err error) *Future[T] { return &Future[T]{&operation{err: err}} }

// Get waits for the result. An error is either the recorded failure of the operation or a cancellation. Each call
// decodes the recorded result again, so it returns the same in the first execution as on replay.
func (f *Future[T]) Get(ctx Context) (T, error) {
	c, err := enter(ctx, "Future.Get")
	if err != nil {
		var zero T
		return zero, err
	}
	return get[T](c, f.op)
}

func get[T any](c *handlerContext, op *operation) (T, error) {
	if _, err := c.await(op); err != nil {
		var zero T
		return zero, err
	}
	return decodeResult[T](c, op)
}

func decodeResult[T any](c *handlerContext, op *operation) (value T, err error) {
	if op.result.Kind == wire.ResultFailure || op.result.Kind != wire.ResultValue && op.isLookup() {
		c.session.receiveStatus(op)
		return value, op.failure()
	}
	data, err := c.session.decryptResult(op)
	if err == nil {
		c.session.receiveValue(op, data)
	}
	switch {
	case err != nil:
		err = c.fail(fmt.Errorf("%s: %w", op, err))
	case op.isExternal():
		value, err = decodeExternal[T](c, op, data)
	default:
		if value, err = decodeValue[T](c.session.keyring, data, op.decodeMode()); err != nil {
			err = c.fail(fmt.Errorf("the result of %s: %w", op, err))
		}
	}
	if err == nil {
		c.session.warnOfPartialRead(op, reflect.TypeFor[T](), data)
	}
	return value, err
}

// warnOfPartialRead logs once for each type, because a handler may read a value in part on purpose.
func (s *session) warnOfPartialRead(op *operation, t reflect.Type, data []byte) {
	if s.check != nil || op.step != nil || op.decodeMode() != value.Lenient {
		return
	}
	if loss := value.FindLoss(t, data); loss != nil {
		if _, isLogged := s.runner.partlyReadTypes.LoadOrStore(t, true); !isLogged {
			s.warn(fmt.Sprintf("%s holds only part of the value of %s, so writing it back would erase data: %s", t, op, loss.Message))
		}
	}
}

// isLookup reports whether a void result means that nothing was found. For other operations, it is an empty value.
func (op *operation) isLookup() bool {
	c := op.command
	return c != nil && (c.Type == wire.TypeGetEagerState || c.Type == wire.TypeGetLazyState || c.Type == wire.TypePeekPromise)
}

// decodeMode requires a complete read of what the service's own code has written. A handler may read the values of
// other services and clients in part.
func (op *operation) decodeMode() value.Mode {
	switch c := op.command; {
	case op.step != nil && op.step.isResultOwn: // The same type has just written it.
	case c != nil && (c.Type == wire.TypeRun || c.Type == wire.TypeGetEagerState || c.Type == wire.TypeGetLazyState):
		return value.Recorded
	}
	return value.Lenient
}

func (op *operation) failure() error {
	if op.result.Kind != wire.ResultFailure {
		return nil
	}
	if c := op.command; c != nil && (c.Type == wire.TypeCall || c.Type == wire.TypeAttachInvocation && !op.isCancelled) {
		return fromCalleeFailure(*op.result.Failure)
	}
	return fromFailure(*op.result.Failure)
}

// isExternal reports whether a client can have supplied the result.
func (op *operation) isExternal() bool {
	return op.command == nil || op.command.Type == wire.TypeGetPromise || op.command.Type == wire.TypePeekPromise
}

// decodeExternal returns a terminal error for a value of the wrong type, so that a client cannot block the
// invocation. A note records the decision and its reason, because later code may accept other values.
func decodeExternal[T any](c *handlerContext, op *operation, data []byte) (value T, err error) {
	s := c.session
	decoded, cause := decodeValue[T](s.keyring, data, op.decodeMode())
	s.mu.Lock()
	if cause == nil && len(s.notes) == 0 {
		s.mu.Unlock()
		return decoded, nil
	}
	subject := fmt.Sprintf("invalid value %d %t", op.key.id, op.key.isSignal)
	if op.signal != nil {
		subject += " " + op.signal.name
	}
	reason, isInvalid := s.notes[subject]
	if !isInvalid && cause != nil && s.peek() == nil {
		reason, isInvalid = strings.ToValidUTF8(fmt.Sprintf(": %.500s", errors.Unwrap(errors.Unwrap(cause))), "?"), true
		s.addNote(subject, reason, true)
		if s.check != nil {
			s.check.recordRejection(op, cause)
		}
	}
	s.mu.Unlock()
	switch {
	case isInvalid:
		if cause != nil && !s.isReplaying() {
			redacted, _ := redactError(cause)
			s.warn(fmt.Sprintf("rejecting the value of %s: %s", op, s.loggedText(cause.Error(), redacted)))
		}
		code := codeInputInvalid
		if op.event != nil {
			code = codePayloadInvalid
		}
		return value, &Error{Status: 400, Code: code, Message: "invalid value for " + op.String() + reason}
	case cause != nil:
		return value, c.fail(fmt.Errorf("the value of %s, which earlier code accepted: %w", op, cause))
	}
	return decoded, nil
}

func (c *handlerContext) checkOwnership(op *operation) error {
	if op.session != c.session && op.err == nil {
		return c.fail(usageErrorf("this Future belongs to another invocation or attempt. Keep futures in local variables"))
	}
	return nil
}

// await returns the index of the operation whose result is first in the journal.
func (c *handlerContext) await(ops ...*operation) (int, error) {
	s := c.session
	for _, op := range ops {
		if err := c.checkOwnership(op); err != nil {
			return 0, err
		}
		op.requestEvent()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, op := range ops {
		if op.err != nil {
			return 0, s.countRejection(op.err)
		}
	}
	first, ok := s.await(ops)
	switch {
	case !ok:
		return 0, s.unwind()
	case first < 0:
		s.stop()
		return 0, s.countRejection(s.stopErr)
	}
	return first, nil
}

// await blocks until an operation has a result, and returns its index, or -1 if a cancellation comes first. It
// returns false if the attempt ends.
func (s *session) await(ops []*operation) (first int, ok bool) {
	for _, op := range ops {
		op.isAwaited = true
	}
	defer func() { s.awaited = s.awaited[:0] }()
	for !s.isOver {
		var earliest notification
		isInterrupted := false
		for i, op := range ops {
			if n, ok := op.next(); ok && (earliest.position == 0 || n.position < earliest.position) {
				first, earliest = i, n
			}
			isInterrupted = isInterrupted || op.isInterrupted()
		}
		switch {
		case isInterrupted && (earliest.position == 0 || earliest.position > s.cancelPosition):
			return -1, true
		case earliest.position > s.start.KnownEntries && s.forceReplay():
		case earliest.position != 0:
			s.receive(ops[first], earliest)
			return first, true
		case s.peek() != nil:
			// The first execution continued with the next command, so this wait cannot have been pending.
			s.failMismatch(nil, ops[0].String(), "")
		case s.check != nil:
			s.check.blocked(ops)
		default:
			s.awaited, s.isLive = append(s.awaited[:0], ops...), true
			if s.decide(); !s.isOver {
				s.wake.Wait()
			}
		}
	}
	return 0, false
}

// receive records that the handler now knows a result.
func (s *session) receive(op *operation, n notification) {
	op.isReceived = true
	source := op
	if op.result.position == 0 {
		if op.event != nil {
			source = op.event.request
			s.consumeEvent(op)
		} else {
			op.result, op.key.id = n, op.signal.consume()
		}
		s.usage.consumed(op.signal)
	}
	if n.position <= s.cursor {
		return
	}
	s.cursor, s.hasReceived, s.lastResult = n.position, true, 0
	if source.command != nil {
		s.lastResult = source.key.id
	}
	if s.cancelPosition != 0 && n.position > s.cancelPosition {
		s.stop()
	}
}
