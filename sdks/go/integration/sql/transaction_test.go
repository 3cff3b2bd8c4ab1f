package sql_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hfsql"
	"holdfast/ingress"
)

var transactionTests = map[string]func(*testing.T, *fixture){
	"journal and cleanup":        testJournalAndCleanup,
	"concurrent transactions":    testConcurrentTransactions,
	"lost acknowledgement":       testLostAcknowledgement,
	"kill after the commit":      testKillAfterCommit,
	"concurrent executions":      testConcurrentExecutions,
	"ticket that stays locked":   testLockedTicket,
	"timeout during the commit":  testTimeoutDuringCommit,
	"cancellation after commit":  func(t *testing.T, f *fixture) { testCancellation(t, f, true) },
	"cancellation before commit": func(t *testing.T, f *fixture) { testCancellation(t, f, false) },
	"concurrent undos":           testConcurrentUndos,
	"forced replays":             testForcedReplays,
	"restart":                    testRestart,
	"sweep":                      testSweep,
	"options":                    testOptions,
	"rejected commit":            testRejectedCommit,
}

// large is not exact as a float64.
const large = 1<<62 + 1

var errDeclined = hf.NewError("declined")

func undo(test string) hf.StepOption {
	return hfsql.Undo(func(ctx context.Context, tx hfsql.Tx, result int64) error {
		_, err := tx.ExecContext(ctx, effect(test, fmt.Sprint("undo ", result)))
		return err
	})
}

// emptyTickets returns a DB whose table was created from the published schema, and has no rows from other tests.
func (f *fixture) emptyTickets() *hfsql.DB {
	must(f.pool.Exec("DROP TABLE IF EXISTS holdfast_transactions"))
	must(f.pool.Exec(f.dialect.TransactionsSchema()))
	return hfsql.New(f.pool, f.dialect)
}

func testJournalAndCleanup(t *testing.T, f *fixture) {
	db := f.emptyTickets()
	invocation := f.start(t, func(ctx hf.Context) (int64, error) {
		if _, err := hfsql.Run(ctx, db, "debit", write(t.Name(), "debit", large), undo(t.Name())); err != nil {
			return 0, err
		}
		return 0, hfsql.Do(ctx, db, "ship", func(ctx context.Context, tx hfsql.Tx) error {
			must(tx.ExecContext(ctx, effect(t.Name(), "ship")))
			return errDeclined
		}, hfsql.Undo(func(context.Context, hfsql.Tx, hf.Void) error { panic("nothing was committed") }))
	})
	if _, err := result(t, invocation); !errors.Is(err, errDeclined) {
		t.Fatalf("got %v", err)
	}
	f.wantEffects(t, fmt.Sprint("debit, undo ", large))
	until(t, "the tickets are deleted", func() bool { return f.count("holdfast_transactions") == 0 })

	var journal struct {
		Items []struct {
			Type, Name, Outcome, CallSite string
			CompletionID                  int
		}
	}
	f.admin(http.MethodGet, "/invocations/"+invocation.ID+"/journal", nil, &journal)
	var steps []string
	for _, item := range journal.Items {
		if file, _, _ := strings.Cut(item.CallSite, ":"); item.Type == "Run" {
			steps = append(steps, fmt.Sprintf("%d|%s|%s|%s", item.CompletionID, item.Name, item.Outcome, file))
		}
	}
	want := []string{
		"1|transaction ticket: debit||transaction_test.go", "2|debit|undone|transaction_test.go",
		"3|transaction ticket: ship||transaction_test.go", "4|ship|no-effect|transaction_test.go",
		"1000000021|undo ticket: debit||", "1000000022|undo debit|done|",
	}
	if !slices.Equal(steps, want) {
		t.Errorf("got the steps %q, want %q", steps, want)
	}
}

