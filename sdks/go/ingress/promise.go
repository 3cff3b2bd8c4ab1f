package ingress

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"

	"holdfast"
	"holdfast/internal/value"
)

// rejection is the body that rejects a promise or awakeable.
type rejection struct {
	Message string `json:"message"`
}

// PromiseClient settles and reads one durable promise.
type PromiseClient[T any] struct {
	client *Client
	path   []string
}

// Promise returns a client for a promise of the workflow with a key. A promise can be settled before its workflow starts.
func Promise[T, I, O any](c *Client, workflow *holdfast.Workflow[I, O], key string, promise *holdfast.Promise[T]) *PromiseClient[T] {
	return &PromiseClient[T]{c, slices.Clip(c.scopedPath("promises", workflow.Name(), key, promise.Name()))}
}

// Resolve settles the promise with a value. It is safe to repeat. If the promise already has another outcome, the error
// has [CodePromiseAlreadyCompleted].
func (p *PromiseClient[T]) Resolve(ctx context.Context, v T) error {
	return p.settle(ctx, "resolve", v)
}

// Reject is like Resolve, but the workflow receives a terminal error with the reason as its message.
func (p *PromiseClient[T]) Reject(ctx context.Context, reason string) error {
	return p.settle(ctx, "reject", rejection{reason})
}

func (p *PromiseClient[T]) settle(ctx context.Context, verb string, body any) error {
	r := post(body, append(p.path, verb)...)
	r.repeatable = true
	_, err := p.client.do(ctx, p.client.ingress, r)
	return err
}

// Peek returns the outcome without waiting. A rejection is returned as a [*holdfast.Error], with settled set.
func (p *PromiseClient[T]) Peek(ctx context.Context) (v T, settled bool, err error) {
	body, err := p.client.do(ctx, p.client.ingress, get(p.path...))
	if err != nil {
		return v, false, err
	}
	var state struct {
		Status  string
		Value   json.RawMessage
		Failure *holdfast.Error
	}
	if err = json.Unmarshal(body, &state); err == nil {
		if state.Failure != nil {
			return v, true, state.Failure
		}
		if state.Status == "resolved" {
			v, err = value.Decode[T](state.Value)
		}
	}
	if err != nil {
		return v, false, &Error{Code: CodeUnexpectedResponse, Message: fmt.Sprintf("cannot decode the promise: %v", err), cause: err}
	}
	return v, state.Status == "resolved", nil
}

// AwakeableClient completes one awakeable.
type AwakeableClient[T any] struct {
	client *Client
	id     string
}

// Awakeable returns a client for the awakeable with an ID. Treat the ID as a secret.
func Awakeable[T any](c *Client, id string) *AwakeableClient[T] { return &AwakeableClient[T]{c, id} }

// Resolve completes the awakeable with a value. accepted is false if the awakeable was already completed, or if its
// invocation has completed or does not exist.
func (a *AwakeableClient[T]) Resolve(ctx context.Context, v T) (accepted bool, err error) {
	return a.complete(ctx, "resolve", v)
}

// Reject is like Resolve, but the handler receives a terminal error with the reason as its message.
func (a *AwakeableClient[T]) Reject(ctx context.Context, reason string) (accepted bool, err error) {
	return a.complete(ctx, "reject", rejection{reason})
}

func (a *AwakeableClient[T]) complete(ctx context.Context, verb string, body any) (bool, error) {
	response, err := fetch[struct{ Status string }](ctx, a.client, post(body, "restate", "awakeables", a.id, verb))
	// The error of net/http quotes the URL, which would put the secret ID into logs.
	if e, ok := err.(*Error); ok {
		if cause, ok := e.cause.(*url.Error); ok {
			e.Message, e.cause = cause.Err.Error(), cause.Err
		}
	}
	return response.Status == "accepted", err
}
