package hftest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/internal/encryption"
	"holdfast/internal/testbridge"
)

// stopTimeout is how long a test waits for steps that are still running when their handlers stop.
const stopTimeout = 100 * time.Millisecond

// deployment serves the test's handlers at one address for the whole test.
type deployment struct {
	url      string
	server   *http.Server
	log      *testLog
	handler  atomic.Pointer[hf.HTTPHandler]
	keys     atomic.Pointer[encryption.Keyring]
	releases atomic.Int64
}

func listen(t testing.TB) (*deployment, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	d := &deployment{url: "http://" + listener.Addr().String(), log: &testLog{t: t, prefix: "handlers: "}}
	d.server = &http.Server{Handler: d}
	go d.server.Serve(listener)
	return d, nil
}

func (d *deployment) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if handler := d.handler.Load(); handler != nil {
		handler.ServeHTTP(w, r)
	} else {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// release serves and registers the endpoint in place of the previous one. A monitor enables forced replays.
func (d *deployment) release(ctx context.Context, endpoint *hf.Endpoint, adminURL string, monitor *monitor) error {
	handler, err := hf.NewHTTPHandler(endpoint, hf.ServeConfig{Logger: slog.New(slog.NewTextHandler(d.log, nil))})
	if err != nil {
		return err
	}
	if monitor != nil {
		testbridge.AlwaysReplay(handler, monitor.attemptFailed)
	}
	d.keys.Store(testbridge.EndpointKeys(endpoint))
	defer shutDown(d.handler.Swap(handler))
	body, err := json.Marshal(map[string]any{
		"url":      d.url,
		"force":    true,
		"breaking": true,
		// New headers make the server replace its connections during the registration. Otherwise, it could still send an
		// attempt to the previous handlers.
		"additionalHeaders": map[string]string{"x-test-release": strconv.FormatInt(d.releases.Add(1), 10)},
	})
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, adminURL+"/deployments", bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return fmt.Errorf("cannot register the handlers: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode >= 300 {
		problem, _ := io.ReadAll(response.Body)
		return fmt.Errorf("the server rejected the handlers: %s", problem)
	}
	return nil
}

func (d *deployment) close() {
	d.server.Close()
	shutDown(d.handler.Load())
	d.log.close()
}

func shutDown(handler *hf.HTTPHandler) {
	if handler == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	handler.Shutdown(ctx) // An error only reports steps that have not stopped.
}
