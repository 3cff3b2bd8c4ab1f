// This program serves a deployment workflow to a Holdfast server.
package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"syscall"

	hf "holdfast"
)

func main() {
	// The wrapper adds the invocation to each log line, and drops the lines that a replay would repeat.
	slog.SetDefault(slog.New(hf.NewLogHandler(slog.NewTextHandler(os.Stdout, nil))))
	if err := serve(); err != nil {
		slog.Error("cannot serve the handlers", "error", err)
		os.Exit(1)
	}
}

func serve() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	app := &App{Platform: logPlatform{}}
	endpoint, err := hf.NewEndpoint(app.Definitions()...)
	if err != nil {
		return err
	}
	// "holdfast dev" sets PORT. Before you listen on a public address, set IdentityKeys.
	addr := net.JoinHostPort("127.0.0.1", cmp.Or(os.Getenv("PORT"), "9080"))
	return hf.Serve(ctx, endpoint, hf.ServeConfig{Addr: addr})
}

// logPlatform only logs what it is asked to do. Replace it with calls to your own systems.
type logPlatform struct{}

// To run a command here, create it with Command from holdfast/hfexec, and set its Stdout to output.
// With exec.CommandContext, a child process can outlive a cancellation and block the undo.
func (logPlatform) Build(ctx context.Context, image string, output io.Writer) error {
	slog.InfoContext(ctx, "building", "image", image)
	_, err := fmt.Fprintln(output, "built", image)
	return err
}

func (logPlatform) Delete(ctx context.Context, image string) error {
	slog.InfoContext(ctx, "deleting", "image", image)
	return nil
}

func (logPlatform) Start(ctx context.Context, image string) error {
	slog.InfoContext(ctx, "starting", "image", image)
	return nil
}
