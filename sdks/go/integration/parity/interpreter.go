package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	hf "holdfast"
)

// An operation is one instruction of a program. tools/go/parity/testing/program.ts describes them.
type operation struct {
	Op           string      `json:"op"`
	Name         string      `json:"name"`
	Value        string      `json:"value"`
	Ms           int         `json:"ms"`
	IsBackground bool        `json:"isBackground"`
	Of           []string    `json:"of"`
	Catch        string      `json:"catch"`
	Attempts     int         `json:"attempts"`
	HasUndo      bool        `json:"hasUndo"`
	Role         string      `json:"role"`
	Program      []operation `json:"program"`
	Cleanup      []operation `json:"cleanup"`
}

// pending is an operation that has started.
type pending struct {
	future hf.Awaitable
	get    func(hf.Context) (string, error)
}

func newPending[T any](future *hf.Future[T], format func(T) string) pending {
	return pending{future, func(ctx hf.Context) (string, error) {
		value, err := future.Get(ctx)
		return format(value), err
	}}
}

func unchanged(value string) string { return value }

type interpreter struct {
	job       job
	results   []string
	started   map[string]pending
	awakeable string // the ID of the newest one
}

func interpret(ctx hf.Context, j job) ([]string, error) {
	in := &interpreter{job: j, results: []string{}, started: map[string]pending{}}
	err := in.run(ctx, j.Program)
	return in.results, err
}

func (in *interpreter) run(ctx hf.Context, program []operation) error {
	for _, op := range program {
		result, err := in.perform(ctx, op)
		if err != nil {
			var failure *hf.Error
			if op.Catch == "" || !errors.As(err, &failure) {
				return err
			}
			isCancelled := failure.CancelReason == hf.CancelRequest || failure.CancelReason == hf.CancelCaller
			if isCancelled && op.Catch != "all" {
				return err
			}
			result = fmt.Sprintf("error %d %s %s", cmp.Or(failure.Status, 500), failure.Code, failure.CancelReason)
		}
		if !op.IsBackground {
			in.results = append(in.results, result)
		}
	}
	return nil
}

func (in *interpreter) perform(ctx hf.Context, op operation) (string, error) {
	switch op.Op {
	case "send":
		// The TypeScript interpreter does not await a send, so it does not see a cancellation here either.
		_, _ = hf.NewObjectHandler[string, hf.Void](in.job.peer()+"-inbox", "add").Send(ctx, in.job.Run, op.Name)
		return "", nil
	case "get":
		return hf.NewState[string](op.Name).Get(ctx)
	case "set":
		return "", hf.NewState[string](op.Name).Set(ctx, op.Value)
	case "clear":
		return "", hf.NewState[string](op.Name).Clear(ctx)
	case "await":
		return in.started[op.Of[0]].get(ctx)
	case "race":
		return in.race(ctx, op.Of)
	case "try":
		err := in.run(ctx, op.Program)
		if err != nil {
			err = cmp.Or(hf.Cleanup(ctx, func(ctx hf.Context) error { return in.run(ctx, op.Cleanup) }), err)
		}
		return "", err
	case "fail":
		return "", errRejected
	}
	started := in.start(ctx, op)
	if op.IsBackground {
		in.started[op.Name] = started
		return "", nil
	}
	return started.get(ctx)
}

func (in *interpreter) start(ctx hf.Context, op operation) pending {
	switch op.Op {
	case "run":
		return newPending(in.step(ctx, op), unchanged)
	case "sleep":
		return newPending(hf.After(ctx, time.Duration(op.Ms)*time.Millisecond), func(hf.Void) string { return "" })
	case "call":
		input := in.job
		input.Program = op.Program
		child := hf.NewObjectHandler[job, []string](serviceName(input.peer(), "child", input.IsSuspending), "run")
		var options []hf.CallOption
		if op.HasUndo {
			options = append(options, hf.UndoCall(func([]string) hf.CompensatingCall {
				return hf.NewObjectHandler[string, hf.Void](input.peer()+"-inbox", "add").Compensation(input.Run, "undo "+op.Name)
			}))
		}
		future := child.Future(ctx, input.Run+"."+op.Name, input, options...)
		return newPending(future, func(results []string) string { return strings.Join(results, ",") })
	case "signal":
		return newPending(hf.NewSignal[string](op.Name).Future(ctx), unchanged)
	case "promise":
		return newPending(hf.NewPromise[string](op.Name).Future(ctx), unchanged)
	case "awakeable":
		id, future := hf.NewAwakeable[string](ctx)
		in.awakeable = id
		return newPending(future, unchanged)
	}
	panic("unknown operation " + op.Op)
}

func (in *interpreter) race(ctx hf.Context, names []string) (string, error) {
	var futures []hf.Awaitable
	byFuture := map[hf.Awaitable]pending{}
	for _, name := range names {
		started := in.started[name]
		futures = append(futures, started.future)
		byFuture[started.future] = started
	}
	winner, err := hf.Select(ctx, futures...)
	if err != nil {
		return "", err
	}
	return byFuture[winner].get(ctx)
}

func (in *interpreter) step(ctx hf.Context, op operation) *hf.Future[string] {
	request := execution{Run: in.job.Run, InvocationID: ctx.Invocation().ID, Name: op.Name, Awakeable: in.awakeable}
	var options []hf.StepOption
	if op.Attempts > 0 {
		options = append(options, hf.RetryPolicy{MaxAttempts: op.Attempts, InitialInterval: time.Millisecond})
	}
	switch op.Role {
	case "repeatable":
		options = append(options, hf.Repeatable())
	case "at-most-once":
		options = append(options, hf.AtMostOnce())
	}
	if op.HasUndo {
		options = append(options, hf.Undo(func(ctx context.Context, result *string) error {
			undo := request
			undo.Name, undo.Undoes = "undo "+op.Name, "unknown"
			if result != nil {
				undo.Undoes = *result
			}
			return undo.send(ctx)
		}))
	}
	return hf.Go(ctx, op.Name, func(ctx context.Context) (string, error) {
		return op.Name + " done", request.send(ctx)
	}, options...)
}

var (
	externalURL string
	errRejected = &hf.Error{Message: "rejected", Code: "rejected", Status: 422}
)

// An execution is the request of a step or undo function. The external system's response decides its outcome.
type execution struct {
	Run          string `json:"run"`
	InvocationID string `json:"invocationId"`
	Name         string `json:"name"`
	Key          string `json:"key"`
	Undoes       string `json:"undoes,omitempty"`
	Awakeable    string `json:"awakeable"`
}

func (e execution) send(ctx context.Context) error {
	e.Key = hf.IdempotencyKey(ctx)
	body, err := json.Marshal(e)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, externalURL, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	behavior, err := io.ReadAll(response.Body)
	switch {
	case err != nil || string(behavior) == "ok":
		return err
	case string(behavior) == "terminal":
		return errRejected
	}
	return errors.New("failed")
}
