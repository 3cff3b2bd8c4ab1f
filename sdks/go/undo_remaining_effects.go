package holdfast

import (
	"slices"

	"holdfast/internal/wire"
)

// This file determines whether a failed invocation may have left an effect. A caller with [UndoCall] reports that.

func mayHaveLeftEffect(failure *wire.Failure) bool {
	// No Holdfast SDK recorded this failure, so no undo ran. The engine itself cancels only a callee that has not started.
	if len(failure.Metadata) == 0 {
		return !isEngineFailure(*failure, "cancelled")
	}
	return slices.ContainsFunc(failure.Metadata, func(p wire.Pair) bool {
		return p == unknownOutcome || p.Key == metadataFailedUndos || p.Key == metadataSkippedUndo
	})
}

// addWithoutUndo tracks a step or call that can have an effect, and has no undo.
func (s *session) addWithoutUndo(op *operation) {
	// Drop the finished operations at the end, so that a long attempt does not retain their results.
	end := len(s.withoutUndo)
	for end > 0 && !isOutcomeUnknown(s.withoutUndo[end-1]) {
		end--
	}
	clear(s.withoutUndo[end:])
	s.withoutUndo = append(s.withoutUndo[:end], op)
}

// isOutcomeUnknown reports whether op may have taken effect without returning its result to the handler.
func isOutcomeUnknown(op *operation) bool {
	if op.result.Kind == wire.ResultFailure {
		return mayHaveLeftEffect(op.result.Failure)
	}
	return op.result.position == 0 || op.isInterrupted() && op.result.position > op.session.cancelPosition
}
