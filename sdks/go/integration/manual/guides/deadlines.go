package guides

import (
	"cmp"
	"context"
	"time"

	hf "holdfast"
)

type Release struct{ ID string }

var Build = hf.NewHandler[Release, string]("builds", "run")

var (
	Deploy     = hf.NewObjectHandler[Release, hf.Void]("apps", "deploy")
	MarkFailed = hf.NewObjectHandler[hf.FailedInvocation[Release], hf.Void]("apps", "markFailed")
)

var apps = []hf.Definition{
	Deploy.Handle(func(ctx hf.Context, release Release) (hf.Void, error) {
		image, err := Build.Call(ctx, release, hf.Timeout(10*time.Minute))
		if err != nil {
			return hf.Void{}, err
		}
		return hf.Void{}, hf.Do(ctx, "switch", func(ctx context.Context) error { return switchTraffic(ctx, image) })
	}, hf.Timeout(time.Hour), hf.OnFailure(MarkFailed)),
	MarkFailed.Handle(func(ctx hf.Context, failed hf.FailedInvocation[Release]) (hf.Void, error) {
		status := cmp.Or(string(failed.Failure.CancelReason), failed.Failure.Message)
		return hf.Void{}, hf.Do(ctx, "mark failed", func(ctx context.Context) error {
			return setStatus(ctx, failed.Input.ID, status)
		})
	}, hf.Private()),
}
