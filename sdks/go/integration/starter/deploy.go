package main

import (
	"context"
	"io"
	"time"

	hf "holdfast"
)

// Handlers, callers and tests share these references, so the compiler checks every input and output.
var (
	Deploy   = hf.NewWorkflow[Release, string]("deploy")
	Approval = hf.NewPromise[bool]("approval")

	// Without KeepFailed, the output of a failed build would be withdrawn from the stream.
	BuildLog = hf.NewStream[string]("build", hf.KeepFailed(true))

	ErrDenied  = hf.NewError("approval-denied")
	ErrExpired = hf.NewError("approval-expired")
)

// Release is the input of the workflow.
type Release struct {
	App      string `json:"app"`
	Revision string `json:"revision"`
}

// Platform is the system that builds and runs images. A step that is interrupted by a crash runs
// again, so each method must be safe to repeat.
type Platform interface {
	Build(ctx context.Context, image string, output io.Writer) error
	Delete(ctx context.Context, image string) error
	Start(ctx context.Context, image string) error
}

// App holds the dependencies of the handlers.
type App struct {
	Platform Platform
}

// Definitions lists the handlers. Add your own here.
func (a *App) Definitions() []hf.Definition {
	return []hf.Definition{Deploy.Handle(a.deploy, hf.Promises(Approval))}
}

func (a *App) deploy(ctx hf.Context, release Release) (string, error) {
	image := release.App + ":" + release.Revision
	buildLog := BuildLog.Sub(ctx.Invocation().Key)

	// Side effects belong in steps. A failed step is retried, and a completed step never runs again.
	// If the workflow fails or is cancelled later, Holdfast runs the undo function.
	err := hf.Do(ctx, "build", func(ctx context.Context) error {
		return a.Platform.Build(ctx, image, hf.StreamWriter(ctx, buildLog))
	}, hf.Undo(func(ctx context.Context, _ *hf.Void) error {
		return a.Platform.Delete(ctx, image)
	}))
	if err != nil {
		return "", err
	}

	if err := awaitApproval(ctx); err != nil {
		return "", err
	}

	// A cancellation neither interrupts this step nor deletes the image afterward. It is too late, and the
	// workflow succeeds. If the step fails with a terminal error, the build is undone.
	err = hf.PointOfNoReturn(ctx, func(ctx hf.Context) error {
		return hf.Do(ctx, "start", func(ctx context.Context) error {
			return a.Platform.Start(ctx, image)
		})
	})
	if err != nil {
		return "", err
	}
	return "released " + image, nil
}

// awaitApproval waits for up to a day. The program and the server can restart in the meantime.
func awaitApproval(ctx hf.Context) error {
	approval, timeout := Approval.Future(ctx), hf.After(ctx, 24*time.Hour)
	first, err := hf.Select(ctx, approval, timeout)
	if err != nil {
		return err
	}
	if first == timeout {
		return ErrExpired
	}
	approved, err := approval.Get(ctx)
	if err == nil && !approved {
		return ErrDenied
	}
	return err
}
