package sql_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	hf "holdfast"
	"holdfast/hfsql"
	"holdfast/hftest"
	"holdfast/ingress"
)

var encryptionTests = map[string]func(*testing.T, *fixture){
	"encrypted result":             testEncryptedResult,
	"encrypted result of the undo": testEncryptedUndo,
	"encrypted outbox":             testEncryptedOutbox,
}

var keys = must(hf.NewKeyring(map[string][]byte{"a": make([]byte, 32)}, "a"))

// The response to the commit is lost, so the handler's result comes from the ticket's row.
func testEncryptedResult(t *testing.T, f *fixture) {
	db := f.emptyTickets()
	var row atomic.Value
	server := hftest.StartWithReplays(t, hf.Encrypt(keys), runTest.Handle(func(ctx hf.Context, test string) (int64, error) {
		ctx = withCommitHook(ctx, func(commit func() error) error {
			var result string
			check(commit())
			check(f.pool.QueryRow("SELECT result FROM holdfast_transactions").Scan(&result))
			row.Store(string(must(base64.StdEncoding.DecodeString(result[1:]))))
			return io.ErrUnexpectedEOF
		})
		return hfsql.Run(ctx, db, "debit", write(test, "debit", large), hf.RetryPolicy{MaxAttempts: 1})
	}))
	if got, err := hftest.SendService(server, runTest, t.Name()).Result(t.Context()); got != large || err != nil {
		t.Fatalf("got %d, %v", got, err)
	}
	if stored := row.Load().(string); !strings.HasPrefix(stored, `["$encrypted","v1","a",`) {
		t.Errorf("the row has the result %s", stored)
	}
	f.wantEffects(t, "debit")
}

// The journal has the result of the first transaction. Only the row has that of the second, which is cancelled.
func testEncryptedUndo(t *testing.T, f *fixture) {
	db, committed := f.emptyTickets(), make(chan struct{})
	var hasWaited atomic.Bool
	server := hftest.Start(t, hf.Encrypt(keys), runTest.Handle(func(ctx hf.Context, test string) (int64, error) {
		if _, err := hfsql.Run(ctx, db, "first", write(test, "first", 1), undo(test)); err != nil {
			return 0, err
		}
		var step context.Context
		ctx = withCommitHook(ctx, func(commit func() error) error {
			err := commit()
			if !hasWaited.Swap(true) {
				close(committed)
				<-step.Done()
			}
			return err
		})
		return hfsql.Run(ctx, db, "second", func(ctx context.Context, tx hfsql.Tx) (int64, error) {
			step = ctx
			return write(test, "second", 2)(ctx, tx)
		}, undo(test))
	}))
	invocation := must(ingress.Service(server.Client, runTest).Send(t.Context(), t.Name()))
	<-committed
	check(invocation.Cancel(t.Context()))
	if _, err := result(t, invocation); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v", err)
	}
	f.wantEffects(t, "first, second, undo 1, undo 2")
}

func testEncryptedOutbox(t *testing.T, f *fixture) {
	ship := hf.NewObjectHandler[order, hf.Void]("secret", "ship")
	relay := hf.NewHandler[order, hf.Void]("relay", "order")
	shipped := hf.NewEvent("order.shipped", func(order) string { return "shop" })
	// These handlers reject unencrypted values, so each effect proves that its row was encrypted for the right place.
	f.serveDefinitions(t, hf.Encrypt(keys),
		relay.Handle(func(ctx hf.Context, o order) (hf.Void, error) {
			return hf.Void{}, hfsql.Do(ctx, f.db, "relay", func(ctx context.Context, tx hfsql.Tx) error {
				return hfsql.SendKeyed(ctx, f.db.Outbox(tx), ship, "é", o, hf.Scope("eu"))
			})
		}),
		ship.Handle(func(ctx hf.Context, o order) (hf.Void, error) {
			_, err := hfsql.Run(ctx, f.db, "record", write(o.Test, fmt.Sprint(ctx.Invocation().Key, " ", o.ID), 0))
			return hf.Void{}, err
		}, hf.On(shipped)))
	outbox := f.db.Outbox(f.pool)
	if err := hfsql.Send(t.Context(), outbox.Encrypt(nil), relay, order{}); err == nil {
		t.Error("a nil keyring was accepted")
	}
	check(hfsql.Send(t.Context(), outbox.Encrypt(keys), relay, order{t.Name(), large}))
	check(hfsql.SendEvent(t.Context(), outbox.Encrypt(keys), shipped.InScope("us"), order{t.Name(), 2}))
	until(t, "both rows have run", func() bool { return f.count("effects WHERE test = '"+t.Name()+"'") == 2 })
	for _, label := range []string{"shop 2", fmt.Sprint("é ", large)} {
		if f.count("effects WHERE test = '"+t.Name()+"' AND label = '"+label+"'") != 1 {
			t.Errorf("the effect %q is missing", label)
		}
	}
}
