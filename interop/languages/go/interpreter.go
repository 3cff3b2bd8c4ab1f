package main

import (
	"os"
	"time"

	restate "github.com/restatedev/sdk-go"
)

// An object that executes a list of commands.

const resultsState = "results"

// The union of the fields of all commands. Type determines which are set.
type command struct {
	Type          string      `json:"type"`
	Commands      []awaitable `json:"commands,omitempty"`
	Command       awaitable   `json:"command,omitzero"`
	AwakeableKey  string      `json:"awakeableKey,omitempty"`
	TimeoutMillis int64       `json:"timeoutMillis,omitempty"`
	EnvName       string      `json:"envName,omitempty"`
	Value         string      `json:"value,omitempty"`
	Reason        string      `json:"reason,omitempty"`
}

type interpretRequest struct {
	Commands []command `json:"commands"`
}

type awakeableValue struct {
	AwakeableKey string `json:"awakeableKey"`
	Value        string `json:"value"`
}

type awakeableFailure struct {
	AwakeableKey string `json:"awakeableKey"`
	Reason       string `json:"reason"`
}

func virtualObjectCommandInterpreter() restate.ServiceDefinition {
	return restate.NewObject("VirtualObjectCommandInterpreter").
		Handler("interpretCommands", restate.NewObjectHandler(interpret)).
		Handler("resolveAwakeable", restate.NewObjectSharedHandler(
			func(ctx restate.ObjectSharedContext, request awakeableValue) (restate.Void, error) {
				return restate.Void{}, resolveCreated(ctx, request)
			})).
		Handler("rejectAwakeable", restate.NewObjectSharedHandler(
			func(ctx restate.ObjectSharedContext, request awakeableFailure) (restate.Void, error) {
				return restate.Void{}, rejectCreated(ctx, request)
			})).
		Handler("hasAwakeable", restate.NewObjectSharedHandler(
			func(ctx restate.ObjectSharedContext, key string) (bool, error) {
				id, err := restate.Get[string](ctx, awakeableState(key))
				return id != "", err
			})).
		Handler("getResults", restate.NewObjectSharedHandler(
			func(ctx restate.ObjectSharedContext, _ restate.Void) ([]string, error) {
				return stringsIn(ctx, resultsState)
			}))
}

func interpret(ctx restate.ObjectContext, request interpretRequest) (string, error) {
	result := ""
	for _, command := range request.Commands {
		var err error
		if result, err = command.execute(ctx); err != nil {
			return "", err
		}
		if err := appendTo(ctx, resultsState, result); err != nil {
			return "", err
		}
	}
	return result, nil
}

func (command command) execute(ctx restate.ObjectContext) (string, error) {
	switch command.Type {
	case "awaitOne":
		return allSucceeded(ctx, []awaitable{command.Command})
	case "awaitAny", "awaitFirstCompleted":
		return firstCompleted(ctx, command.Commands)
	case "awaitAnySuccessful", "awaitFirstSucceededOrAllFailed":
		return firstSucceeded(ctx, command.Commands)
	case "awaitAllSucceededOrFirstFailed":
		return allSucceeded(ctx, command.Commands)
	case "awaitAllCompleted":
		return allCompleted(ctx, command.Commands)
	case "awaitAwakeableOrTimeout":
		return command.awaitAwakeable(ctx)
	case "resolveAwakeable":
		return "", resolveCreated(ctx, awakeableValue{command.AwakeableKey, command.Value})
	case "rejectAwakeable":
		return "", rejectCreated(ctx, awakeableFailure{command.AwakeableKey, command.Reason})
	case "getEnvVariable":
		return restate.Run(ctx, func(restate.RunContext) (string, error) {
			return os.Getenv(command.EnvName), nil
		})
	}
	return "", restate.TerminalErrorf("unknown command %s", command.Type)
}

func (command command) awaitAwakeable(ctx restate.ObjectContext) (string, error) {
	awakeable := createAwakeable(ctx, command.AwakeableKey)
	timeout := restate.After(ctx, time.Duration(command.TimeoutMillis)*time.Millisecond)
	completed, err := restate.WaitFirst(ctx, awakeable, timeout)
	if err == nil && completed == timeout {
		err = restate.TerminalErrorf("await-timeout")
	}
	if err != nil {
		return "", err
	}
	return awakeable.Result()
}

func awakeableState(key string) string { return "awk-" + key }

// Creates an awakeable and stores its id under the given key.
func createAwakeable(ctx restate.ObjectContext, key string) restate.AwakeableFuture[string] {
	awakeable := restate.Awakeable[string](ctx)
	restate.Set(ctx, awakeableState(key), awakeable.Id())
	return awakeable
}

func createdID(ctx restate.ObjectSharedContext, key string) (string, error) {
	id, err := restate.Get[string](ctx, awakeableState(key))
	if err == nil && id == "" {
		err = restate.TerminalErrorf("awakeable is not registered yet")
	}
	return id, err
}

func resolveCreated(ctx restate.ObjectSharedContext, request awakeableValue) error {
	id, err := createdID(ctx, request.AwakeableKey)
	if err == nil {
		restate.ResolveAwakeable(ctx, id, request.Value)
	}
	return err
}

func rejectCreated(ctx restate.ObjectSharedContext, request awakeableFailure) error {
	id, err := createdID(ctx, request.AwakeableKey)
	if err == nil {
		restate.RejectAwakeable(ctx, id, restate.TerminalErrorf("%s", request.Reason))
	}
	return err
}
