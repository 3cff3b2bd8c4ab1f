package hfsql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	hf "holdfast"
	"holdfast/internal/encryption"
	"holdfast/internal/sqlbridge"
)

// errTicketUsed has the message that older TypeScript SDKs compare on replay. The newest attempt records it and takes
// a new ticket. The error of a superseded attempt never reaches the journal.
var errTicketUsed = &hf.Error{
	Code: sqlbridge.CodeTicketUsed, Status: http.StatusGone,
	Message: "the ticket of this transaction is used up, so it takes a new one",
}

// A database keeps the locks of a client that vanished without closing its connection, by default for hours.
const orphanedSessionAdvice = "If this persists although the database is available, the session of a lost handler may hold the lock. " +
	"End that session, and limit idle sessions with wait_timeout in MySQL or idle_in_transaction_session_timeout in PostgreSQL"

// execute is the function of the transaction's step. Any number of executions may run with the same ticket, in any
// process, and at most one of them commits.
func (t *transaction) execute(ctx context.Context, e sqlbridge.Execution) (result []byte, err error) {
	if t.mode.ReadOnly {
		err = t.inTransaction(ctx, &t.mode, func(conn *sql.Conn, tx *sql.Tx) (bool, error) {
			result, err = (&gate{transaction: t, stepContext: ctx, conn: conn, tx: tx}).call(ctx, e, nil)
			return false, err
		})
		return result, err
	}
	if mayBeLost(e) && !t.isUndo {
		// A failure means "no effect", so the step must not fail while a lost commit cannot be ruled out.
		switch lost, err := t.reuseLostCommit(ctx, e); {
		case err == error(errTicketUsed) || sqlbridge.IsPause(err):
			return nil, err
		case err != nil:
			return nil, &sqlbridge.Unverified{Message: fmt.Sprintf("cannot check whether transaction %q was committed before the restore: %v", t.name, err)}
		case lost.isCommitted:
			return lost.result, nil
		}
	}
	if e.MaxAttempts > 0 && e.Attempt > e.MaxAttempts {
		// The last attempt timed out, possibly during its commit. This execution only checks the outcome.
		err = &hf.Error{Name: "StepExhausted", Message: fmt.Sprintf("the last attempt of transaction %q exceeded the timeout", t.name)}
	} else if result, err = t.commit(ctx, e); err == nil || err == error(errTicketUsed) || sqlbridge.IsPause(err) {
		return result, err
	}
	if ctx.Err() != nil {
		return nil, ctx.Err() // A terminal error would claim that nothing was committed.
	}

	// An error does not prove that nothing was committed, because the response to COMMIT may have been lost, or another
	// execution may have been first. The ticket is therefore closed before a failure becomes the step's outcome.
	ticket := t.db.ticket(e.Ticket)
	isLast := hf.IsTerminal(err) || e.MaxAttempts > 0 && e.Attempt >= e.MaxAttempts
	var state ticketState
	var cause error
	if isLast {
		cause = ticket.close(ctx, t.db.pool)
	}
	if cause == nil {
		state, cause = ticket.read(ctx, t.db.pool)
	}
	switch {
	case cause != nil && isLast:
		return nil, t.unverifiedError(err, cause)
	case state.isCommitted() || state.isTaken():
		return t.committedResult(state, e.Keys, e.Ticket)
	case !isLast || t.isUndo:
		return nil, err
	}
	// A failure means "no effect", which is untrue if the key was committed with another ticket.
	switch earlier, _, cause := t.readCommitRow(ctx, e); {
	case sqlbridge.IsPause(cause):
		return nil, cause
	case cause != nil:
		return nil, t.unverifiedError(err, cause)
	case earlier.isCommitted:
		return earlier.result, nil
	}
	return nil, err
}

func (t *transaction) unverifiedError(err, cause error) error {
	return &sqlbridge.Unverified{Message: fmt.Sprintf("%v; cannot check whether transaction %q was committed: %v", err, t.name, cause)}
}

// requireNotUndone pauses the invocation if the database has an undo of a commit in the journal.
func (t *transaction) requireNotUndone(ctx context.Context, e sqlbridge.Execution) error {
	if err := t.requireKeyNotUndone(ctx, e); err != nil {
		return err
	}
	return t.requireNoLostUndo(ctx, e)
}

func (t *transaction) commit(ctx context.Context, e sqlbridge.Execution) (result []byte, err error) {
	history, err := t.db.openHistory(ctx, e)
	if err != nil {
		return nil, err
	}
	keyRow, err := t.openCommitRow(ctx, e)
	if err != nil {
		return nil, err
	}
	err = t.inTransaction(ctx, &t.mode, func(conn *sql.Conn, tx *sql.Tx) (bool, error) {
		ticket, mark := t.db.ticket(e.Ticket), takenPrefix+newUUID()
		state, err := t.take(ctx, tx, ticket, mark)
		switch {
		case err != nil:
			return false, err
		case !strings.HasPrefix(string(state), mark):
			result, err = t.committedResult(state, e.Keys, e.Ticket)
			return false, err
		}
		var keyed earlierRecord
		if keyRow != nil {
			if keyed, err = keyRow.lock(ctx, tx); err != nil {
				return false, err
			}
		}
		g := &gate{transaction: t, stepContext: ctx, conn: conn, tx: tx, ticket: ticket, mark: state}
		if result, err = t.callUnlessSkipped(ctx, e, g, history, keyed); err != nil {
			return false, err
		}
		isStored, err := g.ticket.store(ctx, tx, g.mark, e.Keys.Seal(result, encryption.TicketPlace(e.Ticket)))
		if err != nil && g.lastErr != nil {
			err = fmt.Errorf("transaction %q cannot commit after a failed statement (%w): %w", t.name, g.lastErr, err)
		} else if err == nil && !isStored {
			err = g.endedEarlyError()
		}
		if err == nil && history != nil && !t.isUndo {
			err = history.insert(ctx, tx, ticket.id, e.Keys.Seal(result, history.resultPlace()))
		}
		if err == nil && keyRow != nil && (t.isUndo || !keyed.isCommitted) {
			err = keyRow.write(ctx, tx, result)
		}
		return err == nil, err
	})
	return result, err
}

