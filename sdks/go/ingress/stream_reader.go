package ingress

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"time"

	"holdfast/internal/encryption"
)

const (
	eventStreamType = "text/event-stream"
	endEventID      = "end"
	// streamIdleLimit is three heartbeats. A connection that misses them is dead, even if the network has not said so.
	streamIdleLimit = 45 * time.Second
	// maxFirstRetries applies to a reader that has never connected, because its URL may be wrong.
	maxFirstRetries = 4
	// maxLineBytes has room for an item of 1 MiB as Base64.
	maxLineBytes = 2 << 20
)

// ReadOptions selects the events that [StreamClient.Read] returns. The zero value starts at the oldest retained item.
type ReadOptions struct {
	// InvocationID selects the events of one writer, and ends the iteration when that has completed.
	InvocationID string
	// After is the ID of the last event that the reader already has.
	After string
	// FromNow skips the events that exist when the iteration connects. After takes precedence.
	FromNow bool
}

// Read returns the events of the stream, each once and in order. After a broken connection, it reconnects and resumes.
// Without an InvocationID, it continues until the loop stops or ctx is done. An error is the last thing that it
// yields. If retention has removed the reader's position, the error has [CodeStreamTrimmed].
//
// When a step is retried, a [StreamWithdrawn] event resets its output. [StreamItems] applies that for you.
func (s *StreamClient[T]) Read(ctx context.Context, options ReadOptions) iter.Seq2[StreamEvent[T], error] {
	return func(yield func(StreamEvent[T], error) bool) {
		reader := &streamReader{client: s.client, name: s.name, ReadOptions: options}
		err := reader.run(ctx, func(data []byte) bool {
			event, err := s.decodeEvent(data)
			return yield(event, err) && err == nil
		})
		if err != nil {
			yield(StreamEvent[T]{}, err)
		}
	}
}

func (s *StreamClient[T]) decodeEvent(data []byte) (StreamEvent[T], error) {
	var stored struct {
		StreamEvent[json.RawMessage]
		Base64 []byte
	}
	err := json.Unmarshal(data, &stored)
	event := StreamEvent[T]{Type: stored.Type, ID: stored.ID, InvocationID: stored.InvocationID, Execution: stored.Execution, Outcome: stored.Outcome}
	subject := func() string { return fmt.Sprintf("cannot decode the stream event %q", event.ID) }
	if err != nil {
		return event, &Error{Code: CodeUnexpectedResponse, Message: fmt.Sprintf("%s: %v", subject(), err), cause: err}
	}
	if event.Type == StreamItem {
		place := s.client.inScope(encryption.Place{Kind: encryption.Stream, Name: s.name})
		event.Value, err = decodeStored[T](s.client.keys(), append(stored.Value, stored.Base64...), place, subject)
	}
	return event, err
}

// A streamReader keeps After at the last complete event, and every connection resumes from there.
type streamReader struct {
	ReadOptions
	client       *Client
	name         string
	hasConnected bool
	failures     int // since the last line
}

// run returns nil at the end of the events, or when yield returns false.
func (r *streamReader) run(ctx context.Context, yield func(data []byte) bool) error {
	api := r.client.ingress
	for ; ; r.failures++ {
		index := api.current.Load()
		err := r.connect(ctx, api.urls[index], yield)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		}
		e, _ := err.(*Error)
		if e == nil || !isTransient(e) || !r.hasConnected && r.failures >= maxFirstRetries+len(api.urls)-1 {
			return err
		}
		if isUnavailable(e) {
			api.current.CompareAndSwap(index, (index+1)%int64(len(api.urls)))
		}
		backoff := min(100*time.Millisecond<<min(r.failures, 6), 5*time.Second)
		select {
		case <-time.After(e.RetryAfter + backoff/2 + rand.N(backoff/2)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func isTransient(e *Error) bool {
	return e.Code == CodeUnreachable || e.Status == http.StatusRequestTimeout || e.Status == http.StatusTooManyRequests ||
		e.Status >= http.StatusInternalServerError
}

func (r *streamReader) connect(parent context.Context, baseURL string, yield func(data []byte) bool) error {
	query := url.Values{"after": {r.After}, "invocation": {r.InvocationID}}
	if r.FromNow {
		query.Set("from", "now")
	}
	route := get(r.client.scopedPath("streams", r.name)...)
	route.query, route.header = queryText(query), http.Header{"Accept": {eventStreamType}}
	target, err := route.target()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	idle := time.AfterFunc(streamIdleLimit, cancel)
	defer idle.Stop()
	response, err := r.client.open(ctx, baseURL+target, r.client.ingress.token, route)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch {
	case response.StatusCode == http.StatusNoContent:
		return nil
	case response.StatusCode != http.StatusOK || !strings.HasPrefix(response.Header.Get("Content-Type"), eventStreamType):
		body, _ := io.ReadAll(io.LimitReader(response.Body, maxLineBytes))
		return errorFromResponse(response, body)
	}
	r.hasConnected = true
	lines := bufio.NewScanner(idleReader{response.Body, idle})
	lines.Buffer(nil, maxLineBytes)
	var id string
	var data []byte
	// Only an empty line completes an event, so a line that was cut off is never used.
	for lines.Scan() && parent.Err() == nil {
		r.failures = 0
		if text, ok := bytes.CutPrefix(lines.Bytes(), []byte("id: ")); ok {
			id = string(text)
		} else if text, ok := bytes.CutPrefix(lines.Bytes(), []byte("data: ")); ok {
			data = append(data[:0], text...)
		} else if len(lines.Bytes()) == 0 && id != "" {
			if r.After = id; len(data) > 0 && !yield(data) || id == endEventID {
				return nil
			}
			id, data = "", data[:0]
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return &Error{Code: CodeUnexpectedResponse, Message: "a stream event is larger than the server allows", cause: lines.Err()}
	}
	return &Error{Code: CodeUnreachable, Message: "the connection has ended", cause: lines.Err()}
}

// An idleReader runs its timer only during a read, so that a slow consumer keeps its connection.
type idleReader struct {
	body  io.Reader
	timer *time.Timer
}

func (r idleReader) Read(p []byte) (int, error) {
	r.timer.Reset(streamIdleLimit)
	defer r.timer.Stop()
	return r.body.Read(p)
}
