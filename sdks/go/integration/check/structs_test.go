package check

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

type (
	oldUsage struct {
		App    string `json:"app"`
		Legacy bool   `json:"legacy"`
	}
	newUsage struct {
		_      struct{}  `holdfast:"removed=legacy"`
		App    string    `json:"app"`
		Region string    `json:"region"`
		At     time.Time `json:"at"`
		Limit  *int      `json:"limit"`
	}
)

func record[T any]() *hf.Handler[T, string] { return hf.NewHandler[T, string]("billing", "record") }

func billing[T any]() hf.Definition {
	return record[T]().Handle(func(_ hf.Context, usage T) (string, error) { return fmt.Sprint(usage), nil }, hf.On(hf.NewEvent[T]("used", nil)))
}

// serveReplaceable returns an address, and a function that replaces its code without a registration.
func serveReplaceable(t *testing.T, first ...hf.Definition) (url string, replace func(...hf.Definition)) {
	var current atomic.Pointer[hf.HTTPHandler]
	replace = func(definitions ...hf.Definition) {
		if previous := current.Swap(must(hf.NewHTTPHandler(must(hf.NewEndpoint(definitions...)), hf.ServeConfig{}))); previous != nil {
			previous.Shutdown(context.Background())
		}
	}
	replace(first...)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { current.Load().ServeHTTP(w, r) }))
	t.Cleanup(func() {
		current.Load().Shutdown(context.Background())
		server.Close()
	})
	return server.URL, replace
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func awaitStatus(t *testing.T, s *hftest.Server, id, want string) {
	t.Helper()
	var invocation struct{ Status string }
	for deadline := time.Now().Add(2 * time.Minute); invocation.Status != want; time.Sleep(100 * time.Millisecond) {
		s.Advance(time.Second)
		response := must(http.Get(s.AdminURL + "/invocations/" + id))
		err := json.NewDecoder(response.Body).Decode(&invocation)
		if response.Body.Close(); err != nil || time.Now().After(deadline) {
			t.Fatalf("%s is %s (%v), want %s", id, invocation.Status, err, want)
		}
	}
}

func TestStructVersions(t *testing.T) {
	s, ctx := hftest.Start(t, billing[oldUsage]()), t.Context()
	emit := func(region, status string) string {
		id := must(ingress.Event(s.Client, hf.NewEvent[newUsage]("used", nil)).Emit(ctx, newUsage{Region: region})).Started[0].InvocationID
		awaitStatus(t, s, id, status)
		return id
	}
	expectHandled := func(id, region string) {
		awaitStatus(t, s, id, "completed")
		if got, err := ingress.Attach[string](s.Client, id).Result(ctx); err != nil || !strings.Contains(got, region) {
			t.Errorf("the event for %q gave %q, %v", region, got, err)
		}
	}
	oldClient, newClient := ingress.Service(s.Client, record[oldUsage]()), ingress.Service(s.Client, record[newUsage]())
	key := ingress.IdempotencyKey("k")
	first := must(oldClient.Call(ctx, oldUsage{"shop", true}, key))
	for _, app := range []string{"shop", "$shop", "😀"} {
		if _, err := newClient.Call(ctx, newUsage{App: app}); !errors.Is(err, hf.ErrInputInvalid) {
			t.Errorf("an unknown field at the ingress: %v", err)
		}
	}
	// The server leaves a body that looks like a tagged value to the handler.
	if _, err := ingress.Service(s.Client, record[any]()).Call(ctx, map[string]int{"$id": 1}); !hf.IsTerminal(err) || !errors.Is(err, hf.ErrInputInvalid) {
		t.Errorf("an unknown field at the handler: %v", err)
	}
	expectHandled(emit("", "completed"), "")
	paused := emit("eu", "paused")

	url, replace := serveReplaceable(t, billing[newUsage]())
	var got struct{ Warnings []string }
	if code := holdfast(t, s, &got, "check", url, "--strict"); code != 0 || len(got.Warnings) != 1 || !strings.Contains(got.Warnings[0], `pointer field "limit"`) {
		t.Errorf("exit code %d, warnings %q", code, got.Warnings)
	}
	holdfast(t, s, new(any), "deployments", "register", url)
	expectHandled(paused, "eu")
	must(oldClient.Call(ctx, oldUsage{"shop", true}))
	if again, err := newClient.Call(ctx, newUsage{App: "shop"}, key); again != first {
		t.Errorf("the repeated call gave %q, %v", again, err)
	}

	// An old process of a rolling update receives an event after the registration.
	replace(billing[oldUsage]())
	paused = emit("us", "paused")
	replace(billing[newUsage]())
	expectHandled(paused, "us")
}

func TestCheckWarnsAboutStateAtTheSameAddress(t *testing.T) {
	s, workflow := hftest.Start(t, billing[oldUsage]()), release{}.definition()
	url, replace := serveReplaceable(t, workflow, hf.States("deploy", hf.NewState[oldUsage]("usage")))
	holdfast(t, s, new(any), "deployments", "register", url)
	replace(workflow, hf.States("deploy", hf.NewState[newUsage]("usage")))
	var got struct{ Warnings []string }
	if holdfast(t, s, &got, "check", url); !strings.Contains(fmt.Sprint(got.Warnings), `"usage" adds the pointer field "limit"`) {
		t.Errorf("warnings %q", got.Warnings)
	}
}

