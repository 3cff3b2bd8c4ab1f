package guides

import (
	"context"
	"time"

	hf "holdfast"
)

var Charge = hf.NewHandler[Order, string]("payments", "charge")

// Pass Charge.Handle(charge) to hf.NewEndpoint.
func charge(ctx hf.Context, order Order) (string, error) {
	return hf.Run(ctx, "charge", func(ctx context.Context) (string, error) {
		return bank.Charge(ctx, order, hf.IdempotencyKey(ctx))
	}, hf.Timeout(10*time.Second), hf.RetryPolicy{MaxAttempts: 5, InitialInterval: 200 * time.Millisecond})
}

func readAll(ctx hf.Context, names []string) (contents []string, err error) {
	var reads []*hf.Future[string]
	for _, name := range names {
		reads = append(reads, hf.Go(ctx, "read "+name, func(ctx context.Context) (string, error) {
			return mirrors.Read(ctx, "eu", name)
		}))
	}
	if err := hf.All(ctx, reads...); err != nil { // returns on the first failure
		return nil, err
	}
	for _, read := range reads {
		content, err := read.Get(ctx)
		if err != nil {
			return nil, err
		}
		contents = append(contents, content)
	}
	return contents, nil
}
