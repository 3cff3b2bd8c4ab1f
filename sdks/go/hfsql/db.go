// Package hfsql connects handlers to MySQL, MariaDB and PostgreSQL through [database/sql], with any driver.
//
// [Run] is a step that commits a transaction exactly once. An ordinary step runs again if the process crashes just
// after its commit. Run stores the step's result in the same commit, where the next attempt finds it.
//
// [Send], [SendKeyed], [Submit] and [SendEvent] write a row to the outbox table in your own transaction, inside or
// outside a handler. If the transaction commits, the server starts the invocation once.
//
// The tables and journal steps are those of the TypeScript SDK, so handlers in both languages can share a database.
package hfsql

import (
	"context"
	"database/sql"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// A Dialect is the SQL that a database understands.
type Dialect string

const (
	MySQL    Dialect = "mysql" // MySQL 8.0.13 or newer, and MariaDB
	Postgres Dialect = "postgres"
)

// Tx is the part of [sql.Tx] that sends statements. It is the DBTX interface that sqlc generates for
// database/sql. For its pgx output, see [WithDriverConn].
type Tx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	PrepareContext(ctx context.Context, query string) (*sql.Stmt, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// A DB is a connection pool and its dialect. Create one for each pool. It is safe for concurrent use.
type DB struct {
	pool    *sql.DB
	dialect Dialect
	home    atomic.Pointer[string] // the schema of new tickets, once it is known

	history, commits expiringTable

	mu        sync.Mutex
	recorded  map[string]struct{} // tickets whose results are in a journal, and whose rows may still exist
	nextRound <-chan struct{}     // closed when the round of deletions that has not started yet ends
	roundMu   sync.Mutex          // held during a round
}

// New returns a DB without connecting. The pool must reach the primary, unless all its transactions are [ReadOnly].
// New panics if pool is nil or the dialect is unknown.
func New(pool *sql.DB, dialect Dialect) *DB {
	if pool == nil {
		panic("hfsql: New needs a pool")
	}
	dialect.mustBeValid()
	return &DB{
		pool: pool, dialect: dialect, recorded: map[string]struct{}{},
		history: expiringTable{name: historyTableName, columns: dialect.historyColumns()},
		commits: expiringTable{name: commitsTableName, columns: dialect.commitsColumns()},
	}
}

func (d Dialect) mustBeValid() {
	if d != MySQL && d != Postgres {
		panic(fmt.Sprintf("hfsql: unknown dialect %q. Use hfsql.MySQL or hfsql.Postgres", string(d)))
	}
}

// TransactionsSchema returns the statement that creates the table holdfast_transactions. [Run] creates the table in
// the pool's default schema when it is missing. If the database user cannot create tables, add the statement to your
// migrations, and grant SELECT, INSERT, UPDATE and DELETE.
func (d Dialect) TransactionsSchema() string {
	return "CREATE TABLE " + ticketTable + " " + d.ticketColumns()
}

func (d Dialect) ticketColumns() string {
	if d.mustBeValid(); d == MySQL {
		return "(id varchar(36) PRIMARY KEY, created_ms bigint NOT NULL, result longtext) ENGINE=InnoDB"
	}
	return "(id varchar(36) PRIMARY KEY, created_ms bigint NOT NULL, result text)"
}

// OutboxSchema returns the statements that create the table holdfast_outbox. The server creates the table when it
// first connects. Use a migration if the server's database user cannot, or if you write rows before that.
func (d Dialect) OutboxSchema() []string {
	if d.mustBeValid(); d == MySQL {
		return []string{`CREATE TABLE holdfast_outbox (
  id bigint AUTO_INCREMENT PRIMARY KEY,
  handler text NOT NULL, object_key text, input longtext, delay text, scope text, limit_key text, idempotency_key text, queue text,
  created_at datetime(3) NOT NULL DEFAULT (utc_timestamp(3)), claim text, error varchar(500), INDEX (error)
) ENGINE=InnoDB CHARACTER SET utf8mb4`}
	}
	return []string{`CREATE TABLE holdfast_outbox (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  handler text NOT NULL, object_key text, input text, delay text, scope text, limit_key text, idempotency_key text, queue text,
  created_at timestamptz NOT NULL DEFAULT clock_timestamp(), claim text, error text)`,
		"CREATE INDEX holdfast_outbox_waiting ON holdfast_outbox (id) WHERE error IS NULL"}
}

func (d Dialect) quote(name string) string {
	quote := `"`
	if d == MySQL {
		quote = "`"
	}
	return quote + strings.ReplaceAll(name, quote, quote+quote) + quote
}

// placeholder returns the marker of the n-th parameter, counting from 1.
func (d Dialect) placeholder(n int) string {
	if d == MySQL {
		return "?"
	}
	return "$" + strconv.Itoa(n)
}
