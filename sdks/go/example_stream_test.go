package holdfast_test

import (
	"context"
	"fmt"
	"log"
	"strings"
	"time"

	hf "holdfast"
	"holdfast/hfexec"
	"holdfast/ingress"
)

// A workflow that streams the output of a command, and a client that follows it.
func ExampleStreamWriter() {
	var (
		build = hf.NewWorkflow[string, hf.Void]("build")
		// Without KeepFailed, the output of a failed build would be withdrawn.
		buildLogs = hf.NewStream[string]("build", hf.KeepFailed(true), hf.StreamRetention(30*24*time.Hour))
	)
	_, err := hf.NewEndpoint(build.Handle(func(ctx hf.Context, target string) (hf.Void, error) {
		buildLog := buildLogs.Sub(ctx.Invocation().Key)
		if err := buildLog.Write(ctx, "Building "+target+"\n"); err != nil {
			return hf.Void{}, err
		}
		return hf.Void{}, hf.Do(ctx, "compile", func(ctx context.Context) error {
			// With exec.CommandContext, the child processes of make would block the step after a cancellation.
			command := hfexec.Command(ctx, "make", "--", target)
			command.Stdout = hf.StreamWriter(ctx, buildLog)
			command.Stderr = command.Stdout
			return command.Run()
		})
	}))
	fmt.Println(err)

	_ = func(ctx context.Context, client *ingress.Client, key, invocationID string) {
		var text ingress.StreamItems[string]
		for event, err := range ingress.Stream(client, buildLogs.Sub(key)).Read(ctx, ingress.ReadOptions{InvocationID: invocationID}) {
			if err != nil {
				log.Fatal(err)
			}
			text.Apply(event)
		}
		fmt.Print(strings.Join(text.Values(), ""))
	}
	// Output: <nil>
}

// An event that one handler emits, one receives in batches, and a workflow waits for.
func ExampleNewEvent() {
	type Payment struct {
		Order string `json:"order"`
		Cents int    `json:"cents"`
	}
	var (
		paid    = hf.NewEvent("order/paid", func(p Payment) string { return p.Order })
		refunds = hf.NewEvent("order/refunded", func(p Payment) string { return p.Order })
		pay     = hf.NewHandler[Payment, hf.Void]("tills", "pay")
		book    = hf.NewHandler[[]Payment, int]("accounting", "book")
		fulfill = hf.NewWorkflow[hf.Void, string]("fulfillment")
	)
	_, err := hf.NewEndpoint(
		pay.Handle(func(ctx hf.Context, p Payment) (hf.Void, error) {
			return hf.Void{}, paid.Emit(ctx, p, hf.EventID(p.Order))
		}),
		book.Handle(func(ctx hf.Context, payments []Payment) (int, error) {
			return len(payments), nil
		}, hf.On(paid), hf.Batch(100, 5*time.Second)),
		fulfill.Handle(func(ctx hf.Context, _ hf.Void) (string, error) {
			payment, timeout := paid.Future(ctx, ctx.Invocation().Key), hf.After(ctx, 72*time.Hour)
			if first, err := hf.Select(ctx, payment, timeout); err != nil || first == timeout {
				return "expired", err
			}
			p, err := payment.Get(ctx)
			return fmt.Sprint("shipped for ", p.Cents), err
		}, hf.CancelOn(refunds)),
	)
	fmt.Println(err)
	// Output: <nil>
}
