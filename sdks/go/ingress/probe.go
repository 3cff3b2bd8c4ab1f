package ingress

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"
)

const (
	// defaultProbeInterval is how often a server is probed while a request waits for it.
	defaultProbeInterval = 5 * time.Second
	probeTimeout         = 5 * time.Second
)

var errUnresponsive = errors.New("the server has stopped responding")

// probe holds the latest result for one server, which all waiting requests share.
type probe struct {
	mu      sync.Mutex // held during a probe
	at      time.Time
	isAlive bool
}

// sendAndProbe is like send, but gives up if the server stops responding and there is another one. A machine that fails
// does not close its connections, and a call can legitimately wait for hours.
func (c *Client) sendAndProbe(ctx context.Context, api *servers, index int64, target string, r *request) ([]byte, error) {
	if len(api.urls) == 1 {
		return c.send(ctx, api.urls[index]+target, api.token, r)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(c.probeInterval, func() {
		for c.isAlive(&api.probes[index], api.urls[index]) {
			select {
			case <-time.After(c.probeInterval):
			case <-ctx.Done():
				return
			}
		}
		cancel(errUnresponsive)
	}).Stop()
	body, err := c.send(ctx, api.urls[index]+target, api.token, r)
	if e, ok := err.(*Error); ok && e.Code == CodeUnreachable && context.Cause(ctx) == errUnresponsive {
		// The probe's own error must not be the cause. A refused connection would suggest that the request never arrived.
		e.Message, e.cause = errUnresponsive.Error(), errUnresponsive
	}
	return body, err
}

// isAlive accepts any response, even one from a proxy.
func (c *Client) isAlive(p *probe, url string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.at) < c.probeInterval {
		return p.isAlive
	}
	client := *c.http
	client.Timeout = probeTimeout
	if shared, ok := client.Transport.(*http.Transport); ok && shared.MaxConnsPerHost > 0 {
		// Waiting calls may occupy all connections of a limited pool.
		transport := shared.Clone()
		defer transport.CloseIdleConnections()
		client.Transport = transport
	}
	response, err := client.Get(url + "/livez")
	if err == nil {
		response.Body.Close()
	}
	p.at, p.isAlive = time.Now(), err == nil
	return p.isAlive
}
