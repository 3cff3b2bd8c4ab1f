package holdfast

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"holdfast/internal/value"
	"holdfast/internal/wire"
)

type extendedImage struct {
	oldImage
	Region string `json:"region"`
}

// commandsWith returns each operation whose value a replay compares.
func commandsWith[T any](v T) map[string]checkOp {
	callee := NewHandler[T, Void]("images", "publish")
	return map[string]checkOp{
		"call":    func(ctx Context) error { return errorOf(callee.Call(ctx, v)) },
		"send":    func(ctx Context) error { return errorOf(callee.Send(ctx, v, Delay(time.Hour))) },
		"state":   func(ctx Context) error { return NewState[T]("image").Set(ctx, v) },
		"event":   func(ctx Context) error { return NewEvent[T]("built", nil).Emit(ctx, v) },
		"signal":  func(ctx Context) error { return NewSignal[T]("built").Send(ctx, testInvocationID, v) },
		"promise": func(ctx Context) error { return errorOf(NewPromise[T]("built").Resolve(ctx, v)) },
		"awakeable": func(ctx Context) error {
			id, _ := NewAwakeable[T](ctx)
			return ResolveAwakeable(ctx, id, v)
		},
	}
}

func TestReplayAcrossStructVersions(t *testing.T) {
	setCheckTimeout(t, hangLimit)
	image, day := oldImage{"abc"}, sleepOp(24*time.Hour)
	old, unused, used := commandsWith(image), commandsWith(extendedImage{image, ""}), commandsWith(extendedImage{image, "eu"})
	for name := range old {
		t.Run(name, func(t *testing.T) {
			replay := func(recorded, now map[string]checkOp) string {
				return recordCheckCase(t, recorded[name], day).check([]checkOp{now[name], day}).Kind
			}
			expectEqual(t, replay(old, unused), "goes-on")
			expectEqual(t, replay(unused, old), "goes-on")
			expectEqual(t, replay(old, commandsWith(reducedImage{})), "goes-on")
			expectEqual(t, replay(old, used), "stops")
			expectEqual(t, replay(used, old), "stops")
			expectEqual(t, replay(unused, used), "stops")
			expectEqual(t, replay(used, unused), "stops")
			guarded := func(before, after map[string]checkOp) map[string]checkOp {
				return map[string]checkOp{name: func(ctx Context) error {
					if Since(ctx, "region") {
						return after[name](ctx)
					}
					return before[name](ctx)
				}}
			}
			expectEqual(t, replay(old, guarded(unused, used)), "goes-on")
			expectEqual(t, replay(used, guarded(used, unused)), "goes-on")
		})
	}
}

// inputOutcome decodes a new input, which the handler's own type has accepted.
func inputOutcome[T any](t *testing.T, in handlerInput, options ...HandlerOption) string {
	e, _ := validEndpoint(t, NewHandler[T, Void]("s", "h").Handle(returnZero, options...))
	h := e.lookup("s", "h")
	in.acceptedBy = h.fingerprint
	_, err := h.decodeInput(in)
	var pause *pauseError
	switch {
	case err == nil:
		return "runs"
	case errors.Is(err, ErrInputInvalid):
		return "fails"
	case errors.As(err, &pause) && len(pause.invalidEvents) > 0:
		return fmt.Sprint("fails ", len(pause.invalidEvents), " from ", pause.invalidEvents[0].Index)
	case pause != nil && strings.Contains(err.Error(), `"region"`):
		return "pauses"
	}
	return err.Error()
}

func TestOnlyTheIngressRejectsUnknownFields(t *testing.T) {
	for input, want := range map[string][2]string{ // from a handler, and from the ingress
		`[{"digest":"abc"}]`: {"runs", "runs"},
		`[{"region":""}]`:    {"runs", "fails"},
		`[{"region":"eu"}]`:  {"pauses", "fails"},
		`[1]`:                {"fails", "fails"},
	} {
		data := []byte(input)
		expectEqual(t, inputOutcome[[]reducedImage](t, handlerInput{value: data}), want[0])
		expectEqual(t, inputOutcome[[]reducedImage](t, handlerInput{value: data, isFromIngress: true, isVerified: true}), want[0])
		expectEqual(t, inputOutcome[[]reducedImage](t, handlerInput{value: data, isFromIngress: true}), want[1])
	}
}

