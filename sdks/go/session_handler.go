package holdfast

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"holdfast/internal/wire"
)

// errGoexit stands for a call of runtime.Goexit by the application, for example through testing.T.Fatal.
var errGoexit = errors.New("the goroutine exited without returning")

// runHandler calls the handler on the current goroutine, which it may end, and then finishes the invocation.
func (s *session) runHandler(values context.Context) {
	growStack()
	var output []byte
	err := errGoexit
	defer func() {
		if value := recover(); value != nil {
			err = newPanicError(value)
		}
		if _, isPanic := err.(*panicError); s.skipped != "" && !isPanic && err != errGoexit {
			err = usageErrorf("%s had no effect, because a deferred function called it during a panic, but the handler then "+
				"recovered. Use Defer, or call it after the function that recovers has returned", s.skipped)
		}
		// Only another attempt can do the work that was left out, even if a cancellation has arrived since.
		mustRetry := s.skipped != "" || len(s.deferred) > 0 && !s.isUnwinding
		var fault *fault
		if mustRetry || err != nil && !s.isUnwinding {
			fault = describeError(err)
		}
		if !s.isUnwinding {
			s.awaitTicketReleases()
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if mustRetry && !s.hasFinished {
			s.failAttempt(fault)
		}
		s.finish(output, fault)
	}()
	output, err = s.callHandler(&handlerContext{session: s, lifetime: s.ctx, values: values})
}

func (s *session) callHandler(ctx Context) ([]byte, error) {
	stored := handlerInput{
		value: s.input.Value, acceptedBy: s.start.AcceptedInput.Value, hasStarted: s.hasStarted, isFromIngress: s.start.IsFromIngress,
	}
	if s.keyring != nil {
		stored.encrypted = s
	}
	if s.received != nil {
		stored.reader = s
	}
	for _, header := range s.input.Headers {
		switch header.Key {
		case failureInfoHeader:
			stored.failureHeader = header.Value
		case eventsHeader:
			stored.eventsHeader = header.Value
		case verifiedHeader:
			stored.isVerified = true
		}
	}
	input, err := s.handler.decodeInput(stored)
	if err != nil {
		return nil, err
	}
	if s.handler.tagFunc != nil && s.start.Tags != nil {
		s.reportTags(input)
	}
	var output []byte
	err = catchPanic(func() (err error) {
		s.owner.run(func() { output, err = s.handler.call(ctx, input) })
		return err
	})
	if len(s.deferred) > 0 {
		s.owner.run(func() { err = s.runDeferred(err) })
	}
	if err == nil {
		err = s.requireNoLostUndos()
	}
	if err == nil && s.keyring != nil {
		output = s.keyring.Seal(output, s.outputPlace())
	}
	return output, err
}

// reportTags only warns of a problem, because an invocation should run without tags rather than fail.
func (s *session) reportTags(input any) {
	var tags map[string]string
	err := catchPanic(func() (err error) {
		tags, err = s.handler.tagsOf(input)
		return err
	})
	if err != nil && s.start.Attempt == 1 {
		s.warn("tags: " + err.Error())
	}
	if err != nil && tags == nil {
		return
	}
	known := s.start.Tags.Tags
	if len(known) == len(tags) && !slices.ContainsFunc(known, func(tag wire.Pair) bool { return tags[tag.Key] != tag.Value }) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.send(&wire.SetTags{Tags: sortedPairs(tags)})
}

func sortedPairs(m map[string]string) []wire.Pair {
	var pairs []wire.Pair
	for _, key := range slices.Sorted(maps.Keys(m)) {
		pairs = append(pairs, wire.Pair{Key: key, Value: m[key]})
	}
	return pairs
}

// finish ends the attempt after the handler has returned output, or has failed.
func (s *session) finish(output []byte, fault *fault) {
	if s.isOver || s.hasFinished {
		return
	}
	s.hasFinished = true
	wasDismissed := s.isHandlerDismissed.Swap(true)
	stopTimer(s.watchdog)
	if fault == nil && s.stopErr == nil {
		fault = s.findUnawaited()
	}
	// A cancelled invocation is not retried for a failure outside a step.
	isRetried := fault != nil && fault.terminal == nil
	if isRetried && s.isCancelDue() {
		s.stop()
	}
	s.stopIfRecorded()
	if s.check != nil && fault != nil && !isRetried && s.stopErr == nil {
		s.check.recordFailure(fault)
	}
	switch next := s.peek(); {
	case isRetried && (s.stopErr == nil || next != nil && !isEndingCommand(next)):
		s.failAttempt(fault)
	case s.stopErr != nil && (fault != nil || wasDismissed || !s.isCancelTooLate()):
		if isRetried && !fault.isCanceled {
			s.warn("not retrying, because the invocation was cancelled: " + s.loggedText(fault.message, fault.redacted))
		}
		cancelled := *s.stopErr
		if fault != nil {
			// Only the text is kept, so that the handler's error cannot change what the failure matches.
			cancelled.cause = errors.New(fault.message)
		}
		s.failInvocation(toFailure(&cancelled), s.stopErr)
	case s.hasAddedEntries && s.forceReplay():
	case fault != nil:
		s.failInvocation(fault.failure, newCancelledError(CancelFailure))
	default:
		s.warnOfCancelledEffects()
		s.complete(wire.ValueResult(output))
	}
}

// findUnawaited reports a step or call whose outcome would be lost without the handler having looked at it.
func (s *session) findUnawaited() *fault {
	for _, op := range s.mustAwait {
		if !op.isAwaited && (op.result.position == 0 || op.result.position > s.cursor) {
			return describeError(usageErrorf(
				"the handler returned without waiting for %s. Call Get, Select or Wait, or use Send if you do not need the result", op))
		}
	}
	return nil
}

func isEndingCommand(command *wire.Command) bool {
	return command.Type == wire.TypeOutput || command.Type == wire.TypeEndCalls || command.Undoes != 0
}

// endCallsID is fixed, so that no other completion ID depends on whether the command was needed.
const endCallsID = 999_999_999

// failInvocation follows the order in docs/reference/stopping.md: abort the steps, end the calls, undo, record.
func (s *session) failInvocation(failure wire.Failure, cause error) {
	s.isEnding = true
	if s.abandonSteps(cause, true) {
		s.cancelCtx(cause) // A step function may be using the handler's context.
	}
	var calls *operation
	// A replay follows the journal, because the calls may have completed since.
	if next := s.peek(); next != nil && next.Type == wire.TypeEndCalls || next == nil && s.pendingCalls > 0 && s.rule != 0 {
		calls = &operation{session: s, key: resultKey{id: endCallsID}, isExempt: true}
		if calls.command = s.issue(&wire.Command{Type: wire.TypeEndCalls, CompletionID: endCallsID}, false); calls.command == nil {
			return
		}
		s.register(calls)
	}
	// The steps come first. Waiting for the calls can suspend, and another process cannot see these functions.
	if !s.awaitStoppedSteps() {
		return
	}
	if calls != nil && !s.undoOrder.isRecorded {
		if _, ok := s.await([]*operation{calls}); !ok {
			return
		}
	}
	hasDiscarded, ok := s.undoAll(calls)
	if !ok {
		return
	}
	failure.Metadata = slices.Clip(failure.Metadata)
	if hasDiscarded || slices.ContainsFunc(s.withoutUndo, isOutcomeUnknown) {
		// Without this mark, the caller assumes that the invocation has undone its work.
		failure.Metadata = append(failure.Metadata, unknownOutcome)
	}
	if len(s.notUndone) > 0 {
		// A reason can be a callee's rejection of its input. The failure retains the reasons.
		names := make([]string, len(s.notUndone))
		for i, entry := range s.notUndone {
			names[i], _, _ = strings.Cut(entry, ": ")
		}
		s.warn("these steps were not undone: " + s.loggedText(strings.Join(s.notUndone, "; "), strings.Join(names, "; ")))
		failure.Metadata = append(failure.Metadata, wire.Pair{Key: metadataFailedUndos, Value: strings.Join(s.notUndone, "\n")})
	}
	s.addUnknownSteps(&failure)
	s.addAbandonedSteps(&failure)
	s.complete(wire.FailureResult(&failure))
}

func appendUnique(list []string, item string) []string {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

// complete records the outcome. An output that an interrupted attempt has recorded takes precedence.
func (s *session) complete(result wire.Result) {
	output := &wire.Command{Type: wire.TypeOutput, Result: result}
	last := []wire.Message{output, &wire.End{}}
	switch recorded := s.peek(); {
	case recorded == nil:
		s.addMetadata(output, false)
	case recorded.Type == wire.TypeOutput:
		result, last = recorded.Result, last[1:]
	default:
		s.failMismatch(output, "", "")
		return
	}
	outcome, disposal := AttemptOutcome{Status: AttemptSucceeded}, forgetSteps
	if result.Kind == wire.ResultFailure {
		outcome = AttemptOutcome{Status: AttemptFailed, Err: fromFailure(*result.Failure)}
	}
	s.end(outcome, disposal, last...)
}
