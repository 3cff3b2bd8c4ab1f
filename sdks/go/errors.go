package holdfast

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"reflect"
	"sync"
	"time"

	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// CancelReason says why work was cancelled.
type CancelReason string

const (
	CancelRequest       CancelReason = "request"        // an operator, a client, a handler or an event requested it
	CancelTimeout       CancelReason = "timeout"        // the invocation's deadline passed
	CancelCaller        CancelReason = "caller"         // the caller failed, was cancelled, or cancelled the call
	CancelCallee        CancelReason = "callee"         // only an awaited invocation was cancelled
	CancelCalleeTimeout CancelReason = "callee-timeout" // the deadline of an awaited invocation passed
	CancelRace          CancelReason = "race"           // the handler cancelled the future, or the step lost a race
	CancelFailure       CancelReason = "failure"        // another part of the handler failed
)

// The values of Error.Name that every SDK uses.
const (
	nameTerminal      = "TerminalError"
	nameCancelled     = "CancelledError"
	nameStepExhausted = "StepExhausted"
	nameTimeout       = "TimeoutError"
)

// Error is a terminal error: the recorded outcome of a step or an invocation, which is not retried. An error that wraps
// an Error is also terminal. Any other error fails only the current attempt.
//
// A recorded error keeps its message and the fields below, but not its Go type. [errors.Is] still matches errors from
// [NewError] and [RegisterError], [context.DeadlineExceeded], and [context.Canceled] for a cancellation.
type Error struct {
	// Message describes the error for people.
	Message string
	// Code identifies the error for programs, such as "card-declined". TypeScript reads it as error.code.
	Code string
	// Status is the HTTP status for callers of the ingress. Zero means 500.
	Status int
	// Data is optional JSON for the caller. Read it with [ErrorData]. TypeScript reads it as error.data.
	Data json.RawMessage
	// Name is the class of the error in TypeScript. Empty means "TerminalError".
	Name string
	// CancelReason is set if the error is a cancellation.
	CancelReason CancelReason
	// AbandonedSteps names the steps that a failed callee aborted or could not start. They may have had an effect.
	AbandonedSteps []string

	cause error
	// recordedData is Data as the journal holds it, which may include TypeScript's tagged values.
	recordedData []byte
	// foreign is the metadata that only another SDK interprets. It is recorded again if the handler returns the error.
	foreign []wire.Pair
}

// ErrorData decodes the data of the first [Error] that err wraps. Unlike json.Unmarshal, it also reads the dates,
// bytes, maps and large integers of a TypeScript handler. It returns the zero value if there is no data.
func ErrorData[T any](err error) (T, error) {
	var failure *Error
	if !errors.As(err, &failure) || len(failure.Data) == 0 {
		var zero T
		return zero, nil
	}
	return value.Decode[T](failure.Data)
}

// ErrStepExhausted matches the error of a step that has used all of its attempts. That error wraps the last failure.
var ErrStepExhausted error = &Error{Name: nameStepExhausted, Message: "the step has used all of its attempts"}

// ErrOutcomeUnknown is returned, or wrapped, by an [Undo] function that cannot tell whether its step took effect, and
// has changed nothing. The step's outcome stays unknown: the failure and an incident name the step, and a restart
// reuses its key. A step that returns it fails with an unknown outcome. It also matches the error of [AtMostOnce].
var ErrOutcomeUnknown error = &Error{Name: "OutcomeUnknown", Code: codeOutcomeUnknown, Message: "the outcome is unknown"}

const codeOutcomeUnknown = "step-outcome-unknown"

// NewError returns a terminal error that [errors.Is] recognizes by its code, also after a replay and in callers. It
// matches a TypeScript TerminalError with the same code. Add details by wrapping it:
//
//	var ErrDeclined = hf.NewError("card-declined").WithStatus(http.StatusPaymentRequired)
//
//	return fmt.Errorf("charge order %s: %w", id, ErrDeclined)
//
// NewError panics if code is empty.
func NewError(code string) *Error {
	if code == "" {
		panic("holdfast: NewError needs a code")
	}
	return &Error{Code: code, Message: code}
}

// WithStatus returns a copy of e with an HTTP status.
func (e *Error) WithStatus(status int) *Error {
	changed := *e
	changed.Status = status
	return &changed
}

// Error returns the message, or the code if there is no message.
func (e *Error) Error() string { return cmp.Or(e.Message, e.Code) }

// Unwrap returns the cause of the error, if any.
func (e *Error) Unwrap() error { return e.cause }

// Is reports whether target is the error that e's code stands for. A cancellation matches [context.Canceled], and also
// [context.DeadlineExceeded] if a deadline caused it.
func (e *Error) Is(target error) bool {
	switch target {
	case context.Canceled:
		return e.Name == nameCancelled || e.CancelReason != ""
	case context.DeadlineExceeded:
		return e.Name == nameTimeout || e.CancelReason == CancelTimeout || e.CancelReason == CancelCalleeTimeout
	case ErrStepExhausted:
		return e.Name == nameStepExhausted
	}
	if named, ok := target.(*Error); ok {
		return e.Code != "" && named != nil && e.Code == named.Code
	}
	return e.Code != "" && e.Code == registeredCode(target)
}