func TestUnknownFieldKeepsAnEventInItsBatch(t *testing.T) {
	for payloads, want := range map[[2]string]string{
		{`{"region":""}`, `{}`}:   "runs",
		{`{"region":"eu"}`, `{}`}: "pauses",
		{`{"region":"eu"}`, `1`}:  "fails 1 from 1",
	} {
		in := handlerInput{
			value:        fmt.Appendf(nil, "[%s,%s]", payloads[0], payloads[1]),
			eventsHeader: fmt.Sprintf(`[["built","","a",%d],["built","","b",%d]]`, len(payloads[0]), len(payloads[1])),
		}
		expectEqual(t, inputOutcome[[]oldImage](t, in, On(NewEvent[oldImage]("built", nil)), Batch(5, time.Second)), want)
	}
}

// A call that the ingress accepted with a removed field would otherwise fail on code without the declaration.
func TestRemovedFieldsChangeTheFingerprint(t *testing.T) {
	e, _ := validEndpoint(t, NewHandler[reducedImage, Void]("s", "a").Handle(returnZero), NewHandler[struct{}, Void]("s", "b").Handle(returnZero))
	expectEqual(t, e.lookup("s", "a").fingerprint == e.lookup("s", "b").fingerprint, false)
}

func TestUnknownFieldsOfACodec(t *testing.T) {
	type message oldImage
	strict := func(data []byte, m *message) error {
		decoder := json.NewDecoder(bytes.NewReader(data))
		decoder.DisallowUnknownFields()
		return decoder.Decode(m)
	}
	lenient := func(data []byte, m *message) error { return json.Unmarshal(data, m) }
	RegisterCodec(func(m *message) ([]byte, error) { return json.Marshal(m) }, strict, LenientUnmarshal(lenient))

	data := []byte(`{"digest":"abc","region":"eu"}`)
	expectEqual(t, inputOutcome[*message](t, handlerInput{value: data}), "pauses")
	expectEqual(t, inputOutcome[*message](t, handlerInput{value: data, isFromIngress: true}), "fails")
	expectEqual(t, inputOutcome[*message](t, handlerInput{value: []byte(`{"digest":1}`)}), "fails")
	expectEqual(t, errorOf(decodeValue[*message](nil, data, value.Recorded)) == nil, false)
	if m, err := decodeValue[*message](nil, data, value.Lenient); err != nil || m.Digest != "abc" {
		t.Errorf("a result was read as %v, %v", m, err)
	}
}

func TestEachKeptSignalSuppressesOneEqualSignal(t *testing.T) {
	signal := func(payload string) *wire.Command {
		return &wire.Command{Type: wire.TypeSendSignal, Result: wire.ValueResult([]byte(payload)), ValueType: reflect.TypeFor[reducedImage]()}
	}
	var originals []keptCommand
	for _, payload := range []string{`{"region":"eu"}`, `{"digest":"abc"}`, `{}`} {
		identity := fmt.Sprint(hash32([]byte(payload)), ":", commandIdentity(signal(payload)))
		originals = append(originals, keptCommand{Identity: identity, Value: []byte(payload)})
	}
	text, _ := json.Marshal(originals)
	kept, _ := parseKeptCommands(string(text))
	for _, isKept := range []bool{true, true, false} {
		expectEqual(t, kept.count(signal(`{}`)), isKept)
	}
}

type logLines chan string

func (lines logLines) Write(line []byte) (int, error) {
	lines <- string(line)
	return len(line), nil
}

func TestPartialReadIsLoggedOncePerType(t *testing.T) {
	type image struct {
		_   struct{} `holdfast:"removed=digest"`
		Tag string
	}
	read := func(ctx Context) error { return errorOf(NewSignal[image]("built").Get(ctx)) }
	e := newFakeEngine(t, handlerOf(read, read, read, func(ctx Context) error {
		return errorOf(NewHandler[Void, oldImage]("images", "get").Call(ctx, Void{}))
	}))
	lines := make(logLines, 4)
	e.runner.logger = slog.New(slog.NewTextHandler(lines, nil))
	expectWarning := func(field string) {
		if line := receiveFrom(t, lines); !strings.Contains(line, "removed="+field) || strings.Contains(line, "secret") {
			t.Errorf("the warning about %s is %s", field, line)
		}
	}
	e.open().signal("built", `{"digest":"abc","size":0}`)
	e.signal("built", `{"region":"secret"}`)
	expectWarning("region")
	e.signal("built", `{"region":"secret"}`)
	call := e.until(wire.TypeCall).(*wire.Command)
	e.notify(&wire.Notification{Type: wire.TypeCallCompletion, CompletionID: call.CompletionID, Result: wire.ValueResult([]byte(`{"size":1}`))})
	expectWarning("size")
	e.expectOutput("done")
	expectEqual(t, len(lines), 0)
}
