package hfsql

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	hf "holdfast"
)

// A ticket is a row that grants the right to commit one transaction. A ticket without a row cannot be used, and its
// random ID is never reused, so deleting a row never lets a late execution repeat the work.
//
// The journal records a ticket as "ID@SCHEMA", and every statement names that schema. A session with another search
// path would otherwise read another table, miss a committed row, and repeat the work.
const ticketTable = "holdfast_transactions"

// A ticketState is the content of the result column. This format is shared with the TypeScript SDK.
type ticketState string

const (
	stateOpen ticketState = ""  // NULL
	stateGone ticketState = "-" // no row, or one that an upsert has inserted and that must be rolled back

	takenPrefix     = "!" // and a random mark, while a transaction holds the ticket
	committedPrefix = "=" // and the result in base64
)

func (s ticketState) isCommitted() bool { return strings.HasPrefix(string(s), committedPrefix) }
func (s ticketState) isTaken() bool     { return strings.HasPrefix(string(s), takenPrefix) }

func (s ticketState) result() ([]byte, error) {
	result, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(string(s), committedPrefix))
	if err != nil || !s.isCommitted() {
		return nil, hf.Pause(errors.New(`a row in ` + ticketTable + ` has an invalid value in its "result" column. Correct it, and resume the invocation`))
	}
	return result, nil
}

var idPattern = regexp.MustCompile(`^[0-9a-f-]{36}$`)

type ticket struct {
	dialect   Dialect
	id, table string
}

// ticket parses a recorded ticket, which package holdfast has validated.
func (db *DB) ticket(recorded string) ticket {
	id, schema, _ := strings.Cut(recorded, "@")
	return ticket{db.dialect, id, db.table(schema)}
}

func (db *DB) table(schema string) string {
	if schema == "" {
		return ticketTable
	}
	return db.dialect.quote(schema) + "." + ticketTable
}

