package ingress

import (
	"context"
	"net/http"
	"time"

	"holdfast"
	"holdfast/internal/encryption"
	"holdfast/internal/value"
)

// HandlerClient calls one handler, with input I and result O.
type HandlerClient[I, O any] struct {
	client  *Client
	address []string
}

// Service returns a client for a handler of a service.
func Service[I, O any](c *Client, handler *holdfast.Handler[I, O]) *HandlerClient[I, O] {
	return &HandlerClient[I, O]{c, []string{handler.Target().Service, handler.Target().Handler}}
}

// Object returns a client for a handler of an object, or for a shared handler of a workflow. The key is escaped, so it
// may come from a user. It must not be empty, "." or "..".
func Object[I, O any](c *Client, handler *holdfast.KeyedHandler[I, O], key string) *HandlerClient[I, O] {
	return &HandlerClient[I, O]{c, []string{handler.Target().Service, key, handler.Target().Handler}}
}

func (h *HandlerClient[I, O]) request(verb string, input I) *request {
	path := append(h.client.scopedPath(verb), h.address...)
	if body, ok := any(&input).(*holdfast.Raw); ok {
		return &request{method: http.MethodPost, path: path, body: *body, header: http.Header{"Content-Type": {"application/octet-stream"}}}
	}
	return h.client.postValue(input, h.place(encryption.Input), path...)
}

func (h *HandlerClient[I, O]) place(kind string) encryption.Place {
	place := encryption.Place{Kind: kind, Service: h.address[0], Handler: h.address[len(h.address)-1]}
	if len(h.address) == 3 {
		place.Key = h.address[1]
	}
	return h.client.inScope(place)
}

// Call starts an invocation and waits for its result, also while the invocation is being retried or is paused.
func (h *HandlerClient[I, O]) Call(ctx context.Context, input I, options ...CallOption) (O, error) {
	r := h.request("call", input)
	r.output = h.place(encryption.Output)
	for _, option := range options {
		option.apply(r)
	}
	return fetch[O](ctx, h.client, r)
}

// Send starts an invocation, and returns when the server has stored it durably.
func (h *HandlerClient[I, O]) Send(ctx context.Context, input I, options ...SendOption) (*Invocation[O], error) {
	return h.send(ctx, h.request("send", input), options)
}

func (h *HandlerClient[I, O]) send(ctx context.Context, r *request, options []SendOption) (*Invocation[O], error) {
	for _, option := range options {
		option.apply(r)
	}
	response, err := fetch[struct {
		InvocationID, Status string
		ExecutionTime        time.Time
	}](ctx, h.client, r)
	if err != nil {
		return nil, err
	}
	if response.InvocationID == "" {
		return nil, &Error{Code: CodeUnexpectedResponse, Message: "the server accepted the request, but returned no invocation ID"}
	}
	return &Invocation[O]{response.InvocationID, response.Status == "PreviouslyAccepted", response.ExecutionTime, h.client}, nil
}

// Invocation is a started invocation whose result has the type O.
type Invocation[O any] struct {
	ID string
	// Duplicate is set if an earlier request with the same idempotency key or workflow key started the invocation.
	Duplicate bool
	// StartsAt is set for a delayed invocation.
	StartsAt time.Time

	client *Client
}

// Attach returns the invocation with an ID. It sends no request.
func Attach[O any](c *Client, id string) *Invocation[O] { return &Invocation[O]{ID: id, client: c} }

// Result waits for the invocation to complete. The server keeps a result only for a limited time.
func (i *Invocation[O]) Result(ctx context.Context) (O, error) {
	return fetch[O](ctx, i.client, i.request("attach"))
}

// Output returns the result without waiting. If the invocation has not completed, the error has [CodeOutputNotReady].
func (i *Invocation[O]) Output(ctx context.Context) (O, error) {
	return fetch[O](ctx, i.client, i.request("output"))
}

func (i *Invocation[O]) request(verb string) *request {
	return getOutput(encryption.Place{Kind: encryption.Output, InvocationID: i.ID}, "restate", "invocation", i.ID, verb)
}

// Cancel requests the cancellation of the invocation, and does not wait for it to end. The client needs the option [Admin].
func (i *Invocation[O]) Cancel(ctx context.Context) error {
	_, err := i.client.doAdmin(ctx, "Cancel", post(value.Void{}, "invocations", i.ID, "cancel"))
	return err
}

// WorkflowClient starts and observes the run of a workflow with one key.
type WorkflowClient[I, O any] struct {
	run       HandlerClient[I, O]
	name, key string
}

// Workflow returns a client for the workflow with a key. The key is escaped, so it may come from a user. It must not be
// empty, "." or "..".
func Workflow[I, O any](c *Client, workflow *holdfast.Workflow[I, O], key string) *WorkflowClient[I, O] {
	target := workflow.Target()
	return &WorkflowClient[I, O]{HandlerClient[I, O]{c, []string{target.Service, key, target.Handler}}, target.Service, key}
}

// Call starts the workflow and waits for its result. If the key is in use, the error has [CodeWorkflowAlreadyStarted].
func (w *WorkflowClient[I, O]) Call(ctx context.Context, input I, options ...CallOption) (O, error) {
	return w.run.Call(ctx, input, options...)
}

// Submit starts the workflow, or returns its existing run. It is safe to repeat while the server retains the run.
func (w *WorkflowClient[I, O]) Submit(ctx context.Context, input I, options ...SendOption) (*Invocation[O], error) {
	r := w.run.request("send", input)
	r.repeatable = true
	return w.run.send(ctx, r, options)
}

// Attach waits for the result of a workflow that has been started.
func (w *WorkflowClient[I, O]) Attach(ctx context.Context) (O, error) {
	return fetch[O](ctx, w.run.client, w.request("attach"))
}

// Output returns the result without waiting. If the workflow has not completed, the error has [CodeOutputNotReady].
func (w *WorkflowClient[I, O]) Output(ctx context.Context) (O, error) {
	return fetch[O](ctx, w.run.client, w.request("output"))
}

func (w *WorkflowClient[I, O]) request(verb string) *request {
	return getOutput(w.run.place(encryption.Output), w.run.client.scopedPath("workflow", w.name, w.key, verb)...)
}