// fanOut records the usages after a step that returns failure, so that a restart can recognize them only by input.
func fanOut[T any](calls *atomic.Int32, failure error, usages ...T) []hf.Definition {
	return []hf.Definition{
		record[T]().Handle(func(ctx hf.Context, _ T) (string, error) { return fmt.Sprint(calls.Add(1)), nil }),
		deploy.Handle(func(ctx hf.Context, _ string) (string, error) {
			result, failed := hf.Run(ctx, "confirm", func(context.Context) (string, error) { return "", failure })
			for _, usage := range usages {
				if _, err := record[T]().Call(ctx, usage); err != nil {
					return "", err
				}
			}
			return result, failed
		}),
	}
}

func TestRestartKeepsCallsOfAnotherStructVersion(t *testing.T) {
	var calls atomic.Int32
	s := hftest.Start(t, fanOut(&calls, hf.Terminal(errors.New("outage")), oldUsage{App: "a"}, oldUsage{App: "b"})...)
	run := hftest.Send(s, deploy, "k", "")
	awaitStatus(t, s, run.ID, "completed")
	s.Replace(fanOut(&calls, nil, newUsage{App: "a"}, newUsage{App: "b"})...)
	var output any
	code := holdfast(t, s, &output, "invocations", "restart", run.ID, "--from", "failed", "--others", "keep")
	if s.Settle(); code != 0 || calls.Load() != 2 {
		t.Errorf("exit code %d, %d calls, output %v", code, calls.Load(), output)
	}
}

// emitAll is like fanOut, but emits events.
func emitAll[T any](calls *atomic.Int32, usages ...T) []hf.Definition {
	used := hf.NewEvent[T]("used", nil)
	return []hf.Definition{
		record[T]().Handle(func(hf.Context, T) (string, error) { return fmt.Sprint(calls.Add(1)), nil }, hf.On(used)),
		deploy.Handle(func(ctx hf.Context, _ string) (string, error) {
			failed := hf.Do(ctx, "confirm", func(context.Context) error { return hf.Terminal(errors.New("outage")) })
			for _, usage := range usages {
				if err := used.Emit(ctx, usage); err != nil {
					return "", err
				}
			}
			return "", failed
		}),
	}
}

func TestRestartKeepsEventsOfAnotherStructVersion(t *testing.T) {
	var calls atomic.Int32
	s := hftest.Start(t, emitAll(&calls, oldUsage{App: "a"}, oldUsage{App: "b"}, oldUsage{App: "a"})...)
	run := hftest.Send(s, deploy, "k", "")
	awaitStatus(t, s, run.ID, "completed")
	s.Settle()
	a, b, added := newUsage{App: "a"}, newUsage{App: "b"}, newUsage{App: "a", Region: "eu"}
	s.Replace(emitAll(&calls, added, b, a, a, b)...)
	response := must(http.Post(s.AdminURL+"/invocations/"+run.ID+"/restart", "application/json", strings.NewReader(`{"fromCommand":"failed"}`)))
	defer response.Body.Close()
	if body := string(must(io.ReadAll(response.Body))); !strings.Contains(body, "the first of 3 questions") || strings.Contains(body, "changed-input") {
		t.Errorf("the only questions should be about continuing after the failure: %s", body)
	}
	holdfast(t, s, new(any), "invocations", "restart", run.ID, "--from", "failed", "--others", "keep")
	if s.Settle(); calls.Load() != 5 {
		t.Errorf("%d deliveries, want the original 3 and 2 new ones", calls.Load())
	}
}

func TestDelayedSendWaitsForItsField(t *testing.T) {
	s := hftest.Start(t, billing[oldUsage]())
	// The server leaves this body to the handler, as it does for every type with a codec.
	body := strings.NewReader(`{"$object":[["app","shop"],["region","eu"]]}`)
	response := must(http.Post(s.IngressURL+"/billing/record/send?delay=1s", "application/json", body))
	defer response.Body.Close()
	var accepted struct{ InvocationID string }
	if err := json.NewDecoder(response.Body).Decode(&accepted); err != nil {
		t.Fatal(err)
	}
	sent := ingress.Attach[string](s.Client, accepted.InvocationID)
	awaitStatus(t, s, sent.ID, "paused")

	// The invocation also resumes if the outcome of its handler is an error.
	url, _ := serveReplaceable(t, record[newUsage]().Handle(func(hf.Context, newUsage) (string, error) {
		return "", hf.Terminal(errors.New("unknown region"))
	}, hf.On(hf.NewEvent[newUsage]("used", nil))))
	holdfast(t, s, new(any), "deployments", "register", url)
	awaitStatus(t, s, sent.ID, "completed")
	if _, err := sent.Result(t.Context()); !strings.Contains(fmt.Sprint(err), "unknown region") {
		t.Errorf("the result is %v", err)
	}
}

func TestUnservedReportExplainsAnUnknownStateField(t *testing.T) {
	s := hftest.Start(t, deploy.Handle(func(ctx hf.Context, _ string) (string, error) {
		if err := hf.NewState[newUsage]("usage").Set(ctx, newUsage{Region: "eu"}); err != nil {
			return "", err
		}
		usage, err := hf.NewState[oldUsage]("usage").Get(ctx)
		return usage.App, err
	}))
	awaitStatus(t, s, hftest.Send(s, deploy, "k", "").ID, "paused")
	var report json.RawMessage
	holdfast(t, s, &report, "deployments", "unserved")
	text := string(report)
	if !strings.Contains(text, "undo a rollback") || !strings.Contains(text, "removed=region") || strings.Contains(text, "journal") {
		t.Errorf("the report is %s", text)
	}
}
