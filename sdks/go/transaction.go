package holdfast

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/internal/encryption"
	"holdfast/internal/sqlbridge"
	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// This file issues the steps of package hfsql's transactions. The first step inserts a ticket, and the second uses
// it. See docs/internals/decisions/transactions.md.

func init() {
	sqlbridge.Run = runTransaction
	sqlbridge.IsPause = func(err error) bool {
		_, _, pause := classify(err)
		return pause != nil
	}
	sqlbridge.AskOperator = func(err error, question wire.CommitQuestion) error {
		return &pauseError{err: err, commitQuestion: question.Encode()}
	}
	sqlbridge.RejectedOption = func(err error) any { return stepOptionFunc(func(*stepConfig) error { return err }) }
}

const (
	// A transaction needs a new ticket only after a restart, or after a crash while it is failing. Reaching a limit
	// therefore means that rows are being lost.
	maxTickets     = 100
	maxUndoTickets = (idsPerUndo - 1) / 2
	// maxReleaseWait limits how long a completing invocation waits for its tickets to be deleted.
	maxReleaseWait = time.Second
)

var ticketPattern = regexp.MustCompile(`(?s)^[0-9a-f-]{36}(@.+)?$`)

// An encodedValue is a step's result that is recorded as it is.
type encodedValue []byte

type transaction struct {
	*sqlbridge.Transaction
	session *session
	limits  stepConfig
	// hasExecuted is set once this attempt has called the function of the transaction's step.
	hasExecuted atomic.Bool
}

func newTransaction(s *session, description *sqlbridge.Transaction) (*transaction, error) {
	t := &transaction{Transaction: description, session: s}
	options := make([]StepOption, len(t.Options))
	for i, option := range t.Options {
		options[i] = option.(StepOption)
	}
	err := errors.Join(t.Err, t.limits.configure(options))
	if t.limits.role != wire.RoleStep || t.limits.undo != nil {
		return nil, errors.New("AtMostOnce, Repeatable and holdfast.Undo do not apply to a transaction. Use hfsql.ReadOnly or hfsql.Undo")
	}
	if _, cause := value.Schema(t.ResultType); cause != nil {
		return nil, fmt.Errorf("cannot store values of type %s: %w", t.ResultType, cause)
	}
	return t, err
}

func runTransaction(parent context.Context, description *sqlbridge.Transaction, decode func([]byte) error) error {
	ctx := parent.(Context)
	c, err := enter(ctx, "hfsql.Run")
	if err != nil {
		return err
	}
	var undo *transaction
	t, err := newTransaction(c.session, description)
	if err == nil && t.Undo != nil {
		undo, err = newTransaction(c.session, t.Undo)
	}
	if err != nil {
		return c.fail(usageErrorf("transaction %q: %v", description.Name, err))
	}
	op, err := t.run(ctx, c, undo)
	if err != nil {
		if op != nil {
			c.session.receiveStatus(op)
		}
		return err
	}
	data, err := c.session.decryptResult(op)
	if err != nil {
		return c.fail(fmt.Errorf("%s: %w", op, err))
	}
	c.session.receiveValue(op, data)
	if err := decode(data); err != nil {
		err = explainDecoding(c.session.keyring, t.ResultType, err, data)
		return c.fail(&pauseError{err: fmt.Errorf("cannot decode the result of %s as %s: %w", op, t.ResultType, err), incompatible: true})
	}
	return nil
}