// take returns a state that begins with mark if tx now holds the ticket.
func (t *transaction) take(ctx context.Context, tx *sql.Tx, ticket ticket, mark string) (ticketState, error) {
	state, err := ticket.take(ctx, tx, ticketState(mark))
	if err != nil {
		return state, fmt.Errorf("cannot lock the ticket of transaction %q: %w. %s", t.name, err, orphanedSessionAdvice)
	}
	if state == stateGone {
		return state, errTicketUsed
	}
	return state, nil
}

// callUnlessSkipped skips the function of a transaction whose key is committed, and that of an undo if the transaction
// was never committed or is already undone. Revoking the ticket waits for an execution that holds it, and keeps a later
// one from committing.
func (t *transaction) callUnlessSkipped(ctx context.Context, e sqlbridge.Execution, g *gate, history *historyTable, keyed earlierRecord) ([]byte, error) {
	if !t.isUndo && keyed.isCommitted {
		return keyed.result, nil
	}
	if !t.isUndo {
		return g.call(ctx, e, nil)
	}
	var recorded earlierRecord
	state, err := t.db.ticket(e.UndoneTicket).revoke(ctx, g.tx)
	if err == nil && history != nil {
		recorded, err = t.recordUndo(ctx, e, history, g.tx)
	}
	undone := e.UndoneResult
	switch {
	case err != nil || recorded.isUndone || keyed.isUndone:
		return []byte{}, err
	case keyed.isCommitted:
		undone = keyed.result
	case e.IsUndoneResult:
	case state != stateGone && state != stateOpen:
		if undone, err = t.committedResult(state, e.Keys, e.UndoneTicket); err != nil {
			return nil, err
		}
	case recorded.isCommitted:
		undone = recorded.result
	default:
		return []byte{}, nil
	}
	return g.call(ctx, e, undone)
}

func (t *transaction) committedResult(state ticketState, keys *encryption.Keyring, ticket string) ([]byte, error) {
	if state.isTaken() {
		return nil, t.partialCommitError()
	}
	stored, err := state.result()
	if err != nil {
		return nil, err
	}
	return t.decrypt(keys, stored, encryption.TicketPlace(ticket))
}

func (t *transaction) decrypt(keys *encryption.Keyring, stored []byte, place encryption.Place) ([]byte, error) {
	result, err := keys.Open(stored, place)
	if err != nil {
		return nil, hf.Pause(fmt.Errorf("transaction %q: %w", t.name, err))
	}
	return result, nil
}

func (t *transaction) partialCommitError() error {
	return hf.Pause(fmt.Errorf("transaction %q found a commit without its result. The function must not COMMIT, and in MySQL it must not "+
		"change a table's definition. Check the data, then set the step's result with `holdfast invocations complete-step`", t.name))
}

// inTransaction calls fn in a transaction, and commits it or rolls it back.
//
// MySQL ends a transaction after a deadlock, and would commit each later statement individually. database/sql hides
// many such errors, such as those of Rows, Row.Scan and Stmt. The connection therefore has autocommit turned off, which
// puts later statements into a new transaction. That one lacks the ticket's mark, so it is rolled back too.
func (t *transaction) inTransaction(ctx context.Context, mode *sql.TxOptions, fn func(*sql.Conn, *sql.Tx) (commits bool, err error)) error {
	conn, err := t.db.pool.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	isReusable := t.db.dialect != MySQL // Only a connection with autocommit turned on may return to the pool.
	defer func() {
		if !isReusable {
			_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // Closes the connection.
		}
	}()
	if t.db.dialect == MySQL {
		if _, err := conn.ExecContext(ctx, "SET autocommit = 0"); err != nil {
			return fmt.Errorf("cannot turn off autocommit with the dialect %s: %w", MySQL, err)
		}
	}
	tx, err := conn.BeginTx(ctx, mode)
	if err != nil {
		return err
	}
	defer tx.Rollback() // for a panic
	commits, err := fn(conn, tx)
	var notEnded error
	if commits {
		notEnded = tx.Commit()
		err = t.commitError(notEnded)
	} else {
		notEnded = tx.Rollback()
	}
	// Turning autocommit on commits an open transaction, so it requires a confirmed commit or rollback.
	if notEnded == nil && t.db.dialect == MySQL {
		_, cause := conn.ExecContext(ctx, "SET autocommit = 1")
		isReusable = cause == nil
	}
	return err
}

// temporarySQLState matches the classes whose cause can be fixed without changing the data: connection, transaction
// state, authorization, serialization, privileges and missing objects, resources, locks, operator intervention, system
// and internal errors. A trigger can raise any other class.
var temporarySQLState = regexp.MustCompile(`^(08|25|28|40|42|5[3578]|XX)`)

// commitError makes a rejection of the data terminal, because the function cannot handle it, and a retry would write
// the same data.
func (t *transaction) commitError(err error) error {
	if state := sqlState(err); len(state) != 5 || temporarySQLState.MatchString(state) {
		return err
	}
	return &hf.Error{
		Code: ErrCommitRejected.Code, Status: http.StatusConflict,
		Message: fmt.Sprintf("the database rejected the commit of transaction %q: %v", t.name, err),
	}
}

func sqlState(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	return ""
}
