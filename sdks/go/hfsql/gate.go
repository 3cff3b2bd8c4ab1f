package hfsql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"

	hf "holdfast"
	"holdfast/internal/sqlbridge"
)

// ErrTxClosed matches the error of a statement that was not sent, because its transaction had ended or failed.
var ErrTxClosed = errors.New("the transaction is closed")

// A gate is the [Tx] of a transaction's function. It sends one statement at a time, and none once it has closed.
// Errors that it cannot see are covered by inTransaction.
type gate struct {
	*transaction
	stepContext context.Context // tx is rolled back when it ends
	conn        *sql.Conn
	tx          *sql.Tx
	ticket      ticket
	mark        ticketState // empty if the transaction is read-only

	mu      sync.Mutex
	closed  error        // why statements are rejected
	lastErr error        // of the latest statement that is known to have failed
	finish  func() error // closes the latest result set, which would block the connection, and returns its error

	hasDriverAccess bool // WithDriverConn is running
}

const leadingComments = `(?i)^(?:\s|(?:--|#)[^\n]*\n|/\*(?:[^*]|\*+[^*/])*\*+/)*`

var (
	transactionControl = regexp.MustCompile(leadingComments + `(begin|start\s+transaction|prepare\s+transaction|commit|end|abort|rollback)\b`)
	implicitCommit     = regexp.MustCompile(leadingComments +
		`(alter|create|drop|rename|truncate|grant|revoke|lock\s+tables?|set\s+(?:session\s+|@@|@@session\.)?autocommit)\b`)
	// harmless lists the statements that begin like the others, but keep the transaction open.
	harmless = regexp.MustCompile(leadingComments +
		`(?:begin\s+not\s+atomic|rollback\s+(?:work\s+|transaction\s+)?to|(?:create|create\s+or\s+replace|drop)\s+temporary|drop\s+prepare)\b`)
)

// call runs the transaction's function, and returns its encoded result if the transaction may commit.
func (g *gate) call(ctx context.Context, e sqlbridge.Execution, undone []byte) ([]byte, error) {
	// A stored procedure can commit the mark, which then survives a rollback. A savepoint survives neither.
	hasSavepoint := g.db.dialect == MySQL && g.mark != ""
	if hasSavepoint {
		if _, err := g.tx.ExecContext(ctx, "SAVEPOINT holdfast"); err != nil {
			return nil, err
		}
	}
	result, err := e.Call(ctx, func(ctx context.Context) (any, error) { return g.fn(ctx, g, undone) })
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closeDuringDriverAccess()
	if g.finish != nil {
		g.check(ctx, g.finish())
	}
	if err != nil && g.db.dialect == Postgres {
		g.checkMark(ctx)
	}
	if hasSavepoint && err == nil && g.closed == nil {
		if _, cause := g.tx.ExecContext(ctx, "RELEASE SAVEPOINT holdfast"); cause != nil {
			g.closed = fmt.Errorf("transaction %q ended before its function returned, which may have ignored an error: %w", g.name, cause)
		}
	}
	cause := g.closed
	g.closed = errors.New("its function has returned")
	// A deliberate error wins, and any other is probably a consequence of the cause.
	if cause != nil && (sqlbridge.IsPause(cause) || !hf.IsTerminal(err) && !sqlbridge.IsPause(err)) {
		return nil, cause
	}
	return result, err
}

// send calls fn unless the gate rejects the statement.
func (g *gate) send(ctx context.Context, query string, fn func() error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closeDuringDriverAccess()
	match := transactionControl.FindStringSubmatch(query)
	if match == nil && g.db.dialect == MySQL {
		match = implicitCommit.FindStringSubmatch(query)
	}
	if g.closed == nil && match != nil && !harmless.MatchString(query) {
		g.closed = hf.Pause(fmt.Errorf("the function of transaction %q sent %s, which can begin or end a transaction, so nothing was "+
			"committed. Remove the statement, or use a savepoint", g.name, strings.ToUpper(match[1])))
	}
	if g.closed != nil {
		return g.notSentError(g.closed)
	}
	err := fn()
	g.check(ctx, err)
	return err
}

func (g *gate) notSentError(cause error) error {
	return fmt.Errorf("a statement of transaction %q was not sent: %w: %v", g.name, ErrTxClosed, cause)
}

// inFailedTransaction is PostgreSQL's SQLSTATE for a statement that follows a failed one.
const inFailedTransaction = "25P02"

// check asks MySQL whether an error has ended the transaction, because that depends on the server's settings. After
// an error, PostgreSQL itself accepts only a rollback.
func (g *gate) check(ctx context.Context, err error) {
	if err != nil && sqlState(err) != inFailedTransaction {
		if g.lastErr = err; g.db.dialect == MySQL {
			g.checkMark(ctx)
		}
	}
}

// checkMark closes the gate if the transaction no longer holds its ticket. It ignores its own error, because storing
// the result checks the mark again.
func (g *gate) checkMark(ctx context.Context) {
	if g.mark == "" || g.closed != nil {
		return
	}
	if isHeld, err := g.ticket.isHeld(ctx, g.tx, g.mark); err == nil && !isHeld {
		g.closed = g.endedEarlyError()
	}
}

func (g *gate) endedEarlyError() error {
	if g.db.dialect == MySQL {
		cause := cmp.Or(g.lastErr, errors.New("its function ignored the error of a statement, or sent ROLLBACK"))
		return fmt.Errorf("the database rolled back transaction %q: %w", g.name, cause)
	}
	return hf.Pause(fmt.Errorf("transaction %q ended before its function returned, so some statements may have been "+
		"committed without its result. The function must not COMMIT or ROLLBACK. Check the data before you resume the invocation", g.name))
}

func (g *gate) ExecContext(ctx context.Context, query string, args ...any) (result sql.Result, err error) {
	err = g.send(ctx, query, func() error {
		result, err = g.tx.ExecContext(ctx, query, args...)
		// One of several statements can end the transaction, after which PostgreSQL would commit each later one.
		if g.db.dialect == Postgres && strings.Contains(strings.TrimRight(query, "; \t\r\n"), ";") {
			g.checkMark(ctx)
		}
		return err
	})
	return result, err
}

func (g *gate) PrepareContext(ctx context.Context, query string) (stmt *sql.Stmt, err error) {
	err = g.send(ctx, query, func() error {
		stmt, err = g.tx.PrepareContext(ctx, query)
		return err
	})
	return stmt, err
}

func (g *gate) QueryContext(ctx context.Context, query string, args ...any) (rows *sql.Rows, err error) {
	err = g.send(ctx, query, func() error {
		if rows, err = g.tx.QueryContext(ctx, query, args...); err == nil {
			g.finish = func() error { return cmp.Or(rows.Close(), rows.Err()) }
		}
		return err
	})
	return rows, err
}

func (g *gate) QueryRowContext(ctx context.Context, query string, args ...any) (row *sql.Row) {
	err := g.send(ctx, query, func() error {
		if row = g.tx.QueryRowContext(ctx, query, args...); row.Err() == nil {
			g.finish = func() error {
				_ = row.Scan() // Closes a row that was never scanned, and fails for any other.
				return nil
			}
		}
		return row.Err()
	})
	if row == nil {
		// Only database/sql can create a Row. It returns the error of a done context without sending anything.
		return g.tx.QueryRowContext(failedContext{ctx, err}, query)
	}
	return row
}

type failedContext struct {
	context.Context
	err error
}

func (c failedContext) Err() error { return c.err }
func (c failedContext) Done() <-chan struct{} {
	done := make(chan struct{})
	close(done)
	return done
}
