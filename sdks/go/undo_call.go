package holdfast

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"holdfast/internal/encryption"
	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// UndoCall names the call that reverses this one. That call is made if the callee succeeds, and the invocation fails
// or is cancelled. It runs in order with the [Undo] functions, no cancellation interrupts it, and its failure is
// reported like theirs. A callee that fails must undo its own steps, and the call is reported as not undone if it may
// have left an effect. Neither call can have [WithIdempotencyKey], and the compensating call cannot start a workflow.
//
//	receipt, err := Charge.Call(ctx, order, hf.UndoCall(func(r Receipt) hf.CompensatingCall {
//		return Refund.Compensation(r)
//	}))
//
// fn runs again on replay, so it must be deterministic. It cannot use the handler's Context.
func UndoCall[O any](fn func(result O) CompensatingCall) CallOption {
	undo := &callUndo{resultType: reflect.TypeFor[O]()}
	undo.newCommand = func(keys *encryption.Keyring, recorded []byte) (*wire.Command, error) {
		result, err := decodeValue[O](keys, recorded, value.Lenient)
		if err != nil {
			return nil, err
		}
		command, err := fn(result).newCommand()
		return command, Pause(err)
	}
	return callOptionFunc(func(c *callConfig) error {
		if c.undo != nil {
			return errors.New("a call can have only one undo")
		}
		c.undo = undo
		return nil
	})
}

type callUndo struct {
	resultType reflect.Type
	newCommand func(keys *encryption.Keyring, result []byte) (*wire.Command, error)
}

// A CompensatingCall describes a call that has not been made. See [UndoCall].
type CompensatingCall struct {
	target  Target
	key     string
	input   any
	options []CallOption
}

// Compensation describes a call of the handler, for the function of [UndoCall] to return.
func (h *Handler[I, O]) Compensation(input I, options ...CallOption) CompensatingCall {
	return CompensatingCall{h.target, "", input, options}
}

// Compensation is [Handler.Compensation] for the object or workflow with this key.
func (h *KeyedHandler[I, O]) Compensation(key string, input I, options ...CallOption) CompensatingCall {
	return CompensatingCall{h.target, key, input, options}
}

func (c CompensatingCall) newCommand() (*wire.Command, error) {
	config, err := configureCall(c.target, c.key, c.options)
	switch {
	case c.target.Service == "":
		return nil, errors.New("its function must return the result of a handler's Compensation method")
	case err != nil:
		return nil, err
	case config.delay.Set || config.undo != nil:
		return nil, errors.New("a compensating call takes neither Delay nor UndoCall")
	case c.target.Kind == KindRun || config.target.IdempotencyKey != "":
		return nil, errors.New("a compensating call cannot start a workflow or have an idempotency key, because it would not run again after a restart")
	}
	command := config.newCommand(wire.TypeCall)
	command.Value, err = encodeValue(context.Background(), c.input)
	command.ValueType = reflect.TypeOf(c.input)
	return command, err
}

// undoCall makes the compensating call if the callee has succeeded. calls is the EndCalls command, if any.
func (s *session) undoCall(t *undoTask, calls *operation) {
	call := t.work
	retry := func(wire.Result) { s.undoCall(t, calls) }
	hasResult, hasEndedCalls, next := call.result.position != 0, calls != nil && calls.result.position != 0, s.peek()
	if !hasResult && !hasEndedCalls {
		t.after(call, retry)
		return
	}
	isFailure := call.result.Kind == wire.ResultFailure
	if isFailure && !mayHaveLeftEffect(call.result.Failure) {
		return
	}
	name := call.command.Target.Service + "/" + call.command.Target.Handler
	// A replay can know of a result that arrived after an earlier attempt had continued without it.
	wasSkipped := hasEndedCalls && call.result.position > calls.result.position && next != nil && next.Undoes != call.key.id
	if !hasResult || isFailure || wasSkipped {
		t.failure = name + ": the call has no result, but its callee may have left an effect"
		return
	}
	if calls != nil && !hasEndedCalls && !s.start.TakesEarlyUndos && next == nil {
		t.after(calls, retry)
		return
	}
	command, fault := s.newCompensation(call)
	if fault != nil {
		s.failAttempt(fault)
		return
	}
	id := firstUndoID + call.key.id*idsPerUndo
	command.InvocationIDCompletionID, command.CompletionID = id+1, id+2
	command.Undoes, command.IsCleanup = call.key.id, true
	op := &operation{session: s, key: resultKey{id: command.CompletionID}, isExempt: true}
	if op.command = s.issue(command, false); op.command == nil {
		return
	}
	s.register(op)
	t.after(op, func(result wire.Result) {
		if result.Kind == wire.ResultFailure {
			t.failure = name + ": " + result.Failure.Message
		}
	})
}

// newCompensation releases the lock while it runs the application's function.
func (s *session) newCompensation(call *operation) (command *wire.Command, _ *fault) {
	s.mu.Unlock()
	defer s.mu.Lock()
	if err := catchPanic(func() (err error) {
		result, err := s.decryptResult(call)
		if err == nil {
			command, err = call.undo.newCommand(s.keyring, result)
		}
		return err
	}); err != nil {
		return nil, describeError(fmt.Errorf("the undo of %s: %w", call, err))
	}
	s.encryptCommand(command)
	return command, nil
}
