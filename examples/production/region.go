package main

import (
	"context"
	"time"

	hf "holdfast"
)

var (
	Start   = hf.NewHandler[Instance, hf.Void]("region", "start")
	Stop    = hf.NewHandler[Instance, hf.Void]("region", "stop")
	regions = []string{"eu", "us", "ap"}
)

type Instance struct {
	Region string `json:"region"`
	Image  string `json:"image"`
}

func rollOut(ctx hf.Context, image string) error {
	var calls []*hf.Future[hf.Void]
	for _, region := range regions {
		instance := Instance{Region: region, Image: image}
		calls = append(calls, Start.Future(ctx, instance, hf.UndoCall(func(hf.Void) hf.CompensatingCall {
			return Stop.Compensation(instance)
		})))
	}
	return hf.All(ctx, calls...)
}

// The names of the steps contain the region, so that an incident names it too.
func (a *App) start(ctx hf.Context, instance Instance) (hf.Void, error) {
	err := hf.Do(ctx, "start in "+instance.Region, func(ctx context.Context) error {
		return a.Platform.Start(ctx, instance)
	}, hf.Undo(func(ctx context.Context, _ *hf.Void) error {
		return a.undoStart(ctx, instance)
	}))
	if err != nil {
		return hf.Void{}, err
	}
	return hf.Void{}, hf.Do(ctx, "check health in "+instance.Region, func(ctx context.Context) error {
		return a.Platform.CheckHealth(ctx, instance)
	}, hf.Repeatable(), hf.RetryPolicy{MaxAttempts: 60, MaxInterval: 10 * time.Second})
}

func (a *App) stop(ctx hf.Context, instance Instance) (hf.Void, error) {
	return hf.Void{}, hf.Do(ctx, "stop in "+instance.Region, func(ctx context.Context) error {
		return a.undoStart(ctx, instance)
	})
}

func (a *App) undoStart(ctx context.Context, instance Instance) error {
	return a.undo(ctx, instance.Image, func() error { return a.Platform.Stop(ctx, instance) })
}
