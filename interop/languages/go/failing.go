package main

import (
	"errors"
	"fmt"
	"time"

	restate "github.com/restatedev/sdk-go"
)

// Handlers that fail permanently or temporarily.

type failure struct {
	ErrorMessage string            `json:"errorMessage"`
	Metadata     map[string]string `json:"metadata,omitempty"`
}

func (failure failure) terminal() restate.TerminalError {
	return restate.ToTerminalError(errors.New(failure.ErrorMessage), restate.WithMetadataMap(failure.Metadata))
}

// The attempt in which a temporarily failing handler succeeds.
const successfulAttempt = 4

func failing() restate.ServiceDefinition {
	return restate.NewObject("Failing").
		Handler("terminallyFailingCall", restate.NewObjectHandler(
			func(_ restate.ObjectContext, failure failure) (restate.Void, error) {
				return restate.Void{}, failure.terminal()
			})).
		Handler("callTerminallyFailingCall", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, failure failure) (string, error) {
				key := restate.UUID(ctx).String()
				_, err := restate.Object[restate.Void](ctx, "Failing", key, "terminallyFailingCall").Request(failure)
				return "no failure", err
			})).
		Handler("terminallyFailingSideEffect", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, failure failure) (restate.Void, error) {
				return restate.Void{}, restate.RunVoid(ctx, func(restate.RunContext) error { return failure.terminal() })
			})).
		Handler("failingCallWithEventualSuccess", restate.NewObjectHandler(failForAWhile)).
		Handler("sideEffectSucceedsAfterGivenAttempts", restate.NewObjectHandler(succeedAfter)).
		Handler("sideEffectFailsAfterGivenAttempts", restate.NewObjectHandler(failAfter))
}

func failForAWhile(ctx restate.ObjectContext, _ restate.Void) (int, error) {
	attempt, err := tried(ctx, "call")
	if err != nil {
		return 0, err
	}
	if attempt < successfulAttempt {
		return 0, fmt.Errorf("attempt %d", attempt)
	}
	return successfulAttempt, nil
}

func succeedAfter(ctx restate.ObjectContext, attempts int) (int, error) {
	return restate.Run(ctx, func(ctx restate.RunContext) (int, error) {
		attempt, err := tried(ctx, "step")
		if err == nil && attempt < attempts {
			err = fmt.Errorf("attempt %d", attempt)
		}
		return attempt, err
	}, restate.WithName("succeeds"), soon, steadily)
}

func failAfter(ctx restate.ObjectContext, attempts uint) (int, error) {
	err := restate.RunVoid(ctx, func(ctx restate.RunContext) error {
		attempt, err := tried(ctx, "step")
		if err != nil {
			return err
		}
		return fmt.Errorf("attempt %d", attempt)
	}, restate.WithName("fails"), restate.WithMaxRetryAttempts(attempts), soon, steadily)
	if err == nil {
		return 0, restate.TerminalErrorf("the step did not fail")
	}
	return restate.Run(ctx, func(ctx restate.RunContext) (int, error) { return timesTried(ctx, "step") })
}

// The retry options for steps.
var (
	soon     = restate.WithInitialRetryInterval(5 * time.Millisecond)
	steadily = restate.WithRetryIntervalFactor(1)
)
