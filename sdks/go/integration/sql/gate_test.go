package sql_test

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hfsql"
)

var gateTests = map[string]func(*testing.T, *fixture){
	"ignored deadlock":    testIgnoredDeadlock,
	"handled error":       testHandledError,
	"transaction control": testTransactionControl,
	"hidden commit":       testHiddenCommit,
	"several statements":  testSeveralStatements,
	"pool settings":       testPoolSettings,
}

// Each way to meet a deadlock ignores its error. The function then sends another statement.
func testIgnoredDeadlock(t *testing.T, f *fixture) {
	must(f.pool.Exec("CREATE TABLE locks (id int PRIMARY KEY, n int NOT NULL)"))
	must(f.pool.Exec("INSERT INTO locks VALUES (1, 0), (2, 0), (3, 0)"))
	const update, query = "UPDATE locks SET n = n + 1 WHERE id = 3", "SELECT id FROM locks WHERE id >= 2 ORDER BY id FOR UPDATE"
	for name, meetDeadlock := range map[string]func(context.Context, hfsql.Tx) error{
		"Exec": func(ctx context.Context, tx hfsql.Tx) error {
			_, err := tx.ExecContext(ctx, update)
			return err
		},
		"Stmt": func(ctx context.Context, tx hfsql.Tx) error {
			_, err := must(tx.PrepareContext(ctx, update)).ExecContext(ctx)
			return err
		},
		"Row": func(ctx context.Context, tx hfsql.Tx) error { return tx.QueryRowContext(ctx, query).Scan(new(int)) },
		"Rows": func(ctx context.Context, tx hfsql.Tx) error {
			rows, err := tx.QueryContext(ctx, query)
			if err != nil {
				return err
			}
			for rows.Next() {
			}
			return rows.Err()
		},
	} {
		t.Run(name, func(t *testing.T) {
			// MySQL rolls back the transaction with fewer changes, and PostgreSQL the one whose timeout ends first.
			other := must(f.pool.Begin())
			defer other.Rollback()
			if f.dialect == hfsql.Postgres {
				must(other.Exec("SET LOCAL deadlock_timeout = '1h'"))
			}
			for range 20 {
				must(other.Exec(effect("the other transaction", "")))
			}
			must(other.Exec(update))

			var calls atomic.Int32
			locked, blocked, deadlock := make(chan struct{}), make(chan struct{}), make(chan error, 1)
			invocation := f.start(t, func(ctx hf.Context) (int64, error) {
				return 0, hfsql.Do(ctx, f.db, "move", func(ctx context.Context, tx hfsql.Tx) error {
					must(tx.ExecContext(ctx, effect(t.Name(), "before")))
					if calls.Add(1) == 1 {
						must(tx.ExecContext(ctx, "UPDATE locks SET n = n + 1 WHERE id = 1"))
						close(locked)
						<-blocked
						deadlock <- meetDeadlock(ctx, tx)
					}
					tx.ExecContext(ctx, effect(t.Name(), "after"))
					return nil
				}, hf.RetryPolicy{})
			})
			<-locked
			acquired := make(chan error)
			go func() {
				_, err := other.Exec("UPDATE locks SET n = n + 1 WHERE id = 1")
				acquired <- err
			}()
			if f.dialect == hfsql.Postgres {
				until(t, "the other transaction waits", f.waitsForLock)
			}
			close(blocked)
			if err := <-acquired; err != nil || <-deadlock == nil {
				t.Fatalf("the step's transaction was not the victim of the deadlock: %v", err)
			}
			wantResult(t, invocation, 0)
			f.wantEffects(t, "after, before")
		})
	}
}

// An error that leaves the transaction open is the function's to handle. An unread result does not block the commit.
func testHandledError(t *testing.T, f *fixture) {
	leaked := make(chan hfsql.Tx, 1)
	wantResult(t, f.start(t, func(ctx hf.Context) (int64, error) {
		return 0, hfsql.Do(ctx, f.db, "handle", func(ctx context.Context, tx hfsql.Tx) error {
			must(tx.ExecContext(ctx, effect(t.Name(), "before")))
			must(tx.ExecContext(ctx, "SAVEPOINT optional"))
			if _, err := tx.ExecContext(ctx, "INSERT INTO effects VALUES (NULL, NULL)"); err == nil {
				return hf.Terminal(errors.New("the statement has succeeded"))
			}
			must(tx.ExecContext(ctx, "ROLLBACK TO SAVEPOINT optional"))
			must(tx.ExecContext(ctx, effect(t.Name(), "after")))
			leaked <- tx
			return tx.QueryRowContext(ctx, "/* a */ SELECT CASE WHEN true THEN label /* b */ END FROM effects").Err()
		}, hf.RetryPolicy{MaxAttempts: 1})
	}), 0)
	tx := <-leaked
	_, err := tx.ExecContext(t.Context(), effect(t.Name(), "late"))
	for _, err := range []error{err, tx.QueryRowContext(t.Context(), "SELECT 1").Scan(new(int))} {
		if !errors.Is(err, hfsql.ErrTxClosed) {
			t.Errorf("a late statement returned %v", err)
		}
	}
	f.wantEffects(t, "after, before")
}

func testTransactionControl(t *testing.T, f *fixture) {
	statements := []string{"-- name: Finish :exec\ncommit", "/* retry */ ROLLBACK", "START TRANSACTION"}
	if f.dialect == hfsql.MySQL {
		statements = append(statements, "TRUNCATE effects", "SET autocommit = 1")
	}
	for _, statement := range statements {
		f.awaitPause(t, f.start(t, func(ctx hf.Context) (int64, error) {
			return 0, hfsql.Do(ctx, f.db, "control", func(ctx context.Context, tx hfsql.Tx) error {
				for _, query := range []string{effect(t.Name(), "before"), statement, effect(t.Name(), "after")} {
					tx.ExecContext(ctx, query)
				}
				return nil
			})
		}))
	}
	f.wantEffects(t, "")
}

