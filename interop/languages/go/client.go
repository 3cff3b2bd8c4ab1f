package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	restate "github.com/restatedev/sdk-go"
	"github.com/restatedev/sdk-go/ingress"
)

// Exercises the SDK's ingress client against this program's services, and prints one line of JSON per case.

type clientCase struct {
	name string
	run  func(context.Context, *ingress.Client) (any, error)
}

type clientLine struct {
	Name   string `json:"name"`
	Result any    `json:"result"`
}

// Each case uses its own keys and idempotency keys.
var clientCases = []clientCase{
	{"call", callService},
	{"headers", callWithHeaders},
	{"object", callObject},
	{"send", sendAndAttach},
	{"delay", sendLater},
	{"idempotentCall", callTwice},
	{"idempotentSend", sendTwice},
	{"attachByKey", attachByKey},
	{"workflow", runWorkflow},
	{"failure", callWhatFails},
	{"attachToFailure", attachToWhatFailed},
	{"notFound", lookForWhatIsNot},
	{"scope", callInScope},
}

func useClient(ingressURL string) error {
	client := ingress.NewClient(ingressURL)
	lines := json.NewEncoder(os.Stdout)
	for _, one := range clientCases {
		result, err := one.run(context.Background(), client)
		if err != nil {
			return fmt.Errorf("%s: %w", one.name, err)
		}
		if err := lines.Encode(clientLine{one.name, result}); err != nil {
			return err
		}
	}
	return nil
}

func callService(ctx context.Context, client *ingress.Client) (any, error) {
	return ingress.Service[string, string](client, "TestUtilsService", "echo").Request(ctx, "there")
}

func callWithHeaders(ctx context.Context, client *ingress.Client) (any, error) {
	headers := restate.WithHeaders(map[string]string{"x-test": "seen"})
	echo := ingress.Service[restate.Void, map[string]string](client, "TestUtilsService", "echoHeaders")
	seen, err := echo.Request(ctx, restate.Void{}, headers)
	return seen["x-test"], err
}

func callObject(ctx context.Context, client *ingress.Client) (any, error) {
	add := ingress.Object[int, counterUpdate](client, "Counter", "one é", "add")
	if _, err := add.Request(ctx, 2); err != nil {
		return nil, err
	}
	return add.Request(ctx, 3)
}

func sendAndAttach(ctx context.Context, client *ingress.Client) (any, error) {
	sent, err := ingress.Service[string, string](client, "TestUtilsService", "echo").Send(ctx, "sent")
	if err != nil {
		return nil, err
	}
	results, err := attachThenOutput(ctx, ingress.InvocationById[string](client, sent.Id()))
	return []any{sent.Status(), results}, err
}

// Sends a call that is delayed until tomorrow, so its output is not ready when it is read.
func sendLater(ctx context.Context, client *ingress.Client) (any, error) {
	echo := ingress.Service[string, string](client, "TestUtilsService", "echo")
	tomorrow, err := echo.Send(ctx, "tomorrow", restate.WithDelay(24*time.Hour))
	if err != nil {
		return nil, err
	}
	_, early := tomorrow.Output(ctx)
	soon, err := echo.Send(ctx, "soon", restate.WithDelay(20*time.Millisecond))
	if err != nil {
		return nil, err
	}
	attached, err := soon.Attach(ctx)
	return []any{failureOf(early), attached}, err
}

func callTwice(ctx context.Context, client *ingress.Client) (any, error) {
	add := ingress.Object[int, counterUpdate](client, "Counter", "called twice", "add")
	totals := []int64{}
	for range 2 {
		update, err := add.Request(ctx, 1, restate.WithIdempotencyKey("call"))
		if err != nil {
			return nil, err
		}
		totals = append(totals, update.NewValue)
	}
	without, err := add.Request(ctx, 1)
	return append(totals, without.NewValue), err
}

func sendTwice(ctx context.Context, client *ingress.Client) (any, error) {
	add := ingress.ObjectSend[int](client, "Counter", "sent twice", "add")
	first, err := add.Send(ctx, 1, restate.WithIdempotencyKey("send"))
	if err != nil {
		return nil, err
	}
	second, err := add.Send(ctx, 1, restate.WithIdempotencyKey("send"))
	if err != nil {
		return nil, err
	}
	return []any{first.Status(), second.Status(), first.Id() == second.Id()}, nil
}

func attachByKey(ctx context.Context, client *ingress.Client) (any, error) {
	key := restate.WithIdempotencyKey("attached")
	if _, err := ingress.ServiceSend[string](client, "TestUtilsService", "echo").Send(ctx, "of a service", key); err != nil {
		return nil, err
	}
	if _, err := ingress.ObjectSend[int](client, "Counter", "attached", "add").Send(ctx, 7, key); err != nil {
		return nil, err
	}
	ofService, err := attachThenOutput(ctx,
		ingress.ServiceInvocationByIdempotencyKey[string](client, "TestUtilsService", "echo", "attached"))
	if err != nil {
		return nil, err
	}
	ofObject, err := attachThenOutput(ctx,
		ingress.ObjectInvocationByIdempotencyKey[counterUpdate](client, "Counter", "attached", "add", "attached"))
	return []any{ofService, ofObject}, err
}

