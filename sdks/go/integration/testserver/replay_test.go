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

// effects records the executions of steps.
type effects struct {
	mu    sync.Mutex
	names []string
}

func (e *effects) step(name string) func(context.Context) error {
	return func(context.Context) error {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.names = append(e.names, name)
		return nil
	}
}

func (e *effects) undo(name string) hf.StepOption {
	return hf.Undo(func(ctx context.Context, _ *hf.Void) error { return e.step("undo " + name)(ctx) })
}

// start starts a step that runs until it is released or aborted.
func (e *effects) start(ctx hf.Context, name string, release <-chan struct{}, options ...hf.StepOption) *hf.Future[hf.Void] {
	return hf.Go(ctx, name, func(ctx context.Context) (hf.Void, error) {
		e.step(name)(ctx)
		select {
		case <-release:
		case <-ctx.Done():
		}
		return hf.Void{}, ctx.Err()
	}, options...)
}

func (e *effects) expect(t *testing.T, want ...string) {
	t.Helper()
	e.mu.Lock()
	defer e.mu.Unlock()
	if slices.Sort(e.names); !slices.Equal(e.names, want) {
		t.Errorf("got %q, want %q", e.names, want)
	}
}

func nothing(context.Context) error { return nil }

func handleDeploy(fn func(hf.Context) error) hf.Definition {
	return deploy.Handle(func(ctx hf.Context, _ string) (string, error) { return "", fn(ctx) })
}

func TestStartWithReplays(t *testing.T) {
	t.Parallel()
	server := hftest.StartWithReplays(t, deployWhenApproved("v1"))
	for name, test := range map[string]func(*testing.T, *hftest.Server){
		"variables": testVariablesAreLost, "steps": testStepsRunOnce, "cancellation": testCancellationCleansUpOnce,
		"retries": testRetriesKeepTheirDelay, "since": testSinceKeepsItsAnswer, "output": testLargeOutputIsWrittenOnce,
		"parallel steps": testParallelStepsRunOnce, "cancelled future": testCancelledFutureIsUndoneOnce,
	} {
		t.Run(name, func(t *testing.T) { test(t, server) })
	}
}

