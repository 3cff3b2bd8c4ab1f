// Package client tests the ingress client, manifests and schemas against a real server.
package client

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

type order struct {
	ID    uint64    `json:"id"`
	At    time.Time `json:"at"`
	Data  []byte    `json:"data"`
	Parts []*order  `json:"parts"`
}

type object = map[string]any

func TestClientAgainstTheServer(t *testing.T) {
	var (
		echo        = hf.NewHandler[order, order]("orders", "echo")
		untyped     = hf.NewHandler[any, order]("orders", "former")
		decline     = hf.NewHandler[order, hf.Void]("orders", "decline")
		report      = hf.NewHandler[hf.FailedInvocation[order], hf.Void]("orders", "report")
		key         = hf.NewObjectHandler[hf.Void, string]("keys", "send")
		wait        = hf.NewWorkflow[hf.Void, order]("wait").WithHandlerName("Run")
		approval    = hf.NewPromise[order]("approval")
		errDeclined = hf.NewError("declined").WithStatus(402)
	)
	failures := make(chan hf.FailedInvocation[order], 10)
	server := hftest.Start(t,
		echo.Handle(func(_ hf.Context, o order) (order, error) { return o, nil },
			hf.RenamedFrom("former"), hf.Tag("order", "$.id"), hf.Documentation("Echoes."), hf.Metadata(map[string]string{"a": "b"}),
			hf.Schedule{Name: "cron", Cron: []string{"0 2 * * *"}, Zone: "Europe/Berlin", Jitter: 1500 * time.Millisecond, Input: order{ID: 1}},
			hf.Schedule{Name: "every", Every: 36 * time.Hour, Start: time.Now(), Overlap: hf.OverlapQueueOne, Input: order{}}),
		decline.Handle(func(hf.Context, order) (hf.Void, error) { return hf.Void{}, fmt.Errorf("charge: %w", errDeclined) },
			hf.OnFailure(report), hf.Tags(func(o order) map[string]string { return map[string]string{"order": fmt.Sprint(o.ID)} })),
		report.Handle(func(_ hf.Context, f hf.FailedInvocation[order]) (hf.Void, error) {
			failures <- f
			return hf.Void{}, nil
		}, hf.Private()),
		hf.Service("orders", hf.Timeout(time.Hour), hf.RetryPolicy{MaxAttempts: 3, Factor: 1.5}, hf.JournalRetention(time.Hour), hf.VersioningPinned),
		key.Handle(func(ctx hf.Context, _ hf.Void) (string, error) { return ctx.Invocation().Key, nil }, hf.LazyState()),
		wait.Handle(func(ctx hf.Context, _ hf.Void) (order, error) { return approval.Get(ctx) }, hf.Promises(approval)),
	)
	ctx, client := t.Context(), server.Client
	expect := func(name string, ok bool, got ...any) {
		t.Helper()
		if !ok {
			t.Errorf("%s: got %v", name, got)
		}
	}

	got, err := ingress.Service(client, echo).Call(ctx, order{ID: math.MaxUint64, Parts: []*order{nil, {ID: 2}}}, ingress.Priority(1), ingress.Timeout(time.Hour))
	expect("exact integers", err == nil && got.ID == math.MaxUint64 && got.Parts[1].ID == 2, got, err)

	_, err = ingress.Service(client, untyped).Call(ctx, object{"parts": []any{object{"di": 1}}})
	expect("the ingress rejects a misspelled field", ingress.ErrorCode(err) == ingress.CodeInputInvalid && errors.Is(err, hf.ErrInputInvalid), err)
	// The server leaves a body with a "$" key to the handler.
	_, err = ingress.Service(client, untyped).Call(ctx, object{"$id": 1})
	expect("the handler rejects a misspelled field", hf.IsTerminal(err) && errors.Is(err, hf.ErrInputInvalid), err)

	_, err = ingress.Service(client, decline).Call(ctx, order{ID: 7})
	expect("named error", errors.Is(err, errDeclined) && err.Error() == "charge: declined", err)
	failed := <-failures
	expect("failure handler", failed.Input.ID == 7 && errors.Is(failed.Failure, errDeclined), failed)

	for _, want := range []string{"a/b ?#%+é", "send", "../x"} {
		got, err := ingress.Object(client.WithScope("acme"), key, want).Call(ctx, hf.Void{})
		expect("key", err == nil && got == want, got, err)
	}

	for _, duplicate := range []bool{false, true} {
		sent, err := ingress.Service(client, echo).Send(ctx, order{}, ingress.IdempotencyKey("é"), ingress.Delay(time.Minute))
		expect("delayed send", err == nil && sent.Duplicate == duplicate && (duplicate || !sent.StartsAt.IsZero()), sent, err)
	}

	run := ingress.Workflow(client, wait, "a/1")
	_, err = run.Submit(ctx, hf.Void{})
	expect("submit", err == nil, err)
	_, err = run.Output(ctx)
	expect("output", ingress.ErrorCode(err) == ingress.CodeOutputNotReady, err)
	err = ingress.Promise(client, wait, "a/1", hf.NewPromise[object]("approval")).Resolve(ctx, object{"di": 1})
	expect("invalid promise value", errors.Is(err, hf.ErrInputInvalid), err)
	for _, at := range []string{"tomorrow", "2030-02-30T00:00:00Z", "2030-01-01T00:00:00", "2030-01-01 00:00:00Z", "2030-12-31T23:59:60Z"} {
		err = ingress.Promise(client, wait, "a/1", hf.NewPromise[object]("approval")).Resolve(ctx, object{"at": at})
		expect("malformed time", errors.Is(err, hf.ErrInputInvalid), at, err)
	}
	_, err = ingress.Service(client, echo).Call(ctx, order{At: time.Date(2028, 2, 29, 23, 59, 59, 1, time.FixedZone("", -9000))})
	expect("time with a fraction and a zone", err == nil, err)
	promise := ingress.Promise(client, wait, "a/1", approval)
	for range 2 {
		err = promise.Resolve(ctx, order{ID: math.MaxUint64})
		expect("resolve", err == nil, err)
	}
	got, settled, err := promise.Peek(ctx)
	expect("peek", err == nil && settled && got.ID == math.MaxUint64, got, err)
	err = promise.Reject(ctx, "late")
	expect("second outcome", ingress.ErrorCode(err) == ingress.CodePromiseAlreadyCompleted, err)
	got, err = run.Attach(ctx)
	expect("attach", err == nil && got.ID == math.MaxUint64, got, err)

	promise = ingress.Promise(client, wait, "rejected", approval)
	err = promise.Reject(ctx, "no")
	expect("reject", err == nil, err)
	_, settled, err = promise.Peek(ctx)
	expect("peek at a rejection", settled && hf.IsTerminal(err) && err.Error() == "no", err)

	sent, err := ingress.Workflow(client, wait, "cancelled").Submit(ctx, hf.Void{})
	if err == nil {
		err = sent.Cancel(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	_, err = sent.Result(ctx)
	expect("cancel", errors.Is(err, context.Canceled), err)
}

func TestErrorIdentitySurvivesTheIngress(t *testing.T) {
	hf.RegisterError("no-rows", sql.ErrNoRows)
	declined, expired := hf.NewError("declined"), hf.NewError("expired")
	fail := hf.NewHandler[hf.Void, hf.Void]("errors", "fail")
	server := hftest.Start(t, fail.Handle(func(ctx hf.Context, _ hf.Void) (hf.Void, error) {
		err := hf.Do(ctx, "load", func(context.Context) error { return sql.ErrNoRows }, hf.RetryPolicy{MaxAttempts: 1})
		return hf.Void{}, errors.Join(declined, err)
	}))
	_, err := ingress.Service(server.Client, fail).Call(t.Context(), hf.Void{})
	for target, want := range map[error]bool{declined: true, hf.ErrStepExhausted: true, sql.ErrNoRows: true, expired: false, context.Canceled: false} {
		if errors.Is(err, target) != want {
			t.Errorf("errors.Is(%q, %q) should be %v", err, target, want)
		}
	}
}

func TestAwakeable(t *testing.T) {
	wait := hf.NewHandler[hf.Void, int]("awakeables", "wait")
	ids := make(chan string, 100)
	server := hftest.Start(t, wait.Handle(func(ctx hf.Context, _ hf.Void) (int, error) {
		id, future := hf.NewAwakeable[int](ctx)
		if err := hf.Do(ctx, "publish", func(context.Context) error { ids <- id; return nil }); err != nil {
			return 0, err
		}
		return future.Get(ctx)
	}))
	sent, err := ingress.Service(server.Client, wait).Send(t.Context(), hf.Void{})
	if err != nil {
		t.Fatal(err)
	}
	awakeable := ingress.Awakeable[int](server.Client, <-ids)
	if accepted, err := awakeable.Resolve(t.Context(), 7); !accepted || err != nil {
		t.Fatalf("got %v, %v", accepted, err)
	}
	if accepted, err := awakeable.Reject(t.Context(), "late"); accepted || err != nil {
		t.Errorf("got %v, %v", accepted, err)
	}
	if got, err := sent.Result(t.Context()); got != 7 || err != nil {
		t.Errorf("got %v, %v", got, err)
	}
}
