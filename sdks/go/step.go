package holdfast

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"time"

	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// Run executes fn as a step and records its result. A replay returns the recorded result without calling fn.
//
// If fn returns a [Terminal] error, or its [RetryPolicy] is exhausted, Run returns the recorded failure. Any other
// error or panic is retried, and the handler does not see it. Without a policy of its own, the step is retried
// under the handler's. A crash can also repeat fn, so pass [IdempotencyKey] to the systems that it changes.
//
// fn runs in another goroutine. Its context has the values of ctx, and is done when the step times out or is
// aborted. It must pass data to the handler only through its result, because a replay does not run it.
func Run[T any](ctx Context, name string, fn func(context.Context) (T, error), options ...StepOption) (T, error) {
	c, err := enter(ctx, "Run")
	if err != nil {
		var zero T
		return zero, err
	}
	return get[T](c, startStep(ctx, c, name, fn, options))
}

// Do is [Run] for a step without a result. Its [Undo] function takes a *[Void].
func Do(ctx Context, name string, fn func(context.Context) error, options ...StepOption) error {
	c, err := enter(ctx, "Do")
	if err != nil {
		return err
	}
	_, err = get[Void](c, startStep(ctx, c, name, func(ctx context.Context) (Void, error) { return Void{}, fn(ctx) }, options))
	return err
}

// Go starts a step like [Run], but does not wait for it. Wait for the future or cancel it before the
// handler returns, or the invocation pauses.
func Go[T any](ctx Context, name string, fn func(context.Context) (T, error), options ...StepOption) *Future[T] {
	c, err := enter(ctx, "Go")
	if err != nil {
		return failedFuture[T](err)
	}
	return &Future[T]{startStep(ctx, c, name, fn, options)}
}

func startStep[T any](ctx Context, c *handlerContext, name string, fn func(context.Context) (T, error), options []StepOption) *operation {
	st := &step{name: name, values: ctx, fn: func(ctx context.Context) (any, error) { return fn(ctx) }}
	// A result that cannot be stored is better found before the step has had its effect.
	err := errors.Join(st.configure(options), checkType[T]())
	if undo := st.undo; err == nil && undo != nil && undo.resultType != reflect.TypeFor[T]() {
		err = fmt.Errorf("it returns %v, so its undo function must take *%[1]v instead of *%v",
			value.TypeName(reflect.TypeFor[T]()), value.TypeName(undo.resultType))
	}
	if err != nil {
		return &operation{err: c.fail(usageErrorf("%s: %v", st.label(), err))}
	}
	return c.startStep(st)
}

// startStep issues the command of a configured step. Variants of steps differ in their role and stepConfig.
func (c *handlerContext) startStep(st *step) *operation {
	s := c.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := c.rejection(); err != nil {
		s.reportRejectedWork(abandonedWork{name: st.name, isStep: true})
		return &operation{err: err}
	}
	command := st.newCommand(s.nextCompletionID())
	command.IsCleanup, command.CallSite = c.isCleanup, s.callSite
	if command.Positions = st.follows; st.undo != nil && st.role != wire.RoleTransaction {
		command.Positions = s.followsPosition()
	}
	// After a cancellation, the handler may take any path.
	if s.kept != nil && s.peek() == nil && s.cancelPosition == 0 {
		if err := s.kept.checkRenamed(command, s.cursor); err != nil {
			s.failAttempt(describeError(err))
			return &operation{err: s.unwind()}
		}
	}
	if !s.addStep(st, command) {
		return &operation{err: s.unwind()}
	}
	return st.op
}

// A StepOption configures a step. [Timeout] and [RetryPolicy] are step options too.
type StepOption interface{ applyStep(*stepConfig) error }

type stepConfig struct {
	role        uint32
	retry       *RetryPolicy
	timeout     time.Duration
	stopTimeout time.Duration
	undo        *undoConfig
	// verifiesOutcome is set if the function returns a terminal error only once it has verified that no execution
	// took effect. If its last execution times out, it is called once more, without a timeout.
	verifiesOutcome bool
	isInternal      bool // interceptors do not wrap the function
}

