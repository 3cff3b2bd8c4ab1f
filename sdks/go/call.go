package holdfast

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// Call calls the handler and waits for its result. An error is the callee's terminal failure or a cancellation.
func (h *Handler[I, O]) Call(ctx Context, input I, options ...CallOption) (O, error) {
	return callHandler[O](ctx, h.target, "", input, options)
}

// Future starts a call without waiting for it. If the caller fails or is cancelled, so is the callee.
func (h *Handler[I, O]) Future(ctx Context, input I, options ...CallOption) *Future[O] {
	return callFuture[O](ctx, h.target, "", input, options)
}

// Send starts an invocation that is independent of the caller, exactly once. It does not wait for the server.
func (h *Handler[I, O]) Send(ctx Context, input I, options ...CallOption) (*Invocation[O], error) {
	return sendTo[O](ctx, h.target, "", input, options)
}

// Call is [Handler.Call] for the object or workflow with this key.
func (h *KeyedHandler[I, O]) Call(ctx Context, key string, input I, options ...CallOption) (O, error) {
	return callHandler[O](ctx, h.target, key, input, options)
}

// Future is [Handler.Future] for the object or workflow with this key.
func (h *KeyedHandler[I, O]) Future(ctx Context, key string, input I, options ...CallOption) *Future[O] {
	return callFuture[O](ctx, h.target, key, input, options)
}

// Send is [Handler.Send] for the object or workflow with this key.
func (h *KeyedHandler[I, O]) Send(ctx Context, key string, input I, options ...CallOption) (*Invocation[O], error) {
	return sendTo[O](ctx, h.target, key, input, options)
}

// Call runs the workflow with this key and waits for its result.
func (w *Workflow[I, O]) Call(ctx Context, key string, input I, options ...CallOption) (O, error) {
	return callHandler[O](ctx, w.target, key, input, options)
}

// Future is [Handler.Future] for the workflow with this key.
func (w *Workflow[I, O]) Future(ctx Context, key string, input I, options ...CallOption) *Future[O] {
	return callFuture[O](ctx, w.target, key, input, options)
}

// Send is [Handler.Send] for the workflow with this key.
func (w *Workflow[I, O]) Send(ctx Context, key string, input I, options ...CallOption) (*Invocation[O], error) {
	return sendTo[O](ctx, w.target, key, input, options)
}

// Attach returns the result of the workflow with this key, which something else has started. Only [Scope] applies.
func (w *Workflow[I, O]) Attach(ctx Context, key string, options ...CallOption) *Future[O] {
	c, err := enter(ctx, "Workflow.Attach")
	if err != nil {
		return failedFuture[O](err)
	}
	config, err := configureCall(w.target, key, options)
	target := wire.Target{Service: w.target.Service, Key: key, Scope: config.target.Scope}
	if err == nil && (len(options) > 1 || len(options) == 1 && target.Scope == "") {
		err = errors.New("Attach takes no option but Scope")
	}
	if err != nil {
		return failedFuture[O](c.fail(usageErrorf("attaching to %s: %v", target.Service, err)))
	}
	op := c.request(&wire.Command{Type: wire.TypeAttachInvocation, Target: target})
	op.mainHandler = w.target.Handler
	return &Future[O]{op}
}

func callHandler[O any](ctx Context, target Target, key string, input any, options []CallOption) (output O, err error) {
	c, err := enter(ctx, "Call")
	if err != nil {
		return output, err
	}
	return get[O](c, startCall[O](c, wire.TypeCall, target, key, input, options))
}

func callFuture[O any](ctx Context, target Target, key string, input any, options []CallOption) *Future[O] {
	c, err := enter(ctx, "Future")
	if err != nil {
		return failedFuture[O](err)
	}
	return &Future[O]{startCall[O](c, wire.TypeCall, target, key, input, options)}
}

func sendTo[O any](ctx Context, target Target, key string, input any, options []CallOption) (*Invocation[O], error) {
	c, err := enter(ctx, "Send")
	if err != nil {
		return nil, err
	}
	op := startCall[O](c, wire.TypeOneWayCall, target, key, input, options)
	if op.err != nil {
		return nil, op.err
	}
	return &Invocation[O]{op}, nil
}

