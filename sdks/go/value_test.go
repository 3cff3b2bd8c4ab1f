package holdfast

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"holdfast/internal/wire"
)

type (
	oldImage struct {
		Digest string `json:"digest"`
	}
	renamedImage struct {
		SHA string `json:"sha,omitempty"`
	}
	reducedImage struct {
		_ struct{} `holdfast:"removed=digest"`
	}
	migratedImage struct {
		oldImage
		renamedImage
	}
)

func buildOp[T any](result T, options ...StepOption) checkOp {
	return func(ctx Context) error {
		return errorOf(Run(ctx, "build", func(context.Context) (T, error) { return result, nil }, options...))
	}
}

func expectRenamePause(t *testing.T, e *fakeEngine) {
	t.Helper()
	m := e.open().attemptError()
	if m.Code != wire.CodeIncompatible || m.Behavior != wire.BehaviorPause || !strings.Contains(m.Message, `"digest"`) || !strings.Contains(m.Message, `holdfast:"removed=digest"`) {
		t.Errorf("the attempt ended with %+v", m)
	}
}

func TestRenamedFieldOfStepResult(t *testing.T) {
	setCheckTimeout(t, hangLimit)
	day := sleepOp(24 * time.Hour)
	e := recordCheckCase(t, buildOp(oldImage{"abc"}), day)
	v := e.check([]checkOp{buildOp(renamedImage{}), day})
	expectEqual(t, v.Kind+" "+v.Cause, "stops schema")
	expectEqual(t, e.check([]checkOp{buildOp(migratedImage{}), day}).Kind, "goes-on")
	expectEqual(t, e.check([]checkOp{buildOp(struct{}{}), day}).Kind, "stops")
	expectEqual(t, e.check([]checkOp{buildOp(reducedImage{}), day}).Kind, "goes-on")

	next := newFakeEngine(t, handlerOf(buildOp(renamedImage{}), day))
	next.journal = e.journal
	expectRenamePause(t, next)
}

func TestUndoWaitsForTheRenamedFieldOfItsResult(t *testing.T) {
	undone := make(chan string, 2)
	e := newFakeEngine(t, handlerOf(buildOp(oldImage{"abc"}, Undo(func(context.Context, *oldImage) error { return nil })), signalOp))
	e.open().session.Receive(&wire.SuspendRequest{})
	e.until(wire.TypeSuspension)
	e.cancel()

	renamed := newFakeEngine(t, handlerOf(buildOp(renamedImage{}, Undo(func(_ context.Context, image *renamedImage) error {
		undone <- image.SHA
		return nil
	})), signalOp))
	renamed.journal, renamed.start = e.journal, e.start
	expectRenamePause(t, renamed)

	migrated := newFakeEngine(t, handlerOf(buildOp(migratedImage{}, Undo(func(_ context.Context, image *migratedImage) error {
		undone <- image.Digest
		return nil
	})), signalOp))
	migrated.journal, migrated.start = renamed.journal, renamed.start
	expectEqual(t, migrated.open().failure().CancelReason, CancelRequest)
	expectEqual(t, receiveFrom(t, undone), "abc")
}

func TestRenamedFieldOfState(t *testing.T) {
	e := newFakeEngine(t, handlerOf(func(ctx Context) error {
		return errors.Join(NewState[oldImage]("image").Set(ctx, oldImage{"abc"}), errorOf(NewState[renamedImage]("image").Get(ctx)))
	}))
	expectRenamePause(t, e)
}

func TestRenamedFieldOfInput(t *testing.T) {
	var b endpointBuilder
	NewHandler[renamedImage, Void]("images", "publish").Handle(func(Context, renamedImage) (Void, error) { return Void{}, nil }).(definitionFunc)(&b)
	h := b.handlers[0]
	h.fingerprint = "current"
	for _, acceptedBy := range []string{"earlier", "current", ""} {
		_, err := h.decodeInput(handlerInput{value: []byte(`{"digest":"abc"}`), acceptedBy: acceptedBy, hasStarted: true})
		var pause *pauseError
		expectEqual(t, errors.As(err, &pause), true)
	}
}

