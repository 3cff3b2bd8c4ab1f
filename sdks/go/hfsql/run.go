package hfsql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"

	hf "holdfast"
	"holdfast/internal/sqlbridge"
	"holdfast/internal/value"
)

// ErrCommitRejected matches the terminal error of a transaction whose commit a deferred constraint or trigger has
// rejected. The driver's errors must have a method SQLState, as those of pgx and lib/pq do.
var ErrCommitRejected = hf.NewError("commit-rejected")

// Run calls fn in a transaction, and commits it exactly once together with its result. That holds even if the process
// dies after the commit, the response to the commit is lost, or an earlier attempt is still running.
//
// If fn returns an error or panics, the transaction is rolled back. As in [holdfast.Run], a [holdfast.Terminal] error
// is recorded and returned, and any other is retried, including deadlocks and serialization failures. A failure is
// recorded only after the database has confirmed that the transaction can never commit. A cancellation can arrive
// after the commit, so use [Undo] if it must leave no effect.
//
// fn must follow these rules:
//
//   - Have no other side effects, because it runs again after a rollback.
//   - Send every statement through tx, one at a time, and only until it returns.
//   - Return the errors of statements. If it ignores one that rolled back the transaction, nothing is committed, and
//     the step is retried. In PostgreSQL, that is every error unless fn rolls back to a savepoint.
//   - Send no statement that begins or ends a transaction, which in MySQL includes schema changes and LOCK TABLES. Such
//     a statement pauses the invocation. Savepoints are allowed.
//   - Restore the role if it changes it. Session settings stay on the pool's connection.
//
// The options are [Undo], [Isolation], [ReadOnly], [Deduplicate], [holdfast.Timeout], [holdfast.StopTimeout] and
// [holdfast.RetryPolicy].
//
// The journal has two steps: "transaction ticket: NAME" inserts a row into the table holdfast_transactions, and
// "NAME" commits. The row is deleted after the result is recorded. Rows without a result are deleted after 30 days.
//
// While the server has the setting backup.restoreWindow, each commit also adds a row to the table holdfast_history.
// After a restore, a transaction returns the result of its lost commit instead of committing again. If its input or
// earlier results have changed, the invocation pauses, and an operator decides.
func Run[T any](ctx hf.Context, db *DB, name string, fn func(ctx context.Context, tx Tx) (T, error), options ...hf.StepOption) (result T, err error) {
	t := &transaction{db: db, name: name, resultType: reflect.TypeFor[T]()}
	t.fn = func(ctx context.Context, tx Tx, _ []byte) (any, error) { return fn(ctx, tx) }
	description := t.describe(options)
	if db == nil || db.pool == nil || fn == nil {
		description.Err = errors.New("it needs a DB from hfsql.New and a function")
	}
	err = sqlbridge.Run(ctx, description, func(data []byte) (err error) {
		result, err = value.DecodeAs[T](data, value.Recorded)
		return err
	})
	return result, err
}

// Do is [Run] for a transaction without a result. Its [Undo] function takes a [holdfast.Void].
func Do(ctx hf.Context, db *DB, name string, fn func(ctx context.Context, tx Tx) error, options ...hf.StepOption) error {
	var withResult func(context.Context, Tx) (hf.Void, error)
	if fn != nil {
		withResult = func(ctx context.Context, tx Tx) (hf.Void, error) { return hf.Void{}, fn(ctx, tx) }
	}
	_, err := Run(ctx, db, name, withResult, options...)
	return err
}

type transaction struct {
	db         *DB
	name       string
	resultType reflect.Type
	mode       sql.TxOptions
	// In an undo, undone is the result of the transaction that it reverses.
	fn     func(ctx context.Context, tx Tx, undone []byte) (any, error)
	undo   *undoOption
	isUndo bool
	// An undo has that of the transaction that it reverses.
	deduplication *deduplication
}

