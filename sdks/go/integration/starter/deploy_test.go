package main

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

// Keep this test. It reports code that behaves differently after a crash, such as steps in a loop over a map.
func TestHandlersAreDeterministic(t *testing.T) { hftest.Vet(t) }

func TestApprovedReleaseStarts(t *testing.T) {
	platform := new(fakePlatform)
	app := &App{Platform: platform}
	// The server replays the handlers after every operation, as after a crash.
	server := hftest.StartWithReplays(t, app.Definitions()...)

	run := hftest.Send(server, Deploy, "shop-1", Release{App: "shop", Revision: "v1"})
	if err := ingress.Promise(server.Client, Deploy, "shop-1", Approval).Resolve(t.Context(), true); err != nil {
		t.Fatal(err)
	}

	if got, err := run.Result(t.Context()); got != "released shop:v1" || err != nil {
		t.Fatalf("Result() = %q, %v; want the released image", got, err)
	}
	platform.expect(t, "build shop:v1", "start shop:v1")
}

func TestExpiredApprovalUndoesBuild(t *testing.T) {
	platform := new(fakePlatform)
	app := &App{Platform: platform}
	server := hftest.StartWithReplays(t, app.Definitions()...)

	run := hftest.Send(server, Deploy, "shop-1", Release{App: "shop", Revision: "v1"})
	server.Advance(25 * time.Hour)

	if _, err := run.Result(t.Context()); !errors.Is(err, ErrExpired) {
		t.Fatalf("Result() returned %v, want %v", err, ErrExpired)
	}
	platform.expect(t, "build shop:v1", "delete shop:v1")
}

func TestCancellationDuringStartFinishesRelease(t *testing.T) {
	platform, starting := new(fakePlatform), make(chan struct{}, 1)
	server := hftest.StartWithReplays(t, Deploy.Handle(func(ctx hf.Context, release Release) (string, error) {
		app := &App{Platform: slowPlatform{Platform: platform, starting: starting, cancelled: ctx.Done()}}
		return app.deploy(ctx, release)
	}, hf.Promises(Approval)))

	if err := ingress.Promise(server.Client, Deploy, "shop-1", Approval).Resolve(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	run := hftest.Send(server, Deploy, "shop-1", Release{App: "shop", Revision: "v1"})
	<-starting
	if err := run.Cancel(t.Context()); err != nil {
		t.Fatal(err)
	}

	if _, err := run.Result(t.Context()); err != nil {
		t.Fatalf("Result() returned %v, want a success", err)
	}
	platform.expect(t, "build shop:v1", "start shop:v1")
}

// slowPlatform blocks in Start until a cancellation has reached the handler.
type slowPlatform struct {
	Platform
	starting  chan<- struct{}
	cancelled <-chan struct{}
}

func (p slowPlatform) Start(ctx context.Context, image string) error {
	p.starting <- struct{}{}
	<-p.cancelled
	if err := ctx.Err(); err != nil {
		return err
	}
	return p.Platform.Start(ctx, image)
}

// fakePlatform records its calls.
type fakePlatform struct {
	mu    sync.Mutex
	calls []string
}

func (p *fakePlatform) Build(_ context.Context, image string, _ io.Writer) error {
	return p.record("build " + image)
}
func (p *fakePlatform) Delete(_ context.Context, image string) error {
	return p.record("delete " + image)
}
func (p *fakePlatform) Start(_ context.Context, image string) error {
	return p.record("start " + image)
}

func (p *fakePlatform) record(call string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls = append(p.calls, call)
	return nil
}

func (p *fakePlatform) expect(t *testing.T, want ...string) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Equal(p.calls, want) {
		t.Errorf("the platform received %q, want %q", p.calls, want)
	}
}