// The table does not exist yet, and unrelated serializable transactions must not conflict on their tickets.
func testConcurrentTransactions(t *testing.T, f *fixture) {
	must(f.pool.Exec("DROP TABLE IF EXISTS holdfast_transactions"))
	var invocations []*ingress.Invocation[int64]
	for range 20 {
		invocations = append(invocations, f.start(t, func(ctx hf.Context) (int64, error) {
			return hfsql.Run(ctx, f.db, "add", write(t.Name(), "add", large), hfsql.Isolation(sql.LevelSerializable))
		}))
	}
	for _, invocation := range invocations {
		wantResult(t, invocation, large)
	}
	if count := f.count("effects WHERE test = '" + t.Name() + "'"); count != len(invocations) {
		t.Errorf("got %d rows", count)
	}
	until(t, "the tickets are deleted", func() bool { return f.count("holdfast_transactions WHERE result IS NOT NULL") == 0 })
}

func testLostAcknowledgement(t *testing.T, f *fixture) {
	var commits atomic.Int32
	invocation := f.start(t, func(ctx hf.Context) (int64, error) {
		ctx = withCommitHook(ctx, func(commit func() error) error {
			commits.Add(1)
			return errors.Join(commit(), io.ErrUnexpectedEOF)
		})
		result, err := hfsql.Run(ctx, f.db, "debit", write(t.Name(), "debit", large), undo(t.Name()), hf.RetryPolicy{MaxAttempts: 1})
		if result != large {
			return 0, hf.Terminal(fmt.Errorf("got %d, %v", result, err))
		}
		return 0, errDeclined
	})
	if _, err := result(t, invocation); !errors.Is(err, errDeclined) || commits.Load() != 2 {
		t.Errorf("got %v after %d commits", err, commits.Load())
	}
	f.wantEffects(t, fmt.Sprint("debit, undo ", large))
}

const childDialectVariable = "HFSQL_CHILD_DIALECT"

var runInChild = hf.NewHandler[string, int64]("child", "run")

// serveAsChild serves on an inherited listener. The first child kills itself after its commit.
func serveAsChild() {
	dialect := hfsql.Dialect(os.Getenv(childDialectVariable))
	db := hfsql.New(openPool(dialect, os.Getenv("HFSQL_CHILD_DSN")), dialect)
	endpoint := must(hf.NewEndpoint(runInChild.Handle(func(ctx hf.Context, test string) (int64, error) {
		if os.Getenv("HFSQL_CHILD_DIES") == "true" {
			ctx = withCommitHook(ctx, func(commit func() error) error {
				check(commit())
				check(must(os.FindProcess(os.Getpid())).Kill())
				select {}
			})
		}
		return hfsql.Run(ctx, db, "debit", write(test, "debit", int64(os.Getpid())))
	})))
	check(hf.Serve(context.Background(), endpoint, hf.ServeConfig{Listener: must(net.FileListener(os.NewFile(3, "listener")))}))
}

