package holdfast

import (
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"sync"
)

var errNextNotCalled = errors.New("an interceptor returned without calling next")

// run is the goroutine of an attempt. It does not hold the lock.
func (s *session) run() {
	interceptors := s.runner.endpoint.interceptors
	if len(interceptors) == 0 {
		s.runHandler(context.Background())
		return
	}
	info := s.attemptInfo()
	var proceed func(ctx context.Context, index int) AttemptOutcome
	proceed = func(ctx context.Context, index int) AttemptOutcome {
		if index == len(interceptors) {
			// A suspension ends the handler's goroutine, but the interceptors must continue.
			go s.runHandler(ctx)
		} else if intercept := interceptors[index].Attempt; intercept == nil {
			return proceed(ctx, index+1)
		} else {
			s.interceptAttempt(func(next func(context.Context) AttemptOutcome) error { return intercept(ctx, info, next) },
				func(ctx context.Context) { proceed(ctx, index+1) })
		}
		return s.awaitOutcome()
	}
	proceed(context.Background(), 0)
}

// interceptAttempt calls one interceptor. A failure before next fails only the attempt, even if it is terminal,
// because undo steps need the handler. A later one is logged.
func (s *session) interceptAttempt(intercept func(func(context.Context) AttemptOutcome) error, proceed func(context.Context)) {
	var once sync.Once
	err := errGoexit
	defer func() {
		isPrevented := false
		once.Do(func() { isPrevented = true })
		if err == nil && !isPrevented {
			return
		} else if err == nil {
			err = errNextNotCalled
		}
		fault := describeError(err)
		if !isPrevented {
			s.log(slog.LevelError, "an interceptor failed after the attempt", s.loggedText(fault.message, fault.redacted), fault.stack)
			return
		}
		fault.surround("interceptor: ", "")
		s.mu.Lock()
		defer s.mu.Unlock()
		s.failAttempt(fault)
	}()
	err = catchPanic(func() error {
		return intercept(func(ctx context.Context) AttemptOutcome {
			once.Do(func() { proceed(ctx) })
			return s.awaitOutcome()
		})
	})
}

func (s *session) awaitOutcome() AttemptOutcome {
	s.mu.Lock()
	if !s.isOver {
		if s.over == nil {
			s.over = make(chan struct{})
		}
		over := s.over
		s.mu.Unlock()
		<-over
		s.mu.Lock()
	}
	defer s.mu.Unlock()
	return s.outcome
}

func (s *session) attemptInfo() AttemptInfo {
	start := s.start
	info := AttemptInfo{
		InvocationID: start.InvocationID, Service: start.Service, Handler: start.Handler, Key: start.Key,
		Scope: start.Scope, Attempt: int(start.Attempt), Headers: s.headers(),
	}
	if trace := start.Trace; trace != nil {
		info.TraceID, info.Traceparent, info.Tracestate, info.IsNewTrace = trace.TraceID, trace.Traceparent, trace.Tracestate, trace.IsNewTrace
	} else {
		info.TraceID, info.IsNewTrace = hex.EncodeToString(start.RawID[max(0, len(start.RawID)-16):]), true
	}
	return info
}

// interceptStep runs fn inside the step interceptors. They can replace its error, but can neither fail a step
// that has succeeded, which would repeat its effect, nor turn a failure into a success without a result.
func (s *session) interceptStep(ctx context.Context, info *StepInfo, interceptors []Interceptor, fn func(context.Context) error) error {
	if len(interceptors) == 0 {
		return catchPanic(func() error { return fn(ctx) })
	}
	intercept := interceptors[0].Step
	if intercept == nil {
		return s.interceptStep(ctx, info, interceptors[1:], fn)
	}
	var once sync.Once
	inner := errGoexit
	outer := catchPanic(func() error {
		return intercept(ctx, *info, func(ctx context.Context) error {
			once.Do(func() { inner = s.interceptStep(ctx, info, interceptors[1:], fn) })
			return inner
		})
	})
	once.Do(func() { inner = errNextNotCalled })
	if outer == nil {
		return inner
	}
	if inner == nil {
		fault := describeError(outer)
		s.log(slog.LevelError, "an interceptor failed after the step had succeeded", s.loggedText(fault.message, fault.redacted), fault.stack)
		return nil
	}
	return outer
}
