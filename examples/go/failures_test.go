package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	restate "github.com/restatedev/sdk-go"
	"github.com/restatedev/sdk-go/ingress"
)

// fixture runs the example against a provider that honors idempotency keys.
type fixture struct {
	*testing.T
	client   *ingress.Client
	holdfast func(args ...string) string
	effects  sync.Map // From idempotency key to "ACTION@REV".
	hooks    sync.Map // From "ACTION@REV" to a func(context.Context) error that runs once, before the effect.
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{T: t}
	cloud = func(ctx context.Context, action string, r Release, key string) (string, error) {
		if hook, ok := f.hooks.LoadAndDelete(action + "@" + r.Rev); ok {
			if err := hook.(func(context.Context) error)(ctx); err != nil {
				return "", err
			}
		}
		f.effects.Store(key, action+"@"+r.Rev)
		return "done", nil
	}
	f.client, f.holdfast = startHoldfast(t)
	return f
}

func (f *fixture) count(effect string) (count int) {
	for _, each := range f.effects.Range {
		if each == effect {
			count++
		}
	}
	return count
}

func (f *fixture) expect(effect string, expected int) {
	f.Helper()
	if count := f.count(effect); count != expected {
		f.Fatalf("%s happened %d times, expected %d", effect, count, expected)
	}
}

func (f *fixture) contains(text, expected string) {
	f.Helper()
	if !strings.Contains(text, expected) {
		f.Fatalf("%q does not contain %q", text, expected)
	}
}

func (f *fixture) start(key, rev string) {
	run := ingress.Workflow[Release, string](f.client, "Deploy", key, "Run")
	if _, err := run.Send(f.Context(), Release{"shop", rev}); err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) outcome(key string) string {
	return fmt.Sprint(ingress.WorkflowHandle[string](f.client, "Deploy", key).Attach(f.Context()))
}

func (f *fixture) deploy(key, rev, approval string) string {
	f.start(key, rev)
	f.holdfast("promises", "resolve", "Deploy/"+key, "approval", approval)
	return f.outcome(key)
}

func (f *fixture) runCleanups() {
	f.holdfast("invocations", "reschedule", "Cleanup", "--delay", "0s", "--yes")
	until(func() bool {
		return f.holdfast("sql", "--json", `SELECT id FROM sys_invocation
			WHERE target_service_name != 'Deploy' AND status NOT IN ('scheduled', 'completed')`) == ""
	})
}

func until(condition func() bool) {
	for !condition() {
		time.Sleep(10 * time.Millisecond)
	}
}

func outage(context.Context) error { return restate.TerminalErrorf("no capacity") }

func TestRedeploymentKeepsARevision(t *testing.T) {
	f := newFixture(t)
	f.deploy("a", "1", "true")
	f.deploy("b", "2", "true")
	f.start("c", "1")
	until(func() bool { return f.count("migrate@1") == 2 })
	f.runCleanups()
	f.start("concurrent", "1")
	f.contains(f.outcome("concurrent"), "already deploying")
	f.contains(f.deploy("c", "1", "true"), "goes live")
	f.runCleanups()
	until(func() bool { return f.count("destroy@2") == 1 })
	f.hooks.Store("start iad@1", outage)
	f.contains(f.deploy("d", "1", "true"), "no capacity")
	for _, effect := range []string{"destroy@1", "stop@1", "roll back database@1"} {
		f.expect(effect, 0)
	}
}

func TestOnlyTrueApproves(t *testing.T) {
	f := newFixture(t)
	for index, value := range []string{"false", `{"approved":true}`, `"true"`, "null", "", "1234567890123456789"} {
		key := fmt.Sprint(index)
		f.contains(f.deploy(key, key, value), "not approved")
		f.expect("roll back database@"+key, 1)
	}
	f.contains(f.outcome("5"), "1234567890123456789")
	f.contains(f.holdfast("invocations", "restart", "Deploy/0", "--from", "failed", "--yes"), "fails again")
	f.contains(f.holdfast("invocations", "restart", "Deploy/1", "--yes"), "fails again")
	f.contains(f.outcome("1"), "not approved")
}

func TestRestartAfterAnExpiredApproval(t *testing.T) {
	defer func(timeout time.Duration) { approvalTimeout = timeout }(approvalTimeout)
	approvalTimeout = time.Second
	f := newFixture(t)
	f.start("a", "1")
	f.contains(f.outcome("a"), "not approved in time")
	f.contains(f.holdfast("invocations", "restart", "Deploy/a", "--from", "failed", "--yes"), "fails again")
	f.contains(f.outcome("a"), "not approved in time")
	approvalTimeout = time.Hour
	f.holdfast("invocations", "restart", "Deploy/a", "--yes")
	f.contains(f.deploy("a", "1", "true"), "goes live")
}

func TestFailedSteps(t *testing.T) {
	f := newFixture(t)
	f.hooks.Store("start iad@1", outage)
	f.hooks.Store("start fra@1", func(ctx context.Context) error { <-ctx.Done(); return nil })
	f.hooks.Store("stop@1", func(context.Context) error {
		if f.count("start fra@1") == 0 {
			t.Error("the undo overtook its step")
		}
		f.holdfast("invocations", "cancel", "Deploy/a", "--yes")
		return nil
	})
	f.contains(f.deploy("a", "1", "true"), "no capacity")
	f.expect("stop@1", 1)
	f.expect("roll back database@1", 1)

	f.hooks.Store("start iad@2", outage)
	f.contains(f.deploy("b", "2", "true"), "no capacity")
	f.holdfast("invocations", "restart", "Deploy/b", "--yes")
	f.contains(f.outcome("b"), "goes live")
	f.expect("migrate@2", 2)

	f.hooks.Store("start iad@3", outage)
	f.hooks.Store("stop@3", outage)
	f.contains(f.deploy("c", "3", "true"), "the undo is incomplete")
	f.expect("roll back database@3", 0)

	f.hooks.Store("switch@4", outage)
	f.contains(f.deploy("d", "4", "true"), "check which revision is live")
	f.expect("stop@4", 0)

	f.hooks.Store("switch@5", func(context.Context) error {
		f.holdfast("invocations", "cancel", "Deploy/e", "--yes")
		return nil
	})
	f.deploy("e", "5", "true")
	f.contains(f.deploy("f", "6", "true"), "goes live")
	f.expect("switch@5", 1)
	f.expect("stop@5", 0)
}
