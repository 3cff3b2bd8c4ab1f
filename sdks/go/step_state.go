package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"time"

	"holdfast/internal/transport"
	"holdfast/internal/wire"
)

type stepState uint8

const (
	stepHeld stepState = iota // the replay is not over, or a note is not durable
	// Busy states, which keep the attempt open:
	stepWaiting // for an earlier execution to return
	stepRunning
	stepProposed // the result is sent, but not durable
	// Stalled states, which can end the attempt:
	stepBackingOff
	stepFailed   // only a new attempt retries it
	stepDeferred // the attempt is draining
	stepDone     // recorded or abandoned
)

// priorEffect is what is known about the earlier executions of a step.
type priorEffect uint8

const (
	effectNone priorEffect = iota
	effectUnknown
	effectTimedOut // unknown, and it may still be running
)

// A step executes its function, retries it, and proposes its result. The session's lock guards it.
type step struct {
	stepConfig
	name   string
	fn     func(context.Context) (any, error)
	values context.Context
	undoes *step
	// follows is set for a transaction, whose work starts with its ticket. See followsKey.
	follows []wire.Pair

	session        *session
	op             *operation
	commandIndex   uint32
	keptKey        string
	stateReads     uint64 // the session's stateReads when the handler started the step
	wasInterrupted bool
	prior          priorEffect
	failures       int

	state     stepState
	execution *execution
	proposed  *execution // the source of the proposed result, until that is recorded
	proposal  transport.StepResult
	fault     *fault // the last error, in a stalled state
	failedAt  time.Time
	retryAt   time.Time
	timer     *time.Timer

	isResultOwn bool // the recorded result is this attempt's proposal
}

// stepTable holds the steps of an attempt.
type stepTable struct {
	heldSteps    []*step
	busySteps    int
	stalledSteps map[*step]struct{}
	undoable     []*operation // steps and calls, in the order in which they started
	withoutUndo  []*operation // see addWithoutUndo
	undoOrder    undoOrder
	discards     int      // the calls of DiscardUndos so far
	unknownSteps []string // whose undo could not decide, newest first
	abandoned    []abandonedWork
	keys         *stepKeys
	origin       *executionOrigin // nil until the first execution
	stateReads   uint64           // a hash of the results of the eager reads so far

	hasUndoReleases bool // the undo of a transaction is deleting its ticket

	// Fencing tokens are based on a log position. An attempt starts at fence, and the next one at a later position.
	// An acknowledgement of a result that was proposed after the last increment proves that the log has grown.
	fence        uint64
	fenceTokens  uint64
	fenceWitness *step
}

const tokensPerPosition = 4096

func (st *step) label() string { return fmt.Sprintf("step %q", st.name) }

func (st *step) idempotencyKey() string {
	return cmp.Or(st.keptKey, stepKey(st.session.start.InvocationID, st.op.key.id))
}

func (st *step) hasSucceeded() bool {
	return st.op.result.position != 0 && st.op.result.Kind != wire.ResultFailure
}

func (st *step) newCommand(completionID uint32) *wire.Command {
	meta := wire.Meta{Name: st.name, Role: wire.Some(st.role), HasNoUndo: st.undo == nil}
	return &wire.Command{Type: wire.TypeRun, Meta: meta, CompletionID: completionID}
}

