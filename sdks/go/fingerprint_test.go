package holdfast

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"holdfast/internal/wire"
)

const testRules = `{"origin":"inv_1","links":["inv_1"],"context":"","timeline":0,"time":1,"windowMs":1000}`

var (
	feeHandler  = NewHandler[string, Void]("bank", "fee")
	debtHandler = NewHandler[FailedInvocation[Void], Void]("debts", "book")
	paidEvent   = NewEvent[string]("paid", nil)
	leftSignal  = NewSignal[string]("left")
	rightSignal = NewSignal[string]("right")
)

// withFee returns an engine with a restore window, whose handler sends the same call after it has run read.
func withFee(t *testing.T, read func(Context), more ...Definition) *fakeEngine {
	e := newFakeEngine(t, func(ctx Context) (string, error) {
		read(ctx)
		return "", Cleanup(ctx, func(ctx Context) error {
			_, err := feeHandler.Send(ctx, "fee")
			return err
		})
	}, more...)
	e.start.CommitHistory = testRules
	return e
}

func (e *fakeEngine) nextFingerprint() string {
	e.t.Helper()
	return e.until(wire.TypeOneWayCall).(*wire.Command).Fingerprint
}

func readStep(result string, err error) func(Context) {
	return func(ctx Context) {
		_, _ = Run(ctx, "list", func(context.Context) (string, error) { return result, err })
	}
}

// Fingerprints are stored, so a release must compute those of its predecessors.
func TestFingerprintIsStable(t *testing.T) {
	expectEqual(t, withFee(t, readStep("a", nil)).open().nextFingerprint(), "055e3c214c38e4f16e829db0381d6abf")
}

func TestNoFingerprintWithoutRestoreWindow(t *testing.T) {
	e := withFee(t, readStep("a", nil))
	e.start.CommitHistory = ""
	expectEqual(t, e.open().nextFingerprint(), "")
}

func TestInvalidCommitHistoryRules(t *testing.T) {
	e := withFee(t, readStep("a", nil))
	e.start.CommitHistory = `{"origin":"inv_1","links":["inv_1"],"timeline":0.5}`
	expectEqual(t, e.open().attemptError().Code, wire.CodeProtocolViolation)
}

func TestFingerprintCoversWhatTheHandlerReads(t *testing.T) {
	balance, nothing := NewState[int]("balance"), func(Context) {}
	withState := func(read func(Context), key, value string) *fakeEngine {
		e := withFee(t, read)
		e.start.PartialState, e.start.State = false, []wire.StateEntry{{Key: key, Value: []byte(value)}}
		return e.open()
	}
	withSignal := func(read func(Context), name, value string) *fakeEngine {
		e := withFee(t, read).open()
		e.signal(name, value)
		return e
	}
	for name, start := range map[string]func(variant int) *fakeEngine{
		"the caller": func(variant int) *fakeEngine {
			e := withFee(t, nothing)
			e.start.CommitHistory = `{"origin":"inv_1","links":["inv_1"],"windowMs":1,"context":"` + "ab"[variant:] + `"}`
			return e.open()
		},
		"the input": func(variant int) *fakeEngine {
			e := withFee(t, nothing)
			e.journal[0].(*wire.Command).Value = []byte("null")[4*variant:]
			return e.open()
		},
		"a result":  func(variant int) *fakeEngine { return withFee(t, readStep("ab"[variant:], nil)).open() },
		"a failure": func(variant int) *fakeEngine { return withFee(t, readStep("", NewError("ab"[variant:]))).open() },
		"the cause of a failure": func(variant int) *fakeEngine {
			return withFee(t, readStep("", &Error{Message: "declined", cause: errors.New("ab"[variant:])})).open()
		},
		"the data that a failure handler receives": func(variant int) *fakeEngine {
			e := withFee(t, nothing, debtHandler.Handle(func(ctx Context, _ FailedInvocation[Void]) (Void, error) {
				_, err := feeHandler.Send(ctx, "fee")
				return Void{}, err
			}))
			e.start.Service, e.start.Handler, e.start.Key = "debts", "book", ""
			header := `{"failure":{"code":500,"message":"declined","metadata":[["holdfast.data","` + "12"[variant:] + `"]]}}`
			e.journal[0].(*wire.Command).Headers = []wire.Pair{{Key: failureInfoHeader, Value: header}}
			return e.open()
		},
		"a failure from All": func(variant int) *fakeEngine {
			return withFee(t, func(ctx Context) {
				_ = All(ctx, Go(ctx, "list", func(context.Context) (int, error) { return 0, []error{nil, NewError("a")}[variant] }))
			}).open()
		},
		"a failure from Wait": func(variant int) *fakeEngine {
			return withFee(t, func(ctx Context) {
				_ = Wait(ctx, Go(ctx, "list", func(context.Context) (int, error) { return 0, []error{nil, NewError("a")}[variant] }))
			}).open()
		},
		"state": func(variant int) *fakeEngine {
			return withState(func(ctx Context) { _, _ = balance.Get(ctx) }, "balance", "12"[variant:])
		},
		"state keys": func(variant int) *fakeEngine {
			return withState(func(ctx Context) { _, _ = StateKeys(ctx) }, "ab"[variant:], "1")
		},
		"a signal": func(variant int) *fakeEngine {
			return withSignal(func(ctx Context) { _, _ = leftSignal.Get(ctx) }, "left", []string{`"a"`, `"b"`}[variant])
		},
		"the choice of Select": func(variant int) *fakeEngine {
			return withSignal(func(ctx Context) { _, _ = Select(ctx, leftSignal.Future(ctx), rightSignal.Future(ctx)) },
				[]string{"left", "right"}[variant], `"a"`)
		},
		"a header of the call": func(variant int) *fakeEngine {
			return withFee(t, func(ctx Context) { _, _ = feeHandler.Send(ctx, "fee", Header("x-account", "ab"[variant:])) }).open()
		},
		"a random value": func(variant int) *fakeEngine {
			e := withFee(t, func(ctx Context) { Random(ctx) })
			e.start.RandomSeed += uint64(variant)
			return e.open()
		},
		"the ID of an awakeable": func(variant int) *fakeEngine {
			e := withFee(t, func(ctx Context) { NewAwakeable[int](ctx) })
			e.start.RawID[23] += byte(variant)
			e.start.InvocationID = wire.FormatInvocationID(e.start.RawID)
			return e.open()
		},
		"a cancellation": func(variant int) *fakeEngine {
			e := withFee(t, func(ctx Context) { _ = All(ctx, After(ctx, time.Millisecond)) }).open()
			if e.until(wire.TypeSleep); variant == 0 {
				e.cancel()
			} else {
				e.notify(&wire.Notification{Type: wire.TypeSleepCompletion, CompletionID: 1})
			}
			return e
		},
	} {
		first := start(0).nextFingerprint()
		if first != start(0).nextFingerprint() || first == start(1).nextFingerprint() {
			t.Errorf("the fingerprint does not depend exactly on %s", name)
		}
	}
}

