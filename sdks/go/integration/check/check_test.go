// Package check tests compatibility checks and automatic moves with a real server.
package check

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

var (
	deploy = hf.NewWorkflow[string, string]("deploy")
	upload = hf.NewPromise[bool]("upload")
	steps  atomic.Int32
)

// A release is one version of the workflow, whose input selects a wait.
type release struct{ name, step, signal string }

func (r release) definition() hf.Definition {
	return deploy.Handle(func(ctx hf.Context, wait string) (string, error) {
		name := "build"
		if wait == "promise" {
			name = r.step
		}
		err := hf.Do(ctx, name, func(context.Context) error { steps.Add(1); return nil })
		if err != nil {
			return "", err
		}
		switch wait {
		case "promise", "unchanged":
			_, err = upload.Get(ctx)
		case "signal":
			_, err = hf.NewSignal[bool](r.signal).Get(ctx)
		case "awakeable":
			_, future := hf.NewAwakeable[bool](ctx)
			_, err = hf.Select(ctx, future, hf.After(ctx, 24*time.Hour))
		}
		return r.name, err
	}, hf.VersioningNewest)
}

func (r release) serve(t *testing.T) (url string) { return serveDefinitions(t, r.definition()) }

func serveDefinitions(t *testing.T, definitions ...hf.Definition) (url string) {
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

type report struct {
	Compatible, Incompatible, Unknown, UpToWait int
	Groups                                      []struct{ Cause, Place string }
}

// holdfast runs a command, decodes its output into result, and returns its exit code.
func holdfast(t *testing.T, s *hftest.Server, result any, args ...string) int {
	t.Helper()
	cmd := exec.Command(cmp.Or(os.Getenv("HOLDFAST_BIN"), "holdfast"), append(args, "--json")...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "HOLDFAST_ADMIN_URL="+s.AdminURL), os.Stderr
	output, err := cmd.Output()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	if err := json.Unmarshal(output, result); err != nil {
		t.Fatalf("%v printed %q: %v", args, output, err)
	}
	return cmd.ProcessState.ExitCode()
}

func deploymentOf(t *testing.T, s *hftest.Server, id string) string {
	response, err := http.Get(s.AdminURL + "/invocations/" + id)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var invocation struct{ Deployment string }
	if err := json.NewDecoder(response.Body).Decode(&invocation); err != nil || invocation.Deployment == "" {
		t.Fatalf("%s has no deployment: %v", id, err)
	}
	return invocation.Deployment
}

func TestCheckAndAutomaticMoves(t *testing.T) {
	s := hftest.Start(t, release{"first", "build", "approval"}.definition())
	runs := map[string]*hftest.Run[string]{}
	for _, wait := range []string{"promise", "signal", "awakeable", "unchanged"} {
		runs[wait] = hftest.Send(s, deploy, wait, wait)
	}
	hftest.Send(s, deploy, "delayed", "unchanged", ingress.Delay(30*24*time.Hour))
	s.Advance(time.Second)
	executed, first := steps.Load(), deploymentOf(t, s, runs["promise"].ID)

	var got report
	code := holdfast(t, s, &got, "check", release{"compatible", "build", "approval"}.serve(t), "--strict")
	if code != 0 || got.Compatible != 5 || got.UpToWait != 4 {
		t.Errorf("the compatible release: exit code %d, %+v", code, got)
	}

	changed := release{"second", "compile", "review"}.serve(t)
	got = report{}
	code = holdfast(t, s, &got, "check", changed)
	var causes []string
	for _, group := range got.Groups {
		causes = append(causes, group.Cause)
		if group.Cause == "replaced" && !strings.HasPrefix(group.Place, "check_test.go:") {
			t.Errorf("the place of the renamed step is %q", group.Place)
		}
	}
	if slices.Sort(causes); code != 1 || got.Compatible != 3 || got.Incompatible != 2 || !slices.Equal(causes, []string{"other-wait", "replaced"}) {
		t.Errorf("the incompatible release: exit code %d, %+v", code, got)
	}

	if code := holdfast(t, s, new(any), "check", changed, "--strict", "--keep-in-flight"); code != 0 {
		t.Errorf("the incompatible release with --keep-in-flight: exit code %d", code)
	}

	if code := holdfast(t, s, new(any), "deployments", "register", changed); code != 0 {
		t.Fatalf("the registration: exit code %d", code)
	}
	for deadline := time.Now().Add(2 * time.Minute); deploymentOf(t, s, runs["unchanged"].ID) == first || deploymentOf(t, s, runs["awakeable"].ID) == first; {
		if time.Now().After(deadline) {
			t.Fatal("the compatible invocations did not move")
		}
		s.Advance(time.Second)
		time.Sleep(50 * time.Millisecond)
	}
	for key, want := range map[string]string{"unchanged": "second", "promise": "first"} {
		if err := ingress.Promise(s.Client, deploy, key, upload).Resolve(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		if name, err := runs[key].Result(t.Context()); name != want || err != nil {
			t.Errorf("%s completed on the release %q (%v), want %q", key, name, err, want)
		}
	}
	if deploymentOf(t, s, runs["signal"].ID) != first {
		t.Error("an invocation moved to code that waits for another signal")
	}
	if steps.Load() != executed {
		t.Error("a check or a move executed a step")
	}
}
