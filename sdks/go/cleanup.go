package holdfast

import (
	"context"
	"errors"
)

// Defer is the defer statement for durable operations. It passes fn to [Cleanup] when the handler has succeeded,
// failed with a terminal error or been cancelled, but not if the handler will run again. The functions run newest
// first, after the handler's own deferred functions and before any [Undo]. An error from fn counts as the handler's.
//
// To hold a lock until the undos have run, do not defer its release. Make the release the undo of the operation that
// acquires it. After a success, release it in [PointOfNoReturn].
func Defer(ctx Context, fn func(Context) error) {
	if c, err := enter(ctx, "Defer"); err == nil {
		c.session.deferred = append(c.session.deferred, func() error { return Cleanup(ctx, fn) })
	}
}

// runDeferred returns the handler's error, combined with those of the functions of [Defer]. It leaves the remaining
// functions to the next attempt once the error is one that is retried. It does not hold the lock.
func (s *session) runDeferred(err error) error {
	for len(s.deferred) > 0 && s.skipped == "" && (err == nil || IsTerminal(err) || s.stopIfCancelled()) {
		last := len(s.deferred) - 1
		fn := s.deferred[last]
		s.deferred = s.deferred[:last]
		if failure := catchPanic(fn); err != nil && IsTerminal(failure) {
			err = errors.Join(err, failure)
		} else if failure != nil {
			err = failure
		}
	}
	return err
}

// Cleanup calls fn with a context whose operations a cancellation neither interrupts nor rejects, and returns its
// error. If fn fails after a cancellation, the invocation's failure names the error.
//
// Use [Defer] instead of a defer statement, which would also call Cleanup when the handler returns an error that is
// retried. The next attempt then fails with a mismatch, unless it returns at the same point.
func Cleanup(ctx Context, fn func(Context) error) error {
	c, err := enter(ctx, "Cleanup")
	if err != nil {
		return err
	}
	s := c.session
	if err = s.runUninterrupted(ctx, fn); err != nil {
		problem := err.Error()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.stopErr != nil {
			s.notUndone = appendUnique(s.notUndone, "cleanup: "+problem)
		}
	}
	return err
}

// runUninterrupted calls fn with a context that is exempt from the cancellation. It takes the lock.
func (s *session) runUninterrupted(values Context, fn func(Context) error) error {
	s.mu.Lock()
	if s.cleanupCtx == nil {
		s.cleanupCtx, s.cancelCleanupCtx = context.WithCancelCause(context.Background())
	}
	s.cleanups++
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.cleanups--
		s.hasCleanedUp = s.stopErr != nil
	}()
	return fn(&handlerContext{session: s, lifetime: s.cleanupCtx, values: values, isCleanup: true})
}
