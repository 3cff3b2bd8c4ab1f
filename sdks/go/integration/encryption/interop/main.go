// Command interop is the Go half of tools/go/parity/encryption.long.test.ts. It serves handlers, or is the client of the
// workflow ts-order. The variable KEYS holds the keyring.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	hf "holdfast"
	"holdfast/ingress"
)

func main() {
	keys, err := hf.ParseKeyring(os.Getenv("KEYS"))
	switch args := os.Args[1:]; {
	case err != nil:
	case len(args) == 2 && args[0] == "serve":
		err = serve(keys, args[1])
	case len(args) == 4:
		err = runClient(keys, args[0], args[1], args[2], args[3])
	default:
		err = errors.New("usage: interop serve ADDRESS, or interop submit|approve|result|log INGRESS_URL KEY CARD")
	}
	if err != nil {
		log.Fatal(err)
	}
}

func serve(keys *hf.Keyring, address string) error {
	endpoint, err := hf.NewEndpoint(append(definitions(), hf.Encrypt(keys))...)
	if err != nil {
		return err
	}
	return hf.Serve(context.Background(), endpoint, hf.ServeConfig{Addr: address, OnListen: func(string) { fmt.Println("ready") }})
}

func runClient(keys *hf.Keyring, action, url, key, card string) error {
	client, err := ingress.New(url, ingress.Encrypt(keys))
	if err != nil {
		return err
	}
	ctx, client, peer := context.Background(), client.WithScope("eu"), hf.NewWorkflow[string, string]("ts-order")
	switch action {
	case "submit":
		invocation, err := ingress.Workflow(client, peer, key).Submit(ctx, card)
		if err == nil {
			fmt.Print(invocation.ID)
		}
		return err
	case "approve":
		_, err := ingress.Event(client, approved).Emit(ctx, card+" approved", ingress.EventKey(key))
		return errors.Join(err, ingress.Promise(client, peer, key, approval).Resolve(ctx, card+" promise"))
	case "result":
		result, err := ingress.Workflow(client, peer, key).Attach(ctx)
		fmt.Print(result)
		return err
	}
	for event, err := range ingress.Stream(client, orderLog.Sub(key)).Read(ctx, ingress.ReadOptions{}) {
		if err != nil || event.Value == "waiting" {
			return err
		}
		if event.Type == ingress.StreamItem {
			fmt.Println(event.Value)
		}
	}
	return nil
}
