package encryption

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

var anyRequest = hf.Verifier{Verify: func(context.Context, *hf.WebhookRequest) (string, error) { return "", nil }}

// A journal collects what handlers have received.
type journal struct {
	mu    sync.Mutex
	lines []string
}

func record[I any](j *journal, failure error) func(hf.Context, I) (hf.Void, error) {
	return func(ctx hf.Context, input I) (hf.Void, error) {
		j.add(ctx, fmt.Sprintf("%s %s", ctx.Invocation().Handler, any(input)))
		return hf.Void{}, failure
	}
}

func (j *journal) add(ctx hf.Context, line string) {
	check(hf.Do(ctx, "record", func(context.Context) error {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.lines = append(j.lines, line)
		return nil
	}))
}

// want compares and clears the lines, in any order.
func (j *journal) want(t *testing.T, s *hftest.Server, want ...string) {
	t.Helper()
	s.Settle()
	j.mu.Lock()
	defer j.mu.Unlock()
	if slices.Sort(j.lines); !slices.Equal(j.lines, want) {
		t.Fatalf("got %q, want %q", j.lines, want)
	}
	j.lines = nil
}

func TestSchedules(t *testing.T) {
	var j journal
	report := hf.NewObjectHandler[string, hf.Void]("reports", "send")
	nightly := hf.NewWorkflow[string, hf.Void]("nightly")
	s := hftest.Start(t, hf.Encrypt(keyring("a")), nightly.Handle(record[string](&j, nil)),
		hf.NewHandler[hf.Void, hf.Void]("jobs", "empty").Handle(record[hf.Void](&j, nil), hf.Schedule{Every: time.Hour}),
		hf.NewHandler[map[string]string, hf.Void]("jobs", "declared").Handle(record[map[string]string](&j, nil),
			hf.Schedule{Every: time.Hour, Input: map[string]string{"b": "<é>", "10": "x", "2": "y"}}),
		report.Handle(record[string](&j, nil)))
	ctx, schedules := t.Context(), ingress.Schedules(s.Client)
	must(ingress.Object(s.Client.WithScope("eu"), report, "ada").CreateSchedule(ctx, secret, hf.Schedule{Name: "own", Every: time.Hour}))
	s.Advance(time.Hour)
	j.want(t, s, "declared map[10:x 2:y b:<é>]", "empty {}", "send "+secret)

	for _, step := range []struct {
		changes ingress.ScheduleChanges
		want    string
	}{
		{ingress.ScheduleChanges{Set: hf.Schedule{Key: "bob"}}, secret},
		{ingress.ScheduleChanges{Set: hf.Schedule{Input: "other"}}, "other"},
		{ingress.ScheduleChanges{Unset: []string{"scope"}}, "other"},
	} {
		if input, err := ingress.ScheduleInput[string](must(schedules.Update(ctx, "own", step.changes))); input != step.want {
			t.Fatalf("%+v: got %q, %v", step.changes, input, err)
		}
		must(schedules.Run(ctx, "own", ""))
		j.want(t, s, "send "+step.want)
	}

	plain := ingress.Schedules(plainClient(s))
	must(plain.Update(ctx, "jobs/declared", ingress.ScheduleChanges{Set: hf.Schedule{Input: map[string]string{"b": "forged"}}}))
	wantPause(t, s, must(plain.Run(ctx, "jobs/declared", "")).InvocationID, "is not encrypted")

	hourly := hf.Schedule{Name: "workflow", Every: time.Hour}
	if _, err := ingress.Workflow(s.Client, nightly, "").CreateSchedule(ctx, secret, hourly); codeOf(err) != ingress.CodeRequestInvalid {
		t.Errorf("creating the schedule of a workflow gave %v", err)
	}
	lenient := must(ingress.New(s.IngressURL, ingress.Admin(s.AdminURL), ingress.Encrypt(keyring("a", hf.PlainInput))))
	if _, err := ingress.Workflow(lenient, nightly, "").CreateSchedule(ctx, secret, hourly); codeOf(err) != ingress.CodeRequestInvalid {
		t.Errorf("creating the schedule of a workflow with PlainInput gave %v", err)
	}
	must(ingress.Workflow(plainClient(s), nightly, "").CreateSchedule(ctx, "plain", hourly))
	if _, err := schedules.Update(ctx, "workflow", ingress.ScheduleChanges{Set: hf.Schedule{Input: secret}}); codeOf(err) != ingress.CodeRequestInvalid {
		t.Errorf("updating the schedule of a workflow gave %v", err)
	}
}