func TestFingerprintOmitsIDsAndUnreadValues(t *testing.T) {
	var fingerprints []string
	for i, id := range []string{testInvocationID, wire.FormatInvocationID(make([]byte, 24))} {
		e := withFee(t, func(ctx Context) {
			_ = Wait(ctx, Go(ctx, "unread", func(context.Context) (int, error) { return i, nil }))
			if invocation, err := feeHandler.Send(ctx, "first"); err == nil {
				_, _ = invocation.Attach(ctx).Get(ctx)
			}
		})
		e.start.RandomSeed += uint64(i)
		e.open().nextFingerprint()
		e.notify(&wire.Notification{
			Type: wire.TypeCallInvocationIDCompletion, CompletionID: 2, Result: wire.Result{Kind: wire.ResultInvocationID, InvocationID: id},
		})
		e.until(wire.TypeAttachInvocation)
		e.notify(&wire.Notification{Type: wire.TypeAttachInvocationCompletion, CompletionID: 3})
		fingerprints = append(fingerprints, e.nextFingerprint())
	}
	expectEqual(t, fingerprints[0], fingerprints[1])
}

func TestEqualCommandsHaveDistinctFingerprintsThatReplaysKeep(t *testing.T) {
	e := withFee(t, func(ctx Context) {
		if err := errors.Join(paidEvent.Emit(ctx, "a"), paidEvent.Emit(ctx, "a")); err != nil {
			t.Error(err)
		}
	}).open()
	first, second := e.until(wire.TypeEmitEvent).(*wire.Command), e.until(wire.TypeEmitEvent).(*wire.Command)
	journal, last := slices.Clone(e.journal), e.nextFingerprint()
	expectEqual(t, first.Fingerprint == second.Fingerprint, false)
	e.journal = journal
	expectEqual(t, e.open().nextFingerprint(), last)
}

// Results are encrypted with random nonces, and the server knows everything but the plaintext and the key.
func TestFingerprintOfEncryptedValues(t *testing.T) {
	fingerprint := func(result string, key byte) string {
		keys, err := NewKeyring(map[string][]byte{"a": append(make([]byte, 31), key)}, "a", PlainInput)
		if err != nil {
			t.Fatal(err)
		}
		return withFee(t, readStep(result, nil), Encrypt(keys)).open().nextFingerprint()
	}
	first := fingerprint("a", 0)
	expectEqual(t, fingerprint("a", 0), first)
	expectEqual(t, fingerprint("b", 0) == first, false)
	expectEqual(t, fingerprint("a", 1) == first, false)
}
