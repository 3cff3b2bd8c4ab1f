package main

import (
	"time"

	restate "github.com/restatedev/sdk-go"
)

// Handlers that block until they are killed, cancelled or woken, and the object that holds their awakeables.

const heldState = "id"

func awakeableHolder() restate.ServiceDefinition {
	return restate.NewObject("AwakeableHolder").
		Handler("hold", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, id string) (restate.Void, error) {
				restate.Set(ctx, heldState, id)
				return restate.Void{}, nil
			})).
		Handler("hasAwakeable", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, _ restate.Void) (bool, error) {
				id, err := restate.Get[string](ctx, heldState)
				return id != "", err
			})).
		Handler("unlock", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, payload string) (restate.Void, error) {
				id, err := restate.Get[string](ctx, heldState)
				if err == nil && id == "" {
					err = restate.TerminalErrorf("no awakeable is held")
				}
				if err != nil {
					return restate.Void{}, err
				}
				restate.ResolveAwakeable(ctx, id, payload)
				return restate.Void{}, nil
			}))
}

func killTestRunner() restate.ServiceDefinition {
	return restate.NewObject("KillTestRunner").
		Handler("startCallTree", restate.NewObjectHandler(callSingleton))
}

func killTestSingleton() restate.ServiceDefinition {
	return restate.NewObject("KillTestSingleton").
		Handler("recursiveCall", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, _ restate.Void) (restate.Void, error) {
				awakeable := restate.Awakeable[string](ctx)
				restate.ObjectSend(ctx, "AwakeableHolder", restate.Key(ctx), "hold").Send(awakeable.Id())
				if _, err := awakeable.Result(); err != nil {
					return restate.Void{}, err
				}
				return callSingleton(ctx, restate.Void{})
			})).
		Handler("isUnlocked", restate.NewObjectHandler(answerWhenFree))
}

func callSingleton(ctx restate.ObjectContext, _ restate.Void) (restate.Void, error) {
	return restate.Object[restate.Void](ctx, "KillTestSingleton", restate.Key(ctx), "recursiveCall").
		Request(restate.Void{})
}

// Does nothing, but returns only once the object's lock is free.
func answerWhenFree(restate.ObjectContext, restate.Void) (restate.Void, error) {
	return restate.Void{}, nil
}

const (
	cancelledState              = "canceled"
	cancelledCode  restate.Code = 409
	// Longer than any test runs.
	farTooLong = 1024 * 24 * time.Hour
)

func cancelTestRunner() restate.ServiceDefinition {
	return restate.NewObject("CancelTestRunner").
		Handler("startTest", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, operation string) (restate.Void, error) {
				_, err := callBlock(ctx, operation)
				failure := restate.AsTerminalError(err)
				if failure != nil && failure.Code() == cancelledCode {
					restate.Set(ctx, cancelledState, true)
					return restate.Void{}, nil
				}
				return restate.Void{}, err
			})).
		Handler("verifyTest", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, _ restate.Void) (bool, error) {
				return restate.Get[bool](ctx, cancelledState)
			}))
}

func cancelTestBlockingService() restate.ServiceDefinition {
	return restate.NewObject("CancelTestBlockingService").
		Handler("block", restate.NewObjectHandler(block)).
		Handler("isUnlocked", restate.NewObjectHandler(answerWhenFree))
}

func block(ctx restate.ObjectContext, operation string) (restate.Void, error) {
	awakeable := restate.Awakeable[string](ctx)
	hold := restate.Object[restate.Void](ctx, "AwakeableHolder", restate.Key(ctx), "hold")
	if _, err := hold.Request(awakeable.Id()); err != nil {
		return restate.Void{}, err
	}
	if _, err := awakeable.Result(); err != nil {
		return restate.Void{}, err
	}
	switch operation {
	case "CALL":
		return callBlock(ctx, operation)
	case "SLEEP":
		return restate.Void{}, restate.Sleep(ctx, farTooLong)
	case "AWAKEABLE":
		return restate.Awakeable[restate.Void](ctx).Result()
	}
	return restate.Void{}, restate.TerminalErrorf("unknown operation %s", operation)
}

func callBlock(ctx restate.ObjectContext, operation string) (restate.Void, error) {
	return restate.Object[restate.Void](ctx, "CancelTestBlockingService", restate.Key(ctx), "block").
		Request(operation)
}
