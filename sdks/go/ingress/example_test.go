package ingress_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	hf "holdfast"
	"holdfast/ingress"
)

func Example() {
	// Callers and handlers usually import these from a shared package.
	charge := hf.NewHandler[int64, string]("payments", "charge")
	errDeclined := hf.NewError("card-declined")

	client, err := ingress.New(os.Getenv("HOLDFAST_URL"), ingress.Token(os.Getenv("HOLDFAST_TOKEN")))
	if err != nil {
		log.Fatal(err)
	}
	receipt, err := ingress.Service(client, charge).Call(context.Background(), 1999, ingress.IdempotencyKey("order-17"))
	switch {
	case errors.Is(err, errDeclined):
		fmt.Println("declined")
	case err != nil:
		log.Fatal(err)
	default:
		fmt.Println(receipt)
	}
}

func ExampleWorkflow() {
	deploy := hf.NewWorkflow[string, string]("deploy")
	approval := hf.NewPromise[bool]("approval")
	ctx := context.Background()

	client, err := ingress.New(os.Getenv("HOLDFAST_URL"))
	if err != nil {
		log.Fatal(err)
	}
	run, err := ingress.Workflow(client, deploy, "shop-42").Submit(ctx, "v1.2.0", ingress.Delay(time.Minute))
	if err != nil {
		log.Fatal(err)
	}
	if err := ingress.Promise(client, deploy, "shop-42", approval).Resolve(ctx, true); err != nil {
		log.Fatal(err)
	}
	fmt.Println(run.Result(ctx))
}
