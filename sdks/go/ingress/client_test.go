package ingress_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/ingress"
)

var add = hf.NewObjectHandler[int64, int64]("counter", "add")

// serve returns the URL of a server, and the number of requests that it has received.
func serve(t *testing.T, handler http.HandlerFunc) (string, *atomic.Int32) {
	var count atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		count.Add(1)
		handler(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL, &count
}

func succeed(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, 1) }

func disconnect(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func fail(status int, source, code string, header ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if header != nil {
			w.Header().Set(header[0], header[1])
		}
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"error":%q,"message":"failed","source":%q}`, code, source)
	}
}

func connect(t *testing.T, url string, options ...ingress.ClientOption) *ingress.Client {
	t.Helper()
	client, err := ingress.New(url, options...)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func TestRequest(t *testing.T) {
	url, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got := fmt.Sprintln(r.RequestURI, r.Header["Authorization"], r.Header["Idempotency-Key"], r.Header["X-Holdfast-Queue"], string(body))
		want := "/base/restate/scope/acme/send/counter/..%2Fa%20%3F%23%25%C3%A9/add?delay=1501ms [Bearer t] [k] [priority=3, group=a%2Cb] 9007199254740993\t \t  \t\n"
		if got != want {
			t.Errorf("got %s", got)
		}
		fmt.Fprint(w, `{"invocationId":"inv_1","status":"PreviouslyAccepted"}`)
	})
	client := connect(t, url+"/base/", ingress.Token("t\n")).WithScope("acme")
	sent, err := ingress.Object(client, add, "../a ?#%é").Send(t.Context(), 1<<53+1,
		ingress.Delay(1500*time.Millisecond+1), ingress.IdempotencyKey("k"), ingress.Priority(3), ingress.Group("a,b"))
	if err != nil || sent.ID != "inv_1" || !sent.Duplicate {
		t.Errorf("got %+v, %v", sent, err)
	}
}

func TestInvalidRequestsAreNotSent(t *testing.T) {
	url, count := serve(t, succeed)
	client := connect(t, url)
	errOf := func(_ any, err error) error { return err }
	for i, err := range []error{
		errOf(ingress.Object(client, add, "").Call(t.Context(), 1)),
		errOf(ingress.Object(client, add, "..").Call(t.Context(), 1)),
		errOf(ingress.Object(client.WithScope(""), add, "a").Call(t.Context(), 1)),
		errOf(ingress.Object(client, add, "a").Call(t.Context(), 1, ingress.IdempotencyKey(""))),
		errOf(ingress.Object(client, add, "a").Call(t.Context(), 1, ingress.IdempotencyKey("k "))),
		errOf(ingress.Object(client, add, "a").Call(t.Context(), 1, ingress.Header("a", "b\nc"))),
		errOf(ingress.Service(client, hf.NewHandler[func(), int]("s", "h")).Call(t.Context(), nil)),
		errOf(ingress.Service(client, hf.NewHandler[int, func()]("s", "h")).Call(t.Context(), 1)),
		ingress.Attach[int](client, "inv_1").Cancel(t.Context()),
		errOf(ingress.New("localhost:1")),
	} {
		if ingress.ErrorCode(err) != ingress.CodeRequestInvalid {
			t.Errorf("case %d: got %v", i, err)
		}
	}
	if count.Load() != 0 {
		t.Errorf("%d requests were sent", count.Load())
	}
}

func TestFailoverNeverRunsAHandlerTwice(t *testing.T) {
	for name, c := range map[string]struct {
		first               http.HandlerFunc
		withoutKey, withKey bool // whether the second server receives the request
	}{
		"lost response":   {disconnect, false, true},
		"shutting down":   {fail(503, "ingress", "shutting-down"), true, true},
		"unknown outcome": {fail(503, "ingress", "outcome-unknown"), false, true},
		"final":           {fail(503, "ingress", "outcome-unknown", "X-Holdfast-Final", "true"), false, false},
		"paused":          {fail(503, "ingress", "paused"), false, false},
		"handler failure": {fail(503, "invocation", "shutting-down"), false, false},
		"proxy":           {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(502) }, false, true},
	} {
		for i, options := range [][]ingress.CallOption{nil, {ingress.IdempotencyKey("k")}} {
			first, _ := serve(t, c.first)
			second, count := serve(t, succeed)
			_, err := ingress.Object(connect(t, first, ingress.Failover(second)), add, "a").Call(t.Context(), 1, options...)
			if want := []bool{c.withoutKey, c.withKey}[i]; (count.Load() == 1) != want || (err == nil) != want {
				t.Errorf("%s, %d options: %d requests to the second server, error %v", name, len(options), count.Load(), err)
			}
		}
	}
}

func TestFailoverAfterARefusedConnection(t *testing.T) {
	first, _ := serve(t, succeed)
	second, count := serve(t, succeed)
	var refusals atomic.Int32
	transport := &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		if "http://"+address == first {
			refusals.Add(1)
			return nil, &net.OpError{Op: "dial", Err: errors.New("refused")}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
	counter := ingress.Object(connect(t, first, ingress.Failover(second), ingress.HTTPClient(&http.Client{Transport: transport})), add, "a")
	for range 2 {
		if _, err := counter.Call(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
	}
	if refusals.Load() != 1 || count.Load() != 2 {
		t.Errorf("%d refusals, %d requests", refusals.Load(), count.Load())
	}
}

func TestFailoverFromAServerThatStopsResponding(t *testing.T) {
	for i, options := range [][]ingress.CallOption{nil, {ingress.IdempotencyKey("k")}} {
		var probes atomic.Int32
		first, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/livez" {
				io.Copy(io.Discard, r.Body)
				<-r.Context().Done()
			} else if probes.Add(1) > 2 {
				disconnect(w, r)
			}
		})
		second, count := serve(t, succeed)
		// The call occupies the only connection of this pool.
		limited := ingress.HTTPClient(&http.Client{Transport: &http.Transport{MaxConnsPerHost: 1}})
		counter := ingress.Object(connect(t, first, ingress.Failover(second), ingress.ProbeInterval(time.Millisecond), limited), add, "a")
		_, err := counter.Call(t.Context(), 1, options...)
		if ingress.ErrorCode(err) != []string{ingress.CodeUnreachable, ""}[i] || errors.Is(err, context.Canceled) ||
			(count.Load() > 0) != (options != nil) || probes.Load() < 3 {
			t.Errorf("%d options: %d probes, %d requests to the second server, error %v", i, probes.Load(), count.Load(), err)
		}
		if _, err := counter.Call(t.Context(), 1); err != nil {
			t.Errorf("the next call failed: %v", err)
		}
	}
}

func TestNetHTTPDoesNotRepeatACall(t *testing.T) {
	url, count := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Idempotency-Key") != "" {
			disconnect(w, r)
		}
		succeed(w, r)
	})
	counter := ingress.Object(connect(t, url), add, "a")
	// net/http repeats a request only on a connection that it has used before.
	if _, err := counter.Call(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	_, err := counter.Call(t.Context(), 1, ingress.Header("X-Idempotency-Key", "k"))
	if ingress.ErrorCode(err) != ingress.CodeUnreachable || count.Load() != 2 {
		t.Errorf("%d requests, error %v", count.Load(), err)
	}
}

func TestRetriesAndErrors(t *testing.T) {
	for _, c := range []struct {
		handler  http.HandlerFunc
		requests int32
		code     string // "" for the failure of a handler
	}{
		{fail(429, "ingress", "overloaded", "Retry-After", "0"), 3, ingress.CodeOverloaded},
		{fail(429, "invocation", "overloaded", "Retry-After", "0"), 1, ""},
		{fail(429, "ingress", "rate-limited", "Retry-After", "0"), 1, "rate-limited"},
		{fail(301, "", "", "Location", "/elsewhere"), 1, ingress.CodeUnexpectedResponse},
		{func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `"text"`) }, 1, ingress.CodeUnexpectedResponse},
	} {
		url, count := serve(t, c.handler)
		_, err := ingress.Object(connect(t, url), add, "a").Call(t.Context(), 1)
		if count.Load() != c.requests || ingress.ErrorCode(err) != c.code || errors.Is(err, hf.NewError("overloaded")) != (c.code == "") {
			t.Errorf("want %q: %d requests, error %v", c.code, count.Load(), err)
		}
	}
}

func TestFailureKeepsItsCausesAndData(t *testing.T) {
	url, _ := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(500)
		fmt.Fprint(w, `{"error":"outer","message":"failed","source":"invocation","details":{"data":{"n":{"$bigint":"7"}},`+
			`"causes":[{"name":"TerminalError","code":"inner"},{"name":"TimeoutError"}]}}`)
	})
	_, err := ingress.Object(connect(t, url), add, "a").Call(t.Context(), 1)
	var failure *hf.Error
	if !errors.As(err, &failure) || failure.Code != "outer" || err.Error() != "failed" || string(failure.Data) != `{"n":7}` {
		t.Errorf("got %#v", err)
	}
	if !errors.Is(err, hf.NewError("inner")) || !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		t.Errorf("the causes of %#v are wrong", err)
	}
}

func TestErrorOmitsTheAwakeableID(t *testing.T) {
	url, _ := serve(t, disconnect)
	_, err := ingress.Awakeable[int](connect(t, url), "sign_1secret").Resolve(t.Context(), 1)
	if ingress.ErrorCode(err) != ingress.CodeUnreachable || strings.Contains(fmt.Sprint(err, errors.Unwrap(err)), "secret") {
		t.Errorf("got %v", err)
	}
}

func TestContextEndsTheWait(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	url, _ := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	})
	if _, err := ingress.Attach[int](connect(t, url), "inv_1").Result(ctx); err != context.Canceled {
		t.Errorf("got %v", err)
	}
}