// addStep issues the command, and starts the step unless the journal has its result. It returns false if the
// attempt has ended.
func (s *session) addStep(st *step, command *wire.Command) bool {
	id := command.CompletionID
	issued := s.issue(command, st.undoes == nil)
	if issued == nil {
		return false
	}
	st.session, st.commandIndex, st.stateReads = s, s.commandIndex, s.stateReads
	st.op = &operation{session: s, command: issued, key: resultKey{id: id}, step: st, isExempt: command.IsCleanup || st.undoes != nil}
	if s.start.KeptKeys != nil {
		if s.keys == nil {
			s.keys = newStepKeys(s.start.KeptKeys)
		}
		st.keptKey = s.keys.next(s.start.InvocationID, st.name, st.role, id)
	}
	if st.undo != nil {
		s.addUndoable(st.op)
	} else if st.role == wire.RoleStep || st.role == wire.RoleAtMostOnce || st.role == wire.RoleTransaction {
		s.addWithoutUndo(st.op)
	}
	s.register(st.op)
	st.recordLateResult()
	switch {
	case st.op.result.position != 0:
		st.recorded()
		return true
	case st.op.isInterrupted():
		s.abandoned = append(s.abandoned, abandonedWork{name: st.name, isStep: true, op: st.op})
		st.drop(newCancelledError(s.cancelReason))
		return true
	}

	st.failures = int(operationValue(s.start.StepFailures, id))
	st.wasInterrupted = st.failures > 0 || st.commandIndex <= s.interruptedCommands
	// A step can start before its command is durable, so a lost attempt that got this far may have run it.
	mayBeLost := st.role != wire.RoleAtMostOnce && s.cursor <= s.start.LostEntries.Value
	switch {
	case st.wasInterrupted && st.timeout > 0:
		st.prior = effectTimedOut
	case st.wasInterrupted || mayBeLost || s.keys != nil && s.keys.unknown[st.keptKey]:
		st.prior = effectUnknown
	}
	// A cancelled replay is certain to reach only recorded commands, so a crash must not lose that of a step with
	// an undo. An at-most-once step recognizes an earlier execution by its command.
	if issued == command && !command.IsKept && (st.undo != nil || st.role == wire.RoleAtMostOnce) {
		s.addNote(fmt.Sprint("start of step ", id), "", true)
	}
	s.heldSteps = append(s.heldSteps, st)
	s.startHeldSteps()
	return true
}

func operationValue(values []wire.OperationValue, completionID uint32) uint64 {
	for _, value := range values {
		if value.CompletionID == completionID {
			return value.Value
		}
	}
	return 0
}

// startHeldSteps waits for the end of the replay, so that code that does not match the journal runs no step.
// A replay check holds every step.
func (s *session) startHeldSteps() {
	if s.peek() != nil || s.holdsSteps || s.check != nil {
		return
	}
	for _, st := range s.heldSteps {
		if st.state != stepHeld {
			continue
		}
		// A test server can start an attempt long before a backoff ends.
		if ms := operationValue(s.start.StepDelays, st.op.key.id); ms > 0 && s.start.TestTime != 0 && !st.op.isCancelled {
			st.backOff(time.Duration(ms)*time.Millisecond, describeError(errors.New("it failed in an earlier attempt")))
		} else {
			st.start()
		}
	}
	clear(s.heldSteps)
	s.heldSteps = s.heldSteps[:0]
}

func (st *step) setState(state stepState) {
	s := st.session
	if st.state >= stepWaiting && st.state <= stepProposed {
		s.busySteps--
	}
	delete(s.stalledSteps, st)
	stopTimer(st.timer)
	switch st.state = state; state {
	case stepWaiting, stepRunning, stepProposed:
		s.busySteps++
	case stepBackingOff, stepFailed, stepDeferred:
		if s.stalledSteps == nil {
			s.stalledSteps = map[*step]struct{}{}
		}
		s.stalledSteps[st] = struct{}{}
	}
}

// start adopts an execution that an earlier attempt left, or begins one once the conflicting ones have returned.
func (st *step) start() {
	s := st.session
	if s.kept != nil && s.kept.steps[st.op.key.id] != nil {
		if result, err := s.keptResult(s.kept.steps[st.op.key.id], st.op.key.id); err != nil {
			st.stall(describeError(err))
		} else {
			st.propose(result)
		}
		return
	}
	if st.op.isCancelled {
		st.proposeCancellation()
		return
	}
	if e := s.runner.adopt(st); e != nil {
		// Another process may have executed the step since an older attempt.
		if e.ownedIn == s.start.Attempt-1 {
			st.prior = e.prior
		}
		st.own(e)
		st.sendOutput(false)
		st.checkExecution(e)
		return
	}
	conflicts := s.runner.conflicts(st)
	if len(conflicts) == 0 {
		st.execute()
		return
	}
	st.setState(stepWaiting)
	go func() {
		running := awaitExecutions(conflicts)
		s.mu.Lock()
		defer s.mu.Unlock()
		if st.state != stepWaiting {
			return
		}
		defer s.changed()
		for _, e := range running {
			if st.undoes != nil && e.isOf(st.undoes) {
				st.stall(describeError(Pause(fmt.Errorf("%s cannot be undone yet, because its function ignored its context and is "+
					"still running after %v. Resume the invocation when the function has returned", st.undoes.label(), e.stopTimeout))))
				return
			}
		}
		if len(running) > 0 {
			s.warn(st.label() + " starts while an aborted step is still running. " + ignoredContextAdvice)
		}
		st.execute()
	}()
}

