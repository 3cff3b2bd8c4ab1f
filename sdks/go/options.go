package holdfast

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"time"
)

// HandlerOption configures a handler. An option that is not set falls back to the handler's [Service], and then to the
// server's default. Concurrency and rate limits are not options. Operators set them on the server with "holdfast rules".
type HandlerOption interface{ applyHandler(*handlerOptions) }

// ServiceOption configures one handler, or all handlers of a [Service].
type ServiceOption interface {
	HandlerOption
	isServiceOption()
}

type handlerOptions struct {
	manifestOptions
	subscription
	webhookOptions
	timeout     time.Duration
	onFailure   Target
	renamedFrom []string
	schedules   []Schedule
	promises    []AnyPromise
	tagPaths    map[string]string
	tagInput    reflect.Type
	tagFunc     func(input any) map[string]string
	problems    []error

	hasConcurrentUndos bool
}

func (o *handlerOptions) problemf(format string, args ...any) {
	o.problems = append(o.problems, fmt.Errorf(format, args...))
}

type handlerOption func(*handlerOptions)

func (f handlerOption) applyHandler(o *handlerOptions) { f(o) }

type serviceOption func(*handlerOptions)

func (f serviceOption) applyHandler(o *handlerOptions) { f(o) }
func (serviceOption) isServiceOption()                 {}

// RetryPolicy is an option that controls the retries after errors that are not terminal. A zero field keeps its default.
type RetryPolicy struct {
	// MaxAttempts includes the first attempt.
	MaxAttempts int
	// The delay starts at InitialInterval, and is multiplied by Factor after each attempt, up to MaxInterval.
	InitialInterval, MaxInterval time.Duration
	Factor                       float64
	// KillWhenExhausted kills the invocation after the handler's last attempt, instead of pausing it. It does not apply
	// to steps.
	KillWhenExhausted bool
}

func (p RetryPolicy) validate() error {
	switch {
	case p.MaxAttempts < 0 || p.InitialInterval < 0 || p.MaxInterval < 0:
		return errors.New("RetryPolicy has a negative field; use a positive value, or zero for the default")
	case p.Factor != 0 && !(p.Factor >= 1 && p.Factor <= math.MaxFloat64):
		return fmt.Errorf("RetryPolicy.Factor is %v; use a finite number of at least 1", p.Factor)
	}
	return nil
}

func (RetryPolicy) isServiceOption() {}

func (p RetryPolicy) applyHandler(o *handlerOptions) {
	if err := p.validate(); err != nil {
		o.problems = append(o.problems, err)
		return
	}
	o.RetryPolicy = retryManifest{
		InitialIntervalMs: wholeMilliseconds(p.InitialInterval),
		MaxIntervalMs:     wholeMilliseconds(p.MaxInterval),
		Factor:            p.Factor,
		MaxAttempts:       min(p.MaxAttempts, math.MaxInt32),
	}
	if p.KillWhenExhausted {
		o.RetryPolicy.OnMaxAttempts = "kill"
	}
}

// TimeoutOption is the option that [Timeout] returns.
type TimeoutOption time.Duration

// Timeout limits the duration of work. As an option of a handler, it cancels an invocation that has not completed this
// long after its first attempt started. By default there is no limit.
func Timeout(d time.Duration) TimeoutOption { return TimeoutOption(d) }

func (TimeoutOption) isServiceOption() {}

func (t TimeoutOption) applyHandler(o *handlerOptions) {
	if o.timeout = time.Duration(t); t <= 0 {
		o.problemf("Timeout is %v; use a positive duration, or omit the option for no limit", o.timeout)
	}
}

func durationOption(name string, d time.Duration, field func(*handlerOptions) **int64) ServiceOption {
	return serviceOption(func(o *handlerOptions) {
		if d < 0 {
			o.problemf("%s is %v; it must not be negative", name, d)
		}
		ms := wholeMilliseconds(d)
		*field(o) = &ms
	})
}

// InactivityTimeout is how long an attempt may make no progress before the server asks it to suspend.
func InactivityTimeout(d time.Duration) ServiceOption {
	return durationOption("InactivityTimeout", d, func(o *handlerOptions) **int64 { return &o.InactivityTimeoutMs })
}

// AbortTimeout is how long the server waits after the inactivity timeout before it aborts the attempt.
func AbortTimeout(d time.Duration) ServiceOption {
	return durationOption("AbortTimeout", d, func(o *handlerOptions) **int64 { return &o.AbortTimeoutMs })
}

