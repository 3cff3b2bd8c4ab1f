package holdfast_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	hf "holdfast"
)

// A workflow that reserves stock, waits a day for an approval, and releases the stock if none comes.
func Example() {
	var (
		order      = hf.NewWorkflow[string, string]("order")
		approval   = hf.NewPromise[bool]("approval")
		errExpired = hf.NewError("approval-expired")
	)
	reserve := func(ctx context.Context) (string, error) {
		return "reservation " + hf.IdempotencyKey(ctx), nil
	}
	release := func(ctx context.Context, reservation *string) error {
		slog.InfoContext(ctx, "releasing", "isKnown", reservation != nil)
		return nil
	}

	endpoint, err := hf.NewEndpoint(order.Handle(func(ctx hf.Context, item string) (string, error) {
		reservation, err := hf.Run(ctx, "reserve", reserve, hf.Timeout(time.Minute), hf.Undo(release))
		if err != nil {
			return "", fmt.Errorf("reserve %s: %w", item, err)
		}
		approved, timeout := approval.Future(ctx), hf.After(ctx, 24*time.Hour)
		switch first, err := hf.Select(ctx, approved, timeout); {
		case err != nil:
			return "", err
		case first == timeout:
			return "", errExpired
		}
		if ok, err := approved.Get(ctx); err != nil {
			return "", err
		} else if !ok {
			return "", hf.Terminal(errors.New("the order was rejected"))
		}
		return reservation, nil
	}, hf.Promises(approval)))
	if err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := hf.Serve(ctx, endpoint, hf.ServeConfig{}); err != nil {
		log.Print(err)
	}
}

func ExampleGo() {
	resize := hf.NewHandler[[]string, []string]("images", "resize")
	_, err := hf.NewEndpoint(resize.Handle(func(ctx hf.Context, images []string) ([]string, error) {
		var futures []*hf.Future[string]
		for _, image := range images {
			futures = append(futures, hf.Go(ctx, "resize "+image, func(context.Context) (string, error) {
				return "small-" + image, nil
			}, hf.RetryPolicy{MaxAttempts: 5}))
		}
		if err := hf.Wait(ctx, futures...); err != nil {
			return nil, err
		}
		var resized []string
		for _, future := range futures {
			image, err := future.Get(ctx)
			if err != nil {
				return nil, err
			}
			resized = append(resized, image)
		}
		return resized, nil
	}))
	fmt.Println(err)
	// Output: <nil>
}

func ExampleDefer() {
	var (
		deploy = hf.NewObjectHandler[string, hf.Void]("site", "deploy")
		status = hf.NewState[string]("status")
	)
	_, err := hf.NewEndpoint(deploy.Handle(func(ctx hf.Context, version string) (hf.Void, error) {
		if err := status.Set(ctx, "deploying "+version); err != nil {
			return hf.Void{}, err
		}
		hf.Defer(ctx, status.Clear) // This also runs after a cancellation.
		return hf.Void{}, hf.Sleep(ctx, 10*time.Minute)
	}))
	fmt.Println(err)
	// Output: <nil>
}

func ExampleNewLogHandler() {
	logger := slog.New(hf.NewLogHandler(slog.NewJSONHandler(os.Stderr, nil)))
	greet := hf.NewHandler[string, string]("greeter", "greet")
	_, err := hf.NewEndpoint(greet.Handle(func(ctx hf.Context, name string) (string, error) {
		logger.InfoContext(ctx, "waiting", "name", name) // The attempt after the sleep does not repeat this.
		return "Hello, " + name, hf.Sleep(ctx, time.Hour)
	}))
	fmt.Println(err)
	// Output: <nil>
}
