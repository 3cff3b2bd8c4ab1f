package guides

import (
	"context"
	"time"

	hf "holdfast"
)

func chargeCard(ctx hf.Context, order Order) (receipt string, err error) {
	cancel := hf.Undo(func(ctx context.Context, _ *string) error { return bank.CancelCharge(ctx, hf.StepKey(ctx)) })
	return hf.Run(ctx, "charge", func(ctx context.Context) (string, error) {
		return bank.Charge(ctx, order, hf.IdempotencyKey(ctx))
	}, cancel)
}

func place(ctx hf.Context, order Order) (hf.Void, error) {
	release := hf.Undo(func(ctx context.Context, _ *hf.Void) error { return stock.Release(ctx, hf.StepKey(ctx)) })
	if err := hf.Do(ctx, "reserve", func(ctx context.Context) error {
		return stock.Reserve(ctx, order.Item, hf.IdempotencyKey(ctx))
	}, release); err != nil {
		return hf.Void{}, err
	}
	refund := hf.UndoCall(func(receipt string) hf.CompensatingCall { return Refund.Compensation(receipt) })
	if _, err := ChargeCard.Call(ctx, order, refund); err != nil {
		return hf.Void{}, err
	}
	if err := hf.Sleep(ctx, 30*time.Minute); err != nil {
		return hf.Void{}, err
	}
	return hf.Void{}, hf.PointOfNoReturn(ctx, func(ctx hf.Context) error {
		return hf.Do(ctx, "ship", func(ctx context.Context) error {
			return stock.Ship(ctx, order.ID, hf.IdempotencyKey(ctx))
		})
	})
}
