package guides

import (
	"context"
	"time"

	hf "holdfast"
)

var Subscription = hf.NewWorkflow[hf.Void, int]("subscription")

var subscription = Subscription.Handle(func(ctx hf.Context, _ hf.Void) (int, error) {
	total, err := hf.Run(ctx, "charge", func(context.Context) (int, error) { return 100, nil })
	if err != nil {
		return 0, err
	}
	if hf.Since(ctx, "charge-tax") {
		tax, err := hf.Run(ctx, "charge tax", func(context.Context) (int, error) { return 19, nil })
		if err != nil {
			return 0, err
		}
		total += tax
	}
	return total, hf.Sleep(ctx, 30*24*time.Hour)
}, hf.VersioningNewest)
