package holdfast

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"holdfast/internal/encryption"
	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// Undo registers fn to reverse the step if the invocation later fails or is cancelled. Undo functions run as
// steps, newest first (see [ConcurrentUndos]), and only after the step's own function has returned. The options
// apply to fn. If fn returns a terminal error, the other steps are still undone, and the invocation's failure
// names this one.
//
// fn also receives a result that the step returned after it was aborted. result is nil if the step has none but may
// have taken effect, because it was interrupted, timed out or failed after an earlier execution. fn must then use
// [StepKey] to find out what exists. It returns nil if no effect is left, and [ErrOutcomeUnknown] if it cannot tell.
// A step whose only execution returned a terminal error is not undone.
//
// A step with an undo starts only once its start is durable, which costs one more commit.
func Undo[T any](fn func(ctx context.Context, result *T) error, options ...StepOption) StepOption {
	undo := &undoConfig{resultType: reflect.TypeFor[T](), stepConfig: stepConfig{role: wire.RoleUndo}}
	undo.fn = func(ctx context.Context, keys *encryption.Keyring, recorded []byte, hasResult bool) error {
		if !hasResult {
			return fn(ctx, nil)
		}
		result, err := decodeValue[T](keys, recorded, value.Recorded)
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

// StepKey returns the idempotency key of the step that an [Undo] function reverses, whereas [IdempotencyKey] returns
// the undo's own key. It requires the context that the function receives, and returns "" in any other step.
func StepKey(ctx context.Context) string {
	if e := currentExecution(ctx, "StepKey"); e != nil {
		return e.undoneKey
	}
	return ""
}

type undoConfig struct {
	stepConfig
	resultType reflect.Type
	fn         func(ctx context.Context, keys *encryption.Keyring, result []byte, hasResult bool) error
	// steps, if set, replaces the single undo step with up to nine calls of startUndoStep. It holds the session's
	// lock, and passes the last one's result to done.
	steps func(t *undoTask, done func(wire.Result))
}

// A crash can lose the command of an undo step that has run, and the next attempt may fail at another point. The
// completion ID, and therefore the idempotency key, derives from the undone step instead of from that progress.
const (
	firstUndoID = 1_000_000_000
	idsPerUndo  = 10
)

// undoAll reverses the steps and calls, and waits for calls, the EndCalls command. ok is false if the attempt ends first.
func (s *session) undoAll(calls *operation) (hasDiscarded, ok bool) {
	discards := s.recordedDiscards()
	tasks, byID := s.newUndoTasks(discards, calls)
	if !s.runUndoTasks(tasks, byID, calls) {
		return false, false
	}
	for _, t := range tasks {
		if t.isUnknown {
			s.unknownSteps = append(s.unknownSteps, t.work.step.name)
		} else if t.failure != "" {
			s.notUndone = append(s.notUndone, t.failure)
		}
	}
	s.reportConcurrentDiscards(discards)
	if s.hasUndoReleases {
		s.mu.Unlock()
		s.awaitTicketReleases()
		s.mu.Lock()
	}
	return len(discards) > 0, !s.isOver
}

func (s *session) undoStep(t *undoTask) {
	st := t.work.step
	recorded, next := st.op.result, s.peek()
	hadNoEffect := recorded.Kind == wire.ResultFailure &&
		!slices.ContainsFunc(recorded.Failure.Metadata, func(p wire.Pair) bool { return p.Key == needsUndoKey })
	if hadNoEffect && (next == nil || next.Undoes != st.op.key.id) {
		return
	}
	done := func(result wire.Result) {
		switch {
		case result.Kind != wire.ResultFailure:
		case reportsUnknownOutcome(result.Failure):
			s.warn("the undo of " + st.label() + " reported an unknown outcome: " + result.Failure.Message)
			t.isUnknown = true
		default:
			t.failure = st.name + ": " + result.Failure.Message
		}
	}
	if st.undo.steps != nil {
		st.undo.steps(t, done)
		return
	}
	t.after(s.startUndoStep(st, 1, &step{
		stepConfig: st.undo.stepConfig, name: undoPrefix + st.name,
		fn: func(ctx context.Context) (any, error) {
			result, hasResult := st.resultForUndo()
			data, err := s.decryptStep(result, st.op.key.id)
			if err != nil {
				return nil, err
			}
			return Void{}, st.undo.fn(ctx, s.keyring, data, hasResult)
		},
	}), done)
}

func reportsUnknownOutcome(failure *wire.Failure) bool {
	return slices.Contains(failure.Metadata, wire.Pair{Key: metadataCode, Value: codeOutcomeUnknown})
}

// startUndoStep starts the n-th step that reverses undone, counting from 1. It returns nil if the attempt has ended.
func (s *session) startUndoStep(undone *step, n uint32, st *step) *operation {
	st.undoes, st.values = undone, undone.values
	command := st.newCommand(firstUndoID + undone.op.key.id*idsPerUndo + n)
	command.Undoes = undone.op.key.id
	if !s.addStep(st, command) {
		return nil
	}
	return st.op
}
