// Command go-releases serves the release that its argument names. The releases differ only in the fields of an order.
// Each step prints an entry of the books.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	hf "holdfast"
)

type original struct {
	ID     string `json:"id"`
	Coupon string `json:"coupon"`
}

type withAddedField struct {
	ID     string `json:"id"`
	Coupon string `json:"coupon"`
	Region string `json:"region"`
}

type withRemovedField struct {
	_  struct{} `holdfast:"removed=coupon"`
	ID string   `json:"id"`
}

func book(ctx hf.Context, step, subject string) error {
	return hf.Do(ctx, step, func(ctx context.Context) error {
		_, err := fmt.Println("book", step, subject, hf.IdempotencyKey(ctx))
		return err
	})
}

// definitions passes an order through a call, state, a send and an event.
func definitions[Order any](id func(Order) string) []hf.Definition {
	var none hf.Void
	approval := hf.NewPromise[bool]("approval")
	reserved := hf.NewState[Order]("reserved")
	confirmed := hf.NewEvent[Order]("order/confirmed", nil)
	reserve := hf.NewObjectHandler[Order, hf.Void]("stock", "reserve")
	ship := hf.NewObjectHandler[Order, hf.Void]("stock", "ship")
	charge := hf.NewHandler[Order, hf.Void]("billing", "charge")
	return []hf.Definition{
		hf.NewWorkflow[Order, hf.Void]("checkout").Handle(func(ctx hf.Context, order Order) (hf.Void, error) {
			if _, err := reserve.Call(ctx, id(order), order); err != nil {
				return none, err
			}
			if _, err := approval.Get(ctx); err != nil {
				return none, err
			}
			if _, err := charge.Call(ctx, order); err != nil {
				return none, err
			}
			if _, err := ship.Send(ctx, id(order), order); err != nil {
				return none, err
			}
			return none, confirmed.Emit(ctx, order)
		}),
		reserve.Handle(func(ctx hf.Context, order Order) (hf.Void, error) {
			if err := reserved.Set(ctx, order); err != nil {
				return none, err
			}
			return none, book(ctx, "reserve", id(order))
		}),
		ship.Handle(func(ctx hf.Context, _ Order) (hf.Void, error) {
			order, err := reserved.Get(ctx)
			if err != nil {
				return none, err
			}
			return none, book(ctx, "ship", id(order))
		}),
		charge.Handle(func(ctx hf.Context, order Order) (hf.Void, error) {
			return none, book(ctx, "charge", id(order))
		}),
		hf.NewHandler[Order, hf.Void]("mail", "notify").Handle(func(ctx hf.Context, order Order) (hf.Void, error) {
			return none, book(ctx, "notify", id(order))
		}, hf.On(confirmed)),
	}
}

func main() {
	releases := map[string][]hf.Definition{
		"original":      definitions(func(order original) string { return order.ID }),
		"added-field":   definitions(func(order withAddedField) string { return order.ID }),
		"removed-field": definitions(func(order withRemovedField) string { return order.ID }),
	}
	endpoint, err := hf.NewEndpoint(releases[os.Args[1]]...)
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	config := hf.ServeConfig{Addr: "127.0.0.1:0", OnListen: func(url string) { fmt.Println("ready", url) }}
	if err := hf.Serve(ctx, endpoint, config); err != nil {
		log.Fatal(err)
	}
}
