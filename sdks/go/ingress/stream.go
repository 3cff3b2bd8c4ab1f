package ingress

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"time"

	"holdfast"
	"holdfast/internal/value"
)

// StreamClient reads one stream.
type StreamClient[T any] struct {
	client *Client
	name   string
}

// Stream returns a client for a stream. The stream does not have to exist yet.
func Stream[T any](c *Client, stream *holdfast.Stream[T]) *StreamClient[T] {
	if scope, ok := stream.Scope(); ok {
		c = c.WithScope(scope)
	}
	return &StreamClient[T]{c, stream.Name()}
}

// StreamEventType is the type of a [StreamEvent].
type StreamEventType string

// An item that a step wrote is provisional until one of the next four events names its execution.
const (
	StreamItem      StreamEventType = "item"
	StreamRecorded  StreamEventType = "recorded"  // the step succeeded; keep the items
	StreamStopped   StreamEventType = "stopped"   // the invocation was cancelled during the step; keep the items
	StreamWithdrawn StreamEventType = "withdrawn" // the execution failed or was interrupted; discard its items
	StreamFailed    StreamEventType = "failed"    // replaces StreamWithdrawn with [holdfast.KeepFailed]; keep the items
	StreamEnd       StreamEventType = "end"       // a writer's invocation has completed
	StreamTrimmed   StreamEventType = "trimmed"   // retention has removed items before the first one that is read
)

// StreamEvent is an item of a stream, or a fact about its items.
type StreamEvent[T any] struct {
	Type StreamEventType
	// ID is the position for [ReadOptions.After].
	ID           string
	InvocationID string
	// Execution identifies one execution of a step. It is 0 for an item that a handler wrote outside steps.
	Execution uint64
	// Value is set for [StreamItem].
	Value T
	// Outcome is "succeeded", "failed" or "cancelled" for [StreamEnd].
	Outcome string
}

// StreamItems collects the items of a stream, and discards those that are withdrawn. The zero value is empty.
type StreamItems[T any] struct {
	// Trimmed is set if retention had removed the oldest items before the reader started.
	Trimmed bool

	items []StreamEvent[T]
}

// Apply processes the next event, and reports whether that changed the values.
func (s *StreamItems[T]) Apply(event StreamEvent[T]) bool {
	before := len(s.items)
	switch event.Type {
	case StreamItem:
		s.items = append(s.items, event)
	case StreamTrimmed:
		s.Trimmed = true
	case StreamWithdrawn:
		s.items = slices.DeleteFunc(s.items, func(item StreamEvent[T]) bool {
			return item.Execution == event.Execution && item.InvocationID == event.InvocationID
		})
	}
	return len(s.items) != before
}

// Values returns the kept items in order, as a new slice.
func (s *StreamItems[T]) Values() []T {
	values := make([]T, len(s.items))
	for i, item := range s.items {
		values[i] = item.Value
	}
	return values
}

// TokenOptions configures [StreamClient.Token].
type TokenOptions struct {
	// ExpiresIn is 15 minutes by default, and at most 24 hours.
	ExpiresIn time.Duration
	// InvocationID restricts the token to one writer.
	InvocationID string
	// Cancel also lets the token cancel the in-flight writers.
	Cancel bool
}

// Token returns a short-lived token with which a browser can read this stream as server-sent events.
func (s *StreamClient[T]) Token(ctx context.Context, options TokenOptions) (string, error) {
	query := url.Values{"invocation": {options.InvocationID}, "cancel": {strconv.FormatBool(options.Cancel)}}
	if options.ExpiresIn != 0 {
		query.Set("expires-in", durationText(options.ExpiresIn))
	}
	r := post(value.Void{}, s.client.scopedPath("streams", s.name, "token")...)
	r.query, r.repeatable = queryText(query), true
	response, err := fetch[struct{ Token string }](ctx, s.client, r)
	return response.Token, err
}
