package holdfast

import (
	"cmp"
	"context"
	"time"

	"holdfast/internal/wire"
)

// cancellation implements the strict rule of docs/reference/stopping.md.
//
// A cancellation that has arrived aborts the steps and keeps new ones from starting. It stops the handler only
// once the handler needs something that follows it in the journal. Until then, the handler issues the same
// commands whether or not the cancellation has arrived, so a replay reaches its cleanup with the same completion
// IDs. A handler that watches its context stops as early as the journal allows. Each command records whether the
// handler was stopped, and a replay follows that.
type cancellation struct {
	cancelPosition uint32 // of the first cancellation in the journal, or 0
	cancelReason   CancelReason
	stopErr        *Error // set once every operation except cleanup fails
	waits          uint32 // the waits without a command that started before the handler was stopped

	cleanupCtx       context.Context
	cancelCleanupCtx context.CancelCauseFunc
	cleanups         int
	hasCleanedUp     bool // since the last rejection
	notUndone        []string

	points              int  // the running functions of PointOfNoReturn; only the handler's goroutine uses it
	wasCancelledInPoint bool // the handler was stopped during such a function, which then succeeded

	rejections        int
	resumedAfterClean int
	watchdog          *time.Timer
	hasFinished       bool // the handler has ended or was abandoned
}

func (s *session) cancelArrived(reason string) {
	if s.cancelPosition != 0 {
		return
	}
	s.cancelPosition, s.cancelReason = s.position, cmp.Or(CancelReason(reason), CancelRequest)
	s.abandonSteps(newCancelledError(s.cancelReason), false)
	s.stopIfWatched()
	if !s.hasFinished {
		s.watchCancelled(0, 0)
	}
}

// isCancelDue reports whether a cancellation has arrived, and the handler has repeated all that it did before.
func (s *session) isCancelDue() bool {
	next := s.peek()
	return s.cancelPosition != 0 && (next == nil || next.CancelsBefore.Value > 0)
}

func (s *session) stopIfWatched() {
	if s.isWatched.Load() && s.isCancelDue() && (s.peek() == nil || s.waits >= s.peek().WaitsBeforeCancel) {
		s.stop()
	}
}

// stopIfRecorded stops the handler if the next command shows that the first execution was stopped by now.
func (s *session) stopIfRecorded() {
	if s.peek() != nil && s.isCancelDue() {
		s.stop()
	}
}

// stopIfCancelled reports whether a cancellation ends the invocation, so that a failure of the handler will not be
// retried. It takes the lock.
func (s *session) stopIfCancelled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isCancelDue() {
		s.stop()
	}
	return s.stopErr != nil
}

func (s *session) stop() {
	if s.stopErr != nil || s.isOver || s.isEnding {
		return
	}
	s.stopErr = newCancelledError(s.cancelReason)
	if s.cursor < s.cancelPosition {
		s.cursor, s.hasReceived, s.lastResult = s.cancelPosition, true, 0
	}
	s.cancelCtx(s.stopErr)
}

// rejection returns the error for a new command, if it must not be issued. It requires the session's lock.
func (c *handlerContext) rejection() error {
	s := c.session
	if s.isHandlerDismissed.Load() {
		return s.unwind()
	}
	if s.stopIfRecorded(); s.stopErr == nil || c.isCleanup {
		return nil
	}
	return s.countRejection(s.stopErr)
}

// The limits for a cancelled handler that does not return. Those that affect which cleanup starts are counts, so a
// replay reaches them at the same point.
const (
	maxRejections         = 100_000
	maxRejectionsCleaned  = 1_000
	watchdogTick          = 2 * time.Second
	maxIdleTicks          = 30
	maxTicksWithRejection = 3
	ignoresCancellation   = "it keeps ignoring the cancellation. Return that error"
)

// countRejection returns err, or abandons a handler that keeps ignoring its cancellation.
func (s *session) countRejection(err error) error {
	if s.stopErr == nil {
		return err
	}
	if s.rejections++; s.hasCleanedUp {
		s.resumedAfterClean++
	}
	s.hasCleanedUp = false
	if s.rejections > maxRejections || s.resumedAfterClean > maxRejectionsCleaned+len(s.mustAwait) {
		s.reportAbandonment(ignoresCancellation)
		return s.unwind()
	}
	return err
}

func (s *session) reportAbandonment(why string) {
	if !s.isHandlerDismissed.Swap(true) {
		s.notUndone = append(s.notUndone, "any remaining cleanup: the handler was abandoned, because "+why)
		s.warn("the cancelled handler was abandoned, because " + why + ". Its remaining cleanup may not run.")
	}
}

// watchCancelled ends the invocation without its handler, if that neither returns nor cleans up. The handler need
// not have been stopped, because one that is blocked outside a durable operation may never be.
func (s *session) watchCancelled(idleTicks, rejectingTicks int) {
	rejections := s.rejections
	s.watchdog = s.after(watchdogTick, func() {
		if s.rejections > rejections {
			rejectingTicks++
		}
		next := s.peek()
		switch {
		case s.hasFinished:
			return
		case s.cleanups > 0 || len(s.awaited) > 0 || !s.isCancelDue():
			s.watchCancelled(0, 0)
			return
		case rejectingTicks >= maxTicksWithRejection && next == nil:
			s.reportAbandonment(ignoresCancellation)
		case idleTicks+1 >= maxIdleTicks || idleTicks > 0 && next != nil && isEndingCommand(next):
			s.reportAbandonment("it is blocked outside a durable operation. Pass the Context to that wait")
		default:
			s.watchCancelled(idleTicks+1, rejectingTicks)
			return
		}
		s.stop()
		s.finish(nil, nil)
	})
}

// Cancel asks the invocation with this ID to stop. It does not wait for that.
func Cancel(ctx Context, invocationID string) error {
	c, err := enter(ctx, "Cancel")
	if err != nil {
		return err
	}
	return c.cancelInvocation(invocationID)
}

func (c *handlerContext) cancelInvocation(id string) error {
	if err := checkInvocationID(id); err != nil {
		return err
	}
	_, err := c.issue(&wire.Command{Type: wire.TypeSendSignal, ID: id, SignalIndex: wire.CancelSignalIndex})
	return err
}
