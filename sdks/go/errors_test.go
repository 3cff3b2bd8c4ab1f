package holdfast

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"syscall"
	"testing"
	"time"

	"holdfast/internal/wire"
)

func TestErrorIdentitySurvivesTheJournal(t *testing.T) {
	RegisterError("no-rows", sql.ErrNoRows)
	RegisterError("no-file", fs.ErrNotExist)
	declined, expired := NewError("declined").WithStatus(402), NewError("expired")
	candidates := []error{declined, expired, sql.ErrNoRows, fs.ErrNotExist, ErrStepExhausted, context.Canceled, context.DeadlineExceeded}
	for _, err := range []error{
		declined,
		fmt.Errorf("charge: %w", declined),
		errors.Join(expired, declined, sql.ErrNoRows),
		errors.Join(expired, newCancelledError(CancelRequest)),
		Terminal(errors.New("plain")),
		Terminal(fmt.Errorf("load: %w", sql.ErrNoRows)),
		Terminal(&fs.PathError{Op: "open", Path: "x", Err: syscall.ENOENT}),
		Terminal(RetryAfter(expired, time.Second)),
		newStepExhaustedError("exhausted", fmt.Errorf("query: %w", sql.ErrNoRows)),
		newStepExhaustedError("exhausted", context.DeadlineExceeded),
		fmt.Errorf("wait: %w", newCancelledError(CancelTimeout)),
	} {
		// The second round is a handler that returns the error of its step.
		recorded := err
		for round := range 2 {
			recorded = fromFailure(toFailure(recorded))
			if recorded.Error() != err.Error() {
				t.Errorf("%q became %q", err, recorded)
			}
			for _, target := range candidates {
				if want := errors.Is(err, target); errors.Is(recorded, target) != want {
					t.Errorf("%q, round %d: errors.Is(%q) should be %v", err, round, target, want)
				}
			}
		}
	}
	if errors.Is(declined, expired) || errors.Is(Terminal(errors.New("a")), Terminal(errors.New("a"))) {
		t.Error("different errors match")
	}
}

func TestFailureMetadataMatchesTypeScript(t *testing.T) {
	got := toFailure(fmt.Errorf("charge: %w", &Error{Message: "no", Code: "declined", Status: 402, Data: json.RawMessage(`{"n":1}`)}))
	want := wire.Failure{Code: 402, Message: "charge: no", Metadata: []wire.Pair{
		{Key: "holdfast.name", Value: "TerminalError"}, {Key: "holdfast.code", Value: "declined"}, {Key: "holdfast.data", Value: `{"n":1}`},
	}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	got = toFailure(newStepExhaustedError("exhausted", errors.New("refused")))
	want = wire.Failure{Code: 500, Message: "exhausted", Metadata: []wire.Pair{
		{Key: "holdfast.name", Value: "StepExhausted"}, {Key: "holdfast.cause", Value: `{"$error":{"name":"Error","message":"refused"}}`},
	}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

func TestReadsTypeScriptFailures(t *testing.T) {
	own := []wire.Pair{{Key: "holdfast.name", Value: "OutOfStock"}, {Key: "holdfast.field.sku", Value: `"a"`}}
	e := fromFailure(wire.Failure{Code: 409, Message: "gone", Metadata: append(own[:2:2],
		wire.Pair{Key: "holdfast.outcome", Value: "unknown"}, wire.Pair{Key: "holdfast.abandoned-step", Value: "ship"})})
	if errors.Is(e, context.Canceled) || !reflect.DeepEqual(e.AbandonedSteps, []string{"ship"}) {
		t.Errorf("got %+v", *e)
	}
	// Facts about one step or callee must not become facts about the handler that returns its error.
	if got := toFailure(e).Metadata; !reflect.DeepEqual(got, own) {
		t.Errorf("got %+v", got)
	}
	cause := decodeCauses(`{"$error":{"name":"E","code":7,"message":"outer","cause":{"$error":{"name":"E","message":"inner","code":"gone"}}}}`)
	if cause.Error() != "outer" || !errors.Is(cause, NewError("gone")) {
		t.Errorf("got %v", cause)
	}
	if cause := decodeCauses(`"text"`); cause.Error() != "text" {
		t.Errorf("got %v", cause)
	}
	if e := fromCalleeFailure(wire.Failure{Code: 409, Message: "cancelled"}); e.CancelReason != CancelCallee {
		t.Errorf("got %+v", *e)
	}
	if e := fromCalleeFailure(toFailure(newCancelledError(CancelTimeout))); e.CancelReason != CancelCalleeTimeout {
		t.Errorf("got %+v", *e)
	}
}

func TestErrorDataFollowsTheRulesOfValues(t *testing.T) {
	recordedData := func(e *Error) string { return toFailure(e).Metadata[1].Value }
	const tagged = `{"retryAt":{"$date":"2026-12-18T09:30:00.000Z"}}`
	e := fromFailure(wire.Failure{Metadata: []wire.Pair{{Key: metadataData, Value: tagged}}})
	if string(e.Data) != `{"retryAt":"2026-12-18T09:30:00.000Z"}` || recordedData(e) != tagged {
		t.Errorf("read as %s, and recorded again as %s", e.Data, recordedData(e))
	}
	const plain = `{"$set":[1]}`
	e.Data = json.RawMessage(plain)
	if got := fromFailure(toFailure(e)).Data; string(got) != plain || recordedData(e) != `{"$object":[["$set",[1]]]}` {
		t.Errorf("recorded as %s, and read as %s", recordedData(e), got)
	}
	if got := recordedData(&Error{Data: json.RawMessage("not JSON")}); got != `"not JSON"` {
		t.Errorf("got %s", got)
	}
}

func TestOutermostErrorDecides(t *testing.T) {
	named := NewError("named")
	if _, retry, _ := classify(fmt.Errorf("a: %w", RetryAfter(named, time.Minute))); retry == nil || retry.delay != time.Minute {
		t.Error("RetryAfter did not override a terminal error")
	}
	if _, _, pause := classify(Pause(named)); pause == nil {
		t.Error("Pause did not override a terminal error")
	}
	if !IsTerminal(Terminal(Pause(named))) || IsTerminal(sql.ErrNoRows) || IsTerminal(nil) {
		t.Error("IsTerminal is wrong")
	}
	if Terminal(nil) != nil || Pause(nil) != nil || RetryAfter(nil, 0) != nil {
		t.Error("nil became an error")
	}
}

func TestRegisterErrorRejectsAConflict(t *testing.T) {
	RegisterError("no-rows", sql.ErrNoRows)
	defer func() {
		if recover() == nil {
			t.Error("one code was registered for two errors")
		}
	}()
	RegisterError("no-rows", sql.ErrTxDone)
}

func TestErrorDataReadsTypeScriptValues(t *testing.T) {
	type details struct{ Account int64 }
	for _, data := range []string{`{"Account":9007199254740993}`, `{"Account":{"$bigint":"9007199254740993"}}`} {
		got, err := ErrorData[details](fmt.Errorf("charge: %w", &Error{Data: json.RawMessage(data)}))
		if err != nil || got.Account != 9007199254740993 {
			t.Errorf("ErrorData(%s) = %v, %v", data, got, err)
		}
	}
	for _, withoutData := range []error{nil, errors.New("other"), NewError("declined")} {
		if got, err := ErrorData[*details](withoutData); got != nil || err != nil {
			t.Errorf("ErrorData(%v) = %v, %v", withoutData, got, err)
		}
	}
	if _, err := ErrorData[details](&Error{Data: json.RawMessage(`"text"`)}); err == nil {
		t.Error("data of another type was accepted")
	}
}
