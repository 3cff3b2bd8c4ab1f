package main

import (
	"time"

	restate "github.com/restatedev/sdk-go"
)

// Handlers that behave differently from one attempt to the next, which any engine must reject.

func nonDeterministic() restate.ServiceDefinition {
	// The first failed attempt kills the invocation.
	once := restate.WithInvocationRetryPolicy(restate.WithMaxRetryAttempts(1), restate.KillOnMaxAttempts())
	return restate.NewObject("NonDeterministic", once).
		Handler("eitherSleepOrCall", restate.NewObjectHandler(
			alternating(sleepAWhile, callOther("get")))).
		Handler("callDifferentMethod", restate.NewObjectHandler(
			alternating(callOther("get"), callOther("reset")))).
		Handler("backgroundInvokeWithDifferentTargets", restate.NewObjectHandler(
			alternating(sendOther("get"), sendOther("reset")))).
		Handler("setDifferentKey", restate.NewObjectHandler(
			alternating(setState("a"), setState("b"))))
}

type deed func(ctx restate.ObjectContext) error

// Runs odd in odd attempts and even in even ones. The increment that follows shows whether the mismatch was detected.
func alternating(odd, even deed) restate.ObjectHandlerFn[restate.Void, restate.Void] {
	return func(ctx restate.ObjectContext, _ restate.Void) (restate.Void, error) {
		attempt, err := tried(ctx, "call")
		if err != nil {
			return restate.Void{}, err
		}
		chosen := odd
		if attempt%2 == 0 {
			chosen = even
		}
		if err := chosen(ctx); err != nil {
			return restate.Void{}, err
		}
		if err := sleepAWhile(ctx); err != nil {
			return restate.Void{}, err
		}
		restate.ObjectSend(ctx, "Counter", restate.Key(ctx), "add").Send(1)
		return restate.Void{}, nil
	}
}

func sleepAWhile(ctx restate.ObjectContext) error {
	return restate.Sleep(ctx, 100*time.Millisecond)
}

func callOther(handler string) deed {
	return func(ctx restate.ObjectContext) error {
		_, err := restate.Object[restate.Void](ctx, "Counter", "abc", handler).Request(restate.Void{})
		return err
	}
}

func sendOther(handler string) deed {
	return func(ctx restate.ObjectContext) error {
		restate.ObjectSend(ctx, "Counter", "abc", handler).Send(restate.Void{})
		return nil
	}
}

func setState(name string) deed {
	return func(ctx restate.ObjectContext) error {
		restate.Set(ctx, name, "my-state")
		return nil
	}
}
