// This program has a handler for each kind of error that the Go SDK composes from a payload.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync/atomic"
	"time"

	hf "holdfast"
)

// An order has two places that a decoding error quotes: the key of a map, and the text of a time.
type order struct {
	Due    time.Time      `json:"due"`
	Counts map[string]int `json:"counts"`
}

var attempts atomic.Int64

// varying returns another value in each attempt.
func varying(marker string) string { return fmt.Sprint(marker, attempts.Add(1)) }

var errRetry = errors.New("replay now")

func main() {
	var (
		echo        = hf.NewHandler[map[string]string, map[string]string]("go", "echo")
		echoAsOrder = hf.NewHandler[map[string]string, order]("go", "echo")
		strict      = hf.NewHandler[order, hf.Void]("go", "strict")
		mismatch    = hf.NewHandler[string, hf.Void]("go", "mismatch")
		result      = hf.NewHandler[string, hf.Void]("go", "result")
		input       = hf.NewHandler[string, hf.Void]("go", "input")
		mapKey      = hf.NewHandler[string, hf.Void]("go", "mapKey")
		awaited     = hf.NewHandler[string, hf.Void]("go", "awaited")
		batch       = hf.NewHandler[[]order, hf.Void]("go", "batch")
		placed      = hf.NewEvent[order]("placed", nil)
	)
	callStrict := func(ctx hf.Context, value any) (hf.Void, error) {
		return hf.NewHandler[any, hf.Void]("go", "strict").Call(ctx, value)
	}
	endpoint, err := hf.NewEndpoint(
		echo.Handle(func(_ hf.Context, value map[string]string) (map[string]string, error) { return value, nil }),
		strict.Handle(func(hf.Context, order) (hf.Void, error) { return hf.Void{}, nil }),
		batch.Handle(func(hf.Context, []order) (hf.Void, error) { return hf.Void{}, nil },
			hf.On(placed), hf.Batch(2, time.Second)),
		mismatch.Handle(func(ctx hf.Context, marker string) (hf.Void, error) {
			if _, err := echo.Call(ctx, map[string]string{"note": varying(marker)}); err != nil {
				return hf.Void{}, err
			}
			return hf.Void{}, errRetry
		}),
		result.Handle(func(ctx hf.Context, marker string) (hf.Void, error) {
			_, err := echoAsOrder.Call(ctx, map[string]string{"due": marker})
			return hf.Void{}, err
		}),
		input.Handle(func(ctx hf.Context, marker string) (hf.Void, error) {
			return callStrict(ctx, map[string]string{"due": marker})
		}),
		mapKey.Handle(func(ctx hf.Context, marker string) (hf.Void, error) {
			return callStrict(ctx, map[string]any{"counts": map[string]string{marker: "many"}})
		}),
		hf.NewHandler[string, hf.Void]("go", "panic").Handle(func(_ hf.Context, marker string) (hf.Void, error) {
			panic(map[string]string{"card": marker})
		}),
		hf.NewHandler[string, hf.Void]("go", "stepPanic").Handle(func(ctx hf.Context, marker string) (hf.Void, error) {
			return hf.Void{}, hf.Do(ctx, "load", func(context.Context) error { panic([]string{marker}) })
		}),
		awaited.Handle(func(ctx hf.Context, marker string) (hf.Void, error) {
			id, future := hf.NewAwakeable[order](ctx)
			if err := hf.ResolveAwakeable(ctx, id, map[string]string{"due": marker}); err != nil {
				return hf.Void{}, err
			}
			_, err := future.Get(ctx)
			return hf.Void{}, err
		}),
	)
	if err != nil {
		log.Fatal(err)
	}
	config := hf.ServeConfig{Addr: "127.0.0.1:0", OnListen: func(url string) { fmt.Println("ready", url) }}
	log.Fatal(hf.Serve(context.Background(), endpoint, config))
}