type stepOptionFunc func(*stepConfig) error

func (f stepOptionFunc) applyStep(c *stepConfig) error { return f(c) }

func (c *stepConfig) configure(options []StepOption) error {
	for _, option := range options {
		if err := option.applyStep(c); err != nil {
			return err
		}
	}
	if c.role == wire.RoleAtMostOnce && c.retry != nil {
		return errors.New("AtMostOnce cannot be combined with a RetryPolicy, because the step never runs again")
	}
	return nil
}

func (p RetryPolicy) applyStep(c *stepConfig) error {
	if p.KillWhenExhausted {
		return errors.New("KillWhenExhausted applies only to handlers. An exhausted step fails with ErrStepExhausted")
	}
	c.retry = &p
	return p.validate()
}

func (t TimeoutOption) applyStep(c *stepConfig) error {
	if c.timeout = time.Duration(t); t <= 0 {
		return errors.New("Timeout must be positive. Omit it for no limit")
	}
	return nil
}

// StopTimeout limits how long a retry, an undo or the invocation's failure waits for the step's function to return
// after its context is done. The default is 10 seconds, or 30 with [Undo]. A blocked undo pauses the invocation.
func StopTimeout(d time.Duration) StepOption {
	return stepOptionFunc(func(c *stepConfig) error {
		if c.stopTimeout = d; d <= 0 {
			return errors.New("StopTimeout must be positive")
		}
		return nil
	})
}

// AtMostOnce keeps a step from ever running twice. If an execution is interrupted or fails with an error that
// would be retried, the step fails with the code "step-outcome-unknown".
func AtMostOnce() StepOption { return roleOption(wire.RoleAtMostOnce) }

// Repeatable declares that running a step again is harmless, so a restart may repeat it without asking.
func Repeatable() StepOption { return roleOption(wire.RoleRepeatable) }

type roleOption uint32

func (r roleOption) applyStep(c *stepConfig) error {
	if c.role != wire.RoleStep && c.role != uint32(r) {
		return errors.New("AtMostOnce and Repeatable cannot be combined, and do not apply to an undo")
	}
	c.role = uint32(r)
	return nil
}

// IdempotencyKey returns a key that is the same in every execution of the step whose context is ctx, and unique
// to it. A restart keeps the key if the step may have taken effect.
//
// Outside a handler, as in a unit test, it returns "". A handler's own Context has no key, so passing it pauses
// the invocation and ends the calling goroutine before it can use a wrong one.
func IdempotencyKey(ctx context.Context) string {
	if e := currentExecution(ctx, "IdempotencyKey"); e != nil {
		return e.idempotencyKey()
	}
	return ""
}

// FencingToken returns a number that grows with each execution of any step of the invocation or its object key.
// A system that rejects smaller tokens than it has seen is safe from the late write of an earlier execution. Like
// [IdempotencyKey], it requires a step's context.
func FencingToken(ctx context.Context) uint64 {
	if e := currentExecution(ctx, "FencingToken"); e != nil {
		return e.fencingToken
	}
	return 0
}

// StepAttempt returns the number of the execution under the step's [RetryPolicy], starting at 1. Like
// [IdempotencyKey], it requires a step's context.
func StepAttempt(ctx context.Context) int {
	if e := currentExecution(ctx, "StepAttempt"); e != nil {
		return e.attempt
	}
	return 0
}

func currentExecution(ctx context.Context, function string) *execution {
	if e, ok := ctx.Value(executionKey{}).(*execution); ok {
		return e
	}
	if s, ok := ctx.Value(sessionKey{}).(*session); ok {
		fault := describeError(usageErrorf("%s requires the context that a step's function receives, but got the handler's", function))
		fault.stack = currentStack()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.endWithError(fault.attemptError(), abortSteps)
		runtime.Goexit()
	}
	return nil
}
