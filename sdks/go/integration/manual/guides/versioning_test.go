package guides

import (
	"context"
	"testing"

	hf "holdfast"
	"holdfast/hftest"
)

func TestOnlySleepingSubscriptionsSkipTheTax(t *testing.T) {
	server := hftest.Start(t, Subscription.Handle(func(ctx hf.Context, _ hf.Void) (int, error) {
		total, err := hf.Run(ctx, "charge", func(context.Context) (int, error) { return 100, nil })
		if err != nil {
			return 0, err
		}
		return total, hf.Sleep(ctx, 30*day)
	}))
	earlier := hftest.Send(server, Subscription, "earlier", hf.Void{})
	server.Advance(day)
	server.Replace(subscription)
	later := hftest.Send(server, Subscription, "later", hf.Void{})
	server.Advance(30 * day)
	wantResult(t, earlier, 100)
	wantResult(t, later, 119)
}