const ignoredContextAdvice = "Pass the step's context to the functions that it calls, or set StopTimeout."

func (st *step) execute() {
	s := st.session
	switch {
	case st.role == wire.RoleAtMostOnce && st.wasInterrupted:
		st.failUnknown("was interrupted")
	case s.isDraining:
		st.setState(stepDeferred)
	default:
		s.fenceTokens = min(s.fenceTokens+1, tokensPerPosition-1)
		e := newExecution(st, s.fence*tokensPerPosition+s.fenceTokens)
		st.own(e)
		go e.run(s, st.fn, !st.isInternal && st.role != wire.RoleClock, st.role == wire.RoleUndo)
	}
}

func (st *step) own(e *execution) {
	st.setState(stepRunning)
	st.execution, e.prior, e.ownedIn = e, st.prior, st.session.start.Attempt
	e.owner.Store(st)
}

// checkExecution acts on the step's execution if that has returned or timed out.
func (st *step) checkExecution(e *execution) {
	if st.execution != e {
		return
	}
	hasReturned, hasTimedOut := e.hasReturned(), errors.Is(e.Err(), context.DeadlineExceeded)
	// A stream can keep the output of a failed execution, whose last lines usually explain the failure.
	if hasReturned || hasTimedOut {
		st.sendOutput(true)
	}
	switch {
	case hasReturned && e.fault == nil:
		st.execution, st.proposed = nil, e
		st.propose(wire.ValueResult(e.value))
	case hasTimedOut && !(hasReturned && e.fault.pause != nil):
		// Even a terminal error may only report the timeout, so it does not prove that the step had no effect.
		// The timeout says when an execution may be replaced, so the retry waits at most that long again.
		st.release(context.DeadlineExceeded, st.timeout)
		st.prior = effectTimedOut
		st.fail(describeError(fmt.Errorf("took longer than %v: %w", st.timeout, context.DeadlineExceeded)), true)
	case hasReturned:
		st.execution = nil
		if st.fail(e.fault, false); st.state == stepProposed {
			st.proposed = e
		}
	}
}

// release aborts the step's execution. The next one waits for it to return, for at most limit.
func (st *step) release(cause error, limit time.Duration) {
	if e := st.execution; e != nil {
		st.execution = nil
		st.session.runner.abort(e, cause, limit)
	}
}

func (st *step) fail(f *fault, isTimeout bool) {
	// An undo that has used the handler's context can return its cause, which says nothing about the undo.
	stopped := context.Cause(st.session.ctx)
	if f.terminal != nil && error(f.terminal) != stopped {
		// The undo of a step without a result reports on that step, and has had no effect of its own.
		if reportsUnknownOutcome(&f.failure) && (st.undoes == nil || st.undoes.hasSucceeded()) {
			st.prior = max(st.prior, effectUnknown)
		}
		st.proposeFailure(f.failure, true)
		return
	}
	st.prior = max(st.prior, effectUnknown)
	if f.isCanceled && stopped != nil {
		f.surround("", " (the handler's Context is done, so use the context that the function receives)")
	}
	switch {
	case f.pause == nil && st.role == wire.RoleAtMostOnce:
		st.failUnknown("failed with " + f.message)
	case f.pause != nil || st.retry == nil || st.verifiesOutcome && isUnverified(f):
		st.stall(f)
	default:
		st.retryAfter(f, isTimeout)
	}
}

func (st *step) stall(f *fault) {
	st.setState(stepFailed)
	st.fault, st.failedAt = f, time.Now()
}

func (st *step) isExhausted() bool {
	return st.retry != nil && st.retry.MaxAttempts > 0 && st.failures >= st.retry.MaxAttempts
}

