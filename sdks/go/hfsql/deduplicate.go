package hfsql

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	hf "holdfast"
	"holdfast/internal/encryption"
	"holdfast/internal/sqlbridge"
	"holdfast/internal/value"
)

// A row of this table records that the transaction with a key was committed or undone. It is written in that
// transaction. The ticket still rejects late executions, which makes it safe to delete an expired row. The format is
// shared with the TypeScript SDK.
//
// A row's ID contains no name from the code, so a renamed step still finds it. The row names the step that wrote it.
// Another step pauses, because a rename cannot be distinguished from two transactions that share a key by mistake.
const commitsTableName = "holdfast_commits"

// undoneResult is the result of an undone transaction. It is not valid base64.
const undoneResult = "!"

// Deduplicate records the commit in the table holdfast_commits. For the retention, the transaction returns the recorded
// result for the same key instead of committing again, in any invocation with the same scope and object key, and also
// after a restore. An [Undo] frees the key.
//
// Derive key from the input, and give each transaction its own prefix, as in "debit:"+order.ID. A transaction that
// finds the key of another one pauses. After you rename the service, handler or step, pass the former
// "service/handler/step" as renamedFrom.
func Deduplicate(key string, retention time.Duration, renamedFrom ...string) hf.StepOption {
	return newOption("Deduplicate", func(t *transaction) error {
		switch {
		case t.isUndo:
			return errors.New("Deduplicate does not apply to an undo, which uses the key of its transaction")
		case t.deduplication != nil:
			return errors.New("a transaction can have only one Deduplicate option")
		case key == "" || !utf8.ValidString(key) || retention < time.Millisecond:
			return errors.New("Deduplicate requires a nonempty key of valid UTF-8, and a retention of at least a millisecond")
		}
		t.deduplication = &deduplication{key, retention, renamedFrom, t.name}
		return nil
	})
}

type deduplication struct {
	key         string
	retention   time.Duration
	renamedFrom []string
	step        string // the name of the transaction, also in its undo
}

// CommitsSchema returns the statement that creates the table holdfast_commits, which [Deduplicate] uses. The advice for
// [Dialect.TransactionsSchema] applies.
func (d Dialect) CommitsSchema() string {
	return "CREATE TABLE " + commitsTableName + " " + d.commitsColumns()
}

func (d Dialect) commitsColumns() string {
	text, engine := "text", ""
	if d.mustBeValid(); d == MySQL {
		text, engine = "longtext", " ENGINE=InnoDB"
	}
	return "(id varchar(64) PRIMARY KEY, expires_ms bigint NOT NULL, step text, result " + text + ", UNIQUE (expires_ms, id))" + engine
}

// A commitRow is the row of one key.
type commitRow struct {
	*transaction
	keys      *encryption.Keyring
	table, id string
	stepPath  string
}

func commitID(scope, objectKey, key string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte("["+value.Quote(scope)+","+value.Quote(objectKey)+","+value.Quote(key)+"]")))
}

// openCommitRow returns nil without [Deduplicate]. Call it outside a transaction.
func (t *transaction) openCommitRow(ctx context.Context, e sqlbridge.Execution) (*commitRow, error) {
	d := t.deduplication
	if d == nil {
		return nil, nil
	}
	table, err := t.db.commits.open(ctx, t.db, time.Now().UnixMilli())
	if err != nil {
		return nil, err
	}
	return &commitRow{t, e.Keys, table, commitID(e.Invocation.Scope, e.Invocation.Key, d.key), e.Invocation.Handler + "/" + d.step}, nil
}

// readCommitRow returns the zero record and no row without [Deduplicate].
func (t *transaction) readCommitRow(ctx context.Context, e sqlbridge.Execution) (earlierRecord, *commitRow, error) {
	r, err := t.openCommitRow(ctx, e)
	if r == nil {
		return earlierRecord{}, nil, err
	}
	o := &operands{dialect: t.db.dialect}
	record, err := r.query(ctx, t.db.pool, r.selectStatement(o), o)
	return record, r, err
}

