package encryption

import (
	"context"
	"errors"
	"testing"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

func TestRepeatedRequests(t *testing.T) {
	var book orderBook
	echo := hf.NewHandler[string, string]("echo", "call")
	s := hftest.Start(t, hf.Encrypt(keyring("a")), book.definition(), echo.Handle(func(_ hf.Context, text string) (string, error) { return text, nil }))
	ctx, client := limited(t), ingress.Service(s.Client, echo)
	for range 2 {
		if got, err := client.Call(ctx, secret, ingress.IdempotencyKey("1")); got != secret {
			t.Fatalf("got %q, %v", got, err)
		}
	}
	if _, err := client.Call(ctx, "other", ingress.IdempotencyKey("1")); codeOf(err) != ingress.CodeIdempotencyConflict {
		t.Errorf("another input gave %v", err)
	}
	promise := ingress.Promise(s.Client, order, "1", approval)
	check(promise.Resolve(ctx, "yes"))
	if err := promise.Resolve(ctx, "yes"); err != nil {
		t.Errorf("the same value gave %v", err)
	}
	if err := promise.Resolve(ctx, "no"); codeOf(err) != ingress.CodePromiseAlreadyCompleted {
		t.Errorf("another value gave %v", err)
	}
	if got, settled, err := promise.Peek(ctx); got != "yes" || !settled {
		t.Errorf("got %q, %v, %v", got, settled, err)
	}
}

// Every command passes on a value whose bytes differ on each replay.
func TestForcedReplays(t *testing.T) {
	var j journal
	refund := hf.NewHandler[string, hf.Void]("payments", "refund")
	charge := hf.NewHandler[hf.Raw, string]("payments", "charge")
	signal, event, log := hf.NewSignal[string]("signal"), hf.NewEvent[string]("event", nil), hf.NewStream[string]("log")
	s := hftest.StartWithReplays(t, hf.Encrypt(keyring("a")), refund.Handle(record[string](&j, nil)),
		charge.Handle(func(_ hf.Context, card hf.Raw) (string, error) { return string(card), nil }),
		order.Handle(func(ctx hf.Context, card string) (string, error) {
			id, awakeable := hf.NewAwakeable[string](ctx)
			check(hf.ResolveAwakeable(ctx, id, card))
			check(signal.Send(ctx, ctx.Invocation().ID, must(awakeable.Get(ctx))))
			check(event.Emit(ctx, must(signal.Get(ctx))))
			must(approval.Resolve(ctx, must(event.Get(ctx, ""))))
			check(receipt.Set(ctx, must(approval.Get(ctx))))
			check(log.Write(ctx, card))
			must(charge.Call(ctx, hf.Raw(must(receipt.Get(ctx))), hf.UndoCall(func(charged string) hf.CompensatingCall { return refund.Compensation(charged) })))
			return "", hf.NewError("declined")
		}))
	if _, err := result[string](t, s, hftest.Send(s, order, "1", secret).ID); !hf.IsTerminal(err) {
		t.Fatalf("got %v", err)
	}
	j.want(t, s, "refund "+secret)
}

func TestFormerNamesAndAttach(t *testing.T) {
	former, current := hf.NewHandler[string, string]("shop", "buy"), hf.NewHandler[string, string]("shop", "purchase")
	named := order.WithHandlerName("Run")
	s := hftest.Start(t, hf.Encrypt(keyring("a")),
		named.Handle(func(ctx hf.Context, card string) (string, error) {
			check(receipt.Set(ctx, card))
			must(approval.Resolve(ctx, must(receipt.Get(ctx))))
			peeked, _, err := approval.Peek(ctx)
			return peeked, err
		}),
		current.Handle(func(ctx hf.Context, card string) (string, error) {
			must(must(named.Send(ctx, "1", card, hf.Scope("eu"))).ID(ctx))
			return named.Attach(ctx, "1", hf.Scope("eu")).Get(ctx)
		}, hf.RenamedFrom("buy")))
	wantResult(t, s, hftest.SendService(s, former, secret).ID, secret)
	if got, err := ingress.Service(s.Client, former).Call(limited(t), secret); got != secret {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestUndoReceivesLateResult(t *testing.T) {
	started, undone := make(chan struct{}), make(chan string, 1)
	s := hftest.Start(t, hf.Encrypt(keyring("a")), order.Handle(func(ctx hf.Context, card string) (string, error) {
		return hf.Run(ctx, "charge", func(ctx context.Context) (string, error) {
			close(started)
			<-ctx.Done()
			return card, nil
		}, hf.Undo(func(_ context.Context, result *string) error { undone <- *result; return nil }))
	}))
	run := hftest.Send(s, order, "1", secret)
	<-started
	check(run.Cancel(t.Context()))
	if _, err := result[string](t, s, run.ID); !errors.Is(err, context.Canceled) || len(undone) != 1 || <-undone != secret {
		t.Errorf("got %v, or the undo did not receive the result", err)
	}
}