func TestSignalMayHaveExtraAndOmittedFields(t *testing.T) {
	e := newFakeEngine(t, handlerOf(func(ctx Context) error { return errorOf(NewSignal[renamedImage]("built").Get(ctx)) }))
	e.open().signal("built", `{"digest":"abc"}`)
	e.expectOutput("done")
}

func TestReasonOfInvalidValueIsRecorded(t *testing.T) {
	e := newFakeEngine(t, func(ctx Context) (string, error) { return errorOf(checkSignal.Get(ctx)).Error(), nil })
	e.open().signal("approval", `"yes"`)
	first := string(e.output().Value)
	expectEqual(t, strings.Contains(first, "cannot unmarshal string"), true)

	next := newFakeEngine(t, func(ctx Context) (string, error) { return errorOf(NewSignal[string]("approval").Get(ctx)).Error(), nil })
	next.journal = e.journal[:len(e.journal)-1]
	expectEqual(t, string(next.open().output().Value), first)
}

func TestCheckDoesNotSuggestSinceForMisuse(t *testing.T) {
	setCheckTimeout(t, hangLimit)
	v := recordCheckCase(t, sleepOp(time.Hour)).check([]checkOp{func(ctx Context) error {
		errs := make(chan error)
		go func() { errs <- Sleep(ctx, time.Hour) }()
		return <-errs
	}})
	expectEqual(t, v.Kind, "stops")
	expectEqual(t, strings.Contains(v.Edit, "Since"), false)
}

func TestMissingResultIsNotZero(t *testing.T) {
	for _, result := range []wire.Result{{}, wire.ValueResult([]byte{}), wire.ValueResult([]byte("null"))} {
		e := newFakeEngine(t, func(ctx Context) (string, error) {
			_, future := NewAwakeable[string](ctx)
			return future.Get(ctx)
		})
		e.open().notify(&wire.Notification{Type: wire.TypeSignal, SignalIndex: wire.FirstAwakeableIndex, Result: result})
		expectEqual(t, errors.Is(e.failure(), ErrInputInvalid), true)

		e = newFakeEngine(t, handlerOf(buildOp(1)))
		e.open().until(wire.TypeProposeRunCompletion)
		e.journal[len(e.journal)-1].(*wire.Notification).Result = result
		next := newFakeEngine(t, handlerOf(buildOp(1)))
		next.journal = e.journal
		if m := next.open().attemptError(); m.Code != wire.CodeIncompatible || m.Behavior != wire.BehaviorPause {
			t.Errorf("the attempt ended with %+v", m)
		}
	}
}

func TestDroppedFieldIsLoggedOnce(t *testing.T) {
	type metadata struct{ token string }
	type output struct{ First, Second metadata }
	first, both := output{First: metadata{"secret"}}, output{metadata{"secret"}, metadata{"secret"}}
	e := newFakeEngine(t, handlerOf(buildOp(first), buildOp(first), func(ctx Context) error { return NewState[output]("last").Set(ctx, both) }))
	lines := make(logLines, 4)
	e.runner.logger = slog.New(slog.NewTextHandler(lines, nil))
	e.open().expectOutput("done")
	text := receiveFrom(t, lines) + receiveFrom(t, lines)
	if !strings.Contains(text, "output.First") || !strings.Contains(text, "output.Second") || strings.Contains(text, "secret") || len(lines) > 0 {
		t.Errorf("the log has %s and %d more lines", text, len(lines))
	}
}

func TestErrorWithoutDataGivesZero(t *testing.T) {
	if got, err := ErrorData[int](NewError("declined")); got != 0 || err != nil {
		t.Errorf("got %v, %v", got, err)
	}
}
