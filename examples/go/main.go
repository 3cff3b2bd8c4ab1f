// A deployment workflow that waits for approval and undoes its steps if it fails.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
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
	claim := Claim{r, restate.Key(ctx)}
	err := deploy(ctx, claim)
	// Do not use defer for this: deferred functions also run when the handler is suspended.
	restate.ObjectSend(ctx, "Domain", r.App, "Unclaim").Send(claim)
	if err != nil {
		return "", err
	}
	return r.App + "@" + r.Rev + " goes live", nil
}

func deploy(ctx restate.WorkflowContext, claim Claim) error {
	r := claim.Release
	before, err := restate.Object[Revision](ctx, "Domain", r.App, "Claim").Request(claim)
	if err != nil {
		return err
	}
	var undo []string
	fail := func(err error) error {
		for _, action := range slices.Backward(undo) {
			// Stop at a failure, so that the database is not rolled back under a running app.
			if failed := steps(ctx, uninterruptible, r, action); failed != nil {
				return restate.TerminalErrorf("%v; the undo is incomplete: %v", err, failed)
			}
		}
		return err
	}
	if err := steps(ctx, interruptible, r, "build"); err != nil {
		return err
	}
	if !before.Migrated { // Never undo the work of an earlier deployment.
		undo = append(undo, "roll back database") // Register the undo first, because the step can be interrupted.
	}
	if err := steps(ctx, interruptible, r, "migrate"); err != nil {
		return fail(err)
	}
	if err := waitForApproval(ctx); err != nil {
		return fail(err)
	}
	if !before.Running {
		undo = append(undo, "stop")
	}
	if err := steps(ctx, interruptible, r, "start fra", "start iad"); err != nil {
		return fail(err)
	}
	// Even a failed or cancelled switch may have moved traffic, so nothing is undone after this point.
	if _, err := restate.Object[restate.Void](ctx, "Domain", r.App, "Switch").Request(r); err != nil {
		return restate.TerminalErrorf("%v; check which revision is live", err)
	}
	return nil
}

var approvalTimeout = 24 * time.Hour

func waitForApproval(ctx restate.WorkflowContext) error {
	// Read bytes, because the SDK panics on a value that it cannot decode, and a promise cannot be corrected.
	approval := restate.Promise[[]byte](ctx, "approval", restate.WithBinary)
	first, err := restate.WaitFirst(ctx, approval, restate.After(ctx, approvalTimeout))
	if err != nil {
		return err
	}
	if first != approval {
		return restate.TerminalErrorf("not approved in time")
	}
	value, err := approval.Result()
	if err != nil || strings.TrimSpace(string(value)) == "true" {
		return err
	}
	return restate.TerminalErrorf("not approved: expected true, got %.100q", value)
}

// Domain is a virtual object. It has state and handles one call at a time for each key.
type Domain struct{}

// Claim reserves a revision for one workflow, which protects it from cleanup and from other deployments.
type Claim struct {
	Release
	Owner string
}

// Revision is the state that Domain stores for each revision.
type Revision struct {
	Owner             string // The key of the workflow that is deploying the revision.
	Migrated, Running bool   // The effects of earlier deployments.
	Cleanup           string // The token of the valid Removal. It is empty while the revision may be live.
}

// Removal is a delayed request to destroy a revision.
type Removal struct {
	Release
	Token string
}

func (Domain) Claim(ctx restate.ObjectContext, c Claim) (Revision, error) {
	rev, err := update(ctx, c.Release, func(rev *Revision) { rev.Owner = cmp.Or(rev.Owner, c.Owner) })
	if err == nil && rev.Owner != c.Owner {
		err = restate.TerminalErrorf("Deploy/%s is already deploying this revision", rev.Owner)
	}
	return rev, err
}

func (Domain) Unclaim(ctx restate.ObjectContext, c Claim) error {
	_, err := update(ctx, c.Release, func(rev *Revision) {
		if rev.Owner == c.Owner {
			rev.Owner = ""
		}
	})
	return err
}

func (Domain) Switch(ctx restate.ObjectContext, r Release) error {
	old, err := restate.Get[*Release](ctx, "live")
	if err != nil {
		return err
	}
	if _, err := update(ctx, r, func(rev *Revision) {
		rev.Migrated, rev.Running, rev.Cleanup = true, true, ""
	}); err != nil {
		return err
	}
	if err := steps(ctx, uninterruptible, r, "switch"); err != nil {
		return err
	}
	restate.Set(ctx, "live", r)
	if old == nil || *old == r {
		return nil
	}
	return scheduleCleanup(ctx, *old)
}

