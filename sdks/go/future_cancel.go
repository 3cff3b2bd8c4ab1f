package holdfast

import "holdfast/internal/wire"

// Cancel stops this operation, and does not wait for that. The invocation continues, and need not wait for the future.
// Cancel has no effect if it is repeated, or if the handler has already received the result.
//
//   - A step is aborted and not retried. Unless it has completed first, it fails with the reason [CancelRace], and may
//     have taken effect. Get does not wait for its function to return.
//   - A call cancels its callee, which undoes its own steps. Get waits for that, and returns the callee's result if the
//     cancellation came too late. A callee continues if it has another caller, or a send or a client started it.
//   - A sleep or a wait fails immediately with the reason [CancelRace], even if its result has arrived. It consumes no
//     signal or event, and an attached invocation continues.
//
// These failures match [context.Canceled]. The operation's own [Undo] or [UndoCall] runs only if the invocation later
// fails or is cancelled. Cancel itself fails only on the invocation's cancellation or misuse.
func (f *Future[T]) Cancel(ctx Context) error {
	c, err := enter(ctx, "Future.Cancel")
	if err != nil {
		return err
	}
	return c.cancelOperation(f.op)
}

// cancelledWaitPosition is that of the input, so a cancelled wait precedes every result, and does not move the cursor.
const cancelledWaitPosition = 1

// cancelOperation depends on whether the handler has received the result, and never on whether that has arrived,
// because a replay has results earlier than the first execution did.
//
// Only the cancellation of a call is a command. The invocation's cancellation does not reject the others, because the
// journal would not show which came first.
func (c *handlerContext) cancelOperation(op *operation) error {
	if err := c.checkOwnership(op); err != nil || op.err != nil {
		return err
	}
	s := c.session
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case op.isReceived || op.isCancelled:
		return nil
	case op.step != nil:
		// A held step is cancelled instead of started. A result that is on its way stands.
		if state := op.step.state; state != stepHeld && state != stepProposed && state != stepDone {
			op.step.proposeCancellation()
		}
	case op.command != nil && op.command.Type == wire.TypeCall:
		if err := c.rejection(); err != nil {
			return err
		}
		if _, err := c.issueLocked(&wire.Command{Type: wire.TypeCancelCalls, Call: op.key.id}); err != nil {
			return err
		}
	default:
		failure := toFailure(newFutureCancelledError())
		op.result = notification{wire.FailureResult(&failure), cancelledWaitPosition}
		delete(s.pending, op.key)
	}
	op.isCancelled, op.isAwaited = true, true
	return nil
}

// newFutureCancelledError has the reason by which a restart knows that the step did not cause the failure.
func newFutureCancelledError() *Error {
	err := newCancelledError(CancelRace)
	err.Message = "Cancelled by the handler"
	return err
}

// proposeCancellation aborts the step, and records that as its result. If a crash loses the proposal, the handler has
// not received it, and the replay cancels the step again.
func (st *step) proposeCancellation() {
	err := newFutureCancelledError()
	st.drop(err)
	st.prior = effectTimedOut // The function may still be running.
	st.proposeFailure(toFailure(err), false)
}

// warnOfCancelledEffects is called when the handler succeeds, so that no undo will run.
func (s *session) warnOfCancelledEffects() {
	for _, op := range s.undoable {
		if !op.isCancelled || op.isReceived && !isOutcomeUnknown(op) {
			continue
		}
		advice := "Wait for every cancelled call at the end of the handler. If one succeeds, reverse it in PointOfNoReturn."
		if op.step != nil {
			advice = "Cancel a call that contains the step instead."
		}
		s.warn(op.String() + " was cancelled and may have taken effect. Its undo does not run, because the handler succeeded. " + advice)
	}
}