// JournalRetention is how long the server keeps the journal of a completed invocation.
func JournalRetention(d time.Duration) ServiceOption {
	return durationOption("JournalRetention", d, func(o *handlerOptions) **int64 { return &o.JournalRetentionMs })
}

// IdempotencyRetention is how long the server keeps the result of a call that has an idempotency key.
func IdempotencyRetention(d time.Duration) ServiceOption {
	return durationOption("IdempotencyRetention", d, func(o *handlerOptions) **int64 { return &o.IdempotencyRetentionMs })
}

// WorkflowRetention is how long the server keeps the result, state and promises of a completed workflow.
func WorkflowRetention(d time.Duration) ServiceOption {
	return durationOption("WorkflowRetention", d, func(o *handlerOptions) **int64 { return &o.WorkflowRetentionMs })
}

// LazyState never sends state with an attempt, so each first read of an entry waits for the log. A large state does not
// need this option, because a handler fetches only the entries that it reads.
func LazyState() ServiceOption {
	return serviceOption(func(o *handlerOptions) { o.LazyState = true })
}

// Private rejects calls through the ingress. Other handlers can still call the handler.
func Private() ServiceOption {
	return serviceOption(func(o *handlerOptions) { o.IngressPrivate = true })
}

// Versioning is an option that determines where in-flight invocations continue after a newer deployment is registered.
type Versioning string

const (
	VersioningPinned Versioning = "pinned" // on their own deployment; this is the default
	VersioningNewest Versioning = "newest" // on the newest deployment, if a replay check finds them compatible
)

func (Versioning) isServiceOption() {}

func (v Versioning) applyHandler(o *handlerOptions) {
	if o.Versioning = v; v != VersioningPinned && v != VersioningNewest {
		o.problemf("Versioning is %q; use VersioningPinned or VersioningNewest", string(v))
	}
}

// Documentation describes a handler or service in the console and the OpenAPI document.
func Documentation(text string) ServiceOption {
	return serviceOption(func(o *handlerOptions) { o.Documentation = text })
}

// Metadata attaches arbitrary pairs to a handler or service. The admin API reports them.
func Metadata(pairs map[string]string) ServiceOption {
	return serviceOption(func(o *handlerOptions) { o.Metadata = maps.Clone(pairs) })
}

// RenamedFrom also serves a handler or service under its former names, so that in-flight calls and schedules reach the
// new code. Objects and workflows cannot be renamed, because their state is stored under their name.
func RenamedFrom(names ...string) ServiceOption {
	return serviceOption(func(o *handlerOptions) { o.renamedFrom = append(o.renamedFrom, names...) })
}

// FailureHandler is a [Handler] or [KeyedHandler] whose input is a [FailedInvocation].
type FailureHandler[I, O any] interface {
	Target() Target
	Handle(func(Context, FailedInvocation[I]) (O, error), ...HandlerOption) Definition
}

// OnFailure starts a handler when an invocation fails, including by cancellation, timeout, kill or expiry. A keyed
// handler receives the key of the failed invocation.
func OnFailure[I, O any](h FailureHandler[I, O]) ServiceOption {
	return serviceOption(func(o *handlerOptions) { o.onFailure = h.Target() })
}

// Promises declares the promises of a workflow. The console then shows a form for each, and the ingress rejects a value
// that does not match the promise's type.
func Promises(promises ...AnyPromise) HandlerOption {
	return handlerOption(func(o *handlerOptions) { o.promises = append(o.promises, promises...) })
}

// Tag lets operators search for invocations by a field of the input. path is a JSON path, such as "$.customer.id". The
// server sets the tag when it accepts the call. A handler can have up to 16 tags.
func Tag(name, path string) HandlerOption {
	return handlerOption(func(o *handlerOptions) {
		if o.tagPaths == nil {
			o.tagPaths = map[string]string{}
		}
		o.tagPaths[name] = path
	})
}

// Tags is an alternative to [Tag] that computes the tags from the input. An invocation gets them at its first attempt.
// Empty values are omitted. Invalid tags are logged and omitted, and never fail the invocation.
func Tags[I any](fn func(input I) map[string]string) HandlerOption {
	return handlerOption(func(o *handlerOptions) {
		o.tagInput = reflect.TypeFor[I]()
		o.tagFunc = func(input any) map[string]string {
			typed, _ := input.(I) // The assertion fails only for a nil interface.
			return fn(typed)
		}
	})
}
