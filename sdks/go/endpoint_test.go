package holdfast

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/internal/value"
)

type manifestOrder struct {
	ID int64 `json:"id"`
}

func returnZero[I, O any](Context, I) (output O, err error) { return }

func voidHandler(service, name string, options ...HandlerOption) Definition {
	return NewHandler[Void, Void](service, name).Handle(returnZero, options...)
}

func validEndpoint(t *testing.T, definitions ...Definition) (*Endpoint, endpointManifest) {
	t.Helper()
	e, err := NewEndpoint(definitions...)
	if err != nil {
		t.Fatal(err)
	}
	var m endpointManifest
	if err := json.Unmarshal(e.Manifest(), &m); err != nil {
		t.Fatal(err)
	}
	return e, m
}

func TestEndpointReportsEachProblem(t *testing.T) {
	workflow := NewWorkflow[Void, Void]("w")
	object := NewObjectHandler[FailedInvocation[any], Void]("o", "h")
	order := NewHandler[manifestOrder, Void]("s", "h")
	noTags := Tags(func(Void) map[string]string { return nil })
	for want, definitions := range map[string][]Definition{
		"there are no handlers":           {},
		"definition 2 is nil":             {voidHandler("s", "h"), nil},
		"s/h: an option is nil":           {voidHandler("s", "h", nil)},
		"s/h: the function is nil":        {order.Handle(nil)},
		"s/h: the handler is defined":     {voidHandler("s", "h"), voidHandler("s", "h")},
		"not a valid service name":        {voidHandler("a/b", "h")},
		"not a valid handler name":        {voidHandler("s", "a-b")},
		"is reserved":                     {voidHandler("Holdfast", "h")},
		"use one kind of reference":       {voidHandler("o", "a"), object.Handle(returnZero)},
		"more than one main handler":      {NewWorkflow[Void, Void]("w").Handle(returnZero), NewWorkflow[Void, Void]("w").WithHandlerName("Run").Handle(returnZero)},
		"has no main handler":             {NewWorkflowHandler[Void, Void]("w", "h").Handle(returnZero)},
		"x: Service names a service":      {voidHandler("s", "h"), Service("x")},
		"s: Service is used twice":        {voidHandler("s", "h"), Service("s"), Service("s")},
		"the input has the type chan int": {NewHandler[chan int, Void]("s", "h").Handle(returnZero)},
		"has no exported fields":          {NewHandler[Void, struct{ n int }]("s", "h").Handle(returnZero)},
		"the promise p has the type func": {workflow.Handle(returnZero, Promises(NewPromise[func()]("p")))},
		"Promises applies only":           {voidHandler("s", "h", Promises(NewPromise[int]("p")))},
		"s/h: Timeout is 0s":              {voidHandler("s", "h", Timeout(0))},
		"s: AbortTimeout is -1s":          {voidHandler("s", "h"), Service("s", AbortTimeout(-time.Second))},
		"Factor is 0.5":                   {voidHandler("s", "h", RetryPolicy{Factor: 0.5})},
		`former name "s/g" is already`:    {voidHandler("s", "g"), voidHandler("s", "h", RenamedFrom("g"))},
		`former name "t" is already`:      {voidHandler("s", "g"), voidHandler("t", "h"), Service("s", RenamedFrom("t"))},
		"the object cannot be renamed":    {object.Handle(returnZero), Service("o", RenamedFrom("p"))},
		"a workflow cannot be renamed":    {workflow.Handle(returnZero, RenamedFrom("v"))},
		"which needs a key":               {voidHandler("s", "h", OnFailure(object))},
		"this endpoint does not define":   {voidHandler("s", "h", OnFailure(NewHandler[FailedInvocation[Void], Void]("s", "x")))},
		"set either Cron or Every":        {voidHandler("s", "h", Schedule{})},
		"two schedules have the name":     {voidHandler("s", "h", Schedule{Every: 1}, Schedule{Every: 2})},
		"a value is required":             {order.Handle(returnZero, Schedule{Every: time.Hour})},
		"at /di: unknown field":           {order.Handle(returnZero, Schedule{Every: time.Hour, Input: map[string]int{"di": 1}})},
		"the Tags function takes":         {order.Handle(returnZero, noTags)},
		"cannot be combined":              {voidHandler("s", "h", Tag("a", "$.a"), noTags)},
		"not a valid release name":        {voidHandler("s", "h"), ReleaseName("release-3")},
	} {
		if _, err := NewEndpoint(definitions...); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("want only %q, got: %v", want, err)
		}
	}
	if _, err := NewEndpoint(voidHandler("s", "a-b"), voidHandler("t", "h", Timeout(0))); err == nil || strings.Count(err.Error(), "\n") != 1 {
		t.Errorf("want two problems, got: %v", err)
	}
}