func (st *step) retryAfter(f *fault, isTimeout bool) {
	s, policy := st.session, st.retry
	st.failures++
	if st.isExhausted() && !(st.verifiesOutcome && isTimeout) {
		attempts := fmt.Sprint(st.failures, " attempts")
		if st.failures == 1 {
			attempts = "1 attempt"
		}
		message := st.label() + " failed after " + attempts + ": " + f.message
		st.proposeFailure(toFailure(newStepExhaustedError(message, f.err)), true)
		return
	}
	initial := float64(cmp.Or(policy.InitialInterval, 100*time.Millisecond))
	growth := math.Pow(cmp.Or(policy.Factor, 2), float64(st.failures-1))
	delay := cmp.Or(policy.MaxInterval, time.Minute)
	if st.isExhausted() {
		delay = 0
	} else if f.retryAfter.Set {
		delay = f.retryAfter.Value
	} else if initial*growth < float64(delay) {
		delay = time.Duration(initial * growth)
	}
	failure := wire.Failure{Code: 500, Message: f.message}
	if f.stack != "" {
		failure.Metadata = []wire.Pair{{Key: metadataStack, Value: f.stack}}
	}
	s.send(&wire.RunAttemptFailed{CompletionID: st.op.key.id, Failure: failure, Failures: uint32(st.failures), NextDelayMs: ceilMs(delay)})
	s.log(slog.LevelError, fmt.Sprintf("%s failed (execution %d)", st.label(), st.failures), s.loggedText(f.message, f.redacted), f.stack)
	st.backOff(delay, f)
}

func (st *step) backOff(delay time.Duration, f *fault) {
	s := st.session
	st.setState(stepBackingOff)
	st.fault, st.retryAt = f, s.now().Add(delay)
	if s.start.TestTime != 0 && delay > 0 {
		return
	}
	st.timer = s.after(delay, func() {
		switch {
		case st.state != stepBackingOff:
		case s.start.IsMetered: // Only a new attempt passes the rate limit.
			s.isDraining, s.isSuspendRequested = true, true
		default:
			st.start()
		}
	})
}

func (st *step) failUnknown(how string) {
	message := st.label() + " may have taken effect, and is not retried because of AtMostOnce: it " + how
	st.proposeFailure(toFailure(&Error{Status: 500, Code: codeOutcomeUnknown, Message: message}), false)
}

const (
	stepOutcomeKey = "holdfast.outcome"
	needsUndoKey   = "holdfast.may-have-happened"
)

var unknownOutcome = wire.Pair{Key: stepOutcomeKey, Value: "unknown"}

// proposeFailure records whether the step may have taken effect, which decides its undo and its restart.
func (st *step) proposeFailure(failure wire.Failure, isVerifiable bool) {
	// The function may have returned the failure of another step.
	failure.Metadata = slices.DeleteFunc(slices.Clone(failure.Metadata), func(p wire.Pair) bool {
		return p.Key == stepOutcomeKey || p.Key == needsUndoKey
	})
	outcome := "no-effect"
	isUnknown := st.prior != effectNone && !(isVerifiable && st.verifiesOutcome)
	if isUnknown {
		outcome = "unknown"
	}
	failure.Metadata = append(failure.Metadata, wire.Pair{Key: stepOutcomeKey, Value: outcome})
	if isUnknown && (st.undo != nil || st.prior == effectTimedOut) {
		failure.Metadata = append(failure.Metadata, wire.Pair{Key: needsUndoKey, Value: "true"})
	}
	st.propose(wire.FailureResult(&failure))
}

func (st *step) propose(result wire.Result) {
	s := st.session
	st.setState(stepProposed)
	s.hasAddedEntries = true
	if s.fenceWitness == nil {
		s.fenceWitness = st
	}
	st.proposal.CompletionID, st.proposal.Result, st.proposal.StepName = st.op.key.id, result, st.name
	s.send(&st.proposal)
}

