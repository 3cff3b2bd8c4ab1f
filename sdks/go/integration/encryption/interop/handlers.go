package main

import (
	"context"
	"errors"
	"io"
	"strings"

	hf "holdfast"
)

// A request names the waits of an order that its peer completes.
type request struct {
	Card         string `json:"card"`
	Key          string `json:"key"`
	InvocationID string `json:"invocationId"`
	Awakeable    string `json:"awakeable"`
}

var (
	approval = hf.NewPromise[string]("approval")
	card     = hf.NewState[string]("card")
	signal   = hf.NewSignal[string]("reply")
	replied  = hf.NewEvent[string]("replied", nil)
	approved = hf.NewEvent[string]("approved", nil)
	orderLog = hf.NewStream[string]("log")
)

func definitions() []hf.Definition {
	return []hf.Definition{
		hf.NewWorkflow[string, string]("go-order").Handle(order, hf.Promises(approval)),
		hf.NewObjectHandler[request, string]("go-peer", "reply").Handle(reply),
		hf.NewHandler[hf.Void, hf.Void]("go-tools", "nothing").Handle(func(hf.Context, hf.Void) (hf.Void, error) { return hf.Void{}, nil }),
		hf.NewHandler[string, string]("go-tools", "echo").Handle(func(_ hf.Context, text string) (string, error) { return text, nil }),
		// Both languages serve this object, so each reads the other's state.
		hf.NewObjectHandler[string, string]("vault", "swap").Handle(func(ctx hf.Context, next string) (string, error) {
			previous, err := card.Get(ctx)
			return previous, errors.Join(err, card.Set(ctx, next))
		}),
	}
}

func order(ctx hf.Context, input string) (string, error) {
	var results []string
	var failure error
	add := func(result string, err error) { results, failure = append(results, result), errors.Join(failure, err) }
	self := ctx.Invocation()
	log := orderLog.Sub(self.Key)
	add(hf.Run(ctx, "charge", func(ctx context.Context) (string, error) {
		_, err := io.WriteString(hf.StreamWriter(ctx, log), input+" writer")
		return input + " step", errors.Join(err, log.Write(ctx, input+" item"))
	}))
	failure = errors.Join(failure, card.Set(ctx, input+" state"), log.Write(ctx, input+" handler"))
	id, awakeable := hf.NewAwakeable[string](ctx)
	add(hf.NewObjectHandler[request, string]("ts-peer", "reply").Call(ctx, self.Key, request{input, self.Key, self.ID, id}, hf.Scope(self.Scope)))
	add(awakeable.Get(ctx))
	add(signal.Get(ctx))
	add(replied.Get(ctx, self.Key))
	_, err := hf.NewHandler[hf.Void, hf.Void]("ts-tools", "nothing").Call(ctx, hf.Void{})
	sent, sendErr := hf.NewHandler[string, string]("ts-tools", "echo").Send(ctx, input+" send", hf.WithIdempotencyKey(self.Key))
	if err = errors.Join(err, sendErr); err != nil {
		return "", err
	}
	add(sent.Attach(ctx).Get(ctx))
	failure = errors.Join(failure, log.Write(ctx, "waiting"))
	add(approval.Get(ctx))
	add(approved.Get(ctx, self.Key))
	add(card.Get(ctx))
	return strings.Join(results, ", "), failure
}

func reply(ctx hf.Context, r request) (string, error) {
	return r.Card + " call", errors.Join(
		hf.ResolveAwakeable(ctx, r.Awakeable, r.Card+" awakeable"),
		signal.Send(ctx, r.InvocationID, r.Card+" signal"),
		replied.Emit(ctx, r.Card+" event", hf.EventKey(r.Key)))
}