type undoOption struct {
	fn      func(context.Context, Tx, []byte) (any, error)
	options []hf.StepOption
}

// An option embeds a step option that any other step rejects.
type option struct {
	hf.StepOption
	apply func(*transaction) error
}

func newOption(name string, apply func(*transaction) error) hf.StepOption {
	rejected := sqlbridge.RejectedOption(errors.New("hfsql." + name + " applies only to hfsql.Run and hfsql.Do"))
	return option{rejected.(hf.StepOption), apply}
}

// Undo registers fn to reverse the transaction if the invocation later fails or is cancelled. fn runs in its own
// transaction, which commits exactly once, and only if the first one was committed. It therefore always has the
// result. The options apply to fn, whose isolation level defaults to that of the first transaction.
func Undo[T any](fn func(ctx context.Context, tx Tx, result T) error, options ...hf.StepOption) hf.StepOption {
	return newOption("Undo", func(t *transaction) error {
		switch undone := reflect.TypeFor[T](); {
		case t.undo != nil || t.isUndo || fn == nil:
			return errors.New("a transaction can have one undo function, and an undo cannot have any")
		case undone != t.resultType:
			return fmt.Errorf("it returns %v, so its undo function must take %[1]v instead of %v", value.TypeName(t.resultType), value.TypeName(undone))
		}
		t.undo = &undoOption{options: options, fn: func(ctx context.Context, tx Tx, undone []byte) (any, error) {
			result, err := value.DecodeAs[T](undone, value.Recorded)
			if err != nil {
				return nil, hf.Pause(fmt.Errorf("cannot decode the result of transaction %q as %v: %w", t.name, t.resultType, err))
			}
			return hf.Void{}, fn(ctx, tx, result)
		}}
		return nil
	})
}

// Isolation sets the isolation level to [sql.LevelReadCommitted], [sql.LevelRepeatableRead] or
// [sql.LevelSerializable]. The database sets the default.
func Isolation(level sql.IsolationLevel) hf.StepOption {
	return newOption("Isolation", func(t *transaction) error {
		switch t.mode.Isolation = level; level {
		case sql.LevelDefault, sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable:
			return nil
		}
		return fmt.Errorf("the isolation level must be Read Committed, Repeatable Read or Serializable, but is %v", level)
	})
}

// ReadOnly makes the database reject changes. The transaction is one [holdfast.Repeatable] step without a ticket, so
// it can use a replica.
func ReadOnly() hf.StepOption {
	return newOption("ReadOnly", func(t *transaction) error {
		t.mode.ReadOnly = true
		return nil
	})
}

func (t *transaction) describe(options []hf.StepOption) *sqlbridge.Transaction {
	d := &sqlbridge.Transaction{
		Name: t.name, ResultType: t.resultType,
		Issue: t.db.issue, Execute: t.execute, Release: t.db.release, RequireNotUndone: t.requireNotUndone,
	}
	for _, each := range options {
		if own, ok := each.(option); ok {
			d.Err = errors.Join(d.Err, own.apply(t))
		} else {
			d.Options = append(d.Options, each)
		}
	}
	if d.IsReadOnly = t.mode.ReadOnly; d.IsReadOnly && (t.undo != nil || t.isUndo) {
		d.Err = errors.New("ReadOnly cannot be combined with Undo, because a read-only transaction makes no changes")
	}
	if t.deduplication != nil {
		if d.KeyRetention = t.deduplication.retention; d.IsReadOnly && !t.isUndo {
			d.Err = errors.New("ReadOnly cannot be combined with Deduplicate, because a read-only transaction commits nothing")
		}
	}
	if t.undo != nil {
		undo := &transaction{db: t.db, name: "undo " + t.name, resultType: reflect.TypeFor[hf.Void](), mode: t.mode, fn: t.undo.fn, isUndo: true}
		undo.deduplication = t.deduplication
		d.Undo = undo.describe(t.undo.options)
	}
	return d
}