// run returns the operation that has the transaction's result or its recorded failure.
func (t *transaction) run(ctx Context, c *handlerContext, undo *transaction) (*operation, error) {
	runStep := func(st *step) (*operation, error) {
		st.values = ctx
		op := c.startStep(st)
		if _, err := c.await(op); err != nil {
			return nil, err
		}
		return op, op.failure()
	}
	t.session.mu.Lock()
	isRejected := t.session.stopErr != nil && !c.isCleanup
	follows := t.session.followsPosition()
	t.session.mu.Unlock()
	// The failure of a cancelled invocation names the transaction instead of its ticket.
	if t.IsReadOnly || isRejected {
		return runStep(t.executeStep(t.Name, wire.RoleRepeatable, sqlbridge.Execution{}))
	}
	s := t.session
	execution := sqlbridge.Execution{Keys: s.keyring, Invocation: sqlbridge.Invocation{
		ID: s.start.InvocationID, Scope: s.start.Scope, Key: s.start.Key, Handler: s.handler.target.Service + "/" + s.handler.target.Handler,
	}}
	var history *sqlbridge.History
	for range maxTickets {
		op, err := runStep(t.issueStep(ticketPrefix+t.Name, wire.RoleTicket))
		if err != nil {
			return op, err
		}
		ticket, err := t.decodeTicket(op.result.Result, op.key.id)
		if err != nil {
			return nil, c.fail(err)
		}
		execution := execution // The closures below keep this ticket.
		if execution.Ticket = ticket; t.isRecorded() {
			if history == nil {
				history = s.newHistoryEntry(t.Name, op.step)
			}
			if execution.History = history; t.mayBeLost() {
				id, _, _ := strings.Cut(ticket, "@")
				history.Known.IDs.Store(id, true)
			}
		}
		st := t.executeStep(t.Name, wire.RoleTransaction, execution)
		if undo != nil {
			st.follows = follows
			st.undo = &undoConfig{steps: func(task *undoTask, done func(wire.Result)) { undo.reverse(task, execution, done) }}
		}
		if op, err = runStep(st); !isTicketUsed(err) {
			t.release(ticket, err == nil)
			if err == nil && undo != nil && !t.hasExecuted.Load() && (t.mayBeLost() || t.KeyRetention > 0) {
				s.undoChecks = append(s.undoChecks, func(ctx context.Context) error { return t.RequireNotUndone(ctx, execution) })
			}
			return op, err
		}
	}
	return nil, c.fail(t.lostTicketsError(maxTickets))
}

// isRecorded reports whether the commit gets a row in the commit history. A key that outlives the restore window
// identifies the transaction better than a fingerprint does.
func (t *transaction) isRecorded() bool {
	r := t.session.received
	return r != nil && t.KeyRetention.Milliseconds() < r.rules.WindowMs
}

// mayBeLost reports whether a restore may have lost a commit or an undo of the transaction.
func (t *transaction) mayBeLost() bool {
	return t.isRecorded() && t.session.received.rules.MayHaveLostCommits()
}

// requireNoLostUndos precedes a success. A restored journal can contain a commit and lack its undo, which is harmless
// only if the handler fails again. It takes the lock.
func (s *session) requireNoLostUndos() error {
	if s.undoChecks == nil || s.check != nil {
		return nil
	}
	s.mu.Lock()
	isDecided := s.peek() != nil || s.stopErr != nil || s.isHandlerDismissed.Load()
	s.mu.Unlock()
	if isDecided {
		return nil
	}
	for _, check := range s.undoChecks {
		if err := check(s.ctx); err != nil {
			return err
		}
	}
	return nil
}

// reverse runs the steps of an undo, which is a transaction with its own ticket. It holds the session's lock.
func (t *transaction) reverse(task *undoTask, execution sqlbridge.Execution, done func(wire.Result)) {
	s, undone := t.session, task.work.step
	fail := func(err error) { s.endWithError(describeError(err).attemptError(), abortSteps) }
	recorded, err := s.decryptStep(undone.op.result.Result, undone.op.key.id)
	if err != nil {
		fail(err)
		return
	}
	// A ticket is deleted only after its result is recorded, so one of the two always has a committed result.
	execution.UndoneTicket, execution.UndoneResult, execution.IsUndoneResult = execution.Ticket, recorded, undone.hasSucceeded()
	var useTicket func(i uint32)
	useTicket = func(i uint32) {
		if i == maxUndoTickets {
			fail(t.lostTicketsError(maxUndoTickets))
			return
		}
		executed := func(result wire.Result) {
			isFailure := result.Kind == wire.ResultFailure
			if isFailure && isTicketUsed(fromFailure(*result.Failure)) {
				useTicket(i + 1)
				return
			}
			s.hasUndoReleases = true
			s.mu.Unlock()
			t.release(execution.Ticket, !isFailure)
			s.mu.Lock()
			done(result)
		}
		issue := s.startUndoStep(undone, 2*i+1, t.issueStep(undoTicketPrefix+undone.name, wire.RoleUndoTicket))
		task.after(issue, func(result wire.Result) {
			if result.Kind == wire.ResultFailure {
				done(result)
			} else if execution.Ticket, err = t.decodeTicket(result, issue.key.id); err != nil {
				fail(err)
			} else {
				task.after(s.startUndoStep(undone, 2*i+2, t.executeStep(undoPrefix+undone.name, wire.RoleUndo, execution)), executed)
			}
		})
	}
	useTicket(0)
}