func TestManifestOfAService(t *testing.T) {
	report := NewHandler[FailedInvocation[Void], Void]("s", "report")
	definitions := []Definition{
		voidHandler("s", "h", RenamedFrom("g"), Schedule{Every: 90 * time.Second}, JournalRetention(0), RetryPolicy{MaxAttempts: 3, KillWhenExhausted: true}),
		report.Handle(returnZero),
		Service("s", RenamedFrom("old"), Timeout(time.Minute), OnFailure(report), Private()),
	}
	e, m := validEndpoint(t, definitions...)
	current := m.Services[0].Handlers[0]
	current.Certain = serverSchemas{}
	got, _ := json.Marshal(current)
	want := `{"name":"h","kind":"plain","journalRetentionMs":0,"retryPolicy":{"maxAttempts":3,"onMaxAttempts":"kill"},"timeoutMs":60000,` +
		`"onFailure":{"service":"s","handler":"report","kind":"plain"},"renamedFrom":["s/g","old/h","old/g"],"schedules":[{"every":"90s"}],`
	if !strings.HasPrefix(string(got), want) {
		t.Errorf("got %s", got)
	}
	if old := m.Services[1]; old.Name != "old" || !old.IngressPrivate || len(old.Handlers) != 3 || old.Handlers[0].Schedules != nil {
		t.Errorf("got %+v", old)
	}
	if e.lookup("old", "g") != e.lookup("s", "h") || e.lookup("s", "x") != nil {
		t.Error("lookup is wrong")
	}
	if h := e.lookup("s", "report"); h.timeout != 0 || h.onFailure != (Target{}) {
		t.Error("the failure handler inherited the options of its service")
	}
	if !slices.Equal(e.negotiatedFields, []string{"onFailure", "renamedFrom", "timeoutMs"}) {
		t.Errorf("got %v", e.negotiatedFields)
	}
	slices.Reverse(definitions)
	if reversed, _ := validEndpoint(t, definitions...); !bytes.Equal(reversed.Manifest(), e.Manifest()) {
		t.Error("the order of the definitions changed the manifest")
	}
}

func TestReleaseNamePrecedence(t *testing.T) {
	expect := func(want string, definitions ...Definition) {
		t.Helper()
		if _, m := validEndpoint(t, append(definitions, voidHandler("s", "h"))...); m.Release != want {
			t.Errorf("got %q, want %q", m.Release, want)
		}
	}
	for _, name := range append([]string{"HOLDFAST_RELEASE"}, commitVariables...) {
		t.Setenv(name, "")
	}
	expect("")
	t.Setenv("GIT_SHA", "ABCDEF0123456789")
	expect("abcdef012345")
	t.Setenv("HOLDFAST_RELEASE", "v1")
	expect("v1")
	expect("v2", ReleaseName("v2"))
}

