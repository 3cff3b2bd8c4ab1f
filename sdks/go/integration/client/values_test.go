package client

import (
	"encoding/json"
	"math"
	"testing"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

func TestIngressRejectsMissingAndOutOfRangeValues(t *testing.T) {
	var (
		wait   = hf.NewWorkflow[int64, int64]("wait")
		amount = hf.NewPromise[int64]("amount")
	)
	server := hftest.Start(t,
		wait.Handle(func(ctx hf.Context, _ int64) (int64, error) { return amount.Get(ctx) }, hf.Promises(amount)),
		hf.NewHandler[*int64, bool]("values", "isNil").Handle(func(_ hf.Context, n *int64) (bool, error) { return n == nil, nil }),
		hf.NewHandler[struct{}, bool]("values", "ping").Handle(func(hf.Context, struct{}) (bool, error) { return true, nil }),
	)
	ctx, client := t.Context(), server.Client
	if isNil, err := ingress.Service(client, hf.NewHandler[hf.Void, bool]("values", "isNil")).Call(ctx, hf.Void{}); !isNil || err != nil {
		t.Errorf("optional input: got %v, %v", isNil, err)
	}
	if _, err := ingress.Service(client, hf.NewHandler[hf.Void, bool]("values", "ping")).Call(ctx, hf.Void{}); err != nil {
		t.Errorf("empty struct: got %v", err)
	}
	for text, want := range map[string]int64{"1e3": 1000, "9223372036854775807": math.MaxInt64, "-9223372036854775808": math.MinInt64} {
		run := ingress.Workflow(client, hf.NewWorkflow[any, int64]("wait"), text)
		promise := ingress.Promise(client, wait, text, hf.NewPromise[any]("amount"))
		for _, invalid := range []any{hf.Void{}, nil, 1e19, -1e19} {
			if _, err := run.Submit(ctx, invalid); ingress.ErrorCode(err) != ingress.CodeInputInvalid {
				t.Fatalf("input %v: got %v", invalid, err)
			}
			if err := promise.Resolve(ctx, invalid); ingress.ErrorCode(err) != ingress.CodeInputInvalid {
				t.Fatalf("promise value %v: got %v", invalid, err)
			}
		}
		if _, err := run.Submit(ctx, json.Number(text)); err != nil {
			t.Fatal(err)
		}
		if _, settled, err := ingress.Promise(client, wait, text, amount).Peek(ctx); settled || err != nil {
			t.Fatalf("pending promise: got %v, %v", settled, err)
		}
		if err := promise.Resolve(ctx, json.Number(text)); err != nil {
			t.Fatal(err)
		}
		if got, err := run.Attach(ctx); got != want || err != nil {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
}
