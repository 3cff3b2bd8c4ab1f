package guides

import (
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
)

func TestDeadlinesAndFailureHandler(t *testing.T) {
	takeEffects()
	server := hftest.Start(t, append(apps, Build.Handle(func(ctx hf.Context, release Release) (string, error) {
		switch release.ID {
		case "slow":
			return "", hf.Sleep(ctx, day)
		case "broken":
			return "", &hf.Error{Message: "the build failed"}
		}
		return release.ID, nil
	}))...)
	hftest.Send(server, Deploy, "shop", Release{"v1"})
	wantEffects(t, server, 0, "switch to v1")
	hftest.Send(server, Deploy, "shop", Release{"broken"})
	wantEffects(t, server, 0, "broken: the build failed")

	hftest.Send(server, Deploy, "shop", Release{"slow"})
	wantEffects(t, server, 10*time.Minute-time.Second, "")
	wantEffects(t, server, time.Second, "slow: callee-timeout")

	hftest.Send(server, Deploy, "shop", Release{"unroutable"})
	wantEffects(t, server, time.Hour-time.Second, "")
	wantEffects(t, server, time.Second, "unroutable: timeout")
}
