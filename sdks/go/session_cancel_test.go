package holdfast

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/internal/wire"
)

func TestBlockedHandlerIsAbandonedAfterAMinute(t *testing.T) {
	for name, isWatched := range map[string]bool{"stopped": true, "unaware of the cancellation": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				release := make(chan struct{})
				defer close(release)
				e := newFakeEngine(t, func(ctx Context) (string, error) {
					_ = Do(ctx, "a", noop, Undo(func(context.Context, *Void) error { return nil }))
					if isWatched {
						<-ctx.Done()
					}
					<-release
					return "", Do(ctx, "late", noop)
				})
				e.open().until(wire.TypeProposeRunCompletion)
				e.cancel()
				time.Sleep(59 * time.Second)
				expectEqual(t, len(e.out), 0)
				time.Sleep(2 * time.Second)
				expectEqual(t, len(e.out) > 0, true)
				expectEqual(t, errors.Is(e.failure(), context.Canceled), true)
				expectCommands(t, e, `run "a"`, `run "undo a"`, "return")

				// A replay does not wait for another minute.
				e.journal = e.journal[:len(e.journal)-1]
				started := time.Now()
				expectEqual(t, errors.Is(e.open().failure(), context.Canceled), true)
				expectEqual(t, time.Since(started) < 10*time.Second, true)
			})
		})
	}
}

func TestSlowCleanupIsNotAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFakeEngine(t, func(ctx Context) (string, error) {
			Defer(ctx, func(ctx Context) error {
				time.Sleep(time.Hour)
				return unlock(ctx)
			})
			return testSignal.Get(ctx)
		})
		e.open().cancel()
		time.Sleep(time.Hour)
		e.failure()
		expectCommands(t, e, `run "unlock"`, "return")
	})
}
