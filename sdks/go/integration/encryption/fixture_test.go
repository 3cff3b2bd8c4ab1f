// Package encryption tests encrypted values with a real server.
package encryption

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

// secret occurs in every value, and in no name.
const secret = "card-4111"

// keyring derives each key from its ID. The first is current. "ID/other" gives an ID another key.
func keyring(ids string, acceptPlain ...hf.PlainKind) *hf.Keyring {
	keys, current := map[string][]byte{}, ""
	for _, text := range strings.Fields(ids) {
		id, _, _ := strings.Cut(text, "/")
		key := sha256.Sum256([]byte(text))
		keys[id], current = key[:], cmp.Or(current, id)
	}
	return must(hf.NewKeyring(keys, current, acceptPlain...))
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func plainClient(s *hftest.Server) *ingress.Client {
	return must(ingress.New(s.IngressURL, ingress.Admin(s.AdminURL)))
}

func codeOf(err error) string {
	if e := (*ingress.Error)(nil); errors.As(err, &e) {
		return e.Code
	}
	return ""
}

// admin returns the status and the body of the response.
func admin(s *hftest.Server, method, path string, body any) (int, []byte) {
	var content io.Reader
	if body != nil {
		content = bytes.NewReader(must(json.Marshal(body)))
	}
	request := must(http.NewRequest(method, s.AdminURL+path, content))
	request.Header.Set("Content-Type", "application/json")
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	return response.StatusCode, must(io.ReadAll(response.Body))
}

// act runs an action on an invocation, and returns the ID of a new one.
func act(t *testing.T, s *hftest.Server, id, action string, body map[string]any) string {
	t.Helper()
	status, data := admin(s, http.MethodPost, "/invocations/"+id+"/"+action, body)
	var response struct{ NewInvocationID string }
	if status >= 300 || json.Unmarshal(data, &response) != nil {
		t.Fatalf("%s: %d %s", action, status, data)
	}
	return response.NewInvocationID
}

func resume(t *testing.T, s *hftest.Server, id string) {
	t.Helper()
	act(t, s, id, "resume", map[string]any{})
}

func wantPause(t *testing.T, s *hftest.Server, id, reason string) {
	t.Helper()
	s.Settle()
	_, data := admin(s, http.MethodGet, "/invocations/"+id, nil)
	var invocation struct{ Status string }
	quoted := must(json.Marshal(reason))
	if check(json.Unmarshal(data, &invocation)); invocation.Status != "paused" || !bytes.Contains(data, quoted[1:len(quoted)-1]) {
		t.Fatalf("got %s; want a pause with %q", data, reason)
	}
}

// result reads the result once nothing is running, so that a pause fails the test instead of blocking it.
func result[O any](t *testing.T, s *hftest.Server, id string) (O, error) {
	t.Helper()
	s.Settle()
	output, err := ingress.Attach[O](s.Client, id).Output(t.Context())
	if codeOf(err) == ingress.CodeOutputNotReady {
		_, data := admin(s, http.MethodGet, "/invocations/"+id, nil)
		t.Fatalf("the invocation has not completed: %s", data)
	}
	return output, err
}

func wantResult(t *testing.T, s *hftest.Server, id, want string) {
	t.Helper()
	if got, err := result[string](t, s, id); got != want || err != nil {
		t.Fatalf("got %q, %v; want %q", got, err, want)
	}
}

// limited only turns a hang into a failure.
func limited(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// holdfast runs a command, and decodes its output into result.
func holdfast(t *testing.T, s *hftest.Server, result any, args ...string) {
	t.Helper()
	cmd := exec.Command(cmp.Or(os.Getenv("HOLDFAST_BIN"), "holdfast"), append(args, "--json")...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "HOLDFAST_ADMIN_URL="+s.AdminURL), os.Stderr
	output, err := cmd.Output()
	if cause := json.Unmarshal(output, result); cause != nil {
		t.Fatalf("%v printed %q: %v", args, output, errors.Join(err, cause))
	}
}
