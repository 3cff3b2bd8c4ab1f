package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/internal/encryption"
	"holdfast/internal/wire"
)

// An execution is one call of a step's function, and the context of that call. It can outlive its attempt.
type execution struct {
	context.Context // holds no values
	cancel          context.CancelCauseFunc
	values          context.Context

	*executionOrigin
	completionID    uint32
	name            string
	stateReads      uint64
	keptKey         string
	undoneKey       string // for an undo, the key of its step
	keepsLateResult bool
	attempt         int
	fencingToken    uint64
	stopTimeout     time.Duration
	isExempt        bool
	output          atomic.Pointer[stepOutput]

	// The step that receives the result. Its session's lock guards prior and ownedIn.
	owner   atomic.Pointer[step]
	prior   priorEffect
	ownedIn uint32

	returned chan struct{} // closed once value or fault is set
	value    []byte        // as it is stored
	fault    *fault

	// The lock of orphans guards these.
	isAborted         bool
	hasUndoableResult bool
	blocksUntil       time.Time // how long the next execution waits for this one
	stopBy            time.Time // how long the step's undo waits
	expiry            *time.Timer
}

// An executionOrigin is immutable, and shared by the executions that one attempt starts.
type executionOrigin struct {
	invocation invocationKey
	group      executionGroup
	scope      string
	keyring    *encryption.Keyring
	journalID  wire.Opt[uint64]
}

// The executions of a group must not overlap. It is the object key for exclusive handlers, and else the invocation.
type executionGroup struct{ deployment, service, scope, key string }

func (s *session) executionGroup() executionGroup {
	if start := s.start; s.handler != nil && s.handler.target.Kind == KindExclusive {
		return executionGroup{start.Deployment, start.Service, start.Scope, start.Key}
	}
	return executionGroup{deployment: s.start.Deployment, key: s.start.InvocationID}
}

func newExecution(st *step, fencingToken uint64) *execution {
	s := st.session
	if s.origin == nil {
		s.origin = &executionOrigin{s.invocationKey(), s.executionGroup(), s.start.Scope, s.keyring, s.start.JournalID}
	}
	e := &execution{
		values: st.values, executionOrigin: s.origin, completionID: st.op.key.id, stateReads: st.stateReads,
		name: st.name, keptKey: st.keptKey, attempt: st.failures + 1, fencingToken: fencingToken,
		stopTimeout: cmp.Or(st.stopTimeout, 10*time.Second), isExempt: st.op.isExempt, returned: make(chan struct{}),
	}
	if st.undo != nil {
		e.stopTimeout = cmp.Or(st.stopTimeout, 30*time.Second)
		e.keepsLateResult = st.undo.steps == nil // The undo of a transaction reads the result from the database.
	}
	if st.undoes != nil {
		e.undoneKey = st.undoes.idempotencyKey()
	}
	e.Context, e.cancel = context.WithCancelCause(context.Background())
	e.owner.Store(st) // before the timeout can fire
	if st.timeout > 0 && !(st.verifiesOutcome && st.isExhausted()) {
		ctx, release := context.WithTimeout(e.Context, st.timeout)
		e.Context = ctx
		context.AfterFunc(ctx, func() {
			release()
			e.notifyOwner()
		})
	}
	return e
}

type executionKey struct{}

func (e *execution) Value(key any) any {
	if key == (executionKey{}) {
		return e
	}
	if value := e.Context.Value(key); value != nil {
		return value
	}
	return e.values.Value(key)
}

func (e *execution) idempotencyKey() string {
	if e.keptKey != "" {
		return e.keptKey
	}
	return stepKey(e.invocation.id, e.completionID)
}

func (e *execution) isOf(st *step) bool {
	return e.completionID == st.op.key.id && e.isInJournalOf(st.session)
}

// hasKeyOf is also true for an execution of another journal, which must not overlap with the step either.
func (e *execution) hasKeyOf(st *step) bool {
	return e.completionID == st.op.key.id && e.invocation == st.session.invocationKey()
}

// isInJournalOf accepts a missing journal ID, because the members of a cluster can have different versions.
func (e *execution) isInJournalOf(s *session) bool {
	own, other := e.journalID, s.start.JournalID
	return e.invocation == s.invocationKey() && (own == other || !own.Set || !other.Set)
}

func (e *execution) hasReturned() bool {
	select {
	case <-e.returned:
		return true
	default:
		return false
	}
}

