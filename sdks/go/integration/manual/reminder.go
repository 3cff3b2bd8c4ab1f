package manual

import (
	"context"
	"time"

	hf "holdfast"
)

var Remind = hf.NewHandler[string, hf.Void]("reminders", "remind")

func Serve(ctx context.Context, send func(ctx context.Context, address, idempotencyKey string) error) error {
	endpoint, err := hf.NewEndpoint(Remind.Handle(func(ctx hf.Context, address string) (hf.Void, error) {
		if err := hf.Sleep(ctx, 72*time.Hour); err != nil {
			return hf.Void{}, err
		}
		return hf.Void{}, hf.Do(ctx, "send", func(ctx context.Context) error {
			return send(ctx, address, hf.IdempotencyKey(ctx))
		})
	}))
	if err != nil {
		return err
	}
	return hf.Serve(ctx, endpoint, hf.ServeConfig{})
}
