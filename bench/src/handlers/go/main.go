// The benchmark's handlers for Holdfast's Go SDK. Argument: the address to listen on.
package main

import (
	"context"
	"log"
	"os"

	hf "holdfast"
)

func empty(hf.Context, hf.Void) (string, error) { return "ok", nil }

func flow(ctx hf.Context, steps int) (int, error) {
	sum := 0
	for step := 1; step <= steps; step++ {
		n, err := hf.Run(ctx, "step", func(context.Context) (int, error) { return step, nil })
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

func main() {
	endpoint, err := hf.NewEndpoint(
		hf.NewHandler[hf.Void, string]("bench", "empty").Handle(empty),
		hf.NewWorkflow[int, int]("flow").Handle(flow),
	)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(hf.Serve(context.Background(), endpoint, hf.ServeConfig{Addr: os.Args[1]}))
}
