package main

import (
	"strings"
	"time"

	restate "github.com/restatedev/sdk-go"
)

// The awaitables of the interpreter's commands, and their combinators.

// The union of the fields of all awaitables. Type determines which are set.
type awaitable struct {
	Type          string `json:"type"`
	AwakeableKey  string `json:"awakeableKey,omitempty"`
	SignalName    string `json:"signalName,omitempty"`
	TimeoutMillis int64  `json:"timeoutMillis,omitempty"`
	Value         string `json:"value,omitempty"`
	Reason        string `json:"reason,omitempty"`
}

// A pending operation and a function that returns its outcome.
type started struct {
	future  restate.Future
	outcome func() (string, restate.TerminalError)
}

func (awaitable awaitable) start(ctx restate.ObjectContext) (started, error) {
	switch awaitable.Type {
	case "createAwakeable":
		created := createAwakeable(ctx, awaitable.AwakeableKey)
		return started{created, created.Result}, nil
	case "createSignal":
		signal := restate.Signal[string](ctx, awaitable.SignalName)
		return started{signal, signal.Result}, nil
	case "sleep":
		sleep := restate.After(ctx, time.Duration(awaitable.TimeoutMillis)*time.Millisecond)
		return started{sleep, func() (string, restate.TerminalError) { return "sleep", sleep.Done() }}, nil
	case "runReturns":
		step := restate.RunAsync(ctx, func(restate.RunContext) (string, error) { return awaitable.Value, nil })
		return started{step, step.Result}, nil
	case "runThrowTerminalException":
		step := restate.RunAsync(ctx, func(restate.RunContext) (string, error) {
			return "", restate.TerminalErrorf("%s", awaitable.Reason)
		})
		return started{step, step.Result}, nil
	}
	return started{}, restate.TerminalErrorf("unknown awaitable type %s", awaitable.Type)
}

// The operations that one command started, in the command's order.
type batch []started

func startAll(ctx restate.ObjectContext, awaitables []awaitable) (batch, error) {
	all := batch{}
	for _, awaitable := range awaitables {
		one, err := awaitable.start(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	return all, nil
}

func (all batch) futures() []restate.Future {
	futures := []restate.Future{}
	for _, one := range all {
		futures = append(futures, one.future)
	}
	return futures
}

func (all batch) outcomeOf(completed restate.Future) (string, restate.TerminalError) {
	for _, one := range all {
		if one.future == completed {
			return one.outcome()
		}
	}
	panic("something completed that was not waited for")
}

func firstCompleted(ctx restate.ObjectContext, awaitables []awaitable) (string, error) {
	all, err := startAll(ctx, awaitables)
	if err != nil {
		return "", err
	}
	completed, cancelled := restate.WaitFirst(ctx, all.futures()...)
	if cancelled != nil {
		return "", cancelled
	}
	return all.outcomeOf(completed)
}

func firstSucceeded(ctx restate.ObjectContext, awaitables []awaitable) (string, error) {
	all, err := startAll(ctx, awaitables)
	if err != nil {
		return "", err
	}
	for completed, cancelled := range restate.Wait(ctx, all.futures()...) {
		if cancelled != nil {
			return "", cancelled
		}
		if value, failure := all.outcomeOf(completed); failure == nil {
			return value, nil
		}
	}
	return "", restate.TerminalErrorf("all failed")
}

func allSucceeded(ctx restate.ObjectContext, awaitables []awaitable) (string, error) {
	all, err := startAll(ctx, awaitables)
	if err != nil {
		return "", err
	}
	for completed, cancelled := range restate.Wait(ctx, all.futures()...) {
		if cancelled != nil {
			return "", cancelled
		}
		if _, failure := all.outcomeOf(completed); failure != nil {
			return "", failure
		}
	}
	return all.join(func(value string, _ restate.TerminalError) string { return value }), nil
}

func allCompleted(ctx restate.ObjectContext, awaitables []awaitable) (string, error) {
	all, err := startAll(ctx, awaitables)
	if err != nil {
		return "", err
	}
	for _, cancelled := range restate.Wait(ctx, all.futures()...) {
		if cancelled != nil {
			return "", cancelled
		}
	}
	return all.join(func(value string, failure restate.TerminalError) string {
		if failure != nil {
			return "err:" + failure.Message()
		}
		return "ok:" + value
	}), nil
}

// Formats the outcomes of all operations and joins them.
func (all batch) join(show func(value string, failure restate.TerminalError) string) string {
	texts := []string{}
	for _, one := range all {
		texts = append(texts, show(one.outcome()))
	}
	return strings.Join(texts, "|")
}
