package main

import (
	"cmp"
	"context"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"

	hf "holdfast"
)

func serveEndpoint(endpoint *hf.Endpoint) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	host, port := os.Getenv("LISTEN_HOST"), cmp.Or(os.Getenv("PORT"), "9080")
	config := hf.ServeConfig{Addr: net.JoinHostPort(cmp.Or(host, "127.0.0.1"), port)}
	if host != "" { // Serve fails if the key is missing.
		config.IdentityKeys = strings.Split(os.Getenv("IDENTITY_KEY"), ",")
	}
	return hf.Serve(ctx, endpoint, config)
}