// Destroy ignores the request if the revision has gone live since. No claim or switch can run concurrently.
func (Domain) Destroy(ctx restate.ObjectContext, removal Removal) error {
	r := removal.Release
	rev, err := restate.Get[Revision](ctx, "revision/"+r.Rev)
	if err != nil || rev.Cleanup == "" || rev.Cleanup != removal.Token {
		return err
	}
	if rev.Owner != "" {
		return scheduleCleanup(ctx, r)
	}
	if err := steps(ctx, uninterruptible, r, "destroy"); err != nil {
		return err
	}
	restate.Set(ctx, "revision/"+r.Rev, Revision{Migrated: true})
	return nil
}

func scheduleCleanup(ctx restate.ObjectContext, r Release) error {
	token := restate.UUID(ctx).String()
	restate.ServiceSend(ctx, "Cleanup", "Remove").Send(Removal{r, token}, restate.WithDelay(72*time.Hour))
	_, err := update(ctx, r, func(rev *Revision) { rev.Cleanup = token })
	return err
}

func update(ctx restate.ObjectContext, r Release, change func(*Revision)) (Revision, error) {
	rev, err := restate.Get[Revision](ctx, "revision/"+r.Rev)
	if err == nil {
		change(&rev)
		restate.Set(ctx, "revision/"+r.Rev, rev)
	}
	return rev, err
}

// Cleanup is a service. It has no state, and its calls run concurrently.
type Cleanup struct{}

func (Cleanup) Remove(ctx restate.Context, r Removal) error {
	_, err := restate.Object[restate.Void](ctx, "Domain", r.App, "Destroy").Request(r)
	return err
}

const interruptible, uninterruptible = true, false

// steps runs actions concurrently and records their results. Each action has up to five attempts.
// It returns only after all of them have ended, even after a cancellation, so that an undo does not overtake its action.
func steps(ctx restate.Context, canInterrupt bool, r Release, actions ...string) (failure error) {
	interrupted, interrupt := context.WithCancel(context.Background())
	defer interrupt()
	var pending []restate.Future
	for _, action := range actions {
		key := restate.UUID(ctx).String() // The key is the same in every attempt.
		pending = append(pending, restate.RunAsync(ctx, func(run restate.RunContext) (string, error) {
			ctx, cancel := context.WithCancel(run)
			defer cancel()
			context.AfterFunc(interrupted, cancel)
			result, err := cloud(ctx, action, r, key)
			if err != nil && interrupted.Err() != nil {
				return "", restate.TerminalErrorf("%s was interrupted", action)
			} else if err != nil {
				return "", fmt.Errorf("%s: %w", action, err)
			}
			return result, nil
		}, restate.WithName(action), restate.WithMaxRetryAttempts(5)))
	}
	for len(pending) > 0 {
		ended, err := restate.WaitFirst(ctx, pending...)
		if err == nil {
			pending = slices.DeleteFunc(pending, func(f restate.Future) bool { return f == ended })
			_, err = ended.(restate.RunAsyncFuture[string]).Result()
		} else if !canInterrupt {
			continue
		}
		if err != nil && failure == nil {
			failure = err
			interrupt()
		}
	}
	return failure
}

// cloud is a placeholder for your build system, database and cluster.
var cloud = func(ctx context.Context, action string, r Release, idempotencyKey string) (string, error) {
	log.Printf("%s %s@%s", action, r.App, r.Rev)
	return "done", ctx.Err()
}

func endpoint() *server.Restate {
	private := restate.WithIngressPrivate(true) // Otherwise, a caller could bypass the approval.
	endpoint := server.NewRestate().
		Bind(restate.Reflect(Deploy{})).
		Bind(restate.Reflect(Domain{}, private)).
		Bind(restate.Reflect(Cleanup{}, private))
	if key := os.Getenv("IDENTITY_KEY"); key != "" {
		endpoint.WithIdentityV1(key)
	}
	return endpoint
}

func main() {
	log.Fatal(endpoint().Start(context.Background(), cmp.Or(os.Getenv("ADDRESS"), "localhost:9080")))
}
