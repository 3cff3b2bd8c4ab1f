package holdfast

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"holdfast/internal/wire"
)

// A signalQueue holds the signals of one name. A wait consumes one only when the handler receives it, so a wait
// that was not selected cannot swallow a signal.
type signalQueue struct {
	name       string
	unconsumed []notification
	consumed   uint32
}

func (s *session) signalQueue(name string) *signalQueue {
	queue := s.signals[name]
	if queue == nil {
		if s.signals == nil {
			s.signals = map[string]*signalQueue{}
		}
		queue = &signalQueue{name: name}
		s.signals[name] = queue
	}
	return queue
}

// consume removes the oldest signal and returns its number.
func (q *signalQueue) consume() uint32 {
	q.unconsumed[0], q.unconsumed = notification{}, q.unconsumed[1:]
	q.consumed++
	return q.consumed
}

// expect starts a wait that has no command.
func (c *handlerContext) expect(start func(*operation)) *operation {
	s := c.session
	s.mu.Lock()
	defer s.mu.Unlock()
	op := &operation{session: s, isExempt: c.isCleanup}
	start(op)
	// The first execution may have been stopped by now only because a step, which a replay skips, watched the context.
	if next := s.peek(); next != nil && s.waits >= next.WaitsBeforeCancel {
		s.stopIfRecorded()
	}
	if s.stopErr == nil {
		s.waits++
		s.stopIfWatched()
	} else if !c.isCleanup {
		op.err = s.stopErr
		s.reportRejectedWait(op)
	}
	return op
}

func (c *handlerContext) expectSignal(name string) *operation {
	return c.expect(func(op *operation) { op.signal = c.session.signalQueue(name) })
}

// Get waits for the next signal of this name. Signals that arrive early are kept in order.
func (sig *Signal[T]) Get(ctx Context) (value T, err error) {
	c, err := enter(ctx, "Signal.Get")
	if err != nil {
		return value, err
	}
	return get[T](c, c.expectSignal(sig.name))
}

// Future returns a wait for one signal. It consumes the oldest one when its Get returns or [Select] picks it.
func (sig *Signal[T]) Future(ctx Context) *Future[T] {
	c, err := enter(ctx, "Signal.Future")
	if err != nil {
		return failedFuture[T](err)
	}
	return &Future[T]{c.expectSignal(sig.name)}
}

// Send sends the signal to the invocation with this ID.
func (sig *Signal[T]) Send(ctx Context, invocationID string, value T) error {
	c, err := enter(ctx, "Signal.Send")
	if err != nil {
		return err
	}
	if err := checkInvocationID(invocationID); err != nil {
		return err
	}
	data, err := encodeValue(ctx, value)
	if err != nil {
		return c.fail(fmt.Errorf("signal %q: %w", sig.name, err))
	}
	command := &wire.Command{
		Type: wire.TypeSendSignal, ID: invocationID, SignalName: sig.name, Result: wire.ValueResult(data), ValueType: reflect.TypeOf(value),
	}
	c.session.encryptCommand(command)
	_, err = c.issue(command)
	return err
}

const awakeablePrefix = "sign_1"

// NewAwakeable returns an ID and the future that it completes. Pass the ID to another system in a step. Anyone who
// has it can resolve or reject the awakeable, once. A replay returns the same ID.
func NewAwakeable[T any](ctx Context) (id string, future *Future[T]) {
	c, err := enter(ctx, "NewAwakeable")
	if err != nil {
		return "", failedFuture[T](err)
	}
	s := c.session
	op := c.expect(func(op *operation) {
		op.key = resultKey{cmp.Or(s.start.FirstAwakeable, wire.FirstAwakeableIndex) + s.usage.awakeables, true}
		s.usage.awakeables++
		s.register(op)
	})
	return awakeableID(s.start.RawID, op.key.id), &Future[T]{op}
}

func awakeableID(rawInvocationID []byte, index uint32) string {
	raw := binary.BigEndian.AppendUint32(slices.Clip(rawInvocationID), index)
	return awakeablePrefix + base64.RawURLEncoding.EncodeToString(raw)
}

// ResolveAwakeable completes the awakeable with this ID.
func ResolveAwakeable[T any](ctx Context, id string, value T) error {
	c, err := enter(ctx, "ResolveAwakeable")
	if err != nil {
		return err
	}
	data, err := encodeValue(ctx, value)
	if err != nil {
		return c.fail(fmt.Errorf("the value of the awakeable: %w", err))
	}
	return c.completeAwakeable(id, wire.ValueResult(data), reflect.TypeOf(value))
}

// RejectAwakeable fails the awakeable with this ID with a terminal error.
func RejectAwakeable(ctx Context, id, reason string) error {
	c, err := enter(ctx, "RejectAwakeable")
	if err != nil {
		return err
	}
	return c.completeAwakeable(id, rejectionResult(reason), nil)
}

func (c *handlerContext) completeAwakeable(id string, result wire.Result, valueType reflect.Type) error {
	const rawLength = 24 + 4
	text, ok := strings.CutPrefix(strings.TrimSuffix(id, "=="), awakeablePrefix)
	raw, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if !ok || err != nil || len(raw) != rawLength || binary.BigEndian.Uint32(raw[24:]) < wire.FirstAwakeableIndex {
		return invalidIDError(id, "awakeable")
	}
	command := &wire.Command{Type: wire.TypeCompleteAwakeable, ID: id, Result: result, ValueType: valueType}
	c.session.encryptCommand(command)
	_, err = c.issue(command)
	return err
}

func checkInvocationID(id string) error {
	if _, ok := wire.ParseInvocationID(id); !ok {
		return invalidIDError(id, "invocation")
	}
	return nil
}

// invalidIDError is terminal, because IDs come from outside and can be invalid without a defect in the handler.
func invalidIDError(id, kind string) error {
	return &Error{Status: 400, Code: kind + "-id-invalid", Message: fmt.Sprintf("%.100q is not an %s ID", id, kind)}
}
