package holdfast

import (
	"errors"
	"net/http"
	"strconv"
	"time"

	"holdfast/internal/value"
	"holdfast/internal/wire"
)

const codePayloadInvalid = "payload-invalid"

var (
	// ErrEventExpired matches the error of a wait whose event arrived during the invocation, but expired before the
	// wait started. If a handler can outlast the retention of events, create the future early.
	ErrEventExpired error = NewError("event-expired").WithStatus(http.StatusGone)

	// ErrPayloadInvalid matches the error of a wait whose event does not have the type of its reference.
	ErrPayloadInvalid error = NewError(codePayloadInvalid).WithStatus(http.StatusBadRequest)
)

// A WaitOption configures a wait for an event.
type WaitOption func(*waitConfig)

type waitConfig struct{ lookBack time.Duration }

// LookBack includes the events from up to d before the invocation was created. Pass it to the first wait for a key,
// because later waits continue from there.
func LookBack(d time.Duration) WaitOption {
	return func(c *waitConfig) { c.lookBack = d }
}

// Get waits for the next event with this key, which is "" for an event without one. The first wait sees all events
// since the invocation was created, and consecutive waits receive consecutive events. Other invocations receive the
// same events. For a timeout, pass [Event.Future] and [After] to [Select].
func (e *Event[T]) Get(ctx Context, key string, options ...WaitOption) (payload T, err error) {
	c, err := enter(ctx, "Event.Get")
	if err != nil {
		return payload, err
	}
	return get[T](c, e.expect(c, key, options))
}

// Future starts a wait like [Event.Get]. It consumes the oldest event when its Get returns or [Select] picks it, so
// a wait that is not selected loses no event.
func (e *Event[T]) Future(ctx Context, key string, options ...WaitOption) *Future[T] {
	c, err := enter(ctx, "Event.Future")
	if err != nil {
		return failedFuture[T](err)
	}
	return &Future[T]{e.expect(c, key, options)}
}

// An eventTopic reads the events of one name, key and scope, with one request at a time. A request stays until a wait
// consumes its result. The handler's goroutine issues the next one when it starts or awaits a wait, so the commands
// do not depend on when results arrive.
type eventTopic struct {
	query   wire.EventQuery // After is the position of the last event consumed
	request *operation
}

// An eventWait belongs to an operation that is counted like a wait for a named signal.
type eventWait struct {
	*eventTopic
	context *handlerContext // in which the wait started
}

func (e *Event[T]) expect(c *handlerContext, key string, options []WaitOption) *operation {
	s := c.session
	query, err := e.query(s.start.Scope, key)
	var config waitConfig
	for _, option := range options {
		option(&config)
	}
	query.LookBackMs = ceilMs(config.lookBack)
	// Journals contain this name, so it must be the same as in the TypeScript SDK.
	name := "event " + query.Name + " with the key " + value.Quote(key)
	if query.Scope != "" {
		name += " in the scope " + query.Scope
	}
	topic := s.topics[name]
	if topic == nil {
		topic = &eventTopic{query: query}
	} else if query.LookBackMs > topic.query.LookBackMs {
		err = errors.New("LookBack must be passed to the first wait for a key, because later waits continue from there")
	}
	if err = errors.Join(err, checkType[T]()); err != nil {
		return &operation{err: c.fail(usageErrorf("waiting for %.200q: %w", e.name, err))}
	}
	if s.topics == nil {
		s.topics = map[string]*eventTopic{}
	}
	s.topics[name] = topic
	op := c.expect(func(op *operation) { op.signal, op.event = s.signalQueue(name), &eventWait{topic, c} })
	op.requestEvent()
	return op
}

// requestEvent ensures that a pending wait for an event has a request. If a cancellation rejects the request, it also
// interrupts the wait. The caller must not hold the lock.
func (op *operation) requestEvent() {
	// Only the handler's goroutine sets the result of such a wait.
	if w := op.event; w != nil && w.request == nil && op.err == nil && op.result.position == 0 {
		query := w.query
		query.ReportsExpiry = wire.Some(true)
		if request := w.context.request(&wire.Command{Type: wire.TypeRequestEvent, Event: &query}); request.err == nil {
			op.session.mu.Lock()
			defer op.session.mu.Unlock()
			w.request = request
		}
	}
}

// consumeEvent gives a wait the result of its topic's request.
func (s *session) consumeEvent(op *operation) {
	topic := op.event
	op.result, topic.request = topic.request.result, nil
	op.signal.consumed++
	op.key.id = op.signal.consumed
	if op.result.Kind == wire.ResultFailure {
		for _, pair := range op.result.Failure.Metadata {
			if pair.Key == "holdfast.position" {
				topic.query.After, _ = strconv.ParseUint(pair.Value, 10, 64)
			}
		}
	} else if event, err := wire.DecodeReceivedEvent(op.result.Value); err == nil {
		topic.query.After, op.result.Value = event.Position, event.Value
	} else {
		op.result.Result = wire.FailureResult(&wire.Failure{Code: http.StatusInternalServerError, Message: err.Error()})
		s.failProtocol("an invalid event: " + err.Error())
	}
}
