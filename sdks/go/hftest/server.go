// Package hftest runs handlers against a real Holdfast server whose clock the test controls.
//
// Each call to [Start] starts its own "holdfast test-server" process with temporary data and free loopback ports, so
// tests can run in parallel. The clock stands still until the test calls [Server.Advance]. Sleeps, retries, schedules
// and deadlines therefore take no real time, and none of them happens without an advance.
//
// The executable is the one in the variable HOLDFAST_BIN, or else holdfast on the PATH, or else the one that
// "holdfast init --go" has recorded for the module.
//
// Functions that return no error fail the test with Fatal, so call them from the test's goroutine.
package hftest

import (
	"cmp"
	"net/http"
	"sync"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/ingress"
	"holdfast/internal/testbridge"
)

// Config adjusts a test server. The zero value selects the defaults.
type Config struct {
	// StartTime is the initial time of the clock. The default is 2030-01-01T00:00:00Z.
	StartTime time.Time
	// Timeout limits the real time for which an advance waits for running steps. The default is 30 seconds.
	Timeout time.Duration
}

// Server is a test server with registered handlers.
type Server struct {
	// Client calls handlers, and completes promises and awakeables. If the current definitions include [hf.Encrypt], it
	// uses their keyring.
	Client *ingress.Client
	// IngressURL and AdminURL are the addresses of the HTTP API and the admin API.
	IngressURL, AdminURL string

	t          testing.TB
	timeout    time.Duration
	process    *process
	deployment *deployment
	monitor    *monitor // nil without forced replays

	advancing sync.Mutex // held during an advance, because the server handles one at a time
	mu        sync.Mutex // guards the fields below
	now       time.Time
	unread    map[string]func() // by invocation ID, the function that saves the result of a Run
}

// Start starts a server, serves and registers the definitions, and stops both when the test ends.
func Start(t testing.TB, definitions ...hf.Definition) *Server {
	t.Helper()
	return Config{}.Start(t, definitions...)
}

// Start is like the function [Start], but uses the configuration.
func (c Config) Start(t testing.TB, definitions ...hf.Definition) *Server {
	t.Helper()
	return c.start(t, false, definitions)
}

// StartWithReplays is like [Start], but replays each handler from its start whenever an operation has a result, and
// before it completes, as after a crash. No step runs twice because of that.
//
// A journal mismatch, a pause or a panic outside a step fails the test with its cause, and ends the requests of
// [Server.Client] and [Run]. So does a pending retry, once a request has waited for [Config.Timeout] without an advance.
func StartWithReplays(t testing.TB, definitions ...hf.Definition) *Server {
	t.Helper()
	return Config{}.StartWithReplays(t, definitions...)
}

// StartWithReplays is like the function [StartWithReplays], but uses the configuration.
func (c Config) StartWithReplays(t testing.TB, definitions ...hf.Definition) *Server {
	t.Helper()
	return c.start(t, true, definitions)
}

func (c Config) start(t testing.TB, forcesReplays bool, definitions []hf.Definition) *Server {
	t.Helper()
	s := &Server{t: t, timeout: cmp.Or(c.Timeout, 30*time.Second), unread: map[string]func(){}}
	endpoint, err := hf.NewEndpoint(definitions...)
	s.check(err)

	// Cleanups run in reverse order. The server stops first, so that it does not report the handlers as unreachable.
	s.deployment, err = listen(t)
	s.check(err)
	t.Cleanup(s.deployment.close)
	var ready readyLine
	s.process, ready, err = startProcess(t, c.StartTime)
	s.check(err)
	t.Cleanup(func() {
		if err := s.process.stop(); err != nil {
			t.Errorf("hftest: %v", err)
		}
	})

	s.IngressURL, s.AdminURL, s.now = ready.IngressURL, ready.AdminURL, time.UnixMilli(ready.Now).UTC()
	options := []ingress.ClientOption{ingress.Admin(s.AdminURL), testbridge.ClientKeys(s.deployment.keys.Load).(ingress.ClientOption)}
	if forcesReplays {
		s.monitor = startMonitor(s)
		options = append(options, ingress.HTTPClient(&http.Client{Transport: s.monitor}))
	}
	s.Client, err = ingress.New(s.IngressURL, options...)
	s.check(err)
	s.check(s.deployment.release(t.Context(), endpoint, s.AdminURL, s.monitor))
	return s
}

// Now returns the time of the server's clock, which is also the time that handlers see.
func (s *Server) Now() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

// Settle returns when every invocation has completed or reached a wait. It does not move the clock.
func (s *Server) Settle() {
	s.t.Helper()
	s.Advance(0)
}

// Advance moves the clock forward by d, rounded up to milliseconds. It first lets every running invocation reach a
// wait. It then fires the sleeps, retries, delayed calls, schedules and deadlines that become due, in order, and waits
// for the consequences of each. The test fails if a step is still running after [Config.Timeout].
//
// The delays of a handler's retry policy include up to one third of jitter.
func (s *Server) Advance(d time.Duration) {
	s.t.Helper()
	if d < 0 {
		s.t.Fatalf("hftest: the clock cannot advance by the negative duration %v", d)
	}
	s.advancing.Lock()
	defer s.advancing.Unlock()
	request := advanceRequest{AdvanceMs: ceilMillis(d), TimeoutMs: ceilMillis(s.timeout)}
	for {
		request.Keep = s.unreadIDs()
		response, err := s.process.advance(request)
		s.check(err)
		s.mu.Lock()
		s.now = time.UnixMilli(response.Now).UTC()
		s.mu.Unlock()
		if s.monitor != nil && s.monitor.hasFailed() {
			s.t.FailNow()
		}
		if response.Error != "" {
			s.t.Fatalf("hftest: %s (%s)", response.Message, response.Error)
		}
		if len(response.Completed) == 0 {
			return
		}
		// The clock has stopped because retention could remove these results next.
		for _, id := range response.Completed {
			s.saveResult(id)
		}
		request.AdvanceMs = response.RemainingMs
	}
}

// Replace replaces all handlers at the same address, like a release that is deployed in place. It first lets running
// invocations reach a wait. They resume on the new handlers, which must be compatible with their journals.
func (s *Server) Replace(definitions ...hf.Definition) {
	s.t.Helper()
	endpoint, err := hf.NewEndpoint(definitions...)
	s.check(err)
	s.Settle()
	s.check(s.deployment.release(s.t.Context(), endpoint, s.AdminURL, s.monitor))
}

func (s *Server) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("hftest: %v", err)
	}
}

func ceilMillis(d time.Duration) int64 {
	if d%time.Millisecond > 0 {
		return d.Milliseconds() + 1
	}
	return d.Milliseconds()
}
