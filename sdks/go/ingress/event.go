package ingress

import (
	"context"
	"net/url"
	"unicode/utf8"

	"holdfast"
	"holdfast/internal/encryption"
)

// EventClient sends one kind of event.
type EventClient[T any] struct {
	client *Client
	event  *holdfast.Event[T]
}

// Event returns a client for an event.
func Event[T any](c *Client, event *holdfast.Event[T]) *EventClient[T] {
	if scope, ok := event.Scope(); ok {
		c = c.WithScope(scope)
	}
	return &EventClient[T]{c, event}
}

// EmitOption configures [EventClient.Emit].
type EmitOption func(url.Values)

// EventID makes an event safe to repeat. Of several events with the same name, scope and ID, only the first is delivered.
func EventID(id string) EmitOption { return func(query url.Values) { query.Set("id", id) } }

// EventKey replaces the key that the reference derives from the payload.
func EventKey(key string) EmitOption { return func(query url.Values) { query.Set("key", key) } }

// Emitted describes an accepted event.
type Emitted struct {
	ID string
	// Duplicate is set if an earlier event had the same ID. Started is then empty.
	Duplicate bool
	Started   []Subscriber
}

// Subscriber is a handler that an event starts.
type Subscriber struct {
	Service, Handler string
	// InvocationID is "" for a handler that takes batches, or if another partition has not confirmed it yet.
	InvocationID string
}

// Emit sends an event, and returns when the server has stored it durably for all of its recipients.
func (e *EventClient[T]) Emit(ctx context.Context, payload T, options ...EmitOption) (Emitted, error) {
	query := url.Values{}
	for _, option := range options {
		option(query)
	}
	if !query.Has("key") {
		query.Set("key", e.event.Key(payload))
	}
	if id := query.Get("id"); query.Has("id") && id == "" || !utf8.ValidString(id) || !utf8.ValidString(query.Get("key")) {
		return Emitted{}, invalidRequest("the key and the ID of an event must be valid UTF-8, and the ID must not be empty")
	}
	place := e.client.inScope(encryption.Place{Kind: encryption.Event, Name: e.event.Name(), Key: query.Get("key")})
	r := e.client.postValue(payload, place, e.client.scopedPath("events", e.event.Name())...)
	r.query, r.repeatable = queryText(query), query.Has("id")
	response, err := fetch[struct {
		ID, Status string
		Started    []Subscriber
	}](ctx, e.client, r)
	if err == nil && response.ID == "" {
		err = &Error{Code: CodeUnexpectedResponse, Message: "the server accepted the request, but returned no event ID"}
	}
	return Emitted{response.ID, response.Status == "PreviouslyAccepted", response.Started}, err
}

// queryText omits empty parameters.
func queryText(query url.Values) string {
	for name := range query {
		if query.Get(name) == "" {
			query.Del(name)
		}
	}
	if len(query) == 0 {
		return ""
	}
	return "?" + query.Encode()
}
