package ingress

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"reflect"
	"slices"

	"holdfast"
	"holdfast/internal/encryption"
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
	place  encryption.Place
}

// Promise returns a client for a promise of the workflow with a key. A promise can be settled before its workflow starts.
func Promise[T, I, O any](c *Client, workflow *holdfast.Workflow[I, O], key string, promise *holdfast.Promise[T]) *PromiseClient[T] {
	place := c.inScope(encryption.Place{Kind: encryption.Promise, Service: workflow.Name(), Key: key, Name: promise.Name()})
	return &PromiseClient[T]{c, slices.Clip(c.scopedPath("promises", workflow.Name(), key, promise.Name())), place}
}

// Resolve settles the promise with a value. It is safe to repeat. If the promise already has another outcome, the error
// has [CodePromiseAlreadyCompleted].
func (p *PromiseClient[T]) Resolve(ctx context.Context, v T) error {
	err := p.settle(ctx, p.client.postValue(v, p.place, append(p.path, "resolve")...))
	// Each encryption of a value has other bytes, so the server cannot recognize a repeated request.
	if e, ok := err.(*Error); ok && e.Code == CodePromiseAlreadyCompleted && p.client.keys() != nil {
		if isSame, cause := p.hasValue(ctx, v); isSame || cause != nil {
			return cause
		}
	}
	return err
}

// Reject is like Resolve, but the workflow receives a terminal error with the reason as its message.
func (p *PromiseClient[T]) Reject(ctx context.Context, reason string) error {
	return p.settle(ctx, post(rejection{reason}, append(p.path, "reject")...))
}

func (p *PromiseClient[T]) settle(ctx context.Context, r *request) error {
	r.repeatable = true
	_, err := p.client.do(ctx, p.client.ingress, r)
	return err
}

// hasValue reports whether the promise is resolved with an encrypted form of v.
func (p *PromiseClient[T]) hasValue(ctx context.Context, v T) (bool, error) {
	state, err := p.read(ctx)
	if err != nil || state.Status != "resolved" {
		return false, err
	}
	stored, openErr := p.client.keys().Open(state.Value, p.place)
	data, err := value.Encode(v)
	return openErr == nil && value.Same(reflect.TypeFor[T](), stored, data), err
}

type promiseState struct {
	Status  string
	Value   json.RawMessage
	Failure *holdfast.Error
}

func (p *PromiseClient[T]) read(ctx context.Context) (state promiseState, err error) {
	body, err := p.client.do(ctx, p.client.ingress, get(p.path...))
	if err != nil {
		return state, err
	}
	if err := json.Unmarshal(body, &state); err != nil {
		return state, &Error{Code: CodeUnexpectedResponse, Message: fmt.Sprintf("cannot decode the promise: %v", err), cause: err}
	}
	return state, nil
}

// Peek returns the outcome without waiting. A rejection is returned as a [*holdfast.Error], with settled set.
func (p *PromiseClient[T]) Peek(ctx context.Context) (v T, settled bool, err error) {
	switch state, err := p.read(ctx); {
	case err == nil && state.Failure != nil:
		return v, true, state.Failure
	case err != nil || state.Status != "resolved":
		return v, false, err
	default:
		v, err = decodeStored[T](p.client.keys(), state.Value, p.place, func() string { return "cannot decode the promise" })
		return v, err == nil, err
	}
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
	return a.complete(ctx, a.client.postValue(v, encryption.AwakeablePlace(a.id), "restate", "awakeables", a.id, "resolve"))
}

// Reject is like Resolve, but the handler receives a terminal error with the reason as its message.
func (a *AwakeableClient[T]) Reject(ctx context.Context, reason string) (accepted bool, err error) {
	return a.complete(ctx, post(rejection{reason}, "restate", "awakeables", a.id, "reject"))
}

func (a *AwakeableClient[T]) complete(ctx context.Context, r *request) (bool, error) {
	response, err := fetch[struct{ Status string }](ctx, a.client, r)
	// The error of net/http quotes the URL, which would put the secret ID into logs.
	if e, ok := err.(*Error); ok {
		if cause, ok := e.cause.(*url.Error); ok {
			e.Message, e.cause = cause.Err.Error(), cause.Err
		}
	}
	return response.Status == "accepted", err
}
