package main

import (
	"context"
	"fmt"
	"regexp"

	hf "holdfast"
)

var (
	Deploy      = hf.NewWorkflow[Release, string]("deploy")
	UploadURL   = hf.NewWorkflowHandler[hf.Void, string]("deploy", "uploadUrl")
	Upload      = hf.NewPromise[string]("upload") // the SHA-256 of the uploaded file, in hex
	BuildLog    = hf.NewStream[string]("build", hf.KeepFailed(true))
	ErrNoUpload = hf.NewError("upload-expired")
	ErrInvalid  = hf.NewError("release-invalid").WithStatus(400)

	validImage = regexp.MustCompile(`^[a-z][a-z0-9-]{0,39}-[1-9][0-9]*$`)
)

// Release is one version of an app. Revision orders the releases of an app, like the build number of a pipeline.
type Release struct {
	App      string `json:"app"`
	Revision int64  `json:"revision"`
}

// Image is also the key of the workflow, so two workflows never build or undo the same image.
func (r Release) Image() string { return fmt.Sprintf("%s-%d", r.App, r.Revision) }

func (a *App) deploy(ctx hf.Context, release Release) (string, error) {
	image := release.Image()
	if release.Revision < 1 || !validImage.MatchString(image) || image != ctx.Invocation().Key {
		return "", fmt.Errorf("use a lowercase app name, a positive revision and the key APP-REVISION: %w", ErrInvalid)
	}
	if err := a.checkRevision(ctx, release); err != nil {
		return "", err
	}

	checksum, err := awaitUpload(ctx)
	if err != nil {
		return "", err
	}
	if err := a.build(ctx, image, checksum); err != nil {
		return "", err
	}
	if err := rollOut(ctx, image); err != nil {
		return "", err
	}
	if err := a.markReady(ctx, image); err != nil {
		return "", err
	}
	// After a successful switch, nothing is undone. After a rejected one, everything is undone.
	return image + " is live", hf.PointOfNoReturn(ctx, func(ctx hf.Context) error {
		_, err := Switch.Call(ctx, release.App, release)
		return err
	})
}

func (a *App) uploadURL(ctx hf.Context, _ hf.Void) (string, error) {
	image := ctx.Invocation().Key
	if !validImage.MatchString(image) {
		return "", fmt.Errorf("use the key APP-REVISION: %w", ErrInvalid)
	}
	return hf.Run(ctx, "sign", func(ctx context.Context) (string, error) {
		return a.Uploads.SignedURL(ctx, image)
	}, hf.Repeatable())
}

func awaitUpload(ctx hf.Context) (string, error) {
	upload, timeout := Upload.Future(ctx), hf.After(ctx, uploadTime)
	first, err := hf.Select(ctx, upload, timeout)
	if err != nil {
		return "", err
	}
	if first == timeout {
		return "", ErrNoUpload
	}
	return upload.Get(ctx)
}

func (a *App) build(ctx hf.Context, image, checksum string) error {
	return hf.Do(ctx, "build", func(ctx context.Context) error {
		// A workflow that is repeated after a restore must not replace an image that has been live.
		if was, err := wasLive(ctx, a.Pool, image); err != nil || was {
			return err
		}
		if err := clearUndoneMark(ctx, a.Pool, image); err != nil {
			return err
		}
		size, err := a.Uploads.Verify(ctx, image, checksum)
		if err != nil {
			return err
		}
		log := hf.StreamWriter(ctx, BuildLog.Sub(image))
		if _, err := fmt.Fprintf(log, "building %s from %d bytes\n", image, size); err != nil {
			return err
		}
		return a.Platform.PushImage(ctx, image)
	}, hf.Undo(func(ctx context.Context, _ *hf.Void) error {
		return a.undo(ctx, image, func() error { return a.Platform.DeleteImage(ctx, image) })
	}))
}
