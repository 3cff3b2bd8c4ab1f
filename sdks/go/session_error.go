package holdfast

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"holdfast/internal/wire"
)

// A fault is an application's error, evaluated once and outside the session's lock. The methods of an error can
// block or panic, for example on a nil pointer.
type fault struct {
	err        error
	message    string
	redacted   string           // the message without any part of a payload
	details    wire.Opt[string] // what redacted omits
	stack      string
	terminal   *Error
	failure    wire.Failure // set with terminal
	retryAfter wire.Opt[time.Duration]
	pause      *pauseError
	isCanceled bool // matches context.Canceled
}

func describeError(err error) (f *fault) {
	defer func() {
		if value := recover(); value != nil {
			f = describeError(newPanicError(fmt.Sprintf("in a method of the error type %T: %v", err, value)))
		}
	}()
	f = &fault{err: err, message: err.Error(), isCanceled: errors.Is(err, context.Canceled)}
	f.redacted, f.details = redactError(err)
	var retry *retryAfterError
	if f.terminal, retry, f.pause = classify(err); f.terminal != nil {
		f.failure = toFailure(err)
	} else if retry != nil {
		f.retryAfter = wire.Some(max(0, retry.delay))
	}
	if p := (*panicError)(nil); errors.As(err, &p) {
		f.stack = p.stack
	}
	return f
}

func (f *fault) surround(prefix, suffix string) {
	f.message, f.redacted = prefix+f.message+suffix, prefix+f.redacted+suffix
}

// attemptError returns the message that ends the attempt, but not the invocation.
func (f *fault) attemptError() *wire.Error {
	message := &wire.Error{Code: wire.CodeHandlerError, Message: f.redacted, Details: f.details, Stacktrace: f.stack}
	if f.pause != nil {
		message.Behavior, message.InvalidEvents = wire.BehaviorPause, f.pause.invalidEvents
		message.CommitQuestion = f.pause.commitQuestion
		if f.pause.incompatible {
			message.Code = wire.CodeIncompatible
		} else if f.pause.unstoredResult {
			message.Code = wire.CodeUnstoredResult
		}
	}
	if f.retryAfter.Set {
		message.NextRetryDelayMs = wire.Some(ceilMs(f.retryAfter.Value))
	}
	return message
}

// A panicError is retried like any other error. It does not wrap the value, so a panic is never terminal.
type panicError struct {
	message, stack, site string
	quoting              error // a payloadError, if the message quotes a payload
}

func (e *panicError) Error() string { return e.message }
func (e *panicError) Unwrap() error { return e.quoting }

// newPanicError treats a string or an error as the application's own message, and any other value as a payload.
func newPanicError(value any) error {
	switch value.(type) {
	case string, error:
		return &panicError{fmt.Sprint("panic: ", value), currentStack(), panicSite(), nil}
	}
	redacted := fmt.Sprintf("panic: a value of type %T", value)
	quoting := &payloadError{fmt.Errorf("%s: %v", redacted, value), redacted}
	return &panicError{quoting.Error(), currentStack(), panicSite(), quoting}
}

func currentStack() string { return fmt.Sprintf("%.4000s", debug.Stack()) }

func catchPanic(fn func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = newPanicError(value)
		}
	}()
	return fn()
}

// failAttempt leaves the running steps to the next attempt. During a shutdown, it waits for them instead.
func (s *session) failAttempt(f *fault) {
	if s.isOver || s.pendingError != nil {
		return
	}
	if s.check != nil {
		s.check.failAttempt(f)
		return
	}
	s.pendingError, s.hasFinished = f.attemptError(), true
	s.isHandlerDismissed.Store(true)
	s.decide()
}

func (s *session) failProtocol(what string) {
	s.endWithError(&wire.Error{Code: wire.CodeProtocolViolation, Message: "protocol violation: " + what}, abortSteps)
}

func (s *session) failIncompatible(message string) {
	s.endWithError(&wire.Error{Code: wire.CodeIncompatible, Message: message}, abortSteps)
}

func (s *session) endWithError(message *wire.Error, disposal stepDisposal) {
	if s.isOver {
		return
	}
	if message.SawCancel = s.cancelPosition != 0; message.SawCancel && s.peek() != nil {
		message.Message += "\nThe invocation was cancelled, but cannot finish its cleanup. Fix the handler, or skip the cleanup: " +
			"holdfast invocations kill " + s.start.InvocationID
	}
	if replays := s.runner.replays; replays != nil && s.check == nil {
		replays.onError(s.start, message)
	}
	s.log(slog.LevelError, "attempt failed", s.loggedText(message.FullMessage(), message.Message), message.Stacktrace)
	s.end(AttemptOutcome{Status: AttemptErrored, Err: errors.New(message.Message)}, disposal, message)
}