func newUUID() string {
	var b [16]byte
	rand.Read(b[:])
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// readHome returns the schema that contains the table, or in which it will be created.
func (db *DB) readHome(ctx context.Context) (string, error) {
	query := "SELECT DATABASE(), @@autocommit"
	if db.dialect == Postgres {
		query = "SELECT coalesce((SELECT nspname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace " +
			"WHERE c.oid = to_regclass('" + ticketTable + "')), current_schema())::text, true"
	}
	var home sql.NullString
	var autocommits bool
	switch err := db.pool.QueryRowContext(ctx, query).Scan(&home, &autocommits); {
	case err != nil:
		return "", fmt.Errorf("cannot query the database with the dialect %s: %w", db.dialect, err)
	case !home.Valid:
		return "", hf.Pause(errors.New("the pool has no default database or schema for " + ticketTable + ". Name one in its connection string"))
	case !autocommits:
		return "", hf.Pause(errors.New("the pool has autocommit turned off, so it cannot insert a ticket. Turn it on in the connection string"))
	}
	db.home.Store(&home.String)
	return home.String, nil
}

// issue inserts an open ticket. It creates the table only if the insert fails, because the user may lack the privilege.
func (db *DB) issue(ctx context.Context) (string, error) {
	if home := db.home.Load(); home != nil {
		if recorded, err := db.insert(ctx, *home); err == nil {
			return recorded, nil
		}
	}
	home, err := db.readHome(ctx)
	if err != nil {
		return "", err
	}
	if recorded, err := db.insert(ctx, home); err == nil {
		return recorded, nil
	}
	// In PostgreSQL, only one of several concurrent statements succeeds, so the insert decides.
	_, notCreated := db.pool.ExecContext(ctx, "CREATE TABLE IF NOT EXISTS "+db.table(home)+" "+db.dialect.ticketColumns())
	recorded, err := db.insert(ctx, home)
	if err != nil && notCreated != nil {
		err = fmt.Errorf("%w; creating the table also failed: %w. Create it with: %s", err, notCreated, db.dialect.TransactionsSchema())
	}
	return recorded, err
}

func (db *DB) insert(ctx context.Context, home string) (string, error) {
	t := ticket{db.dialect, newUUID(), db.table(home)}
	if _, err := t.exec(ctx, db.pool, "INSERT INTO %s (id, created_ms) VALUES (%s, %s)", time.Now().UnixMilli()); err != nil {
		return "", fmt.Errorf("cannot insert into %s: %w", t.table, err)
	}
	if strings.HasPrefix(t.id, sweepPrefix) {
		inBackground(func(ctx context.Context) { db.sweep(ctx, t.table) })
	}
	return t.id + "@" + home, nil
}

// statement formats the table, the ID and the values, none of which needs escaping. MySQL gets literals, because
// parameters cost another round trip. PostgreSQL gets parameters, because drivers cache each distinct statement.
func (t ticket) statement(format string, values []any) (string, []any) {
	operands, args := []any{t.table}, append([]any{t.id}, values...)
	for i, arg := range args {
		if t.dialect == MySQL {
			operands = append(operands, fmt.Sprintf("'%v'", arg))
		} else {
			operands = append(operands, t.dialect.placeholder(i+1))
		}
	}
	if t.dialect == MySQL {
		args = nil
	}
	return fmt.Sprintf(format, operands...), args
}

// exec reports whether the statement changed a row.
func (t ticket) exec(ctx context.Context, tx Tx, format string, values ...any) (bool, error) {
	query, args := t.statement(format, values)
	result, err := tx.ExecContext(ctx, query, args...)
	if err != nil {
		return false, err
	}
	count, err := result.RowsAffected()
	return count > 0, err
}

func (t ticket) queryState(ctx context.Context, tx Tx, format string, values ...any) (ticketState, error) {
	query, args := t.statement(format, values)
	var state sql.NullString
	err := tx.QueryRowContext(ctx, query, args...).Scan(&state)
	if errors.Is(err, sql.ErrNoRows) {
		return stateGone, nil
	}
	return ticketState(state.String), err
}

func (t ticket) read(ctx context.Context, pool *sql.DB) (ticketState, error) {
	return t.queryState(ctx, pool, "SELECT result FROM %s WHERE id = %s")
}

// lock also sees changes that were committed after the transaction began.
func (t ticket) lock(ctx context.Context, tx *sql.Tx) (ticketState, error) {
	return t.queryState(ctx, tx, "SELECT result FROM %s WHERE id = %s FOR UPDATE")
}

// upsert makes PostgreSQL find the row by its primary key. On a table this small, an UPDATE uses a sequential scan,
// which causes serialization failures between unrelated transactions.
const upsert = "INSERT INTO %s AS old_row (id, created_ms, result) VALUES (%s, 0, '" + string(stateGone) + "') ON CONFLICT (id) DO UPDATE "

// take marks an open ticket, waiting while another transaction holds it. The state begins with mark if tx now holds
// the ticket. PostgreSQL appends the transaction's ID, because the mark alone would survive a COMMIT by the function.
func (t ticket) take(ctx context.Context, tx *sql.Tx, mark ticketState) (ticketState, error) {
	if t.dialect == Postgres {
		return t.queryState(ctx, tx, upsert+"SET result = coalesce(old_row.result, %s::text || '/' || txid_current()) RETURNING result", string(mark))
	}
	if ok, err := t.exec(ctx, tx, "UPDATE %[1]s SET result = %[3]s WHERE id = %[2]s AND result IS NULL", mark); ok || err != nil {
		return mark, err
	}
	return t.lock(ctx, tx)
}

// isHeld reports whether the connection is still in the transaction that took the ticket.
func (t ticket) isHeld(ctx context.Context, tx *sql.Tx, mark ticketState) (bool, error) {
	if t.dialect == Postgres {
		var id string
		err := tx.QueryRowContext(ctx, "SELECT txid_current()::text").Scan(&id)
		return strings.HasSuffix(string(mark), "/"+id), err
	}
	state, err := t.lock(ctx, tx)
	return state == mark, err
}

// store returns false if the transaction that took the ticket has ended.
func (t ticket) store(ctx context.Context, tx *sql.Tx, mark ticketState, result []byte) (bool, error) {
	committed := committedPrefix + base64.StdEncoding.EncodeToString(result)
	if t.dialect == Postgres {
		state, err := t.queryState(ctx, tx, upsert+"SET result = %s WHERE old_row.result = %s "+
			"AND split_part(old_row.result, '/', 2) = txid_current()::text RETURNING left(result, 1)", committed, string(mark))
		return state.isCommitted(), err
	}
	return t.exec(ctx, tx, "UPDATE %[1]s SET result = %[3]s WHERE id = %[2]s AND result = %[4]s", committed, mark)
}

// revoke deletes the ticket as part of an undo, and returns its previous state.
func (t ticket) revoke(ctx context.Context, tx *sql.Tx) (ticketState, error) {
	state, err := t.lock(ctx, tx)
	if err == nil && state != stateGone {
		_, err = t.exec(ctx, tx, "DELETE FROM %s WHERE id = %s")
	}
	return state, err
}

// close deletes the ticket if it is open, waiting for a transaction that holds it. Afterwards, the ticket is either
// committed or can never be.
func (t ticket) close(ctx context.Context, pool *sql.DB) error {
	_, err := t.exec(ctx, pool, "DELETE FROM %s WHERE id = %s AND result IS NULL")
	return err
}
