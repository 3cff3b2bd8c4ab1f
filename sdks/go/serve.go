package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"time"

	"holdfast/internal/transport"
)

// ServeConfig configures [Serve] and [NewHTTPHandler]. The zero value is valid.
type ServeConfig struct {
	// Addr is the TCP address on which Serve listens. The default is "127.0.0.1:9080", and port 0 selects a free
	// port. Unless IdentityKeys is set, any program that can reach the address can run any handler.
	Addr string

	// Listener replaces Addr. Serve closes it.
	Listener net.Listener

	// OnListen is called once Serve accepts connections, with the URL for `holdfast deployments register`.
	OnListen func(url string)

	// DrainTimeout is how long Serve waits for running steps after its context ends. The default is 10 seconds.
	// With a negative value, Serve does not wait.
	DrainTimeout time.Duration

	// BasePath is a prefix for all routes, which lets several endpoints share one address.
	BasePath string

	// IdentityKeys holds the public keys of the servers that may run handlers here, as printed by
	// `holdfast version --server`. Requests without a signature from one of them are rejected, except for /health.
	// Set two keys during a key rotation. If it is nil, no signature is required. Any other empty slice is an error.
	IdentityKeys []string

	// IdentityAuthorities holds the "host:port" addresses at which servers call this endpoint. A request that was
	// signed for another address is rejected. It requires IdentityKeys. If it is nil, any Host header is accepted.
	IdentityAuthorities []string

	// MaxSessions is the maximum number of concurrent attempts per server. The default is 10,000.
	MaxSessions int

	// MaxFrameBytes is the maximum size of a message. The default is 32 MiB.
	MaxFrameBytes int

	// Logger receives the SDK's own messages, such as failed attempts. The default is [slog.Default].
	Logger *slog.Logger
}

// Serve serves the endpoint's handlers to Holdfast servers until ctx ends, and then shuts down gracefully: it starts
// no new attempts or steps, waits up to DrainTimeout for running steps, and returns nil. Other processes continue
// the unfinished invocations. To shut down on a signal, pass a context from [os/signal.NotifyContext].
func Serve(ctx context.Context, endpoint *Endpoint, config ServeConfig) error {
	listener := config.Listener
	if listener != nil {
		defer listener.Close()
	}
	handler, err := NewHTTPHandler(endpoint, config)
	if err != nil {
		return err
	}
	switch {
	case listener == nil:
		if listener, err = net.Listen("tcp", cmp.Or(config.Addr, "127.0.0.1:9080")); err != nil {
			return fmt.Errorf("holdfast: cannot serve the handlers: %w. Free the address, or set another ServeConfig.Addr", err)
		}
		defer listener.Close()
	case config.Addr != "":
		return errors.New("holdfast: ServeConfig has both Addr and Listener. Remove one of them")
	}

	logger := cmp.Or(config.Logger, slog.Default())
	server := &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: time.Minute,
		IdleTimeout:       time.Minute,
		ErrorLog:          slog.NewLogLogger(logger.Handler(), slog.LevelWarn),
	}
	defer server.Close()
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	if config.OnListen != nil {
		config.OnListen(endpointURL(listener.Addr()) + handler.transport.BasePath())
	}
	select {
	case <-ctx.Done():
	case err = <-failed:
		err = fmt.Errorf("holdfast: cannot accept connections: %w", err)
	}

	// A replacement process can use the address while this one drains.
	listener.Close()
	drainCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cmp.Or(config.DrainTimeout, 10*time.Second))
	defer cancel()
	if handler.Shutdown(drainCtx) != nil {
		logger.Warn("holdfast: aborted the attempts and steps that did not end within DrainTimeout. These steps may execute again")
	}
	return err
}

func endpointURL(addr net.Addr) string {
	if tcp, ok := addr.(*net.TCPAddr); ok && tcp.IP.IsUnspecified() {
		return "http://localhost:" + strconv.Itoa(tcp.Port)
	}
	return "http://" + addr.String()
}

// HTTPHandler serves an endpoint's handlers from your own HTTP server. Its routes are /discover, /health and
// /holdfast/v1, below BasePath.
//
// Holdfast servers upgrade an HTTP/1.1 connection, so middleware that wraps the [http.ResponseWriter] must support
// [http.ResponseController.Hijack]. [http.Server.Shutdown] ignores upgraded connections, so also call
// [HTTPHandler.Shutdown].
type HTTPHandler struct {
	transport *transport.Handler
	runner    *runner
}

// NewHTTPHandler returns a handler for the endpoint. It ignores the fields of config that only [Serve] uses: Addr,
// Listener, OnListen and DrainTimeout.
func NewHTTPHandler(endpoint *Endpoint, config ServeConfig) (*HTTPHandler, error) {
	if endpoint == nil || endpoint.manifest == nil {
		return nil, errors.New("holdfast: the endpoint is empty. Create it with NewEndpoint, and check the error")
	}
	logger := cmp.Or(config.Logger, slog.Default())
	runner := newRunner(endpoint, logger)
	handler, err := transport.NewHandler(transport.Config{
		Runner:              runner,
		Manifest:            endpoint.manifest,
		OlderManifest:       endpoint.olderManifest,
		NegotiatedFields:    endpoint.negotiatedFields,
		BasePath:            config.BasePath,
		IdentityKeys:        config.IdentityKeys,
		IdentityAuthorities: config.IdentityAuthorities,
		MaxSessions:         config.MaxSessions,
		MaxFrameBytes:       config.MaxFrameBytes,
		Logger:              logger,
	})
	if err != nil {
		return nil, fmt.Errorf("holdfast: ServeConfig is invalid: %w", err)
	}
	return &HTTPHandler{handler, runner}, nil
}

// ServeHTTP implements [http.Handler].
func (h *HTTPHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) { h.transport.ServeHTTP(w, r) }

// Shutdown stops the handler gracefully. It fails health checks, starts no new attempts or steps, and waits for
// running steps. If ctx ends first, Shutdown aborts the remaining attempts and returns the context's error. It then
// closes all connections to Holdfast servers, which takes at most another second.
//
// A step can outlive its attempt, for example during a restart of the server. Shutdown cancels such a step, because its
// result can no longer be recorded, and waits for it to return until its [StopTimeout] has passed or ctx ends.
func (h *HTTPHandler) Shutdown(ctx context.Context) error {
	err := h.transport.Shutdown(ctx)
	for _, step := range h.runner.abortAll(errors.New("this process is shutting down")) {
		select {
		case <-step.returned:
		case <-time.After(time.Until(step.until)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}
