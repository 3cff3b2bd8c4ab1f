//go:build unix

package main

import (
	"bufio"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	hf "holdfast"
	"holdfast/hftest"
)

const runMainVariable = "SERVING_TEST_RUN_MAIN"

func TestMain(m *testing.M) {
	if os.Getenv(runMainVariable) != "" {
		main()
		return
	}
	m.Run()
}

func TestProgramServesUntilSIGTERM(t *testing.T) {
	program := exec.CommandContext(t.Context(), os.Args[0])
	program.Env, program.Stderr = append(os.Environ(), runMainVariable+"=1", "PORT=0"), os.Stderr
	output, err := program.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	defer program.Wait()
	defer program.Process.Kill()
	url, err := bufio.NewReader(output).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.Get(strings.TrimSpace(url) + "/health")
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("got %v, %v", response, err)
	}
	response.Body.Close()
	if err := program.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := program.Wait(); err != nil {
		t.Errorf("the program did not shut down gracefully: %v", err)
	}
}

func TestConfirmCompletes(t *testing.T) {
	server := hftest.StartWithReplays(t, Confirm.Handle(confirm))
	if _, err := hftest.SendService(server, Confirm, "o1").Result(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestPublicAddressesRequireASignature(t *testing.T) {
	endpoint, err := hf.NewEndpoint(Confirm.Handle(confirm))
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("IDENTITY_KEY", "")
	for name, config := range map[string]hf.ServeConfig{"placeholder": remoteConfig(), "missing": containerConfig()} {
		if _, err := hf.NewHTTPHandler(endpoint, config); err == nil {
			t.Errorf("the %s key was accepted", name)
		}
	}

	t.Setenv("IDENTITY_KEY", "publickeyv1_"+strings.Repeat("A", 43))
	handler, err := hf.NewHTTPHandler(endpoint, containerConfig())
	if err != nil {
		t.Fatal(err)
	}
	defer handler.Shutdown(t.Context())
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/discover", nil))
	if response.Code != http.StatusUnauthorized {
		t.Errorf("an unsigned request got the status %d", response.Code)
	}
}