func TestOnlyNewInputIsStrict(t *testing.T) {
	type order struct {
		_ struct{} `holdfast:"removed=removed"`
		manifestOrder
	}
	e, _ := validEndpoint(t, NewHandler[order, Void]("s", "h").Handle(returnZero))
	h := e.lookup("s", "h")
	removedField, wrongType := []byte(`{"id":1,"removed":2}`), []byte(`{"id":"1"}`)
	for _, input := range [][]byte{[]byte(`{"id":1,"other":0}`), wrongType} {
		if _, err := h.decodeInput(handlerInput{value: input, acceptedBy: h.fingerprint, isFromIngress: true}); !errors.Is(err, ErrInputInvalid) || toFailure(err).Code != 400 {
			t.Errorf("%s: got %v", input, err)
		}
	}
	for _, stored := range []handlerInput{{acceptedBy: "earlier"}, {acceptedBy: h.fingerprint, hasStarted: true}} {
		stored.value = removedField
		if got, err := h.decodeInput(stored); err != nil || got != (order{manifestOrder: manifestOrder{1}}) {
			t.Errorf("got %v, %v", got, err)
		}
		stored.value = wrongType
		_, err := h.decodeInput(stored)
		if _, _, pause := classify(err); pause == nil || !pause.incompatible {
			t.Errorf("got %v, want a pause", err)
		}
	}
}

func TestFailureHandlerInput(t *testing.T) {
	e, _ := validEndpoint(t, NewHandler[FailedInvocation[manifestOrder], Void]("s", "h").Handle(returnZero))
	decode := func(failure, input string) FailedInvocation[manifestOrder] {
		got, err := e.lookup("s", "h").decodeInput(handlerInput{value: []byte(input), failureHeader: `{"key":"k","failure":` + failure + `}`})
		if err != nil {
			t.Fatal(err)
		}
		return got.(FailedInvocation[manifestOrder])
	}
	if got := decode(`{"code":409,"message":"killed"}`, `{"id":1}`); got.Key != "k" || got.Input.ID != 1 || got.Failure.Code != "killed" {
		t.Errorf("got %+v", got)
	}
	got := decode(`{"code":409,"message":"late","metadata":[["holdfast.cancel-reason","timeout"],["holdfast.abandoned-step","a"]]}`, `[]`)
	if got.InputError == "" || got.Failure.Code != "cancelled" || !errors.Is(got.Failure, context.DeadlineExceeded) {
		t.Errorf("got %+v", got)
	}
	data, _ := encodeValue(t.Context(), got)
	if stored, err := value.Decode[FailedInvocation[manifestOrder]](data); err != nil || !reflect.DeepEqual(stored, got) {
		t.Errorf("got %+v, %v", stored, err)
	}
}

func TestComputedTagsNeverFail(t *testing.T) {
	e, _ := validEndpoint(t, NewHandler[*string, Void]("s", "h").Handle(returnZero, Tags(func(s *string) map[string]string {
		return map[string]string{"valid": *s, "empty": "", "in valid": "x", "long": strings.Repeat("😀", 129)}
	})))
	input := "ada"
	if tags, err := e.lookup("s", "h").tagsOf(&input); err == nil || !reflect.DeepEqual(tags, map[string]string{"valid": "ada"}) {
		t.Errorf("got %v, %v", tags, err)
	}
	if tags, err := e.lookup("s", "h").tagsOf((*string)(nil)); err == nil || tags != nil {
		t.Errorf("got %v, %v", tags, err)
	}
}

// opaqueMessage stands for a generated Protocol Buffers type, which encoding/json cannot handle.
type opaqueMessage struct{ json string }

func (m *opaqueMessage) opaque() *opaqueMessage { return m }

func TestRegisteredCodec(t *testing.T) {
	type message interface{ opaque() *opaqueMessage }
	RegisterCodec(
		func(m message) ([]byte, error) { return []byte(m.opaque().json), nil },
		func(data []byte, m message) error { m.opaque().json = string(data); return nil },
	)
	validEndpoint(t, NewHandler[*opaqueMessage, *opaqueMessage]("s", "h").Handle(returnZero))
	data, _ := encodeValue(t.Context(), &opaqueMessage{`{"a": 1}`})
	if got, err := value.Decode[*opaqueMessage](data); err != nil || got.json != `{"a":1}` {
		t.Errorf("got %v, %v", got, err)
	}
	data, _ = encodeValue(t.Context(), (*opaqueMessage)(nil))
	if got, err := value.Decode[*opaqueMessage](data); err != nil || got != nil {
		t.Errorf("got %v, %v", got, err)
	}
	if _, err := encodeValue(t.Context(), &opaqueMessage{"not JSON"}); err == nil {
		t.Error("the codec's invalid output was accepted")
	}
}
