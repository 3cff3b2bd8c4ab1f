package holdfast

import (
	"context"
	"errors"
	"strings"
	"testing"

	"holdfast/internal/wire"
)

func notUndone(failure *wire.Failure) string {
	for _, pair := range failure.Metadata {
		if pair.Key == metadataFailedUndos {
			return pair.Value
		}
	}
	return ""
}

func TestPointOfNoReturn(t *testing.T) {
	for name, c := range map[string]struct {
		isCancelledFirst, usesOuterContext, notifies, succeeds, isReported bool
		err                                                                error
		want                                                               string
	}{
		"cancelled before":         {isCancelledFirst: true, want: `run "undo charge", return`},
		"cancelled during":         {succeeds: true, want: `run "ship", return`},
		"outer context":            {usesOuterContext: true, succeeds: true, want: `run "ship", return`},
		"later operation rejected": {notifies: true, want: `run "ship", return`},
		"failed":                   {err: NewError("rejected"), want: `run "ship", run "undo charge", return`},
		"unknown outcome":          {err: ErrOutcomeUnknown, isReported: true, want: `run "ship", run "undo charge", return`},
	} {
		t.Run(name, func(t *testing.T) {
			mayShip := make(chan struct{})
			e := newFakeEngine(t, func(outer Context) (string, error) {
				_ = Do(outer, "charge", noop, undoNothing)
				_, _ = NewSignal[Void]("packed").Future(outer).Get(outer)
				err := PointOfNoReturn(outer, func(ctx Context) error {
					if c.usesOuterContext {
						ctx = outer
					}
					return Do(ctx, "ship", func(ctx context.Context) error { <-mayShip; return errors.Join(c.err, ctx.Err()) })
				})
				if c.notifies {
					_ = Do(outer, "notify", noop)
				}
				return "shipped", err
			})
			if e.open().until(wire.TypeProposeRunCompletion); !c.isCancelledFirst {
				e.signal("packed", "")
				e.until(wire.TypeRun)
			}
			e.cancel()
			close(mayShip)
			if result := e.output(); c.succeeds {
				expectEqual(t, string(result.Value), `"shipped"`)
				e.open().until(wire.TypeEnd)
			} else {
				expectEqual(t, result.Failure.Code, 409)
				expectEqual(t, e.replayFailure().Code, 409)
				expectEqual(t, notUndone(result.Failure) != "", c.isReported)
				expectEqual(t, strings.HasPrefix(notUndone(result.Failure), "point of no return: "), c.isReported)
			}
			expectEqual(t, strings.Join(e.commands()[1:], ", "), c.want)
		})
	}
}

func TestPointOfNoReturnKeepsTheUndosOfUnfinishedWork(t *testing.T) {
	for isConcurrent, want := range map[bool][2]string{
		true:  {`run "undo charge b", return`, "charge a: a point of no return discarded its undo while other work was in flight"},
		false: {`return`, ""},
	} {
		e := newFakeEngine(t, func(ctx Context) (string, error) {
			_ = Do(ctx, "charge a", noop, undoNothing)
			b := Go(ctx, "charge b", func(context.Context) (Void, error) { return Void{}, nil }, undoNothing)
			if !isConcurrent {
				_ = Wait(ctx, b)
			}
			_ = PointOfNoReturn(ctx, func(ctx Context) error { return Do(ctx, "ship a", noop) })
			_ = Wait(ctx, b)
			return "", NewError("rejected")
		}).open()
		expectEqual(t, notUndone(e.output().Failure), want[1])
		expectEqual(t, notUndone(e.replayFailure()), want[1])
		expectEqual(t, strings.Join(e.commands()[3:], ", "), want[0])
	}
}

func TestPointOfNoReturnStaysRejectedIfCleanupDiscardsTheUndos(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		_, _ = NewSignal[Void]("packed").Future(ctx).Get(ctx)
		if PointOfNoReturn(ctx, func(ctx Context) error { return Do(ctx, "ship", noop) }) == nil {
			return "", nil
		}
		return "", Cleanup(ctx, func(ctx Context) error { return errors.Join(DiscardUndos(ctx), Do(ctx, "issue voucher", noop)) })
	})
	e.open().cancel()
	expectEqual(t, e.output().Failure.Code, 409)
	expectEqual(t, e.replayFailure().Code, 409)
	expectEqual(t, strings.Join(e.commands(), ", "), `run "issue voucher", return`)
}
