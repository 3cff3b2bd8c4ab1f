package holdfast

import "context"

// Interceptor is code that runs around every attempt or step, for example to trace it. Either function may be nil. Each
// must call next once, without starting a goroutine. The values of the context that it passes reach the handler or step.
type Interceptor struct {
	// Attempt wraps one attempt. next runs the handler, and returns when the attempt ends for any reason. An error that is
	// returned without calling next fails the attempt, but never the invocation. A later error is only logged.
	Attempt func(ctx context.Context, info AttemptInfo, next func(context.Context) AttemptOutcome) error
	// Step wraps one execution of a step function, and is not called for a recorded result. The returned error replaces
	// the function's error. A successful result cannot be changed.
	Step func(ctx context.Context, info StepInfo, next func(context.Context) error) error
}

// Intercept adds interceptors to an endpoint. The first interceptor is the outermost.
func Intercept(interceptors ...Interceptor) Definition {
	return definitionFunc(func(b *endpointBuilder) {
		b.endpoint.interceptors = append(b.endpoint.interceptors, interceptors...)
	})
}

// AttemptInfo describes an attempt.
type AttemptInfo struct {
	InvocationID string
	Service      string
	Handler      string
	Key          string // of the object or workflow, or "" for a service
	Scope        string
	Attempt      int               // starts at 1
	Headers      map[string]string // of the call, with lowercase names
	TraceID      string            // the W3C trace ID that the invocation's attempts and callees share
	Traceparent  string            // the server's span of this attempt, or else the caller's span, or ""
	Tracestate   string
	IsNewTrace   bool // no caller supplied a trace context, so no sampling decision has been made
}

// StepInfo describes one execution of a step.
type StepInfo struct {
	AttemptInfo
	Name           string // of the step in the journal
	IsUndo         bool
	IdempotencyKey string
}

// AttemptOutcome says how an attempt ended.
type AttemptOutcome struct {
	Status AttemptStatus
	Err    error // nil if the attempt succeeded or was suspended
}

// AttemptStatus is the way in which an attempt ended.
type AttemptStatus string

const (
	AttemptSucceeded AttemptStatus = "succeeded" // the invocation has its result
	AttemptSuspended AttemptStatus = "suspended" // the invocation waits, and continues in a later attempt
	AttemptFailed    AttemptStatus = "failed"    // the invocation ends with a terminal error, which can be a cancellation
	AttemptErrored   AttemptStatus = "errored"   // only the attempt failed, and the retry policy applies
	AttemptAborted   AttemptStatus = "aborted"   // the attempt was ended from outside, such as by a lost connection
)
