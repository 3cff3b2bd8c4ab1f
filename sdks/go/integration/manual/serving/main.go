// This program is the entry point that docs/operations/deploying-handlers.md shows.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	hf "holdfast"
)

var Confirm = hf.NewHandler[string, hf.Void]("orders", "confirm")

func confirm(ctx hf.Context, id string) (hf.Void, error) {
	return hf.Void{}, hf.Do(ctx, "send email", func(context.Context) error {
		_, err := fmt.Printf("Order %s is confirmed\n", id)
		return err
	})
}

func main() {
	endpoint, err := hf.NewEndpoint(Confirm.Handle(confirm))
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	config := hf.ServeConfig{Addr: "127.0.0.1:" + cmp.Or(os.Getenv("PORT"), "9080")}
	config.OnListen = func(url string) { fmt.Println(url) }
	if err := hf.Serve(ctx, endpoint, config); err != nil {
		log.Fatal(err)
	}
}