func TestInputsOfFailureHandlers(t *testing.T) {
	var j journal
	failed := hf.NewHandler[hf.FailedInvocation[any], hf.Void]("alerts", "failed")
	onFailure, declined := hf.OnFailure(failed), hf.NewError("declined")
	paid := hf.NewEvent("paid", func(string) string { return "shop" })
	call := hf.NewObjectHandler[string, hf.Void]("accounts", "call")
	raw := hf.NewHandler[hf.Raw, hf.Void]("inputs", "raw")
	verified := hf.NewHandler[string, hf.Void]("inputs", "verified")
	s := hftest.Start(t, hf.Encrypt(keyring("a")),
		failed.Handle(func(ctx hf.Context, f hf.FailedInvocation[any]) (hf.Void, error) {
			j.add(ctx, fmt.Sprint("failed ", f.Handler, " ", f.Input, " ", strings.Contains(f.InputError, "not encrypted")))
			return hf.Void{}, nil
		}),
		call.Handle(record[string](&j, declined), onFailure),
		raw.Handle(record[hf.Raw](&j, declined), onFailure),
		verified.Handle(record[string](&j, declined), onFailure, hf.Verify(anyRequest)),
		hf.NewHandler[string, hf.Void]("inputs", "event").Handle(record[string](&j, declined), onFailure, hf.On(paid)),
		hf.NewHandler[[]string, hf.Void]("inputs", "batch").Handle(record[[]string](&j, declined), onFailure, hf.On(paid), hf.Batch(2, time.Hour)))
	ctx, scoped := t.Context(), s.Client.WithScope("eu")

	must(ingress.Object(scoped, call, "ada").Send(ctx, secret))
	j.want(t, s, "call "+secret, "failed call "+secret+" false")
	must(ingress.Event(scoped, paid).Emit(ctx, "a"))
	must(ingress.Event(scoped, paid).Emit(ctx, "b", ingress.EventKey("other")))
	j.want(t, s, "batch [a b]", "event a", "event b", "failed batch [a b] false", "failed event a false", "failed event b false")

	// Webhooks have no keys.
	must(ingress.Service(plainClient(s), raw).Send(ctx, hf.Raw("abc")))
	must(ingress.Service(plainClient(s), verified).Send(ctx, "signed"))
	j.want(t, s, "failed raw YWJj false", "failed verified signed false", "raw abc", "verified signed")

	must(ingress.Service(s.Client, verified).Send(ctx, secret))
	j.want(t, s, "failed verified "+secret+" false", "verified "+secret)

	forged := must(ingress.Object(plainClient(s), call, "ada").Send(ctx, "forged"))
	wantPause(t, s, forged.ID, "is not encrypted")
	act(t, s, forged.ID, "kill", map[string]any{})
	j.want(t, s, "failed call <nil> true")
}

func TestUnencryptedEventLeavesItsBatch(t *testing.T) {
	var j journal
	paid := hf.NewEvent[string]("paid", nil)
	s := hftest.Start(t, hf.Encrypt(keyring("a")),
		hf.NewHandler[[]string, hf.Void]("inputs", "batch").Handle(record[[]string](&j, nil), hf.On(paid), hf.Batch(3, time.Hour)))
	must(ingress.Event(s.Client, paid).Emit(t.Context(), "a"))
	must(ingress.Event(plainClient(s), paid).Emit(t.Context(), "forged"))
	must(ingress.Event(s.Client, paid).Emit(t.Context(), "b"))
	s.Advance(time.Minute)
	j.want(t, s, "batch [a b]")
}