// run is the goroutine of the execution.
func (e *execution) run(s *session, fn func(context.Context) (any, error), isIntercepted, isUndo bool) {
	err := errGoexit
	defer func() {
		if invalidWrite := e.closeOutput(); invalidWrite != nil {
			err = invalidWrite
		}
		if err != nil {
			e.fault = describeError(err)
			// A socket or a remote server can report the deadline before the context's timer has fired.
			if deadline, ok := e.Deadline(); ok && !time.Now().Before(deadline) {
				<-e.Done()
			}
		} else if e.keepsLateResult {
			s.runner.undoableSucceeded(e)
		}
		close(e.returned)
		e.notifyOwner()
		e.cancel(context.Canceled)
		s.runner.returned(e)
	}()
	if e.value, err = e.call(e, s, fn, isIntercepted, isUndo); err == nil {
		e.value = s.encryptStep(e.value, e.completionID)
	}
}

// call runs fn, and encodes its result.
func (e *execution) call(ctx context.Context, s *session, fn func(context.Context) (any, error), isIntercepted, isUndo bool) (value []byte, err error) {
	var result any
	if isIntercepted && len(s.runner.endpoint.interceptors) > 0 {
		result, err = e.intercept(ctx, s, fn, isUndo)
	} else {
		err = catchPanic(func() (err error) {
			result, err = fn(ctx)
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	if err = catchPanic(func() (err error) {
		value, err = encodeValue(ctx, result)
		return err
	}); err != nil {
		// A retry would repeat the effect, and fail again.
		return nil, &pauseError{err: fmt.Errorf("the step has already run, but its result cannot be stored: %w", err), unstoredResult: true}
	}
	return value, nil
}

// intercept is separate from call, because the variables that interceptors can reach are allocated on the heap.
func (e *execution) intercept(ctx context.Context, s *session, fn func(context.Context) (any, error), isUndo bool) (result any, err error) {
	info := &StepInfo{AttemptInfo: s.attemptInfo(), Name: e.name, IsUndo: isUndo, IdempotencyKey: e.idempotencyKey()}
	err = s.interceptStep(ctx, info, s.runner.endpoint.interceptors, func(ctx context.Context) (err error) {
		result, err = fn(ctx)
		return err
	})
	return result, err
}

func (e *execution) notifyOwner() {
	if st := e.owner.Load(); st != nil {
		st.session.mu.Lock()
		defer st.session.mu.Unlock()
		st.checkExecution(e)
		// The acknowledgement follows a proposal, so nothing has to wake before that.
		if st.state != stepProposed {
			st.session.changed()
		}
	}
}

// orphanRetention bounds the life of an orphan, because the next attempt may run in another process.
const orphanRetention = 15 * time.Minute

// orphans tracks the executions that no step owns. Go cannot stop a function, so a step is retried or undone only
// after its aborted executions have returned, and the next call of an object key waits for those of earlier calls.
// An orphan that is not aborted keeps its result for the next attempt.
type orphans struct {
	count        atomic.Int32 // spares the lock while there are none
	mu           sync.Mutex
	byGroup      map[executionGroup][]*execution
	byInvocation map[string][]*execution
	late         lateResults
}

func (o *orphans) add(e *execution) {
	e.owner.Store(nil)
	if e.expiry != nil {
		return
	}
	if o.byGroup == nil {
		o.byGroup, o.byInvocation = map[executionGroup][]*execution{}, map[string][]*execution{}
	}
	o.count.Add(1)
	o.byGroup[e.group] = append(o.byGroup[e.group], e)
	o.byInvocation[e.invocation.id] = append(o.byInvocation[e.invocation.id], e)
	e.expiry = time.AfterFunc(max(orphanRetention, e.stopTimeout), func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		if e.expiry != nil {
			e.cancel(errors.New("no attempt requested the result of this execution"))
			o.remove(e)
		}
	})
}

func (o *orphans) remove(e *execution) {
	if e.expiry != nil {
		e.expiry.Stop()
		e.expiry = nil
		o.count.Add(-1)
		removeExecution(o.byGroup, e.group, e)
		removeExecution(o.byInvocation, e.invocation.id, e)
	}
}

func removeExecution[K comparable](index map[K][]*execution, key K, e *execution) {
	if index[key] = slices.DeleteFunc(index[key], func(other *execution) bool { return other == e }); len(index[key]) == 0 {
		delete(index, key)
	}
}

func (o *orphans) keep(e *execution) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.add(e)
}

// abort cancels an execution, and tracks it until it returns. With a limit of 0, nothing waits for it.
func (o *orphans) abort(e *execution, cause error, limit time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.abortLocked(e, cause, limit)
}

func (o *orphans) abortLocked(e *execution, cause error, limit time.Duration) {
	if !e.isAborted {
		now := time.Now()
		e.isAborted, e.blocksUntil, e.stopBy = true, now.Add(min(limit, e.stopTimeout)), now.Add(e.stopTimeout)
		e.cancel(cause)
		o.late.keep(e)
	}
	// Adding first ensures that either this check or the one in returned removes it.
	if o.add(e); limit == 0 || e.hasReturned() {
		o.remove(e)
	}
}

func (o *orphans) returned(e *execution) {
	if o.count.Load() == 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if e.isAborted {
		o.remove(e)
	}
}

func (o *orphans) abortOrphans(s *session, cause error, matches func(*execution) bool) {
	if o.count.Load() == 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, e := range slices.Clone(o.byInvocation[s.start.InvocationID]) {
		if e.isInJournalOf(s) && matches(e) {
			o.abortLocked(e, cause, e.stopTimeout)
		}
	}
}

// abortAll returns the executions that are still running.
func (o *orphans) abortAll(cause error) (running []conflict) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, e := range slices.Concat(slices.Collect(maps.Values(o.byInvocation))...) {
		if o.abortLocked(e, cause, e.stopTimeout); !e.hasReturned() {
			running = append(running, conflict{e, e.stopBy})
		}
	}
	return running
}

