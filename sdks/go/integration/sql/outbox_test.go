package sql_test

import (
	"context"
	"database/sql"
	"fmt"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hfsql"
)

var outboxTests = map[string]func(*testing.T, *fixture){
	"outbox":         testOutbox,
	"outbox columns": testOutboxColumns,
}

type order struct {
	Test string `json:"test"`
	ID   int64  `json:"id"`
}

var (
	notify  = hf.NewHandler[order, hf.Void]("mail", "notify")
	reserve = hf.NewObjectHandler[order, hf.Void]("stock", "reserve")
	fulfil  = hf.NewWorkflow[order, hf.Void]("fulfil")
	audit   = hf.NewObjectHandler[order, hf.Void]("audit", "placed")
	placed  = hf.NewEvent("order.placed", func(order) string { return "shop" })
)

func (f *fixture) outboxHandlers() []hf.Definition {
	record := func(ctx hf.Context, o order) (hf.Void, error) {
		invocation := ctx.Invocation()
		_, err := hfsql.Run(ctx, f.db, "record", write(o.Test, fmt.Sprintf("%s/%s %d", invocation.Service, invocation.Key, o.ID), 0))
		return hf.Void{}, err
	}
	return []hf.Definition{notify.Handle(record), reserve.Handle(record), fulfil.Handle(record), audit.Handle(record, hf.On(placed))}
}

func testOutbox(t *testing.T, f *fixture) {
	ctx := t.Context()
	rolledBack := must(f.pool.Begin())
	check(hfsql.Send(ctx, f.db.Outbox(rolledBack), notify, order{t.Name(), 1}))
	check(rolledBack.Rollback())

	tx := must(f.pool.Begin())
	for range 2 {
		check(hfsql.Send(ctx, f.db.Outbox(tx), notify, order{t.Name(), 2}, hf.WithIdempotencyKey("order-2"), hf.Delay(time.Microsecond)))
		check(hfsql.Submit(ctx, f.db.Outbox(tx), fulfil, "é", order{t.Name(), large}))
		check(hfsql.SendEvent(ctx, f.db.Outbox(tx), placed, order{t.Name(), large}, hf.EventID("placed-2")))
	}
	check(tx.Commit())
	wantResult(t, f.start(t, func(ctx hf.Context) (int64, error) {
		return 0, hfsql.Do(ctx, f.db, "order", func(ctx context.Context, tx hfsql.Tx) error {
			return hfsql.SendKeyed(ctx, f.db.Outbox(tx), reserve, "lamp", order{t.Name(), 3}, hf.Scope("eu"), hf.Priority(3), hf.ExpireAfter(time.Hour))
		})
	}), 0)
	until(t, "the rows have started", func() bool {
		var reason string
		if f.pool.QueryRow("SELECT error FROM holdfast_outbox WHERE error <> ''").Scan(&reason) == nil {
			t.Fatalf("the server rejected a row: %s", reason)
		}
		return f.count("holdfast_outbox") == 0 && f.count("effects WHERE test = '"+t.Name()+"'") >= 4
	})
	f.wantEffects(t, fmt.Sprintf("audit/shop %d, fulfil/é %[1]d, mail/ 2, stock/lamp 3", large))
}

func testOutboxColumns(t *testing.T, f *fixture) {
	must(f.pool.Exec("CREATE TABLE jobs AS SELECT handler, object_key, input, delay, scope, limit_key, idempotency_key, queue FROM holdfast_outbox WHERE false"))
	ctx, outbox := t.Context(), f.db.Outbox(f.pool).WithTable("jobs")
	for name, err := range map[string]error{
		"an empty key":      hfsql.Submit(ctx, outbox, fulfil, "", order{}),
		"a header":          hfsql.Send(ctx, outbox, notify, order{}, hf.Header("a", "b")),
		"a blank ID":        hfsql.Send(ctx, outbox, notify, order{}, hf.WithIdempotencyKey(" ")),
		"an empty event ID": hfsql.SendEvent(ctx, outbox, placed, order{}, hf.EventID("")),
		"no outbox":         hfsql.Send(ctx, hfsql.Outbox{}, notify, order{}),
	} {
		if err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
	check(hfsql.Send(ctx, outbox, hf.NewHandler[hf.Void, hf.Void]("a", "b"), hf.Void{},
		hf.Delay(time.Minute), hf.Scope("eu"), hf.LimitKey("shop"), hf.WithIdempotencyKey("7"), hf.Priority(-1)))
	var c [8]sql.NullString
	check(f.pool.QueryRow("SELECT * FROM jobs").Scan(&c[0], &c[1], &c[2], &c[3], &c[4], &c[5], &c[6], &c[7]))
	if got := fmt.Sprint(c); got != "[{a/b true} { false} { false} {60000ms true} {eu true} {shop true} {7 true} {priority=-1 true}]" {
		t.Errorf("got the columns %s", got)
	}
}
