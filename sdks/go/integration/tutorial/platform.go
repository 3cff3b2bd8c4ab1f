package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"time"
)

// Each method must be safe to repeat. Delete must accept a missing image, and reject one that has traffic.
type Platform interface {
	Build(ctx context.Context, source, image string, output io.Writer) error
	Route(ctx context.Context, app, image string) error
	Delete(ctx context.Context, image string) error
}

// demoPlatform only prints what it is asked to do.
type demoPlatform struct{ pause time.Duration }

func (p demoPlatform) Build(ctx context.Context, source, image string, output io.Writer) error {
	for layer := 1; layer <= 10; layer++ {
		if _, err := fmt.Fprintf(output, "%s: layer %d\n", source, layer); err != nil {
			return err
		}
		time.Sleep(p.pause)
	}
	slog.InfoContext(ctx, "built", "image", image)
	return nil
}

func (demoPlatform) Route(ctx context.Context, app, image string) error {
	slog.InfoContext(ctx, "routed", "image", image, "app", app)
	return nil
}

func (demoPlatform) Delete(ctx context.Context, image string) error {
	slog.InfoContext(ctx, "deleted", "image", image)
	return nil
}
