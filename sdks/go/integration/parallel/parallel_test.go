// Package parallel tests the cancellation of futures and the order of undos with a real server.
package parallel

import (
	"cmp"
	"context"
	"errors"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
)

var (
	order       = hf.NewHandler[bool, hf.Void]("order", "place")
	reserve     = hf.NewHandler[hf.Void, hf.Void]("stock", "reserve")
	errDeclined = hf.NewError("declined")
)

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
	return hf.Undo(func(ctx context.Context, _ *hf.Void) error { return e.step(name)(ctx) })
}

// expect checks the effects since its last call.
func (e *effects) expect(t *testing.T, want string) {
	t.Helper()
	e.mu.Lock()
	defer e.mu.Unlock()
	if got := strings.Join(e.names, " "); got != want {
		t.Errorf("the effects are %q, want %q", got, want)
	}
	e.names = nil
}

func holdfast(t *testing.T, s *hftest.Server, args ...string) {
	t.Helper()
	cmd := exec.Command(cmp.Or(os.Getenv("HOLDFAST_BIN"), "holdfast"), args...)
	cmd.Env = append(os.Environ(), "HOLDFAST_ADMIN_URL="+s.AdminURL, "HOLDFAST_INGRESS_URL="+s.IngressURL)
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", args, err, output)
	}
}

func TestCancelledFuturesSurviveACheckAndARestart(t *testing.T) {
	var e effects
	var isRepaired atomic.Bool
	definitions := []hf.Definition{reserve.Handle(func(ctx hf.Context, _ hf.Void) (hf.Void, error) {
		return hf.Void{}, errors.Join(hf.Do(ctx, "reserve", e.step("reserve"), e.undo("release")), hf.Sleep(ctx, 24*time.Hour))
	}), order.Handle(func(ctx hf.Context, _ bool) (hf.Void, error) {
		futures := []*hf.Future[hf.Void]{
			hf.After(ctx, time.Minute), hf.After(ctx, 2*time.Minute), reserve.Future(ctx, hf.Void{}),
			hf.Go(ctx, "quote", func(context.Context) (hf.Void, error) { return hf.Void{}, errors.New("unavailable") },
				hf.RetryPolicy{InitialInterval: 24 * time.Hour, MaxInterval: 24 * time.Hour}),
		}
		_, err := hf.SelectIndex(ctx, futures...)
		for i, future := range futures {
			err = errors.Join(err, future.Cancel(ctx))
			if _, outcome := future.Get(ctx); errors.Is(outcome, context.Canceled) != (i > 0) {
				t.Errorf("future %d ended with %v", i, outcome)
			}
		}
		return hf.Void{}, errors.Join(err, hf.Sleep(ctx, time.Hour), hf.Do(ctx, "charge", func(ctx context.Context) error {
			if !isRepaired.Load() {
				return errDeclined
			}
			return e.step("charge")(ctx)
		}))
	})}
	s := hftest.Start(t, definitions...)
	run := hftest.SendService(s, order, true)
	s.Advance(10 * time.Minute)
	e.expect(t, "reserve release")
	holdfast(t, s, "check", serve(t, definitions), "--strict")
	s.Advance(time.Hour)
	if _, err := run.Output(t.Context()); !errors.Is(err, errDeclined) {
		t.Fatalf("got %v, want %v", err, errDeclined)
	}
	isRepaired.Store(true)
	holdfast(t, s, "invocations", "restart", run.ID, "--from", "failed", "--yes")
	s.Settle()
	e.expect(t, "charge")
}

