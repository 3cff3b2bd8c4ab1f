package testserver

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
)

func TestDeferSurvivesRetriesSuspensionsAndCancellation(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var effects []string
	record := func(effect string) error {
		mu.Lock()
		defer mu.Unlock()
		effects = append(effects, effect)
		return nil
	}
	server := hftest.Start(t, task.Handle(func(ctx hf.Context, _ hf.Void) (string, error) {
		hf.Defer(ctx, func(ctx hf.Context) error {
			return errors.Join(hf.Sleep(ctx, time.Hour), hf.Do(ctx, "unlock", func(context.Context) error { return record("unlock") }))
		})
		switch ctx.Invocation().Attempt {
		case 1:
			return "", errors.New("retried")
		case 2:
			panic("retried")
		}
		err := hf.Do(ctx, "work", func(context.Context) error { return record("work") },
			hf.Undo(func(context.Context, *hf.Void) error { return record("undo") }))
		return "", errors.Join(err, hf.Sleep(ctx, 24*time.Hour))
	}))
	run := hftest.SendService(server, task, hf.Void{})
	server.Advance(time.Hour)
	if err := run.Cancel(t.Context()); err != nil {
		t.Fatal(err)
	}
	server.Advance(2 * time.Hour)
	if _, err := run.Output(t.Context()); !errors.Is(err, context.Canceled) {
		t.Fatalf("the outcome is %v", err)
	}
	mu.Lock()
	defer mu.Unlock()
	if !slices.Equal(effects, []string{"work", "unlock", "undo"}) {
		t.Errorf("the effects are %q", effects)
	}
}