func (t *transaction) newStep(name string, role uint32, fn func(context.Context) (any, error)) *step {
	st := &step{stepConfig: t.limits, name: name, fn: fn}
	st.role, st.isInternal = role, true
	return st
}

func (t *transaction) issueStep(name string, role uint32) *step {
	// A failure means "no effect", so the step must not fail while a lost commit cannot be ruled out.
	mustSucceed := role == wire.RoleTicket && t.mayBeLost()
	st := t.newStep(name, role, func(ctx context.Context) (any, error) {
		ticket, err := t.Issue(ctx)
		if err != nil && mustSucceed && !sqlbridge.IsPause(err) {
			err = &sqlbridge.Unverified{Message: fmt.Sprintf("cannot check whether transaction %q was committed before the restore: %v", t.Name, err)}
		}
		return ticket, err
	})
	st.verifiesOutcome = mustSucceed
	return st
}

func (t *transaction) executeStep(name string, role uint32, template sqlbridge.Execution) *step {
	if t.limits.retry != nil {
		template.MaxAttempts = t.limits.retry.MaxAttempts
	}
	st := t.newStep(name, role, func(ctx context.Context) (any, error) {
		e, execution := ctx.Value(executionKey{}).(*execution), template
		execution.Attempt = e.attempt
		t.hasExecuted.Store(true)
		// Interceptors wrap only the application's function, so an error that they replace is verified like any other.
		execution.Call = func(ctx context.Context, fn func(context.Context) (any, error)) ([]byte, error) {
			return e.call(ctx, t.session, fn, true, role == wire.RoleUndo)
		}
		var result encodedValue
		var err error
		if panicked := catchPanic(func() error {
			result, err = t.Execute(ctx, execution)
			return nil
		}); panicked != nil {
			return nil, &sqlbridge.Unverified{Message: panicked.Error()}
		}
		return result, err
	})
	st.verifiesOutcome = role != wire.RoleRepeatable
	return st
}

// decodeTicket validates a ticket, because an operator can set any result for a step.
func (t *transaction) decodeTicket(result wire.Result, completionID uint32) (string, error) {
	data, err := t.session.decryptStep(result, completionID)
	if err == nil && encryption.IsEncrypted(data) {
		err = Pause(encryption.ErrNoKeys)
	}
	if err != nil {
		return "", fmt.Errorf("the ticket of transaction %q: %w", t.Name, err)
	}
	if ticket, err := value.Decode[string](data); err == nil && ticketPattern.MatchString(ticket) {
		return ticket, nil
	}
	return "", usageErrorf("the recorded ticket of transaction %q does not begin with a UUID. Restart from the command before it", t.Name)
}

func (t *transaction) lostTicketsError(count int) error {
	return usageErrorf("transaction %q inserted %d rows into holdfast_transactions and could not read any of them back. "+
		"All its statements must reach the same database", t.Name, count)
}

func isTicketUsed(err error) bool { return errors.Is(err, &Error{Code: sqlbridge.CodeTicketUsed}) }

// isUnverified reports whether a transaction's function ended without checking the state of its ticket.
func isUnverified(f *fault) bool {
	_, ok := f.err.(*sqlbridge.Unverified)
	return ok || f.err == errGoexit
}

// release deletes a ticket while the handler continues. If the process dies first, the replay repeats the deletion.
func (t *transaction) release(ticket string, isRecorded bool) {
	if s := t.session; !s.start.IsReplayCheck {
		s.releases = append(s.releases, t.Release(ticket, isRecorded))
	}
}

// awaitTicketReleases precedes the output, after which no replay would delete the rows. It does not hold the lock.
func (s *session) awaitTicketReleases() {
	releases := s.releases
	if s.releases = nil; releases == nil {
		return
	}
	late := time.After(maxReleaseWait)
	for _, done := range releases {
		select {
		case <-done:
		case <-late:
			return
		}
	}
}