// Terminal returns an error that wraps err and is not retried. If err matches a registered error, the result has its
// code. Terminal returns nil if err is nil.
func Terminal(err error) error {
	if err == nil || IsTerminal(err) {
		return err
	}
	terminal := &Error{Message: err.Error(), cause: err}
	for _, s := range registeredSentinels() {
		if errors.Is(err, s.err) {
			terminal.Code = s.code
			break
		}
	}
	return terminal
}

// IsTerminal reports whether err would be recorded as an outcome instead of being retried. If [Terminal], [RetryAfter]
// and [Pause] wrap each other, the outermost one decides.
func IsTerminal(err error) bool {
	terminal, _, _ := classify(err)
	return terminal != nil
}

// RetryAfter returns an error that wraps err and sets the delay before the next attempt of the step or handler. It
// returns nil if err is nil.
func RetryAfter(err error, delay time.Duration) error {
	if err == nil {
		return nil
	}
	return &retryAfterError{err, max(delay, 0)}
}

type retryAfterError struct {
	err   error
	delay time.Duration
}

func (e *retryAfterError) Error() string { return e.err.Error() }
func (e *retryAfterError) Unwrap() error { return e.err }

// Pause returns an error that wraps err and pauses the invocation until an operator resumes it. Use it for problems
// that a retry cannot fix, but a person can. It returns nil if err is nil.
func Pause(err error) error {
	if err == nil {
		return nil
	}
	return &pauseError{err: err}
}

type pauseError struct {
	err error
	// incompatible is set if the code does not match what is recorded.
	incompatible  bool
	invalidEvents []wire.InvalidEvent // of the input batch
	// unstoredResult is set if resuming would repeat a step that has succeeded.
	unstoredResult bool
	commitQuestion string // in its encoded form
}

func (e *pauseError) Error() string { return e.err.Error() }
func (e *pauseError) Unwrap() error { return e.err }

// usageErrorf reports incorrect use of the SDK. It pauses the invocation, which can resume on a fixed deployment.
func usageErrorf(format string, args ...any) error {
	return &pauseError{err: fmt.Errorf(format, args...)}
}

func newCancelledError(reason CancelReason) *Error {
	return &Error{Name: nameCancelled, Message: "Cancelled", Status: http.StatusConflict, CancelReason: reason}
}

func newStepExhaustedError(message string, last error) *Error {
	return &Error{Name: nameStepExhausted, Message: message, cause: last}
}

// classify returns the outermost error that decides what happens next. At most one result is not nil.
func classify(err error) (*Error, *retryAfterError, *pauseError) {
	for each := range errorTree(err) {
		switch each := each.(type) {
		case *Error:
			return each, nil, nil
		case *retryAfterError:
			return nil, each, nil
		case *pauseError:
			return nil, nil, each
		}
	}
	return nil, nil, nil
}

// errorTreeSizeMax bounds the traversal, because an error can wrap itself.
const errorTreeSizeMax = 10_000

// errorTree yields err and the errors that it wraps, in the order of errors.Is.
func errorTree(err error) iter.Seq[error] {
	return func(yield func(error) bool) {
		stack := []error{err}
		for visited := 0; len(stack) > 0 && visited < errorTreeSizeMax; visited++ {
			each := stack[len(stack)-1]
			stack = stack[:len(stack)-1]
			if each != nil && !yield(each) {
				return
			}
			switch each := each.(type) {
			case interface{ Unwrap() error }:
				stack = append(stack, each.Unwrap())
			case interface{ Unwrap() []error }:
				inner := each.Unwrap()
				for i := range inner {
					stack = append(stack, inner[len(inner)-1-i])
				}
			}
		}
	}
}

type sentinel struct {
	code string
	err  error
}

// sentinels is only appended to, so a copy of the slice stays valid without the lock.
var (
	sentinelsMu sync.Mutex
	sentinels   []sentinel
)

// RegisterError gives a code to another package's sentinel error, so that [errors.Is] still matches it after it has
// been recorded. Call it during initialization, in handlers and in their callers:
//
//	func init() { hf.RegisterError("no-rows", sql.ErrNoRows) }
//
// Registering an error does not make it terminal. Wrap it with [Terminal] to prevent retries. RegisterError panics if
// code is empty, if err is nil or not comparable, or if either is already registered with another partner.
func RegisterError(code string, err error) {
	if code == "" || err == nil || !reflect.ValueOf(err).Comparable() {
		panic("holdfast: RegisterError needs a code and a comparable error")
	}
	sentinelsMu.Lock()
	defer sentinelsMu.Unlock()
	for _, s := range sentinels {
		if s.code == code && s.err == err {
			return
		}
		if s.code == code || s.err == err {
			panic(fmt.Sprintf("holdfast: cannot register %q as %q, because %q is registered as %q", err, code, s.err, s.code))
		}
	}
	sentinels = append(sentinels, sentinel{code, err})
}

func registeredSentinels() []sentinel {
	sentinelsMu.Lock()
	defer sentinelsMu.Unlock()
	return sentinels
}

func registeredCode(err error) string {
	for _, s := range registeredSentinels() {
		if s.err == err {
			return s.code
		}
	}
	return ""
}
