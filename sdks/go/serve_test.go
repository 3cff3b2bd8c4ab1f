package holdfast

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"testing"

	"holdfast/internal/transport"
)

func servedEndpoint(t *testing.T) *Endpoint {
	endpoint, err := NewEndpoint(NewHandler[string, string]("served", "echo").Handle(
		func(_ Context, text string) (string, error) { return text, nil }))
	if err != nil {
		t.Fatal(err)
	}
	return endpoint
}

func TestServeReportsItsURLAndStopsWithItsContext(t *testing.T) {
	endpoint := servedEndpoint(t)
	ctx, cancel := context.WithCancel(t.Context())
	var manifest []byte
	err := Serve(ctx, endpoint, ServeConfig{Addr: "127.0.0.1:0", BasePath: "api/", OnListen: func(url string) {
		defer cancel()
		response, err := http.Get(url + "/discover")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		manifest, _ = io.ReadAll(response.Body)
	}})
	// The request declares no features, like that of an older server.
	if err != nil || !bytes.Equal(manifest, endpoint.olderManifest) {
		t.Errorf("Serve returned %v after serving %s", err, manifest)
	}
}

func TestServeFailsAndClosesItsListener(t *testing.T) {
	for name, change := range map[string]func(*ServeConfig){
		"no identity keys":  func(c *ServeConfig) { c.IdentityKeys = []string{} },
		"Addr and Listener": func(c *ServeConfig) { c.Addr = "127.0.0.1:0" },
		"a broken listener": func(c *ServeConfig) { c.Listener.Close() },
	} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		config := ServeConfig{Listener: listener}
		change(&config)
		if err := Serve(t.Context(), servedEndpoint(t), config); err == nil {
			t.Errorf("%s: Serve returned no error", name)
		}
		if err := listener.Close(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("%s: the listener was still open", name)
		}
	}
}

func TestShutdownStopsTheStepsThatOutliveTheirAttempt(t *testing.T) {
	started, cancelled, release := make(chan struct{}), make(chan struct{}), make(chan struct{})
	engine := newFakeEngine(t, func(ctx Context) (string, error) {
		return "", Do(ctx, "build", func(ctx context.Context) error {
			close(started)
			<-ctx.Done()
			close(cancelled)
			<-release
			return ctx.Err()
		}, StopTimeout(2*hangLimit))
	})
	handler, err := NewHTTPHandler(engine.runner.endpoint, ServeConfig{})
	if err != nil {
		t.Fatal(err)
	}
	engine.runner = handler.runner
	engine.open()
	receiveFrom(t, started)
	engine.session.Abort(&transport.AbortError{Code: transport.AbortServerShutdown})

	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-cancelled
		cancel()
	}()
	if err := handler.Shutdown(ctx); err != context.Canceled {
		t.Errorf("Shutdown returned %v while the step was running", err)
	}
	close(release)
	if err := handler.Shutdown(t.Context()); err != nil {
		t.Errorf("Shutdown returned %v after the step had returned", err)
	}
}