// adopt returns the execution that an earlier attempt left for the step, if any.
func (o *orphans) adopt(st *step) *execution {
	if o.count.Load() == 0 {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, e := range slices.Clone(o.byInvocation[st.session.start.InvocationID]) {
		// If a crash lost the step's command, its completion ID can now belong to another step.
		isUsable := e.isOf(st) && e.name == st.name && e.stateReads == st.stateReads
		switch {
		case e.isAborted || !e.hasKeyOf(st):
		case !isUsable && e.hasReturned():
			o.remove(e)
		case !isUsable:
			o.abortLocked(e, errors.New("the result of this execution is no longer needed"), e.stopTimeout)
		case !e.rewindOutput():
			o.abortLocked(e, errOutputWithdrawn, e.stopTimeout)
		default:
			o.remove(e)
			return e
		}
	}
	return nil
}

// A conflict is an aborted execution, and the time until which it is awaited.
type conflict struct {
	*execution
	until time.Time
}

// conflicts returns the executions that must return before the step runs.
func (o *orphans) conflicts(st *step) (conflicts []conflict) {
	if o.count.Load() == 0 {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, e := range slices.Clone(o.byGroup[st.session.executionGroup()]) {
		isEarlierCall := e.invocation != st.session.invocationKey()
		if isEarlierCall && !e.isAborted {
			// Its invocation was killed between two attempts.
			o.abortLocked(e, errors.New("the invocation has completed"), 0)
		}
		switch {
		case !e.isAborted || e.hasReturned():
		case st.undoes != nil && e.isOf(st.undoes):
			conflicts = append(conflicts, conflict{e, e.stopBy})
		case (isEarlierCall || st.op.isExempt || e.hasKeyOf(st)) && time.Now().Before(e.blocksUntil):
			conflicts = append(conflicts, conflict{e, e.blocksUntil})
		}
	}
	return conflicts
}

// aborted returns the invocation's aborted executions that are still awaited.
func (o *orphans) aborted(invocationID string) (conflicts []conflict) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, e := range o.byInvocation[invocationID] {
		if !e.hasReturned() && time.Now().Before(e.blocksUntil) {
			conflicts = append(conflicts, conflict{e, e.blocksUntil})
		}
	}
	return conflicts
}

// awaitExecutions waits for each execution to return or to run out of time, and returns those that still run.
func awaitExecutions(conflicts []conflict) []conflict {
	for _, c := range conflicts {
		select {
		case <-c.returned:
		case <-time.After(time.Until(c.until)):
		}
	}
	return slices.DeleteFunc(conflicts, func(c conflict) bool { return c.hasReturned() })
}

// AtWork implements [transport.Runner].
func (o *orphans) AtWork() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.byInvocation))
}

// IsAtWork implements [transport.Runner].
func (o *orphans) IsAtWork(invocationID string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.byInvocation[invocationID]) > 0
}

// StepsStopped implements [transport.Runner].
func (o *orphans) StepsStopped(invocationID string) <-chan struct{} {
	aborted := o.aborted(invocationID)
	if len(aborted) == 0 {
		return nil
	}
	stopped := make(chan struct{})
	go func() {
		awaitExecutions(aborted)
		close(stopped)
	}()
	return stopped
}