// acknowledge gives a proposed result the position that it has in a replay.
func (s *session) acknowledge(completionID uint32) {
	op := s.pending[resultKey{id: completionID}]
	if op == nil || op.step == nil || op.step.state != stepProposed {
		s.failProtocol(fmt.Sprintf("an acknowledgement of step %d, which proposed no result", completionID))
		return
	}
	if op.step == s.fenceWitness {
		s.fence, s.fenceTokens, s.fenceWitness = s.fence+1, 0, nil
	}
	s.position++
	op.step.isResultOwn = true
	s.settle(op.key, notification{op.step.proposal.Result, s.position})
}

var errStepRecorded = errors.New("the result of this step has already been recorded")

func (st *step) recorded() {
	if st.state == stepProposed {
		st.setState(stepDone)
	} else {
		st.drop(errStepRecorded)
	}
	st.fn, st.proposed = nil, nil
}

// drop aborts the step's executions, including those that earlier attempts left.
func (st *step) drop(cause error) {
	if errors.Is(cause, context.Canceled) && st.sendOutput(true) {
		st.session.send(&wire.StepStopped{CompletionID: st.op.key.id})
	}
	st.setState(stepDone)
	st.release(cause, math.MaxInt64)
	st.session.runner.abortOrphans(st.session, cause, func(e *execution) bool { return e.isOf(st) })
	st.recordLateResult()
}

// openSteps returns the steps without a recorded result, in the order of their commands.
func (s *session) openSteps() (open []*step) {
	for _, op := range s.pending {
		if op.step != nil && op.step.state != stepDone {
			open = append(open, op.step)
		}
	}
	slices.SortFunc(open, func(a, b *step) int { return cmp.Compare(a.commandIndex, b.commandIndex) })
	return open
}

// abandonSteps aborts the steps whose result is not on its way, and reports whether any function was running.
func (s *session) abandonSteps(cause error, withCleanup bool) (wasRunning bool) {
	for _, st := range s.openSteps() {
		if st.state != stepProposed && (withCleanup || !st.op.isExempt) {
			wasRunning = wasRunning || st.execution != nil
			s.abandoned = append(s.abandoned, abandonedWork{name: st.name, isStep: true, op: st.op})
			st.drop(cause)
		}
	}
	if !withCleanup {
		// A replay may not have reached the steps of these functions yet.
		s.runner.abortOrphans(s, cause, func(e *execution) bool { return !e.isExempt })
	}
	return wasRunning
}

// awaitStoppedSteps waits until every proposed result is durable, so that a replay undoes the same steps, and
// until the aborted functions have returned. It returns false if the attempt ends.
func (s *session) awaitStoppedSteps() bool {
	for s.busySteps > 0 && !s.isOver {
		s.wake.Wait()
	}
	if aborted := s.runner.aborted(s.start.InvocationID); len(aborted) > 0 && s.peek() == nil {
		s.mu.Unlock()
		running := awaitExecutions(aborted)
		s.mu.Lock()
		if len(running) > 0 {
			s.warn("continuing while an aborted step is still running. " + ignoredContextAdvice)
		}
	}
	return !s.isOver
}

// keepProposedResults leaves the results that the server has not acknowledged to the next attempt. Without a journal
// ID, that attempt could belong to another journal.
func (s *session) keepProposedResults() {
	if !s.start.JournalID.Set {
		return
	}
	for _, st := range s.openSteps() {
		if st.state == stepProposed && st.proposed != nil {
			s.runner.keep(st.proposed)
		}
	}
}

// A stepDisposal says what becomes of running step functions when an attempt ends.
type stepDisposal uint8

const (
	abortSteps  stepDisposal = iota // later executions wait for them to return
	keepSteps                       // the next attempt uses their results
	forgetSteps                     // the invocation is over, and nothing waits for them
)

// disposeSteps returns the executions that continue.
func (s *session) disposeSteps(disposal stepDisposal, cause error) (running []*execution) {
	for _, st := range s.openSteps() {
		switch e := st.execution; {
		case e == nil:
		case disposal == keepSteps:
			st.execution, running = nil, append(running, e)
			s.runner.keep(e)
		case disposal == forgetSteps:
			st.release(cause, 0)
		default:
			st.release(cause, math.MaxInt64)
		}
		st.setState(stepDone)
	}
	if disposal == forgetSteps {
		s.runner.abortOrphans(s, cause, func(*execution) bool { return true })
		s.forgetLateResults()
	}
	return running
}