func expectOutcome(t *testing.T, run *hftest.Run[string], want error) {
	t.Helper()
	if _, err := run.Result(t.Context()); !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

func testVariablesAreLost(t *testing.T, server *hftest.Server) {
	server.Replace(task.Handle(func(ctx hf.Context, _ hf.Void) (digest string, err error) {
		err = hf.Do(ctx, "build", func(context.Context) error { digest = "sha"; return nil })
		return digest, err
	}))
	if got, err := hftest.SendService(server, task, hf.Void{}).Result(t.Context()); got != "" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func testStepsRunOnce(t *testing.T, server *hftest.Server) {
	var e effects
	release, count := make(chan struct{}), hf.NewState[int]("count")
	server.Replace(handleDeploy(func(ctx hf.Context) error {
		hf.Defer(ctx, func(ctx hf.Context) error { return hf.Do(ctx, "unlock", e.step("unlock")) })
		count.Set(ctx, 1)
		count.Get(ctx)
		slow := e.start(ctx, "slow", release, hf.AtMostOnce(), e.undo("slow"))
		hf.Do(ctx, "fast", e.step("fast"), e.undo("fast"))
		task.Call(ctx, hf.Void{}, hf.UndoCall(func(string) hf.CompensatingCall { return task.Compensation(hf.Void{}) }))
		hf.Do(ctx, "release", func(context.Context) error { close(release); return nil })
		if err := errors.Join(hf.Wait(ctx, slow), hf.Sleep(ctx, time.Minute)); err != nil {
			return err
		}
		e.start(ctx, "aborted", nil, e.undo("aborted"))
		return errExpired
	}), task.Handle(func(ctx hf.Context, _ hf.Void) (string, error) { return "", hf.Do(ctx, "call", e.step("call")) }))
	run := hftest.Send(server, deploy, t.Name(), "")
	server.Advance(time.Minute)
	expectOutcome(t, run, errExpired)
	e.expect(t, "aborted", "call", "call", "fast", "slow", "undo aborted", "undo fast", "undo slow", "unlock")
}

func testParallelStepsRunOnce(t *testing.T, server *hftest.Server) {
	const rounds, width = 30, 5
	var e effects
	released := make(chan struct{})
	close(released)
	server.Replace(handleDeploy(func(ctx hf.Context) error {
		for range rounds {
			var futures []*hf.Future[hf.Void]
			for range width {
				futures = append(futures, e.start(ctx, "push", released, hf.AtMostOnce()))
			}
			if err := hf.All(ctx, futures...); err != nil {
				return err
			}
		}
		return nil
	}))
	expectOutcome(t, hftest.Send(server, deploy, t.Name(), ""), nil)
	e.expect(t, slices.Repeat([]string{"push"}, rounds*width)...)
}

func testCancelledFutureIsUndoneOnce(t *testing.T, server *hftest.Server) {
	var e effects
	server.Replace(handleDeploy(func(ctx hf.Context) error {
		slow := e.start(ctx, "slow", nil, e.undo("slow"))
		hf.Do(ctx, "first", nothing)
		slow.Cancel(ctx)
		return hf.Do(ctx, "rejected", func(context.Context) error { return errExpired }, e.undo("rejected"))
	}))
	expectOutcome(t, hftest.Send(server, deploy, t.Name(), ""), errExpired)
	e.expect(t, "slow", "undo slow")
}

func testCancellationCleansUpOnce(t *testing.T, server *hftest.Server) {
	var e effects
	started := make(chan struct{})
	server.Replace(handleDeploy(func(ctx hf.Context) error {
		hf.Defer(ctx, func(ctx hf.Context) error { return hf.Do(ctx, "unlock", e.step("unlock")) })
		slow := e.start(ctx, "slow", nil, e.undo("slow"))
		hf.Do(ctx, "notify", func(context.Context) error { close(started); return nil })
		return hf.Wait(ctx, slow)
	}))
	run := hftest.Send(server, deploy, t.Name(), "")
	<-started
	if err := run.Cancel(t.Context()); err != nil {
		t.Fatal(err)
	}
	expectOutcome(t, run, context.Canceled)
	e.expect(t, "slow", "undo slow", "unlock")
}

func testRetriesKeepTheirDelay(t *testing.T, server *hftest.Server) {
	var e effects
	server.Replace(handleDeploy(func(ctx hf.Context) error {
		flaky := hf.Go(ctx, "flaky", func(ctx context.Context) (int, error) {
			e.step("flaky")(ctx)
			return 0, errors.New("unavailable")
		}, hf.RetryPolicy{MaxAttempts: 2, InitialInterval: time.Minute})
		hf.Do(ctx, "first", nothing)
		hf.Do(ctx, "second", nothing)
		return hf.Wait(ctx, flaky)
	}))
	run := hftest.Send(server, deploy, t.Name(), "")
	server.Advance(time.Minute - time.Millisecond)
	e.expect(t, "flaky")
	server.Advance(time.Millisecond)
	expectOutcome(t, run, hf.ErrStepExhausted)
	e.expect(t, "flaky", "flaky")
}

func testSinceKeepsItsAnswer(t *testing.T, server *hftest.Server) {
	definition := handleDeploy(func(ctx hf.Context) error {
		hf.Sleep(ctx, time.Minute)
		if hf.Do(ctx, "build", nothing); !hf.Since(ctx, "scan") {
			return errExpired
		}
		return nil
	})
	server.Replace(definition)
	run := hftest.Send(server, deploy, t.Name(), "")
	server.Replace(definition)
	server.Advance(time.Minute)
	expectOutcome(t, run, nil)
}

func testLargeOutputIsWrittenOnce(t *testing.T, server *hftest.Server) {
	var e effects
	log, written, release := hf.NewStream[string]("log"), make(chan struct{}), make(chan struct{})
	server.Replace(handleDeploy(func(ctx hf.Context) error {
		build := hf.Go(ctx, "build", func(ctx context.Context) (int, error) {
			e.step("build")(ctx)
			defer func() { close(written); <-release }()
			return hf.StreamWriter(ctx, log).Write([]byte(strings.Repeat("x", 5<<20)))
		})
		hf.Do(ctx, "wait", func(context.Context) error { <-written; return nil })
		hf.Do(ctx, "release", func(context.Context) error { close(release); return nil })
		return hf.Wait(ctx, build)
	}))
	expectOutcome(t, hftest.Send(server, deploy, t.Name(), ""), nil)
	e.expect(t, "build")
}

// reportedErrors receives the errors that would fail a test.
type reportedErrors struct {
	testing.TB
	messages chan string
}

func (r reportedErrors) Errorf(format string, args ...any) {
	r.messages <- fmt.Sprintf(format, args...)
}
func (r reportedErrors) FailNow() { runtime.Goexit() }

func TestStartWithReplaysReportsTheCause(t *testing.T) {
	t.Parallel()
	var attempts atomic.Int64
	for cause, handler := range map[string]func(hf.Context) error{
		"journal mismatch at command 1:\n  recorded:": func(ctx hf.Context) error {
			return hf.NewState[int64]("attempts").Set(ctx, attempts.Add(1))
		},
		"is paused: no quota":                     func(hf.Context) error { return hf.Pause(errors.New("no quota")) },
		"does not advance the clock: unavailable": func(hf.Context) error { return errors.New("unavailable") },
		"outside a step: panic": func(ctx hf.Context) error {
			var image *string
			hf.Do(ctx, "build", func(context.Context) error { image = new(string); return nil })
			return hf.Do(ctx, "push "+*image, nothing)
		},
	} {
		t.Run(cause, func(t *testing.T) {
			reported := reportedErrors{t, make(chan string, 1)}
			server := hftest.Config{Timeout: 50 * time.Millisecond}.StartWithReplays(reported, handleDeploy(handler))
			if _, err := ingress.Workflow(server.Client, deploy, "shop").Call(t.Context(), ""); !strings.Contains(fmt.Sprint(err), cause) {
				t.Errorf("the call returned %v", err)
			}
			new(failure).of(func() { server.Settle(); t.Error("the test continued after Settle") })
			if message := <-reported.messages; !strings.Contains(message, cause) {
				t.Errorf("the test failed with %q", message)
			}
		})
	}
}
