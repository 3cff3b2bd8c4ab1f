package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"holdfast/ingress"
)

// The responses of a region, besides a success.
const (
	hang        = -1 // takes effect, and never responds
	unavailable = http.StatusServiceUnavailable
	reject      = http.StatusBadRequest
)

// fakeRegions records what happens to one image. A request has a name such as "start eu".
type fakeRegions struct {
	mu        sync.Mutex
	responses map[string]int
	held      map[string]chan struct{} // requests that wait until the channel is closed
	requests  map[string]int
	effects   map[string][]string // by region
}

func (f *fakeRegions) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	action, region := r.PathValue("action"), r.PathValue("region")
	name := action + " " + region
	f.mu.Lock()
	f.requests[name]++
	held := f.held[name]
	f.mu.Unlock()
	if held != nil {
		select {
		case <-held:
		case <-r.Context().Done():
			return
		}
	}
	status := cmp.Or(f.responses[name], http.StatusOK)
	if action != "check" && (status == http.StatusOK || status == hang) {
		f.mu.Lock()
		f.effects[region] = append(f.effects[region], action)
		f.mu.Unlock()
	}
	if status == hang {
		<-r.Context().Done()
	} else {
		w.WriteHeader(status)
	}
}

func (f *fakeRegions) awaitRequest(t *testing.T, name string) {
	t.Helper()
	until(t, func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.requests[name] > 0
	})
}

func (f *fakeRegions) countStopped() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Count(fmt.Sprint(f.effects), "stop")
}

// A rollout waits at the request `held` until eu has succeeded, and us has reached the request in `responses`.
type rollout struct {
	responses map[string]int
	held      string
	cancels   bool
	killsAt   string // the request during which both processes are killed
	effects   string
}

func TestRolloutOutcome(t *testing.T) {
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	p := startProcesses(t, server.URL)
	const undone = "map[ap:[start stop] eu:[start stop] us:[start stop]]"
	running := map[string]int{"start us": hang, "check ap": reject}
	retrying := map[string]int{"check us": unavailable, "check ap": reject}
	for image, r := range map[string]rollout{
		"failure-while-running":  {responses: running, held: "check ap", effects: undone},
		"failure-while-retrying": {responses: retrying, held: "check ap", effects: undone},
		"failure-without-effect": {
			responses: map[string]int{"start us": hang, "start ap": reject}, held: "start ap",
			effects: "map[eu:[start stop] us:[start stop]]",
		},
		"cancellation":                  {responses: map[string]int{"start us": hang, "check ap": unavailable}, held: "check ap", cancels: true, effects: undone},
		"cancellation-during-switch":    {held: "route all", cancels: true, effects: "map[all:[route] ap:[start] eu:[start] us:[start]]"},
		"kill-during-undo-step":         {responses: running, held: "check ap", killsAt: "stop us", effects: undone},
		"kill-during-compensating-call": {responses: retrying, held: "check ap", killsAt: "stop eu", effects: undone},
	} {
		t.Run(image, func(t *testing.T) {
			f := &fakeRegions{
				responses: r.responses, requests: map[string]int{}, effects: map[string][]string{},
				held: map[string]chan struct{}{r.held: make(chan struct{}), r.killsAt: make(chan struct{})},
			}
			mux.Handle("/"+image+"/{action}/{region}", f)
			err := r.run(t, p, f, image)
			if r.held == "route all" {
				must(t, err) // The cancellation is too late.
			} else if r.cancels && !strings.Contains(fmt.Sprint(err), "Cancelled") || !r.cancels && !errors.Is(err, errRejected) {
				t.Errorf("the workflow ended with %v", err)
			}
			f.mu.Lock()
			defer f.mu.Unlock()
			if got := fmt.Sprint(f.effects); got != r.effects {
				t.Errorf("the regions recorded %s, want %s", got, r.effects)
			}
		})
	}
}

func (r rollout) run(t *testing.T, p *processes, f *fakeRegions, image string) error {
	started := p.countStartedRegions(t)
	invocation, err := ingress.Workflow(p.client, Deploy, image).Submit(t.Context(), Release{App: image})
	must(t, err)
	must(t, ingress.Promise(p.client, Deploy, image, Upload).Resolve(t.Context(), "app.tar"))
	f.awaitRequest(t, r.held)
	for name := range r.responses {
		f.awaitRequest(t, name)
	}
	until(t, func() bool { return p.countStartedRegions(t) > started })
	if r.cancels {
		must(t, invocation.Cancel(t.Context()))
	}
	close(f.held[r.held])
	if r.killsAt != "" {
		f.awaitRequest(t, r.killsAt)
		// The other regions are stopped concurrently. A kill before their results are recorded would repeat their requests.
		until(t, func() bool { return f.countStopped() == len(regions)-1 })
		until(t, func() bool { return p.countRegionCalls(t, "status=ready,running,backing-off,suspended") == 1 })
		p.kill()
		f.mu.Lock()
		delete(f.held, r.killsAt)
		f.mu.Unlock()
		p.start(t)
	}
	ctx, cancel := context.WithTimeout(t.Context(), hangLimit)
	defer cancel()
	_, err = invocation.Result(ctx)
	return err
}