// The gate cannot see this commit. A retry would repeat the first statement, so the invocation must pause.
func testHiddenCommit(t *testing.T, f *fixture) {
	commit := "SELECT 1; COMMIT"
	if f.dialect == hfsql.MySQL {
		must(f.pool.Exec("CREATE PROCEDURE finish() COMMIT"))
		commit = "CALL finish()"
	}
	t.Cleanup(func() { must(f.pool.Exec("DELETE FROM holdfast_transactions WHERE result LIKE '!%'")) })
	f.awaitPause(t, f.start(t, func(ctx hf.Context) (int64, error) {
		return 0, hfsql.Do(ctx, f.db, "hide", func(ctx context.Context, tx hfsql.Tx) error {
			must(tx.ExecContext(ctx, effect(t.Name(), "before")))
			must(tx.ExecContext(ctx, commit))
			return errDeclined
		})
	}))
	f.wantEffects(t, "before")
	if f.dialect == hfsql.Postgres {
		// The function succeeds, and the second string leaves another transaction open.
		for label, hidden := range map[string]string{"a": commit, "b": "SELECT 1; COMMIT AND CHAIN", "c": "/* /* */ */ COMMIT"} {
			t.Run(label, func(t *testing.T) {
				f.awaitPause(t, f.start(t, func(ctx hf.Context) (int64, error) {
					return 0, hfsql.Do(ctx, f.db, "hide", func(ctx context.Context, tx hfsql.Tx) error {
						tx.ExecContext(ctx, effect(t.Name(), "before"))
						// Only storing the result detects a commit in a single statement.
						if tx.ExecContext(ctx, hidden); label != "c" {
							tx.ExecContext(ctx, effect(t.Name(), "after"))
						}
						return nil
					})
				}))
				f.wantEffects(t, "before")
			})
		}
		return
	}
	// The rollback stands for an ignored deadlock. Success would hide that a statement is missing.
	must(f.pool.Exec("CREATE PROCEDURE abandon() ROLLBACK"))
	f.awaitPause(t, f.start(t, func(ctx hf.Context) (int64, error) {
		return 0, hfsql.Do(ctx, f.db, "hide", func(ctx context.Context, tx hfsql.Tx) error {
			for _, query := range []string{commit, effect(t.Name(), "lost"), "CALL abandon()", effect(t.Name(), "after")} {
				must(tx.ExecContext(ctx, query))
			}
			return nil
		})
	}))
	f.wantEffects(t, "before")
}

// A string with several statements is allowed while the transaction stays open.
func testSeveralStatements(t *testing.T, f *fixture) {
	if f.dialect == hfsql.MySQL {
		return // The driver rejects such strings by default.
	}
	wantResult(t, f.start(t, func(ctx hf.Context) (int64, error) {
		return 0, hfsql.Do(ctx, f.db, "several", func(ctx context.Context, tx hfsql.Tx) error {
			_, err := tx.ExecContext(ctx, effect(t.Name(), "a")+"; SAVEPOINT s; RESET ALL; "+effect(t.Name(), "b"))
			return err
		}, hf.RetryPolicy{MaxAttempts: 1})
	}), 0)
	f.wantEffects(t, "a, b")
}

// However a transaction ends, the pool's only connection must afterwards commit a statement automatically.
func testPoolSettings(t *testing.T, f *fixture) {
	for name, end := range map[string]func(context.Context, hfsql.Tx) error{
		"success": func(context.Context, hfsql.Tx) error { return nil },
		"error":   func(context.Context, hfsql.Tx) error { return io.EOF },
		"panic":   func(context.Context, hfsql.Tx) error { panic("defect") },
		"Goexit":  func(context.Context, hfsql.Tx) error { runtime.Goexit(); return nil },
		"timeout": func(ctx context.Context, _ hfsql.Tx) error { <-ctx.Done(); return nil },
		"cancelled statement": func(ctx context.Context, tx hfsql.Tx) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			return errors.Join(must(tx.QueryContext(ctx, "SELECT 1 UNION SELECT 2")).Err(), context.Canceled)
		},
		"failed commit": func(context.Context, hfsql.Tx) error { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			// The real driver keeps its connection after a cancellation, which the one with hooks does not.
			pool := must(sql.Open(map[hfsql.Dialect]string{hfsql.MySQL: "mysql", hfsql.Postgres: "pgx"}[f.dialect], f.dsn))
			if name == "failed commit" {
				pool.Close()
				pool = openPool(f.dialect, f.dsn)
			}
			defer pool.Close()
			pool.SetMaxOpenConns(1)
			db, options := hfsql.New(pool, f.dialect), []hf.StepOption{hf.RetryPolicy{}}
			if name == "timeout" {
				options = append(options, hf.Timeout(time.Second))
			}
			var calls, commits atomic.Int32
			entered := make(chan struct{})
			invocation := f.start(t, func(ctx hf.Context) (int64, error) {
				ctx = withCommitHook(ctx, func(commit func() error) error {
					if commits.Add(1) == 1 {
						return io.ErrUnexpectedEOF // The transaction is still open.
					}
					return commit()
				})
				return 0, hfsql.Do(ctx, db, "end", func(ctx context.Context, tx hfsql.Tx) error {
					if calls.Add(1) > 1 {
						return nil
					}
					close(entered)
					return end(ctx, tx)
				}, options...)
			})
			// The insert waits for the connection that the first execution holds.
			<-entered
			must(pool.Exec(effect(t.Name(), "outside")))
			f.wantEffects(t, "outside")
			wantResult(t, invocation, 0)
		})
	}
}
