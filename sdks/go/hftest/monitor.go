package hftest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"holdfast/internal/wire"
)

const (
	pollInterval = 200 * time.Millisecond
	replayAdvice = "Check whether the handler depends on a value that is not recorded, such as a variable that a step sets."
)

// A monitor fails the test on the first invocation that cannot continue. It is also the transport of [Server.Client], so
// that it can end the requests that would wait forever.
type monitor struct {
	server    *Server
	transport http.Transport
	failed    context.Context // its cause is the first problem
	fail      context.CancelCauseFunc
	reported  sync.Once
}

// startMonitor polls for pauses, because the server causes some of them without telling the SDK.
func startMonitor(s *Server) *monitor {
	m := &monitor{server: s}
	m.failed, m.fail = context.WithCancelCause(context.Background())
	var polling sync.WaitGroup
	polling.Go(func() {
		for {
			select {
			case <-s.t.Context().Done():
				return
			case <-time.After(pollInterval):
				m.hasFailed()
			}
		}
	})
	s.t.Cleanup(func() {
		polling.Wait()
		m.hasFailed()
		m.transport.CloseIdleConnections()
	})
	return m
}

// hasFailed looks for a paused invocation, and reports the first problem to the test.
func (m *monitor) hasFailed() bool {
	m.failOnStatus("paused", "is paused")
	if m.failed.Err() == nil {
		return false
	}
	m.reported.Do(func() { m.server.t.Errorf("hftest: %v", context.Cause(m.failed)) })
	return true
}

// attemptFailed sees every error, including a mismatch that a retry would hide.
func (m *monitor) attemptFailed(start *wire.Start, e *wire.Error) {
	switch {
	case e.Code == wire.CodeJournalMismatch:
		// The indented lines compare the commands. The others advise an operator.
		var difference strings.Builder
		for _, line := range strings.Split(e.Message, "\n")[1:] {
			if !strings.HasPrefix(line, " ") {
				break
			}
			difference.WriteString(line + "\n")
		}
		if e.Details.Set {
			difference.WriteString("    " + e.Details.Value + "\n")
		}
		m.fail(fmt.Errorf("%s/%s has a journal mismatch at command %d:\n%s%s",
			start.Service, start.Handler, e.RelatedCommandIndex.Value, difference.String(), replayAdvice))
	case e.Stacktrace != "" && !e.RelatedCommandIndex.Set && e.Behavior != wire.BehaviorPause:
		m.fail(fmt.Errorf("%s/%s failed outside a step: %s\n%s\n%s", start.Service, start.Handler, e.FullMessage(), replayAdvice, e.Stacktrace))
	}
}

// failOnStatus ignores a failed request, because the test's own requests and its cleanup report a broken server.
func (m *monitor) failOnStatus(status, problem string) {
	client := http.Client{Transport: &m.transport, Timeout: processTimeout}
	response, err := client.Get(m.server.AdminURL + "/invocations?status=" + status)
	if err != nil {
		return
	}
	defer response.Body.Close()
	var page struct {
		Items []struct {
			Target      string
			LastFailure *struct{ Message string }
		}
	}
	if json.NewDecoder(response.Body).Decode(&page) != nil {
		return
	}
	// An invocation that the test has paused through the admin API has no failure.
	for _, invocation := range page.Items {
		if invocation.LastFailure != nil {
			m.fail(fmt.Errorf("%s %s: %s", invocation.Target, problem, invocation.LastFailure.Message))
		}
	}
}

// watchRequest looks for a pending retry whenever the clock has stood still for the timeout.
func (m *monitor) watchRequest(responded <-chan struct{}) {
	for {
		before := m.server.Now()
		select {
		case <-responded:
			return
		case <-time.After(m.server.timeout):
		}
		if m.server.Now().Equal(before) {
			m.failOnStatus("backing-off", "waits for a retry, but the test does not advance the clock")
		}
	}
}

// RoundTrip returns a problem as a rejection, because the client would reconnect after a network error.
func (m *monitor) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancel(request.Context())
	context.AfterFunc(m.failed, cancel) // The response's body outlives this call.
	responded := make(chan struct{})
	defer close(responded)
	go m.watchRequest(responded)
	response, err := m.transport.RoundTrip(request.WithContext(ctx))
	if err == nil || m.failed.Err() == nil {
		return response, err
	}
	body, err := json.Marshal(map[string]string{"error": "test-failed", "source": "hftest", "message": context.Cause(m.failed).Error()})
	return &http.Response{StatusCode: http.StatusConflict, Header: http.Header{}, Body: io.NopCloser(bytes.NewReader(body))}, err
}
