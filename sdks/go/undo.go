package holdfast

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// Undo registers fn to reverse the step if the invocation later fails or is cancelled. Undo functions run as
// steps, newest first, and only after the step's own function has returned. The options apply to fn. If fn
// returns a terminal error, the other steps are still undone, and the invocation's failure names this one.
//
// result is nil if the step has no result but may have taken effect, because it was interrupted, timed out or
// failed after an earlier execution. fn must then find out what exists, and must succeed if nothing does. A step
// whose only execution returned a terminal error is not undone.
//
// A step with an undo starts only once its start is durable, which costs one more commit.
func Undo[T any](fn func(ctx context.Context, result *T) error, options ...StepOption) StepOption {
	undo := &undoConfig{resultType: reflect.TypeFor[T](), stepConfig: stepConfig{role: wire.RoleUndo}}
	undo.fn = func(ctx context.Context, recorded notification) error {
		if recorded.position == 0 || recorded.Kind == wire.ResultFailure {
			return fn(ctx, nil)
		}
		result, err := decodeValue[T](recorded.Value, value.Recorded)
		if err != nil {
			return fmt.Errorf("the result of the step: %w", err)
		}
		return fn(ctx, &result)
	}
	err := undo.configure(options)
	if undo.undo != nil {
		err = errors.New("an undo cannot have an undo")
	}
	return stepOptionFunc(func(c *stepConfig) error {
		if c.undo != nil {
			return errors.New("a step can have only one undo")
		}
		c.undo = undo
		return err
	})
}

type undoConfig struct {
	stepConfig
	resultType reflect.Type
	fn         func(context.Context, notification) error
	// steps, if set, replaces the single undo step with up to nine calls of runUndoStep. It holds the session's
	// lock, and returns the last one's result.
	steps func(s *session, undone *step) (result wire.Result, ok bool)
}

// A crash can lose the command of an undo step that has run, and the next attempt may fail at another point. The
// completion ID, and therefore the idempotency key, derives from the undone step instead of from that progress.
const (
	firstUndoID = 1_000_000_000
	idsPerUndo  = 10
)

// undoAll returns false if the attempt ends first.
func (s *session) undoAll() bool {
	for _, st := range slices.Backward(s.undoable) {
		recorded, next := st.op.result, s.peek()
		hadNoEffect := recorded.Kind == wire.ResultFailure &&
			!slices.ContainsFunc(recorded.Failure.Metadata, func(p wire.Pair) bool { return p.Key == needsUndoKey })
		if hadNoEffect && (next == nil || next.Undoes != st.op.key.id) {
			continue
		}
		var result wire.Result
		var ok bool
		if st.undo.steps != nil {
			result, ok = st.undo.steps(s, st)
		} else {
			result, ok = s.runUndoStep(st, 1, &step{
				stepConfig: st.undo.stepConfig, name: undoPrefix + st.name,
				fn: func(ctx context.Context) (any, error) { return Void{}, st.undo.fn(ctx, recorded) },
			})
		}
		if !ok {
			return false
		}
		if result.Kind == wire.ResultFailure {
			s.notUndone = append(s.notUndone, st.name+": "+result.Failure.Message)
		}
	}
	return true
}

// runUndoStep runs the n-th step that reverses undone, counting from 1. It returns false if the attempt ends first.
func (s *session) runUndoStep(undone *step, n uint32, st *step) (wire.Result, bool) {
	st.undoes, st.values = undone, undone.values
	command := st.newCommand(firstUndoID + undone.op.key.id*idsPerUndo + n)
	command.Undoes = undone.op.key.id
	if !s.addStep(st, command) {
		return wire.Result{}, false
	}
	_, ok := s.await([]*operation{st.op})
	return st.op.result.Result, ok
}
