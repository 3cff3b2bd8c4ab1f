package main

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"testing"

	"github.com/restatedev/sdk-go/ingress"
)

func TestCancelUndoesAnInterruptedMigration(t *testing.T) {
	actions := make(chan string, 10)
	cloud = func(ctx context.Context, action string, _ Release, _ string) (string, error) {
		actions <- action
		if action == "migrate" {
			<-ctx.Done()
		}
		return "done", ctx.Err()
	}
	expect := func(wanted string) {
		if action := <-actions; action != wanted {
			t.Fatalf("got %q, wanted %q", action, wanted)
		}
	}
	client, holdfast := startHoldfast(t)
	deploy := ingress.Workflow[Release, string](client, "Deploy", "shop-1", "Run")
	if _, err := deploy.Send(t.Context(), Release{"shop", "1"}); err != nil {
		t.Fatal(err)
	}
	expect("build")
	expect("migrate")
	holdfast("invocations", "cancel", "Deploy/shop-1", "--yes")
	expect("roll back database")
}

// startHoldfast starts a server for one test. It returns an ingress client and a function that runs CLI commands.
func startHoldfast(t *testing.T) (*ingress.Client, func(args ...string) string) {
	handler, err := endpoint().Handler()
	if err != nil {
		t.Fatal(err)
	}
	handlers := httptest.NewUnstartedServer(handler)
	handlers.Config.Protocols = new(http.Protocols)
	handlers.Config.Protocols.SetUnencryptedHTTP2(true)
	handlers.Start()
	t.Cleanup(handlers.Close)

	serve := exec.CommandContext(t.Context(), "holdfast", "serve", "--json",
		"--data", t.TempDir(), "--ingress-port", "0", "--admin-port", "0")
	output, _ := serve.StdoutPipe()
	if err := serve.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { serve.Wait() })
	var ready struct{ IngressURL, AdminURL string }
	if err := json.NewDecoder(output).Decode(&ready); err != nil {
		t.Fatal(err)
	}
	holdfast := func(args ...string) string {
		args = append(args, "--admin-url", ready.AdminURL, "--ingress-url", ready.IngressURL)
		result, err := exec.Command("holdfast", args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, result)
		}
		return string(result)
	}
	holdfast("deployments", "register", handlers.URL)
	return ingress.NewClient(ready.IngressURL), holdfast
}
