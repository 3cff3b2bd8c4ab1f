// The benchmark's handlers for Restate's Go SDK. Argument: the address to listen on.
// They mirror ../../src/handlers/go/main.go exactly.
package main

import (
	"context"
	"log"
	"os"

	restate "github.com/restatedev/sdk-go"
	"github.com/restatedev/sdk-go/server"
)

func empty(restate.Context, restate.Void) (string, error) { return "ok", nil }

func flow(ctx restate.WorkflowContext, steps int) (int, error) {
	sum := 0
	for step := 1; step <= steps; step++ {
		n, err := restate.Run(ctx, func(restate.RunContext) (int, error) { return step, nil }, restate.WithName("step"))
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

func main() {
	endpoint := server.NewRestate().
		Bind(restate.NewService("bench").Handler("empty", restate.NewServiceHandler(empty))).
		Bind(restate.NewWorkflow("flow").Handler("run", restate.NewWorkflowHandler(flow)))
	log.Fatal(endpoint.Start(context.Background(), os.Args[1]))
}
