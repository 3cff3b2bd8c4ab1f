package holdfast

import (
	"slices"
	"time"

	"holdfast/internal/wire"
)

const (
	// longWait is the shortest sleep or backoff that ends the attempt without a request.
	longWait = 5 * time.Second
	// failureDelay is how long other work may delay the end of an attempt in which a step has failed.
	failureDelay = time.Second
	// pauseDelay replaces failureDelay if the invocation has to wait for an operator anyway.
	pauseDelay = time.Minute
)

// suspension decides whether an attempt ends before its handler does.
type suspension struct {
	awaited                 []*operation // not empty while the handler is blocked
	isSuspendRequested      bool
	isSuspendRequestedEarly bool // applies until the next notification
	isDraining              bool // no more steps may start
	pendingError            *wire.Error
	decisionTimer           *time.Timer
}

// changed must follow every event. A blocked handler decides itself, once it has found that it is still blocked.
func (s *session) changed() {
	s.wake.Broadcast()
	if len(s.awaited) == 0 {
		s.decide()
	}
}

func (s *session) decide() {
	isBusy := s.busySteps > 0
	if s.isOver || isBusy && s.isDraining {
		return
	}
	if s.pendingError != nil {
		s.endWithError(s.pendingError, keepSteps)
		return
	}
	if s.holdsSteps {
		return
	}
	var failed, retried *step
	isDeferred := false
	for st := range s.stalledSteps {
		switch st.state {
		case stepFailed:
			if failed == nil || st.failsBefore(failed) {
				failed = st
			}
		case stepBackingOff:
			if retried == nil || st.retryAt.Before(retried.retryAt) {
				retried = st
			}
		case stepDeferred:
			isDeferred = true
		}
	}
	isRequested := s.isSuspendRequested || s.isSuspendRequestedEarly
	switch {
	case failed != nil:
		s.decideOnFailure(failed, isBusy, isRequested)
	case isDeferred:
		s.handOver()
	case isBusy || len(s.awaited) == 0:
	case retried != nil:
		delay := retried.retryAt.Sub(s.now())
		endsAttempt := isRequested || delay >= longWait && len(s.awaitedBesidesSteps()) == 0
		if s.start.TestTime != 0 {
			// A test server's clock stands still, so exactly the retries without a delay happen in this attempt.
			endsAttempt = delay > 0 || s.isDraining
		}
		if endsAttempt {
			s.endForStep(retried, wire.Some(delay))
		}
	case isRequested || !slices.ContainsFunc(s.awaited, s.mayCompleteSoon):
		// A goroutine has no other branch that could still run, so the suspension is never provisional.
		s.end(AttemptOutcome{Status: AttemptSuspended}, abortSteps, &wire.Suspension{Awaited: awaitedSet(s.awaited)})
	}
}

// longSleep returns longWait, unless the server has raised it for the sleeps of a long journal.
func (s *session) longSleep() time.Duration {
	return max(longWait, time.Duration(s.start.SuspendSleepMs)*time.Millisecond)
}

func (s *session) mayCompleteSoon(op *operation) bool {
	return op.command == nil || op.command.Type != wire.TypeSleep ||
		int64(op.command.At) < s.now().Add(s.longSleep()).UnixMilli()
}

// failsBefore prefers a failure that pauses the invocation, and otherwise the earlier one.
func (st *step) failsBefore(other *step) bool {
	if pauses := st.fault.pause != nil; pauses != (other.fault.pause != nil) {
		return pauses
	}
	return st.failedAt.Before(other.failedAt)
}

// decideOnFailure gives running steps time to be recorded, and a handler that no longer needs the step time to return.
func (s *session) decideOnFailure(st *step, isBusy, isRequested bool) {
	delay := failureDelay
	if isBusy && st.fault.pause != nil {
		delay = pauseDelay
	} else if isBusy {
		delay = max(delay, st.fault.retryAfter.Value)
	}
	mayBeNeedless := !isRequested && !slices.Contains(s.awaited, st.op)
	waited := time.Since(st.failedAt)
	if (isBusy || mayBeNeedless) && waited < delay {
		stopTimer(s.decisionTimer)
		s.decisionTimer = s.after(delay-waited, func() {})
		return
	}
	retryAfter := st.fault.retryAfter
	if s.start.TestTime == 0 {
		retryAfter.Value -= waited
	}
	s.endForStep(st, retryAfter)
}

// endForStep leaves the retry of a step to the server. Anything else that the handler awaits ends the delay.
func (s *session) endForStep(st *step, retryAfter wire.Opt[time.Duration]) {
	message := st.fault.attemptError()
	message.Message = st.label() + ": " + message.Message
	message.RelatedCommandIndex = wire.Some(st.commandIndex)
	message.RelatedCommandName = wire.Some(st.name)
	message.RelatedCommandType = wire.Some(uint32(wire.TypeRun))
	if retryAfter.Set {
		message.NextRetryDelayMs = wire.Some(ceilMs(retryAfter.Value))
	}
	if others := s.awaitedBesidesSteps(); len(others) > 0 {
		awaited := awaitedSet(others)
		message.Awaiting = &awaited
	}
	s.endWithError(message, keepSteps)
}

func (s *session) awaitedBesidesSteps() []*operation {
	return slices.DeleteFunc(slices.Clone(s.awaited), func(op *operation) bool { return op.step != nil })
}

// handOver starts the next attempt immediately and without a failure, by suspending on a completion ID that is not
// pending. The server rejects that if the attempt has added nothing to the journal.
func (s *session) handOver() {
	var last wire.Message = &wire.CloseSession{Reason: "this process is shutting down"}
	if s.hasAddedEntries {
		last = &wire.Suspension{Completions: []uint32{s.lastCompletionID + 1}}
	}
	s.end(AttemptOutcome{Status: AttemptSuspended}, abortSteps, last)
}

// awaitedSet returns the notifications that wake a handler that awaits ops. A cancellation always does.
func awaitedSet(ops []*operation) wire.Awaited {
	set := wire.Awaited{Signals: []uint32{wire.CancelSignalIndex}}
	for _, op := range ops {
		switch {
		case op.event != nil:
			if request := op.event.request; request != nil && !slices.Contains(set.Completions, request.key.id) {
				set.Completions = append(set.Completions, request.key.id)
			}
		case op.signal != nil:
			if !slices.Contains(set.NamedSignals, op.signal.name) {
				set.NamedSignals = append(set.NamedSignals, op.signal.name)
				set.Consumed = append(set.Consumed, op.signal.consumed)
			}
		case op.key.isSignal:
			set.Signals = append(set.Signals, op.key.id)
		default:
			set.Completions = append(set.Completions, op.key.id)
		}
	}
	return set
}
