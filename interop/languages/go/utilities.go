package main

import (
	restate "github.com/restatedev/sdk-go"
)

// Utility handlers for the suite.

type signalValue struct {
	InvocationID string `json:"invocationId"`
	SignalName   string `json:"signalName"`
	Value        string `json:"value"`
}

type signalFailure struct {
	InvocationID string `json:"invocationId"`
	SignalName   string `json:"signalName"`
	Reason       string `json:"reason"`
}

func testUtilsService() restate.ServiceDefinition {
	return restate.NewService("TestUtilsService").
		Handler("echo", restate.NewServiceHandler(
			func(_ restate.Context, input string) (string, error) { return input, nil })).
		Handler("echoHeaders", restate.NewServiceHandler(
			func(ctx restate.Context, _ restate.Void) (map[string]string, error) {
				return ctx.Request().Headers.ToMap(), nil
			})).
		Handler("rawEcho", restate.NewServiceHandler(
			func(_ restate.Context, input []byte) ([]byte, error) { return input, nil }, restate.WithBinary)).
		Handler("countExecutedSideEffects", restate.NewServiceHandler(countSteps)).
		Handler("gatedSteps", restate.NewServiceHandler(gatedSteps)).
		Handler("cancelInvocation", restate.NewServiceHandler(
			func(ctx restate.Context, id string) (restate.Void, error) {
				restate.CancelInvocation(ctx, id)
				return restate.Void{}, nil
			})).
		Handler("resolveSignal", restate.NewServiceHandler(
			func(ctx restate.Context, signal signalValue) (restate.Void, error) {
				restate.ResolveSignal(ctx, signal.InvocationID, signal.SignalName, signal.Value)
				return restate.Void{}, nil
			})).
		Handler("rejectSignal", restate.NewServiceHandler(
			func(ctx restate.Context, signal signalFailure) (restate.Void, error) {
				reason := restate.TerminalErrorf("%s", signal.Reason)
				restate.RejectSignal(ctx, signal.InvocationID, signal.SignalName, reason)
				return restate.Void{}, nil
			}))
}

// Returns the number of steps that this attempt executed instead of replaying.
func countSteps(ctx restate.Context, steps int) (int, error) {
	ran := 0
	for range steps {
		err := restate.RunVoid(ctx, func(restate.RunContext) error {
			ran++
			return nil
		})
		if err != nil {
			return 0, err
		}
	}
	return ran, nil
}

// Each step records its name in the ledger and waits for the gate of that name.
func gatedSteps(ctx restate.Context, steps []string) (restate.Void, error) {
	for _, step := range steps {
		err := restate.RunVoid(ctx, func(restate.RunContext) error {
			if err := note(step); err != nil {
				return err
			}
			pass(step)
			return nil
		})
		if err != nil {
			return restate.Void{}, err
		}
	}
	return restate.Void{}, nil
}
