package ingress_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"

	hf "holdfast"
	"holdfast/ingress"
)

func TestReadResumesAfterTheLastCompleteEvent(t *testing.T) {
	responses := []struct{ after, body string }{
		{"", "id: 0\n\n"},
		{"0", ": heartbeat\n\nid: 1\ndata: {\"type\":\"item\",\"execution\":1,\"value\":1}\n\nid: 2\ndata: {\"type\":\"item\",\"value\":2}\n"},
		{"1", ""},
		{"1", "id: 2\ndata: {\"type\":\"item\",\"value\":2}\n\nid: 3\ndata: {\"type\":\"withdrawn\",\"execution\":1}\n\nid: 4\ndata: {\"type\":\"item\",\"base64\":\"Mw==\"}\n\nid: 5\ndata: {\"ty"},
	}
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		i := int(requests.Add(1)) - 1
		if i >= len(responses) {
			http.Error(w, `{"error":"stream-trimmed","source":"ingress"}`, http.StatusGone)
			return
		}
		if after := r.URL.Query().Get("after"); after != responses[i].after {
			t.Errorf("request %d resumes after %q", i, after)
		}
		if w.Header().Set("Content-Type", "text/event-stream"); responses[i].body == "" {
			w.WriteHeader(http.StatusBadGateway)
		}
		io.WriteString(w, responses[i].body)
	}))
	defer server.Close()
	client, err := ingress.New(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	var items ingress.StreamItems[int]
	var event ingress.StreamEvent[int]
	for event, err = range ingress.Stream(client, hf.NewStream[int]("n")).Read(t.Context(), ingress.ReadOptions{FromNow: true}) {
		items.Apply(event)
	}
	if !slices.Equal(items.Values(), []int{2, 3}) || ingress.ErrorCode(err) != ingress.CodeStreamTrimmed {
		t.Errorf("got %v and %v", items.Values(), err)
	}
}