func runWorkflow(ctx context.Context, client *ingress.Client) (any, error) {
	run := ingress.Workflow[string, string](client, "BlockAndWaitWorkflow", "client", "run")
	handle := ingress.WorkflowHandle[string](client, "BlockAndWaitWorkflow", "client")
	submitted, err := run.Send(ctx, "started")
	if err != nil {
		return nil, err
	}
	_, early := handle.Output(ctx)
	again, err := run.Send(ctx, "again")
	if err != nil {
		return nil, err
	}
	unblock := ingress.Workflow[string, restate.Void](client, "BlockAndWaitWorkflow", "client", "unblock")
	if _, err := unblock.Request(ctx, "alice"); err != nil {
		return nil, err
	}
	results, err := attachThenOutput(ctx, handle)
	return []any{submitted.Status(), failureOf(early), again.Status(), results}, err
}

func callWhatFails(ctx context.Context, client *ingress.Client) (any, error) {
	fail := ingress.Object[failure, restate.Void](client, "Failing", "called", "terminallyFailingCall")
	_, err := fail.Request(ctx, failure{ErrorMessage: "that was it"})
	return failureOf(err), nil
}

func attachToWhatFailed(ctx context.Context, client *ingress.Client) (any, error) {
	fail := ingress.Object[failure, restate.Void](client, "Failing", "sent", "terminallyFailingCall")
	sent, err := fail.Send(ctx, failure{ErrorMessage: "that was it"})
	if err != nil {
		return nil, err
	}
	_, attached := sent.Attach(ctx)
	_, output := sent.Output(ctx)
	return []any{failureOf(attached), failureOf(output)}, nil
}

func lookForWhatIsNot(ctx context.Context, client *ingress.Client) (any, error) {
	_, service := ingress.Service[string, string](client, "nowhere", "echo").Request(ctx, "anybody")
	_, handler := ingress.Service[string, string](client, "TestUtilsService", "nowhere").Request(ctx, "anybody")
	_, key := ingress.ServiceInvocationByIdempotencyKey[string](client, "TestUtilsService", "echo", "never").Attach(ctx)
	_, workflow := ingress.WorkflowHandle[string](client, "BlockAndWaitWorkflow", "never").Output(ctx)
	failures := []clientFailure{}
	for _, err := range []error{service, handler, key, workflow} {
		failures = append(failures, failureOf(err))
	}
	return failures, nil
}

func callInScope(ctx context.Context, client *ingress.Client) (any, error) {
	scoped := ingress.Service[string, string](client, "TestUtilsService", "echo", restate.WithScope("tenant"))
	answer, err := scoped.Request(ctx, "mine", restate.WithLimitKey("api"))
	if err != nil {
		return nil, err
	}
	_, withoutScope := ingress.Service[string, string](client, "TestUtilsService", "echo").Request(ctx, "mine", restate.WithLimitKey("api"))
	return []any{answer, failureOf(withoutScope)}, nil
}

// Returns the result of attaching to an invocation, and then of reading its output.
func attachThenOutput[Output any](ctx context.Context, handle ingress.InvocationHandle[Output]) ([]Output, error) {
	attached, err := handle.Attach(ctx)
	if err != nil {
		return nil, err
	}
	output, err := handle.Output(ctx)
	return []Output{attached, output}, err
}

// A failure as reported by the client.
type clientFailure struct {
	Kind string `json:"kind"`
	Code int    `json:"code"`
	// Set only for a handler's failure. The wording of the ingress's own errors is not compared.
	Message string `json:"message,omitempty"`
	// Whether a calling handler would see the failure as terminal.
	IsTerminal bool `json:"isTerminal"`
}

func failureOf(err error) clientFailure {
	var failure ingress.Error
	if !errors.As(err, &failure) {
		return clientFailure{Kind: "no error of the ingress", Message: fmt.Sprint(err)}
	}
	seen := clientFailure{Kind: kindOf(err), Code: int(failure.Code()), IsTerminal: restate.IsTerminalError(err)}
	if failure.IsInvocationError() {
		seen.Message = failure.Message()
	}
	return seen
}

func kindOf(err error) string {
	var notFound *ingress.InvocationNotFoundError
	var notReady *ingress.InvocationNotReadyError
	switch {
	case errors.As(err, &notFound):
		return "not found"
	case errors.As(err, &notReady):
		return "not ready"
	}
	return "failed"
}
