package sql_test

import (
	"context"
	"database/sql/driver"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hfsql"
	"holdfast/hftest"
	"holdfast/ingress"
)

var deduplicateTests = map[string]func(*testing.T, *fixture){
	"concurrent keys":           testConcurrentKeys,
	"undo of a key":             testUndoOfKey,
	"renamed transaction":       testRenamedTransaction,
	"renamed service":           testRenamedService,
	"expired keys":              testExpiredKeys,
	"failure after the key":     testFailureAfterKey,
	"invalid keys":              testInvalidKeys,
	"no history without window": testNoHistory,
}

func (f *fixture) startKeyed(t *testing.T, name string, result int64, options ...hf.StepOption) *ingress.Invocation[int64] {
	return f.start(t, func(ctx hf.Context) (int64, error) {
		return hfsql.Run(ctx, f.db, name, write(t.Name(), name, result), options...)
	})
}

func testConcurrentKeys(t *testing.T, f *fixture) {
	var calls atomic.Int64
	var invocations []*ingress.Invocation[int64]
	for range 8 {
		invocations = append(invocations, f.start(t, func(ctx hf.Context) (int64, error) {
			return hfsql.Run(ctx, f.db, "debit", write(t.Name(), "debit", calls.Add(1)), hfsql.Deduplicate(t.Name(), time.Hour))
		}))
	}
	first := must(result(t, invocations[0]))
	for _, invocation := range invocations {
		wantResult(t, invocation, first)
	}
	f.wantEffects(t, "debit")
}

func testUndoOfKey(t *testing.T, f *fixture) {
	key := hfsql.Deduplicate(t.Name(), time.Hour)
	if _, err := result(t, f.start(t, func(ctx hf.Context) (int64, error) {
		must(hfsql.Run(ctx, f.db, "debit", write(t.Name(), "debit", 1), key, undo(t.Name())))
		return 0, errDeclined
	})); !errors.Is(err, errDeclined) {
		t.Fatalf("got %v", err)
	}
	wantResult(t, f.startKeyed(t, "debit", 2, key), 2)
	wantResult(t, f.startKeyed(t, "debit", 3, key), 2)
	f.wantEffects(t, "debit, debit, undo 1")
}

func testRenamedTransaction(t *testing.T, f *fixture) {
	key := func(renamedFrom ...string) hf.StepOption {
		return hfsql.Deduplicate(t.Name(), time.Hour, renamedFrom...)
	}
	wantResult(t, f.startKeyed(t, "debit", 1, key()), 1)
	f.awaitPause(t, f.startKeyed(t, "charge", 2, key()))
	f.awaitPause(t, f.startKeyed(t, "charge", 2, key("tests/other/debit")))
	wantResult(t, f.startKeyed(t, "charge", 2, key("tests/run/debit")), 1)
	f.wantEffects(t, "debit")
}

// The row has the current name of a handler that is called by a former one. Objects have their own keys.
func testRenamedService(t *testing.T, f *fixture) {
	store, shop := hf.NewHandler[int64, int64]("store", "pay"), hf.NewHandler[int64, int64]("shop", "pay")
	account := hf.NewObjectHandler[int64, int64]("account", "pay")
	pay := func(ctx hf.Context, cents int64) (int64, error) {
		return hfsql.Run(ctx, f.db, "debit", write(t.Name(), "debit", cents), hfsql.Deduplicate(t.Name(), time.Hour))
	}
	server := hftest.StartWithReplays(t, hf.Encrypt(keys), hf.Service("store", hf.RenamedFrom("shop")), store.Handle(pay), account.Handle(pay))
	for i, call := range []struct {
		client *ingress.HandlerClient[int64, int64]
		want   int64
	}{
		{ingress.Service(server.Client, shop), 0}, {ingress.Service(server.Client, store), 0},
		{ingress.Object(server.Client, account, "ada"), 2}, {ingress.Object(server.Client, account, "ada"), 2},
		{ingress.Service(server.Client.WithScope("eu"), store), 4},
	} {
		if got, err := call.client.Call(t.Context(), int64(i)); got != call.want || err != nil {
			t.Errorf("call %d: got %d, %v; want %d", i, got, err, call.want)
		}
	}
	f.wantEffects(t, "debit, debit, debit")
}

func testExpiredKeys(t *testing.T, f *fixture) {
	must(f.pool.Exec("DROP TABLE IF EXISTS holdfast_commits"))
	must(f.pool.Exec(f.dialect.CommitsSchema()))
	key := hfsql.Deduplicate("debit", time.Hour)
	wantResult(t, f.startKeyed(t, "debit", 1, key), 1)
	wantResult(t, f.startKeyed(t, "credit", 2, hfsql.Deduplicate("credit", time.Hour)), 2)
	must(f.pool.Exec("UPDATE holdfast_commits SET expires_ms = 1"))
	wantResult(t, f.startKeyed(t, "debit", 3, key), 3)
	// The first transaction of a DB starts a sweep.
	wantResult(t, f.start(t, func(ctx hf.Context) (int64, error) {
		return hfsql.Run(ctx, hfsql.New(f.pool, f.dialect), "debit", write(t.Name(), "debit", 4), key)
	}), 3)
	until(t, "the expired row is deleted", func() bool { return f.count("holdfast_commits") == 1 })
	f.wantEffects(t, "credit, debit, debit")
}

// A failure would say that nothing was committed.
func testFailureAfterKey(t *testing.T, f *fixture) {
	key := hfsql.Deduplicate(t.Name(), time.Hour)
	wantResult(t, f.startKeyed(t, "debit", 1, key), 1)
	wantResult(t, f.start(t, func(ctx hf.Context) (int64, error) {
		ctx = withCommitHook(ctx, func(func() error) error { return driver.ErrBadConn })
		return hfsql.Run(ctx, f.db, "debit", write(t.Name(), "debit", 2), key, hf.RetryPolicy{MaxAttempts: 1})
	}), 1)
	f.wantEffects(t, "debit")
}

func testInvalidKeys(t *testing.T, f *fixture) {
	key := hfsql.Deduplicate(t.Name(), time.Hour)
	nothing := func(context.Context, hfsql.Tx, int64) error { return nil }
	for _, options := range [][]hf.StepOption{
		{hfsql.Deduplicate("", time.Hour)}, {hfsql.Deduplicate("\xff", time.Hour)}, {hfsql.Deduplicate("k", 0)},
		{key, key}, {key, hfsql.ReadOnly()}, {hfsql.Undo(nothing, key)},
	} {
		f.awaitPause(t, f.start(t, func(ctx hf.Context) (int64, error) {
			return hfsql.Run(ctx, f.db, "read", func(context.Context, hfsql.Tx) (int64, error) { return 0, nil }, options...)
		}))
	}
}

func testNoHistory(t *testing.T, f *fixture) {
	wantResult(t, f.startKeyed(t, "debit", 1), 1)
	if _, err := f.pool.Exec(f.dialect.HistorySchema()); err != nil {
		t.Errorf("the table may already exist: %v", err)
	}
}
