package hftest

import (
	"context"
	"maps"
	"slices"
	"sync"

	hf "holdfast"
	"holdfast/ingress"
)

// Run is an invocation that a test has started. It keeps its result when the clock advances beyond the retention period.
type Run[O any] struct {
	// ID is the invocation ID.
	ID string

	invocation *ingress.Invocation[O]
	mu         sync.Mutex
	isSaved    bool
	output     O
	err        error
}

// Keyed is a reference whose calls have a key: a [*hf.Workflow] or a [*hf.KeyedHandler].
type Keyed[I, O any] interface {
	Call(ctx hf.Context, key string, input I, options ...hf.CallOption) (O, error)
}

// Send starts a workflow or a handler of an object or workflow, and does not wait for its result.
func Send[I, O any](s *Server, ref Keyed[I, O], key string, input I, options ...ingress.SendOption) *Run[O] {
	s.t.Helper()
	var invocation *ingress.Invocation[O]
	var err error
	switch ref := ref.(type) {
	case *hf.Workflow[I, O]:
		invocation, err = ingress.Workflow(s.Client, ref, key).Submit(s.t.Context(), input, options...)
	case *hf.KeyedHandler[I, O]:
		invocation, err = ingress.Object(s.Client, ref, key).Send(s.t.Context(), input, options...)
	default:
		s.t.Fatalf("hftest: Send needs a workflow or a keyed handler, but got %T", ref)
	}
	s.check(err)
	return track(s, invocation)
}

// SendService starts a handler of a service, and does not wait for its result.
func SendService[I, O any](s *Server, ref *hf.Handler[I, O], input I, options ...ingress.SendOption) *Run[O] {
	s.t.Helper()
	invocation, err := ingress.Service(s.Client, ref).Send(s.t.Context(), input, options...)
	s.check(err)
	return track(s, invocation)
}

// Result waits for the result. It does not advance the clock, so it blocks while the invocation sleeps or waits for a
// retry.
func (r *Run[O]) Result(ctx context.Context) (O, error) {
	return r.read(ctx, r.invocation.Result)
}

// Output returns the result without waiting. If the invocation has not completed, the error has the code
// [ingress.CodeOutputNotReady].
func (r *Run[O]) Output(ctx context.Context) (O, error) {
	return r.read(ctx, r.invocation.Output)
}

// Cancel requests the cancellation of the invocation.
func (r *Run[O]) Cancel(ctx context.Context) error {
	return r.invocation.Cancel(ctx)
}

// read asks the server first. A saved result then takes precedence, because a concurrent advance saves the result before
// the server removes it.
func (r *Run[O]) read(ctx context.Context, fetch func(context.Context) (O, error)) (O, error) {
	output, err := fetch(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isSaved {
		return r.output, r.err
	}
	return output, err
}

func track[O any](s *Server, invocation *ingress.Invocation[O]) *Run[O] {
	r := &Run[O]{ID: invocation.ID, invocation: invocation}
	s.mu.Lock()
	defer s.mu.Unlock()
	earlier := s.unread[r.ID] // Sends with the same idempotency key share an ID.
	s.unread[r.ID] = func() {
		if earlier != nil {
			earlier()
		}
		output, err := invocation.Output(s.t.Context())
		r.mu.Lock()
		defer r.mu.Unlock()
		r.isSaved, r.output, r.err = true, output, err
	}
	return r
}

func (s *Server) unreadIDs() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.unread))
}

func (s *Server) saveResult(id string) {
	s.mu.Lock()
	save := s.unread[id]
	delete(s.unread, id)
	s.mu.Unlock()
	save()
}