func testKillAfterCommit(t *testing.T, f *fixture) {
	listener := must(net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	defer listener.Close()
	file := must(listener.File())
	defer file.Close()
	startChild := func(dies bool) *exec.Cmd {
		child := exec.CommandContext(t.Context(), must(os.Executable()))
		child.Env = append(os.Environ(), childDialectVariable+"="+string(f.dialect), "HFSQL_CHILD_DSN="+f.dsn, fmt.Sprint("HFSQL_CHILD_DIES=", dies))
		child.ExtraFiles, child.Stderr = []*os.File{file}, os.Stderr
		check(child.Start())
		t.Cleanup(func() { child.Wait() })
		return child
	}
	first := startChild(true)
	f.admin(http.MethodPost, "/deployments", map[string]any{"uri": "http://" + listener.Addr().String()}, nil)
	invocation := must(ingress.Service(f.client, runInChild).Send(t.Context(), t.Name()))
	first.Wait()
	f.wantEffects(t, "debit")
	startChild(false)
	wantResult(t, invocation, int64(first.Process.Pid))
	f.wantEffects(t, "debit")
}

// waitsForLock reports whether a statement is blocked. In MySQL, it finds only those that take or close a ticket.
func (f *fixture) waitsForLock() bool {
	if f.dialect == hfsql.MySQL {
		return f.count("information_schema.processlist WHERE db = DATABASE() AND info RLIKE '^(UPDATE|DELETE).*holdfast_transactions.*IS NULL$'") > 0
	}
	return f.count("pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'") > 0
}

// The first execution hangs just before its commit, and exceeds its timeout. It commits while the second one waits.
func testConcurrentExecutions(t *testing.T, f *fixture) {
	var calls atomic.Int64
	hangsIn, resume := make(chan int64, 1), make(chan struct{})
	invocation := f.start(t, func(ctx hf.Context) (int64, error) {
		ctx = withCommitHook(ctx, func(commit func() error) error {
			hangsIn <- calls.Load()
			<-resume
			return commit()
		})
		return hfsql.Run(ctx, f.db, "debit", func(ctx context.Context, tx hfsql.Tx) (int64, error) {
			return write(t.Name(), "debit", calls.Add(1))(ctx, tx)
		}, hf.Timeout(time.Second), hf.RetryPolicy{})
	})
	first := <-hangsIn
	until(t, "another execution waits", f.waitsForLock)
	close(resume)
	wantResult(t, invocation, first)
	f.wantEffects(t, "debit")
}

// The first execution keeps its lock, as the session of a lost machine does.
func testLockedTicket(t *testing.T, f *fixture) {
	lockTimeout := map[hfsql.Dialect]string{hfsql.MySQL: "SET innodb_lock_wait_timeout = 1", hfsql.Postgres: "SET lock_timeout = 50"}
	pool := openPool(f.dialect, f.dsn)
	defer pool.Close()
	pool.SetMaxOpenConns(2)
	for _, conn := range []*sql.Conn{must(pool.Conn(t.Context())), must(pool.Conn(t.Context()))} {
		must(conn.ExecContext(t.Context(), lockTimeout[f.dialect]))
		check(conn.Close())
	}
	db, resume := hfsql.New(pool, f.dialect), make(chan struct{})
	invocation := f.start(t, func(ctx hf.Context) (int64, error) {
		ctx = withCommitHook(ctx, func(commit func() error) error {
			<-resume
			return commit()
		})
		return hfsql.Run(ctx, db, "debit", write(t.Name(), "debit", 1), hf.Timeout(3*time.Second))
	})
	until(t, "the failure names the likely cause", func() bool {
		var details json.RawMessage
		f.admin(http.MethodGet, "/invocations/"+invocation.ID, nil, &details)
		return strings.Contains(string(details), "the session of a lost handler")
	})
	close(resume)
	wantResult(t, invocation, 1)
	f.wantEffects(t, "debit")
}

// The only attempt hangs just before its commit. The step must not fail while that commit is still possible.
func testTimeoutDuringCommit(t *testing.T, f *fixture) {
	hangs, resume := make(chan struct{}, 1), make(chan struct{})
	handler := func(ctx hf.Context) (int64, error) {
		ctx = withCommitHook(ctx, func(commit func() error) error {
			hangs <- struct{}{}
			<-resume
			return commit()
		})
		for {
			// On a busy machine, the timeout can come before the commit.
			result, err := hfsql.Run(ctx, f.db, "debit", write(t.Name(), "debit", 7), hf.Timeout(time.Second), hf.RetryPolicy{MaxAttempts: 1})
			if !errors.Is(err, hf.ErrStepExhausted) {
				return result, err
			}
		}
	}
	invocation := f.start(t, handler)
	<-hangs
	until(t, "the outcome is queried", f.waitsForLock)
	close(resume)
	wantResult(t, invocation, 7)
	f.wantEffects(t, "debit")
}

// The journal never gets the step's result, so only the ticket can tell the undo whether there was a commit.
func testCancellation(t *testing.T, f *fixture, commits bool) {
	reached := make(chan struct{})
	var hasWaited atomic.Bool
	awaitCancellation := func(ctx context.Context) {
		if !hasWaited.Swap(true) {
			close(reached)
			<-ctx.Done()
		}
	}
	invocation := f.start(t, func(ctx hf.Context) (int64, error) {
		var step context.Context
		ctx = withCommitHook(ctx, func(commit func() error) error {
			defer awaitCancellation(step)
			return commit()
		})
		return hfsql.Run(ctx, f.db, "debit", func(ctx context.Context, tx hfsql.Tx) (int64, error) {
			if step = ctx; !commits {
				defer awaitCancellation(ctx)
			}
			return write(t.Name(), "debit", large)(ctx, tx)
		}, undo(t.Name()))
	})
	<-reached
	check(invocation.Cancel(t.Context()))
	if _, err := result(t, invocation); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v", err)
	}
	if commits {
		f.wantEffects(t, fmt.Sprint("debit, undo ", large))
	} else {
		f.wantEffects(t, "")
	}
}