func startCall[O any](c *handlerContext, kind wire.Type, target Target, key string, input any, options []CallOption) *operation {
	config, err := configureCall(target, key, options)
	command := config.newCommand(kind)
	switch undo := config.undo; {
	case err != nil || undo == nil:
	case kind != wire.TypeCall:
		err = errors.New("UndoCall does not apply to Send, because the sender does not receive the result")
	case undo.resultType != reflect.TypeFor[O]():
		err = fmt.Errorf("it returns %v, so its undo function must take %[1]v instead of %v",
			value.TypeName(reflect.TypeFor[O]()), value.TypeName(undo.resultType))
	case config.target.IdempotencyKey != "":
		err = errors.New("UndoCall cannot be combined with WithIdempotencyKey, because a later call with the key would receive the undone result")
	}
	if err == nil && config.delay.Set {
		if c.session.setDelay(command, config.delay.Value); kind == wire.TypeCall {
			err = errors.New("Delay applies only to Send. Sleep before the call instead")
		}
	}
	if err == nil {
		command.Value, err = encodeValue(c, input)
		command.ValueType = reflect.TypeOf(input)
	}
	if err != nil {
		return &operation{err: c.fail(Pause(fmt.Errorf("%s: %w", describeCommand(command), err)))}
	}
	c.session.encryptCommand(command)
	op := c.request(command)
	if s := c.session; kind == wire.TypeCall && op.err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		if config.undo == nil {
			s.addWithoutUndo(op)
			s.noteUndoOrder(op)
		} else {
			op.undo = config.undo
			s.addUndoable(op)
		}
	}
	return op
}

// An Invocation is the handle of an invocation that Send has started. It is valid only in the handler call that
// created it. Elsewhere, pass its ID to [Attach], [Cancel] or [Reschedule].
type Invocation[O any] struct{ op *operation }

// ID waits until the server has accepted the invocation, and returns its ID. A cancellation does not interrupt it.
func (i *Invocation[O]) ID(ctx Context) (string, error) {
	c, err := enter(ctx, "Invocation.ID")
	if err != nil {
		return "", err
	}
	if _, err := c.await(i.op); err != nil {
		return "", err
	}
	return i.op.result.InvocationID, c.readFailure(i.op)
}

// Cancel is [Cancel] for this invocation.
func (i *Invocation[O]) Cancel(ctx Context) error {
	id, err := i.ID(ctx)
	if err != nil {
		return err
	}
	return Cancel(ctx, id)
}

// Reschedule is [Reschedule] for this invocation.
func (i *Invocation[O]) Reschedule(ctx Context, delay time.Duration) (bool, error) {
	id, err := i.ID(ctx)
	if err != nil {
		return false, err
	}
	return Reschedule(ctx, id, delay)
}

// Attach is [Attach] for this invocation.
func (i *Invocation[O]) Attach(ctx Context) *Future[O] {
	id, err := i.ID(ctx)
	if err != nil {
		return failedFuture[O](err)
	}
	return Attach[O](ctx, id)
}

// Attach returns the result of the invocation with this ID. It fails if the result is no longer retained.
func Attach[O any](ctx Context, invocationID string) *Future[O] {
	c, err := enter(ctx, "Attach")
	if err == nil {
		err = checkInvocationID(invocationID)
	}
	if err != nil {
		return failedFuture[O](err)
	}
	return &Future[O]{c.request(&wire.Command{Type: wire.TypeAttachInvocation, ID: invocationID})}
}

// Reschedule moves the start of a delayed invocation to delay from now. It returns false if that is too late.
func Reschedule(ctx Context, invocationID string, delay time.Duration) (bool, error) {
	c, err := enter(ctx, "Reschedule")
	if err == nil {
		err = checkInvocationID(invocationID)
	}
	if err != nil {
		return false, err
	}
	command := &wire.Command{Type: wire.TypeReschedule, ID: invocationID}
	c.session.setDelay(command, delay)
	return awaitAccepted(c, c.request(command))
}
