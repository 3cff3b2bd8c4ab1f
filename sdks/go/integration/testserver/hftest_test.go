// Package testserver tests the package hftest with a real server.
package testserver

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

var (
	deploy     = hf.NewWorkflow[string, string]("deploy")
	approval   = hf.NewPromise[bool]("approval")
	errExpired = hf.NewError("approval-expired")
	task       = hf.NewHandler[hf.Void, string]("app", "task")
)

func deployWhenApproved(version string) hf.Definition {
	return deploy.Handle(func(ctx hf.Context, app string) (string, error) {
		// The step is still running when the test advances the clock.
		err := hf.Do(ctx, "build", func(context.Context) error { time.Sleep(50 * time.Millisecond); return nil })
		if err != nil {
			return "", err
		}
		approved, timeout := approval.Future(ctx), hf.After(ctx, 24*time.Hour)
		switch first, err := hf.Select(ctx, approved, timeout); {
		case err != nil:
			return "", err
		case first == timeout:
			return "", errExpired
		}
		return app + " " + version, nil
	})
}

func TestExpiry(t *testing.T) {
	t.Parallel()
	server := hftest.Start(t, deployWhenApproved("v1"))
	for i := range 5 {
		run := hftest.Send(server, deploy, fmt.Sprint("shop-", i), "shop")
		server.Advance(24*time.Hour - time.Millisecond)
		if _, err := run.Output(t.Context()); ingress.ErrorCode(err) != ingress.CodeOutputNotReady {
			t.Fatalf("before the timeout: %v", err)
		}
		server.Advance(time.Millisecond)
		if _, err := run.Output(t.Context()); !errors.Is(err, errExpired) {
			t.Fatalf("at the timeout: %v", err)
		}
	}
}

func TestRunKeepsItsResultBeyondRetention(t *testing.T) {
	t.Parallel()
	server := hftest.Start(t, deployWhenApproved("v1"))
	start, run := server.Now(), hftest.Send(server, deploy, "shop", "shop")
	const duration = 100 * 24 * time.Hour
	server.Advance(duration)
	if got := server.Now().Sub(start); got != duration {
		t.Errorf("the clock advanced by %v", got)
	}
	if _, err := ingress.Attach[string](server.Client, run.ID).Output(t.Context()); ingress.ErrorCode(err) != "invocation-not-found" {
		t.Fatalf("the server still has the result: %v", err)
	}
	if _, err := run.Result(t.Context()); !errors.Is(err, errExpired) {
		t.Fatal(err)
	}
}

func TestHandlersFollowTheClock(t *testing.T) {
	t.Parallel()
	start := time.Date(2001, 2, 3, 4, 0, 0, 0, time.UTC)
	var mu sync.Mutex
	var seen []string
	record := func(ctx hf.Context, name string) error {
		now, err := hf.Now(ctx)
		if err != nil {
			return err
		}
		return hf.Do(ctx, "record", func(context.Context) error {
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, fmt.Sprint(name, " ", now.Sub(start)))
			return nil
		})
	}
	var executions atomic.Int64
	flaky := func(context.Context) error {
		if executions.Add(1) <= 2 {
			return errors.New("not yet")
		}
		return nil
	}
	sleeps := hf.NewObjectHandler[time.Time, hf.Void]("alarm", "sleep")
	hourly := hf.NewHandler[hf.Void, hf.Void]("app", "hourly")
	server := hftest.Config{StartTime: start}.Start(t,
		task.Handle(func(ctx hf.Context, _ hf.Void) (string, error) {
			policy := hf.RetryPolicy{MaxAttempts: 3, InitialInterval: 50 * time.Millisecond, Factor: 1}
			if err := hf.Do(ctx, "flaky", flaky, policy); err != nil {
				return "", err
			}
			return "", record(ctx, "retried")
		}),
		sleeps.Handle(func(ctx hf.Context, until time.Time) (hf.Void, error) {
			if err := hf.SleepUntil(ctx, until); err != nil {
				return hf.Void{}, err
			}
			return hf.Void{}, record(ctx, "slept")
		}),
		hourly.Handle(func(ctx hf.Context, _ hf.Void) (hf.Void, error) {
			return hf.Void{}, record(ctx, "scheduled")
		}, hf.Schedule{Cron: []string{"0 * * * *"}}),
	)
	hftest.SendService(server, task, hf.Void{})
	hftest.Send(server, sleeps, "a", start.Add(90*time.Minute), ingress.Delay(10*time.Minute))
	server.Settle()
	if got := executions.Load(); got != 1 {
		t.Fatalf("%d executions before the clock advanced", got)
	}
	server.Advance(2 * time.Hour)
	mu.Lock()
	defer mu.Unlock()
	if want := []string{"retried 100ms", "scheduled 1h0m0s", "slept 1h30m0s", "scheduled 2h0m0s"}; !slices.Equal(seen, want) {
		t.Errorf("got %q, want %q", seen, want)
	}
}

func TestReplaceResumesInvocationsOnTheNewHandlers(t *testing.T) {
	t.Parallel()
	server := hftest.Start(t, deployWhenApproved("v1"))
	for _, version := range []string{"v2", "v3", "v4"} {
		run := hftest.Send(server, deploy, version, "shop")
		server.Replace(deployWhenApproved(version))
		if err := ingress.Promise(server.Client, deploy, version, approval).Resolve(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		server.Settle()
		if got, err := run.Output(t.Context()); got != "shop "+version || err != nil {
			t.Fatalf("got %q and error %v on %s", got, err, version)
		}
	}
}

// failure records why a function failed its test.
type failure struct {
	testing.TB
	message string
}

func (f *failure) Fatalf(format string, args ...any) {
	f.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func (f *failure) of(action func()) string {
	done := make(chan struct{})
	go func() { defer close(done); action() }()
	<-done
	return f.message
}

func TestBlockedStepFailsTheAdvanceAndStopsWithTheTest(t *testing.T) {
	t.Parallel()
	started, stopped := make(chan struct{}), make(chan struct{})
	t.Run("blocked", func(t *testing.T) {
		f := &failure{TB: t}
		server := hftest.Config{Timeout: 50 * time.Millisecond}.Start(f, task.Handle(func(ctx hf.Context, _ hf.Void) (string, error) {
			return "", hf.Do(ctx, "upload", func(ctx context.Context) error {
				close(started)
				<-ctx.Done()
				close(stopped)
				return ctx.Err()
			})
		}))
		start := server.Now()
		hftest.SendService(server, task, hf.Void{})
		<-started
		if message := f.of(func() { server.Advance(time.Hour) }); !strings.Contains(message, "clock-blocked") || server.Now() != start {
			t.Errorf("the advance reported %q at %v", message, server.Now())
		}
	})
	if !t.Failed() {
		<-stopped
	}
}

func TestStartReportsAMissingExecutable(t *testing.T) {
	t.Setenv("HOLDFAST_BIN", "")
	t.Setenv("PATH", t.TempDir())
	f := &failure{TB: t}
	if message := f.of(func() { hftest.Start(f, deployWhenApproved("v1")) }); !strings.Contains(message, "HOLDFAST_BIN") {
		t.Errorf("Start reported %q", message)
	}
}