// The transaction is the newest work, and its undo fails until the undo of a concurrent step has run.
func testConcurrentUndos(t *testing.T, f *fixture) {
	var isStepUndone atomic.Bool
	deploy := hf.NewHandler[hf.Void, hf.Void]("concurrentUndos", "run")
	f.serveDefinitions(t, deploy.Handle(func(ctx hf.Context, _ hf.Void) (hf.Void, error) {
		step := hf.Go(ctx, "start", func(context.Context) (hf.Void, error) { return hf.Void{}, nil },
			hf.Undo(func(context.Context, *hf.Void) error { isStepUndone.Store(true); return nil }))
		_, _ = hfsql.Run(ctx, f.db, "debit", write(t.Name(), "debit", 1), hfsql.Undo(func(ctx context.Context, tx hfsql.Tx, _ int64) error {
			if !isStepUndone.Load() {
				return errors.New("unreachable")
			}
			_, err := tx.ExecContext(ctx, effect(t.Name(), "undo"))
			return err
		}))
		_, _ = step.Get(ctx)
		return hf.Void{}, errDeclined
	}, hf.ConcurrentUndos()))
	if _, err := result(t, must(ingress.Service(f.client, deploy).Send(t.Context(), hf.Void{}))); !errors.Is(err, errDeclined) {
		t.Fatalf("got %v, want the handler's error", err)
	}
	f.wantEffects(t, "debit, undo")
}

// A restart keeps a committed transaction, and repeats a failed and an undone one, without asking the operator.
func testRestart(t *testing.T, f *fixture) {
	var isFixed atomic.Bool
	invocation := f.start(t, func(ctx hf.Context) (int64, error) {
		kept, err := hfsql.Run(ctx, f.db, "keep", write(t.Name(), "keep", large))
		if err == nil {
			_, err = hfsql.Run(ctx, f.db, "reserve", write(t.Name(), "reserve", 1), undo(t.Name()))
		}
		if err != nil {
			return 0, err
		}
		return hfsql.Run(ctx, f.db, "ship", func(ctx context.Context, tx hfsql.Tx) (int64, error) {
			if must(tx.ExecContext(ctx, effect(t.Name(), "ship"))); !isFixed.Load() {
				panic("out of stock")
			}
			return kept, nil
		}, hf.RetryPolicy{MaxAttempts: 2})
	})
	if _, err := result(t, invocation); !errors.Is(err, hf.ErrStepExhausted) {
		t.Fatalf("got %v", err)
	}
	f.wantEffects(t, "keep, reserve, undo 1")
	isFixed.Store(true)
	var restarted struct{ NewInvocationID string }
	f.admin(http.MethodPost, "/invocations/"+invocation.ID+"/restart", map[string]any{"fromCommand": "failed"}, &restarted)
	wantResult(t, ingress.Attach[int64](f.client, restarted.NewInvocationID), large)
	f.wantEffects(t, "keep, reserve, reserve, ship, undo 1")
}

