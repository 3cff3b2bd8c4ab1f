// Command parity is the Go half of the tests in tools/go/parity, which compare it with a TypeScript program that
// has the same handlers. Its arguments are the address to listen on and the URL of the test's external system.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"slices"

	hf "holdfast"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: parity ADDRESS EXTERNAL_URL")
	}
	externalURL = os.Args[2]
	endpoint, err := hf.NewEndpoint(slices.Concat(programDefinitions(), valueDefinitions())...)
	if err != nil {
		log.Fatal(err)
	}
	config := hf.ServeConfig{Addr: os.Args[1], OnListen: func(string) { fmt.Println("ready") }}
	if err := hf.Serve(context.Background(), endpoint, config); err != nil {
		log.Fatal(err)
	}
}
