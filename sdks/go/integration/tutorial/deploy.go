package main

import (
	"context"
	"time"

	hf "holdfast"
)

var (
	Deploy      = hf.NewWorkflow[Release, string]("deploy")
	Upload      = hf.NewPromise[string]("upload")
	BuildLog    = hf.NewStream[string]("build", hf.KeepFailed(true))
	ErrNoUpload = hf.NewError("upload-expired")
)

type Release struct {
	App string `json:"app"`
}

func (a *App) deploy(ctx hf.Context, release Release) (string, error) {
	upload, timeout := Upload.Future(ctx), hf.After(ctx, time.Hour)
	first, err := hf.Select(ctx, upload, timeout)
	if err != nil {
		return "", err
	}
	if first == timeout {
		return "", ErrNoUpload
	}
	source, err := upload.Get(ctx)
	if err != nil {
		return "", err
	}

	image := ctx.Invocation().Key
	err = hf.Do(ctx, "build", func(ctx context.Context) error {
		return a.Platform.Build(ctx, source, image, hf.StreamWriter(ctx, BuildLog.Sub(image)))
	}, hf.Undo(func(ctx context.Context, _ *hf.Void) error {
		return a.Platform.Delete(ctx, image)
	}))
	if err != nil {
		return "", err
	}

	if err := rollOut(ctx, image); err != nil {
		return "", err
	}
	return image + " is live", hf.PointOfNoReturn(ctx, func(ctx hf.Context) error {
		_, err := Switch.Call(ctx, release.App, image)
		return err
	})
}
