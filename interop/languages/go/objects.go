package main

import (
	restate "github.com/restatedev/sdk-go"
)

// The stateful objects of the suite: a counter, a list and a map.

const counterState = "counter"

type counterUpdate struct {
	OldValue int64 `json:"oldValue"`
	NewValue int64 `json:"newValue"`
}

func counter() restate.ServiceDefinition {
	return restate.NewObject("Counter").
		Handler("add", restate.NewObjectHandler(addToCounter)).
		Handler("addThenFail", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, amount int64) (restate.Void, error) {
				if _, err := addToCounter(ctx, amount); err != nil {
					return restate.Void{}, err
				}
				return restate.Void{}, restate.TerminalErrorf("%s", restate.Key(ctx))
			})).
		Handler("get", restate.NewObjectSharedHandler(
			func(ctx restate.ObjectSharedContext, _ restate.Void) (int64, error) {
				return restate.Get[int64](ctx, counterState)
			})).
		Handler("reset", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, _ restate.Void) (restate.Void, error) {
				restate.Clear(ctx, counterState)
				return restate.Void{}, nil
			}))
}

func addToCounter(ctx restate.ObjectContext, amount int64) (counterUpdate, error) {
	before, err := restate.Get[int64](ctx, counterState)
	if err != nil {
		return counterUpdate{}, err
	}
	restate.Set(ctx, counterState, before+amount)
	return counterUpdate{OldValue: before, NewValue: before + amount}, nil
}

const listState = "list"

func listObject() restate.ServiceDefinition {
	return restate.NewObject("ListObject").
		Handler("append", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, value string) (restate.Void, error) {
				return restate.Void{}, appendTo(ctx, listState, value)
			})).
		Handler("get", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, _ restate.Void) ([]string, error) {
				return stringsIn(ctx, listState)
			})).
		Handler("clear", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, _ restate.Void) ([]string, error) {
				values, err := stringsIn(ctx, listState)
				restate.Clear(ctx, listState)
				return values, err
			}))
}

// Returns the list stored under a state key, or an empty, non-nil list if there is none.
func stringsIn(ctx restate.ObjectSharedContext, state string) ([]string, error) {
	values, err := restate.Get[[]string](ctx, state)
	if values == nil {
		values = []string{}
	}
	return values, err
}

func appendTo(ctx restate.ObjectContext, state, value string) error {
	values, err := stringsIn(ctx, state)
	if err != nil {
		return err
	}
	restate.Set(ctx, state, append(values, value))
	return nil
}

type mapEntry struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

func mapObject() restate.ServiceDefinition {
	return restate.NewObject("MapObject").
		Handler("set", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, entry mapEntry) (restate.Void, error) {
				restate.Set(ctx, entry.Key, entry.Value)
				return restate.Void{}, nil
			})).
		Handler("get", restate.NewObjectHandler(
			func(ctx restate.ObjectContext, key string) (string, error) {
				return restate.Get[string](ctx, key)
			})).
		Handler("clearAll", restate.NewObjectHandler(clearMap))
}

func clearMap(ctx restate.ObjectContext, _ restate.Void) ([]mapEntry, error) {
	keys, err := restate.Keys(ctx)
	if err != nil {
		return nil, err
	}
	entries := []mapEntry{}
	for _, key := range keys {
		value, err := restate.Get[string](ctx, key)
		if err != nil {
			return nil, err
		}
		entries = append(entries, mapEntry{Key: key, Value: value})
	}
	restate.ClearAll(ctx)
	return entries, nil
}