func testOptions(t *testing.T, f *fixture) {
	// Only Read Committed sees a row that another connection commits after the first read.
	for level, want := range map[sql.IsolationLevel]int64{sql.LevelReadCommitted: 1, sql.LevelRepeatableRead: 0} {
		wantResult(t, f.start(t, func(ctx hf.Context) (int64, error) {
			return hfsql.Run(ctx, f.db, "count", func(ctx context.Context, tx hfsql.Tx) (int64, error) {
				var before, after int64
				check(tx.QueryRowContext(ctx, "SELECT count(*) FROM effects").Scan(&before))
				must(f.pool.Exec(effect("another connection", "")))
				check(tx.QueryRowContext(ctx, "SELECT count(*) FROM effects").Scan(&after))
				return after - before, nil
			}, hfsql.Isolation(level))
		}), want)
	}
	wantResult(t, f.start(t, func(ctx hf.Context) (int64, error) {
		return hfsql.Run(ctx, f.db, "read", func(ctx context.Context, tx hfsql.Tx) (value int64, err error) {
			check(tx.QueryRowContext(ctx, "SELECT 5").Scan(&value))
			if _, err := tx.ExecContext(ctx, effect(t.Name(), "read-only")); err == nil {
				return 0, nil
			}
			return value, nil
		}, hfsql.ReadOnly())
	}), 5)
	for _, options := range [][]hf.StepOption{
		{hfsql.ReadOnly(), undo(t.Name())},
		{hfsql.Undo(func(context.Context, hfsql.Tx, string) error { return nil })},
		{hf.Undo(func(context.Context, *int64) error { return nil })},
		{hf.AtMostOnce()},
		{hfsql.Isolation(sql.LevelSnapshot)},
	} {
		f.awaitPause(t, f.start(t, func(ctx hf.Context) (int64, error) {
			return hfsql.Run(ctx, f.db, "invalid", write(t.Name(), "invalid", 0), options...)
		}))
	}
	f.awaitPause(t, f.start(t, func(ctx hf.Context) (int64, error) {
		return hf.Run(ctx, "ordinary", func(context.Context) (int64, error) { return 0, nil }, undo(t.Name()))
	}))
	f.wantEffects(t, "")
}

func testRejectedCommit(t *testing.T, f *fixture) {
	if f.dialect == hfsql.MySQL {
		return // MySQL has no deferred constraints.
	}
	must(f.pool.Exec("CREATE TABLE seats (id int UNIQUE DEFERRABLE INITIALLY DEFERRED)"))
	invocation := f.start(t, func(ctx hf.Context) (int64, error) {
		return 0, hfsql.Do(ctx, f.db, "book", func(ctx context.Context, tx hfsql.Tx) error {
			_, err := tx.ExecContext(ctx, "INSERT INTO seats VALUES (1), (1)")
			return err
		})
	})
	if _, err := result(t, invocation); !errors.Is(err, hfsql.ErrCommitRejected) {
		t.Errorf("got %v", err)
	}
}

// The sweep starts after one ticket in 256, so the test issues tickets until it has run.
func testSweep(t *testing.T, f *fixture) {
	db, now := f.emptyTickets(), time.Now()
	old := now.Add(-31 * 24 * time.Hour).UnixMilli()
	const id = "ffffffff-0000-4000-8000-00000000000"
	must(f.pool.Exec(fmt.Sprintf("INSERT INTO holdfast_transactions VALUES ('%[1]s1', %[2]d, NULL), ('%[1]s2', %[2]d, NULL), "+
		"('%[1]s3', %[2]d, '=MQ=='), ('%[1]s4', %[3]d, NULL)", id, old, now.Add(-29*24*time.Hour).UnixMilli())))
	seeded := "holdfast_transactions WHERE id LIKE '" + id + "%'"
	for round := 0; f.count(seeded) == 4; round++ {
		wantResult(t, f.start(t, func(ctx hf.Context) (_ int64, err error) {
			for i := 0; i < 20 && err == nil; i++ {
				err = hfsql.Do(ctx, db, "nothing", func(context.Context, hfsql.Tx) error { return nil })
			}
			return 0, err
		}), 0)
		if round == 300 { // With 6,000 tickets, the chance of no sweep is below 1e-10.
			t.Fatal("no sweep has deleted a row")
		}
	}
	if f.count(seeded) != 2 || f.count(seeded+" AND id > '"+id+"2'") != 2 {
		t.Error("the sweep must delete exactly the old open tickets")
	}
	must(f.pool.Exec("DELETE FROM " + seeded))
}
