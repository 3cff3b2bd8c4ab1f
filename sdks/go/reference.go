package holdfast

import "reflect"

// HandlerKind determines whether a handler has a key, and which invocations may run concurrently.
type HandlerKind string

const (
	KindPlain     HandlerKind = "plain"     // a handler of a service, which has no key
	KindExclusive HandlerKind = "exclusive" // a handler of an object that runs one at a time per key
	KindShared    HandlerKind = "shared"    // a handler of an object or workflow that runs concurrently with others
	KindRun       HandlerKind = "run"       // the main handler of a workflow, which runs once per key
)

// Target identifies a handler.
type Target struct {
	Service string      `json:"service"`
	Handler string      `json:"handler"`
	Kind    HandlerKind `json:"kind"`
}

// String returns "service/handler".
func (t Target) String() string { return t.Service + "/" + t.Handler }

type serviceKind string

const (
	kindService  serviceKind = "service"
	kindObject   serviceKind = "object"
	kindWorkflow serviceKind = "workflow"
)

// Handler refers to a handler of a service, with input I and result O. A reference holds only names and types, so
// callers can import it without the implementation. The handler may be written in any language.
type Handler[I, O any] struct{ target Target }

// NewHandler returns a reference to a handler of a service. A service has no state, and its handlers run concurrently.
func NewHandler[I, O any](service, name string) *Handler[I, O] {
	return &Handler[I, O]{Target{service, name, KindPlain}}
}

// Target returns the names and the kind of the handler.
func (h *Handler[I, O]) Target() Target { return h.target }

// Handle returns the definition that implements the handler with fn. Pass it to [NewEndpoint].
func (h *Handler[I, O]) Handle(fn func(Context, I) (O, error), options ...HandlerOption) Definition {
	return define(h.target, kindService, fn, options)
}

// KeyedHandler refers to a handler of an object, or to a shared handler of a workflow. Every call names a key.
type KeyedHandler[I, O any] struct {
	target      Target
	serviceKind serviceKind
}

// NewObjectHandler returns a reference to an exclusive handler of an object. Exclusive handlers run one at a time per
// key, and can change the key's state.
func NewObjectHandler[I, O any](object, name string) *KeyedHandler[I, O] {
	return &KeyedHandler[I, O]{Target{object, name, KindExclusive}, kindObject}
}

// NewSharedHandler returns a reference to a shared handler of an object. It runs concurrently with other handlers, and
// can only read the key's state.
func NewSharedHandler[I, O any](object, name string) *KeyedHandler[I, O] {
	return &KeyedHandler[I, O]{Target{object, name, KindShared}, kindObject}
}

// NewWorkflowHandler returns a reference to a shared handler of a workflow. It runs concurrently with the main handler,
// and can read the workflow's state and resolve its promises.
func NewWorkflowHandler[I, O any](workflow, name string) *KeyedHandler[I, O] {
	return &KeyedHandler[I, O]{Target{workflow, name, KindShared}, kindWorkflow}
}

// Target returns the names and the kind of the handler.
func (h *KeyedHandler[I, O]) Target() Target { return h.target }

// Handle returns the definition that implements the handler with fn. Pass it to [NewEndpoint].
func (h *KeyedHandler[I, O]) Handle(fn func(Context, I) (O, error), options ...HandlerOption) Definition {
	return define(h.target, h.serviceKind, fn, options)
}

// Workflow refers to a workflow, whose main handler runs once per key.
type Workflow[I, O any] struct{ target Target }

// NewWorkflow returns a reference to a workflow. Its main handler is named "run".
func NewWorkflow[I, O any](name string) *Workflow[I, O] {
	return &Workflow[I, O]{Target{name, "run", KindRun}}
}

// WithHandlerName returns a reference whose main handler has this name instead of "run". Use it for a workflow that
// another SDK serves or has served, such as Restate's, in which the name is "Run".
func (w *Workflow[I, O]) WithHandlerName(name string) *Workflow[I, O] {
	return &Workflow[I, O]{Target{w.target.Service, name, KindRun}}
}

// Name returns the name of the workflow.
func (w *Workflow[I, O]) Name() string { return w.target.Service }

// Target returns the names and the kind of the main handler.
func (w *Workflow[I, O]) Target() Target { return w.target }

// Handle returns the definition that implements the main handler with fn. Pass it to [NewEndpoint].
func (w *Workflow[I, O]) Handle(fn func(Context, I) (O, error), options ...HandlerOption) Definition {
	return define(w.target, kindWorkflow, fn, options)
}

// Promise refers to a durable promise of a workflow. Each key of the workflow has its own promise, which is settled once.
type Promise[T any] struct{ name string }

// NewPromise returns a reference to a promise. Declare it on its workflow with [Promises].
func NewPromise[T any](name string) *Promise[T] { return &Promise[T]{name} }

// Name returns the name of the promise.
func (p *Promise[T]) Name() string { return p.name }

func (p *Promise[T]) valueType() reflect.Type { return reflect.TypeFor[T]() }

// AnyPromise is a [Promise] with any type of value.
type AnyPromise interface {
	Name() string
	valueType() reflect.Type
}

// Signal refers to a named message that is sent to one invocation.
type Signal[T any] struct{ name string }

// NewSignal returns a reference to a signal.
func NewSignal[T any](name string) *Signal[T] { return &Signal[T]{name} }

// Name returns the name of the signal.
func (s *Signal[T]) Name() string { return s.name }

// State refers to one entry in the state of an object or workflow. Each key has its own value.
type State[T any] struct{ name string }

// NewState returns a reference to a state entry.
func NewState[T any](name string) *State[T] { return &State[T]{name} }

// Name returns the name of the state entry.
func (s *State[T]) Name() string { return s.name }
