// A deployment workflow that waits for approval and undoes its steps if it fails.
package main

import (
	"cmp"
	"context"
	"errors"
	"log"
	"os"
	"slices"
	"time"

	restate "github.com/restatedev/sdk-go"
	"github.com/restatedev/sdk-go/server"
)

type Release struct{ App, Rev string }

// Deploy is a workflow. Its Run handler executes once for each key.
type Deploy struct{}

func (Deploy) Run(ctx restate.WorkflowContext, r Release) (string, error) {
	if r.App == "" || r.Rev == "" {
		return "", restate.ToTerminalError(errors.New("app and rev are required"), restate.WithErrorCode(400))
	}
	var undo []string
	fail := func(err error) (string, error) {
		for _, action := range slices.Backward(undo) {
			if _, failed := step(ctx, action, r).Result(); failed != nil {
				ctx.Log().Error("undo failed", "action", action, "error", failed)
			}
		}
		return "", err
	}
	if _, err := step(ctx, "build", r).Result(); err != nil {
		return fail(err)
	}
	undo = append(undo, "roll back database") // Register the undo first, because the step can be interrupted.
	if _, err := step(ctx, "migrate", r).Result(); err != nil {
		return fail(err)
	}
	if err := waitForApproval(ctx); err != nil {
		return fail(err)
	}
	undo = append(undo, "stop")
	for started, err := range restate.Wait(ctx, step(ctx, "start fra", r), step(ctx, "start iad", r)) {
		if err == nil {
			_, err = started.(restate.RunAsyncFuture[string]).Result()
		}
		if err != nil {
			return fail(err)
		}
	}
	// A send is not cancelled with its sender, so nothing is undone after this point.
	restate.ObjectSend(ctx, "Domain", r.App, "Switch").Send(r)
	return r.App + "@" + r.Rev + " goes live", nil
}

func waitForApproval(ctx restate.WorkflowContext) error {
	approval := restate.Promise[bool](ctx, "approval")
	first, err := restate.WaitFirst(ctx, approval, restate.After(ctx, 24*time.Hour))
	if err != nil {
		return err
	}
	if first == approval {
		if ok, err := approval.Result(); ok || err != nil {
			return err
		}
	}
	return restate.TerminalErrorf("not approved")
}

// Domain is a virtual object. It has state and handles one call at a time for each key.
type Domain struct{}

func (Domain) Switch(ctx restate.ObjectContext, r Release) error {
	old, err := restate.Get[*Release](ctx, "live")
	if err != nil {
		return err
	}
	if _, err := step(ctx, "switch", r).Result(); err != nil {
		return err
	}
	restate.Set(ctx, "live", r)
	if old != nil && *old != r {
		restate.ServiceSend(ctx, "Cleanup", "Remove").Send(old, restate.WithDelay(72*time.Hour))
	}
	return nil
}

// Cleanup is a service. It has no state, and its calls run concurrently.
type Cleanup struct{}

func (Cleanup) Remove(ctx restate.Context, r Release) error {
	_, err := step(ctx, "destroy", r).Result()
	return err
}

// step starts an action and records its result. A failed action is retried, for up to five attempts in total.
func step(ctx restate.Context, action string, r Release) restate.RunAsyncFuture[string] {
	key := restate.UUID(ctx).String() // The key is the same in every attempt.
	return restate.RunAsync(ctx, func(ctx restate.RunContext) (string, error) {
		return cloud(ctx, action, r, key)
	}, restate.WithName(action), restate.WithMaxRetryAttempts(5))
}

// cloud is a placeholder for your build system, database and cluster.
var cloud = func(ctx context.Context, action string, r Release, idempotencyKey string) (string, error) {
	log.Printf("%s %s@%s", action, r.App, r.Rev)
	return "done", ctx.Err()
}

func endpoint() *server.Restate {
	endpoint := server.NewRestate().
		Bind(restate.Reflect(Deploy{}, restate.WithInactivityTimeout(time.Hour))).
		Bind(restate.Reflect(Domain{})).
		Bind(restate.Reflect(Cleanup{}))
	if key := os.Getenv("IDENTITY_KEY"); key != "" {
		endpoint.WithIdentityV1(key)
	}
	return endpoint
}

func main() {
	log.Fatal(endpoint().Start(context.Background(), cmp.Or(os.Getenv("ADDRESS"), "localhost:9080")))
}