func TestCancellationStopsOnlyACalleeThatTheCallStarted(t *testing.T) {
	var e effects
	cancel := hf.NewHandler[string, hf.Void]("order", "cancel")
	s := hftest.StartWithReplays(t, reserve.Handle(func(ctx hf.Context, _ hf.Void) (hf.Void, error) {
		return hf.Void{}, errors.Join(hf.Do(ctx, "reserve", e.step("reserve"), e.undo("release")),
			hf.Sleep(ctx, time.Hour), hf.Do(ctx, "confirm", e.step("confirm")))
	}), cancel.Handle(func(ctx hf.Context, kind string) (hf.Void, error) {
		key := hf.WithIdempotencyKey(kind)
		var future *hf.Future[hf.Void]
		if kind == "attach" || kind == "shared call" {
			sent, err := reserve.Send(ctx, hf.Void{}, key)
			if err != nil {
				return hf.Void{}, err
			}
			if kind == "attach" {
				future = sent.Attach(ctx)
			}
		}
		if future == nil {
			future = reserve.Future(ctx, hf.Void{}, key)
		}
		if err := errors.Join(hf.Sleep(ctx, time.Minute), future.Cancel(ctx)); err != nil || kind == "unawaited call" {
			return hf.Void{}, err
		}
		if _, err := future.Get(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("the %s ended with %v", kind, err)
		}
		return hf.Void{}, nil
	}))
	for kind, want := range map[string]string{"call": "release", "unawaited call": "release", "shared call": "confirm", "attach": "confirm"} {
		run := hftest.SendService(s, cancel, kind)
		s.Advance(2 * time.Minute)
		if _, err := run.Output(t.Context()); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
		s.Advance(time.Hour)
		e.expect(t, "reserve "+want)
	}
}

func TestCallThatIsCancelledTooLateIsReversedOnce(t *testing.T) {
	var e effects
	release := hf.NewHandler[hf.Void, hf.Void]("stock", "release")
	cancel := hf.NewHandler[string, hf.Void]("order", "cancel")
	s := hftest.StartWithReplays(t, reserve.Handle(func(ctx hf.Context, _ hf.Void) (hf.Void, error) {
		return hf.Void{}, hf.Do(ctx, "reserve", e.step("reserve"))
	}), release.Handle(func(ctx hf.Context, _ hf.Void) (hf.Void, error) {
		return hf.Void{}, errors.Join(hf.Sleep(ctx, time.Hour), hf.Do(ctx, "release", e.step("release")))
	}), cancel.Handle(func(ctx hf.Context, ending string) (hf.Void, error) {
		call := reserve.Future(ctx, hf.Void{}, hf.UndoCall(func(hf.Void) hf.CompensatingCall { return release.Compensation(hf.Void{}) }))
		if err := errors.Join(hf.Sleep(ctx, time.Minute), call.Cancel(ctx)); err != nil || ending == "early failure" {
			return hf.Void{}, errDeclined
		}
		if _, err := call.Get(ctx); err != nil {
			return hf.Void{}, err
		}
		err := hf.PointOfNoReturn(ctx, func(ctx hf.Context) error {
			_, err := release.Call(ctx, hf.Void{})
			return err
		})
		if ending == "late failure" {
			err = errDeclined
		}
		return hf.Void{}, err
	}))
	for ending, want := range map[string]error{
		"success": nil, "early failure": errDeclined, "late failure": errDeclined, "cancellation": nil,
	} {
		run := hftest.SendService(s, cancel, ending)
		s.Advance(2 * time.Minute)
		if ending == "cancellation" {
			holdfast(t, s, "invocations", "cancel", run.ID, "--yes")
		}
		s.Advance(3 * time.Hour)
		if _, err := run.Output(t.Context()); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", ending, err, want)
		}
		e.expect(t, "reserve release")
	}
}

func serve(t *testing.T, definitions []hf.Definition) (url string) {
	endpoint, err := hf.NewEndpoint(definitions...)
	if err != nil {
		t.Fatal(err)
	}
	handler, err := hf.NewHTTPHandler(endpoint, hf.ServeConfig{})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(handler)
	t.Cleanup(func() {
		handler.Shutdown(context.Background())
		server.Close()
	})
	return server.URL
}

func TestLockIsReleasedAfterTheUndos(t *testing.T) {
	var e effects
	s := hftest.Start(t, order.Handle(func(ctx hf.Context, fails bool) (hf.Void, error) {
		err := errors.Join(hf.Do(ctx, "lock", e.step("lock"), e.undo("unlock")), hf.Do(ctx, "write", e.step("write"), e.undo("revert")))
		if err != nil || fails {
			return hf.Void{}, errDeclined
		}
		return hf.Void{}, hf.PointOfNoReturn(ctx, func(ctx hf.Context) error { return hf.Do(ctx, "unlock", e.step("unlock")) })
	}))
	for fails, want := range map[bool]string{true: "lock write revert unlock", false: "lock write unlock"} {
		hftest.SendService(s, order, fails)
		s.Settle()
		e.expect(t, want)
	}
}