func TestCreateScheduleIsRepeatableAfterRotation(t *testing.T) {
	var j journal
	send := hf.NewHandler[string, hf.Void]("reports", "send")
	s := hftest.Start(t, hf.Encrypt(keyring("old")), send.Handle(record[string](&j, nil)))
	create := func(input string, every time.Duration) error {
		_, err := ingress.Service(s.Client, send).CreateSchedule(t.Context(), input, hf.Schedule{Name: "own", Every: every})
		return err
	}
	check(create(secret, time.Hour))
	s.Replace(hf.Encrypt(keyring("new old")), send.Handle(record[string](&j, nil)))
	if err := create(secret, time.Hour); err != nil {
		t.Errorf("repeating the call gave %v", err)
	}
	for _, err := range []error{create("other", time.Hour), create(secret, time.Minute)} {
		if codeOf(err) != ingress.CodeScheduleExists {
			t.Errorf("other settings gave %v", err)
		}
	}
}

func TestScheduleKeepsItsInputAfterRename(t *testing.T) {
	var j journal
	keys, hourly := hf.Encrypt(keyring("a")), hf.Schedule{Every: time.Hour, Input: "declared"}
	s := hftest.Start(t, keys, hf.NewHandler[string, hf.Void]("jobs", "old").Handle(record[string](&j, nil), hourly))
	must(ingress.Schedules(s.Client).Update(t.Context(), "jobs/old", ingress.ScheduleChanges{Set: hf.Schedule{Input: secret}}))
	s.Replace(keys, hf.NewHandler[string, hf.Void]("jobs", "new").Handle(record[string](&j, nil), hourly, hf.RenamedFrom("old")))
	s.Advance(time.Hour)
	j.want(t, s, "new "+secret)
}

func TestResponseTypeIsRejected(t *testing.T) {
	hook := hf.NewHandler[hf.Raw, string]("hooks", "challenge").Handle(
		func(_ hf.Context, body hf.Raw) (string, error) { return string(body), nil }, hf.ResponseType("text/plain"), hf.Verify(anyRequest))
	must(hf.NewEndpoint(hook))
	if _, err := hf.NewEndpoint(hook, hf.Encrypt(keyring("a"))); !strings.Contains(fmt.Sprint(err), "cannot be combined with Encrypt") {
		t.Errorf("got %v", err)
	}
}

func TestDecodingErrorsOmitValues(t *testing.T) {
	type card struct {
		Number  int            `json:",omitempty"`
		Expires *time.Time     `json:",omitempty"`
		Limits  map[string]int `json:",omitempty"`
	}
	var j journal
	typed, loose := hf.NewHandler[card, hf.Void]("cards", "add"), hf.NewHandler[map[string]any, hf.Void]("cards", "add")
	echo := hf.NewHandler[string, string]("cards", "echo")
	s := hftest.Start(t, hf.Encrypt(keyring("a")), typed.Handle(record[card](&j, nil)),
		echo.Handle(func(_ hf.Context, text string) (string, error) { return text, nil }),
		order.Handle(func(ctx hf.Context, text string) (string, error) {
			_, err := hf.NewHandler[string, time.Time]("cards", "echo").Call(ctx, text)
			return "", err
		}))
	for _, c := range []struct {
		input map[string]any
		want  string
	}{
		{map[string]any{"Number": 4111.5}, "invalid input"},
		{map[string]any{"Expires": secret}, "invalid input"},
		{map[string]any{"Limits": map[string]any{secret: "x"}}, "at /Limits: "},
		{map[string]any{secret: 1}, "invalid input"},
	} {
		id := must(ingress.Service(s.Client, loose).Send(t.Context(), c.input)).ID
		_, err := result[hf.Void](t, s, id)
		_, stored := admin(s, http.MethodGet, "/invocations/"+id, nil)
		if !strings.Contains(fmt.Sprint(err), c.want) || bytes.Contains(stored, []byte(secret)) || bytes.Contains(stored, []byte("4111.5")) {
			t.Errorf("%v gave %v, and stored %s", c.input, err, stored)
		}
	}
	id := hftest.Send(s, order, "1", secret).ID
	wantPause(t, s, id, "cannot decode the recorded value")
	if _, stored := admin(s, http.MethodGet, "/invocations/"+id, nil); bytes.Contains(stored, []byte(secret)) {
		t.Errorf("stored %s", stored)
	}
}
