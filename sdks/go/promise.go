package holdfast

import (
	"fmt"
	"reflect"

	"holdfast/internal/wire"
)

func (p *Promise[T]) request(ctx Context, method string, build func() (*wire.Command, error)) (*handlerContext, *operation) {
	c, err := enter(ctx, method)
	if err != nil {
		return nil, &operation{err: err}
	}
	if c.session.handler.serviceKind != kindWorkflow {
		return c, &operation{err: c.fail(usageErrorf("%s is available only in a workflow. Use a signal or an awakeable instead", method))}
	}
	command, err := build()
	if err != nil {
		return c, &operation{err: c.fail(fmt.Errorf("promise %q: %w", p.name, err))}
	}
	command.Key = p.name
	c.session.encryptCommand(command)
	return c, c.request(command)
}

func (p *Promise[T]) read(ctx Context, method string, kind wire.Type) (*handlerContext, *operation) {
	return p.request(ctx, method, func() (*wire.Command, error) { return &wire.Command{Type: kind}, nil })
}

// Get waits until the workflow's promise is resolved or rejected.
func (p *Promise[T]) Get(ctx Context) (value T, err error) {
	c, op := p.read(ctx, "Promise.Get", wire.TypeGetPromise)
	if op.err != nil {
		return value, op.err
	}
	return get[T](c, op)
}

// Future starts to wait for the promise.
func (p *Promise[T]) Future(ctx Context) *Future[T] {
	_, op := p.read(ctx, "Promise.Future", wire.TypeGetPromise)
	return &Future[T]{op}
}

// Peek reads the promise without waiting for it. ok is true if it is resolved, and err is its rejection.
func (p *Promise[T]) Peek(ctx Context) (value T, ok bool, err error) {
	c, op := p.read(ctx, "Promise.Peek", wire.TypePeekPromise)
	if op.err != nil {
		return value, false, op.err
	}
	value, err = get[T](c, op)
	return value, err == nil && op.result.Kind == wire.ResultValue, err
}

// Resolve gives the promise its value. Only the first outcome counts, and first reports whether this is it.
func (p *Promise[T]) Resolve(ctx Context, value T) (first bool, err error) {
	return awaitAccepted(p.request(ctx, "Promise.Resolve", func() (*wire.Command, error) {
		data, err := encodeValue(ctx, value)
		return &wire.Command{Type: wire.TypeCompletePromise, Result: wire.ValueResult(data), ValueType: reflect.TypeOf(value)}, err
	}))
}

// Reject fails the promise with a terminal error. Only the first outcome counts, and first reports whether this is it.
func (p *Promise[T]) Reject(ctx Context, reason string) (first bool, err error) {
	return awaitAccepted(p.request(ctx, "Promise.Reject", func() (*wire.Command, error) {
		return &wire.Command{Type: wire.TypeCompletePromise, Result: rejectionResult(reason)}, nil
	}))
}

func rejectionResult(reason string) wire.Result {
	return wire.FailureResult(&wire.Failure{Code: 500, Message: reason})
}

// awaitAccepted waits for a command that the server completes with a failure if it comes too late.
func awaitAccepted(c *handlerContext, op *operation) (bool, error) {
	if op.err != nil {
		return false, op.err
	}
	if _, err := c.await(op); err != nil {
		return false, err
	}
	c.session.receiveStatus(op)
	return op.result.Kind != wire.ResultFailure, nil
}