// requireKeyNotUndone pauses the invocation if the commit in its journal has since been undone.
func (t *transaction) requireKeyNotUndone(ctx context.Context, e sqlbridge.Execution) error {
	record, r, err := t.readCommitRow(ctx, e)
	if !record.isUndone {
		return err
	}
	return hf.Pause(fmt.Errorf("the handler succeeded, but transaction %q was undone before a restore or by another invocation. Cancel the "+
		"invocation, or apply the change yourself and resume it after you run: DELETE FROM %s WHERE id = '%s'", t.name, r.table, r.id))
}

// lock waits for other transactions with this key, and blocks later ones until tx ends. It inserts a missing row as
// expired.
func (r *commitRow) lock(ctx context.Context, tx *sql.Tx) (earlierRecord, error) {
	o := &operands{dialect: r.db.dialect}
	upsert := r.upsert(o) + "expires_ms = " + commitsTableName + ".expires_ms"
	if r.db.dialect == Postgres {
		return r.query(ctx, tx, upsert+" RETURNING "+currentColumns(o), o)
	}
	if _, err := tx.ExecContext(ctx, upsert); err != nil {
		return earlierRecord{}, fmt.Errorf("cannot write to %s: %w", r.table, err)
	}
	return r.query(ctx, tx, r.selectStatement(o)+" FOR UPDATE", o)
}

// write records the result of a transaction, or that this is its undo. It requires lock.
func (r *commitRow) write(ctx context.Context, tx *sql.Tx, result []byte) error {
	stored := undoneResult
	if !r.isUndo {
		stored = base64.StdEncoding.EncodeToString(r.keys.Seal(result, encryption.TicketPlace(r.id)))
	}
	o := &operands{dialect: r.db.dialect}
	statement := fmt.Sprintf("%sexpires_ms = %s, step = %s, result = %s", r.upsert(o),
		o.number(time.Now().UnixMilli()+r.deduplication.retention.Milliseconds()),
		o.token(base64.StdEncoding.EncodeToString([]byte(r.stepPath))), o.token(stored))
	if _, err := tx.ExecContext(ctx, statement, o.args...); err != nil {
		return fmt.Errorf("cannot write to %s: %w", r.table, err)
	}
	return nil
}

// upsert is followed by assignments. Unlike an UPDATE, it never scans a small table, which would conflict with
// unrelated transactions.
func (r *commitRow) upsert(o *operands) string {
	return "INSERT INTO " + r.table + " (id, expires_ms) VALUES (" + o.token(r.id) + ", 0)" + r.db.dialect.onDuplicateID()
}

func (r *commitRow) selectStatement(o *operands) string {
	return "SELECT " + currentColumns(o) + " FROM " + r.table + " WHERE id = " + o.token(r.id)
}

// currentColumns treats an expired row as absent, so that results do not depend on when the sweep runs.
func currentColumns(o *operands) string {
	return "step, CASE WHEN expires_ms > " + o.number(time.Now().UnixMilli()) + " THEN result END"
}

func (r *commitRow) query(ctx context.Context, tx Tx, statement string, o *operands) (none earlierRecord, _ error) {
	var step, result sql.NullString
	if err := tx.QueryRowContext(ctx, statement, o.args...).Scan(&step, &result); err != nil && !errors.Is(err, sql.ErrNoRows) {
		return none, fmt.Errorf("cannot read %s: %w", r.table, err)
	}
	if !result.Valid || result.String == undoneResult {
		return earlierRecord{isUndone: result.Valid}, nil
	}
	stored, err := base64.StdEncoding.DecodeString(result.String)
	if err != nil {
		return none, hf.Pause(errors.New(`a row in ` + commitsTableName + ` has an invalid value in its "result" column. Correct it, and resume the invocation`))
	}
	writer, _ := base64.StdEncoding.DecodeString(step.String) // An invalid name matches no step.
	if string(writer) != r.stepPath && !slices.Contains(r.deduplication.renamedFrom, string(writer)) {
		return none, hf.Pause(fmt.Errorf("the key of transaction %q was already committed by %q. If you renamed that transaction, add %[2]q to "+
			"the arguments of Deduplicate. Otherwise, give this transaction its own key. Then resume the invocation", r.stepPath, writer))
	}
	decrypted, err := r.decrypt(r.keys, stored, encryption.TicketPlace(r.id))
	return earlierRecord{isCommitted: err == nil, result: decrypted}, err
}
