// Package schedules tests the schedule client against a real server.
package schedules

import (
	"fmt"
	"math"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

type report struct {
	ID     uint64
	Labels map[string]string
}

var (
	echo     = hf.NewHandler[report, report]("reports", "echo")
	declared = hf.NewHandler[hf.Void, string]("reports", "declared")
	object   = hf.NewObjectHandler[*report, string]("accounts", "bill")
	workflow = hf.NewWorkflow[hf.Raw, string]("export")
)

func address[I any](ctx hf.Context, _ I) (string, error) {
	return ctx.Invocation().Scope + "|" + ctx.Invocation().Key, nil
}

func TestSchedules(t *testing.T) {
	server := hftest.Start(t,
		echo.Handle(func(_ hf.Context, r report) (report, error) { return r, nil }),
		declared.Handle(address, hf.Schedule{Name: "yearly", Cron: []string{"0 0 1 6 *"}, PauseOnFailure: true}),
		object.Handle(address), workflow.Handle(address))
	for name, test := range map[string]func(*testing.T, *hftest.Server, *ingress.ScheduleClient){
		"lifecycle": testLifecycle, "settings": testSettings, "keys and scopes": testKeysAndScopes, "declared": testDeclared,
		"paging": testPaging, "other spellings": testOtherSpellings, "errors": testErrors,
	} {
		t.Run(name, func(t *testing.T) { test(t, server, ingress.Schedules(server.Client)) })
	}
}

func testLifecycle(t *testing.T, server *hftest.Server, schedules *ingress.ScheduleClient) {
	const name = "Report_1.a:b@c-d"
	ctx, start, handler := t.Context(), server.Now(), ingress.Service(server.Client, echo)
	input := report{math.MaxUint64, map[string]string{"$date": "<é😀>"}}
	equal(t, len(must(handler.CreateSchedule(ctx, input, hourly(name), ingress.ScheduleDryRun())).Next), 10)
	equal(t, code(schedules.Get(ctx, name)), ingress.CodeScheduleNotFound)
	for range 2 {
		equal(t, must(ingress.ScheduleInput[report](must(handler.CreateSchedule(ctx, input, hourly(name))))), input)
	}
	equal(t, code(handler.CreateSchedule(ctx, report{}, hourly(name))), ingress.CodeScheduleExists)
	server.Advance(time.Hour)
	run := must(schedules.Get(ctx, name)).History[0]
	equal(t, []any{run.Due, run.Outcome, run.Result}, []any{server.Now(), "ran", "succeeded"})
	equal(t, must(ingress.Attach[report](server.Client, run.InvocationID).Result(ctx)), input)

	equal(t, must(schedules.Pause(ctx, name, "maintenance")).Reason, "maintenance")
	server.Advance(2 * time.Hour)
	equal(t, must(handler.CreateSchedule(ctx, report{ID: 2}, hourly(name), ingress.ScheduleReplace())).Status, ingress.ScheduleStatusPaused)
	equal(t, must(schedules.Resume(ctx, name)).Status, ingress.ScheduleStatusActive)
	from := start.Add(time.Minute + time.Nanosecond).In(time.FixedZone("", 7200))
	equal(t, must(schedules.Backfill(ctx, name, ingress.Backfill{From: from, To: start.Add(2 * time.Hour)})),
		ingress.BackfillResult{Times: []time.Time{start.Add(2 * time.Hour)}, Omitted: 1})
	run = must(schedules.Run(ctx, name, hf.OverlapAllow))
	equal(t, must(ingress.Attach[report](server.Client, run.InvocationID).Result(ctx)), report{ID: 2})

	equal(t, must(schedules.Delete(ctx, name)).Counts.Ran, 3)
	equal(t, code(schedules.Delete(ctx, name)), ingress.CodeScheduleNotFound)
	equal(t, must(schedules.Purge(ctx, name)), true)
	equal(t, must(schedules.Purge(ctx, name)), false)
}

func testSettings(t *testing.T, server *hftest.Server, schedules *ingress.ScheduleClient) {
	want := hf.Schedule{
		Name: "settings", Cron: []string{"0 4 * * *", "0 5 * * *"}, Zone: "Europe/Berlin", Start: server.Now(), End: server.Now().AddDate(1, 0, 0),
		Jitter: 1500 * time.Millisecond, CatchUp: time.Hour, Overlap: hf.OverlapQueue, PauseOnFailure: true,
		Key: "ada", Scope: "team", LimitKey: "batch", Description: "Bills Ada.",
	}
	equal(t, must(ingress.Object(server.Client, object, "ada").CreateSchedule(t.Context(), nil, want)).Schedule, want)
	info := must(schedules.Update(t.Context(), want.Name, ingress.ScheduleChanges{
		Set: hf.Schedule{Every: 36 * time.Hour, Input: report{ID: math.MaxUint64}}, Unset: []string{"catchUp"},
	}))
	want.Cron, want.Zone, want.Every, want.CatchUp = nil, "", 36*time.Hour, 0
	equal(t, info.Schedule, want)
	info = must(schedules.Update(t.Context(), want.Name, ingress.ScheduleChanges{Set: info.Schedule}))
	equal(t, must(ingress.ScheduleInput[report](info)).ID, math.MaxUint64)
}

func testKeysAndScopes(t *testing.T, server *hftest.Server, schedules *ingress.ScheduleClient) {
	ctx, scoped := t.Context(), server.Client.WithScope("acme")
	must(ingress.Object(scoped, object, "a/b ?é").CreateSchedule(ctx, nil, hourly("object")))
	info := must(ingress.Workflow(scoped, workflow, "").CreateSchedule(ctx, hf.Raw{0xff}, hourly("workflow")))
	equal(t, must(ingress.ScheduleInput[hf.Raw](info)), hf.Raw{0xff})
	var addresses []string
	for info, err := range ingress.Schedules(scoped).All(ctx, ingress.ScheduleFilter{}) {
		run := must(schedules.Run(ctx, must(info, err).Name, ""))
		prefix, _, _ := strings.Cut(must(ingress.Attach[string](scoped, run.InvocationID).Result(ctx)), "@")
		addresses = append(addresses, prefix)
	}
	equal(t, addresses, []string{"acme|a/b ?é", "acme|workflow"})
}

func testDeclared(t *testing.T, _ *hftest.Server, schedules *ingress.ScheduleClient) {
	const name = "reports/declared/yearly"
	info := must(schedules.Update(t.Context(), name, ingress.ScheduleChanges{ContinueOnFailure: true}))
	equal(t, []any{info.Declared, info.PauseOnFailure, info.Overridden}, []any{true, false, []string{"pauseOnFailure"}})
	equal(t, must(schedules.Update(t.Context(), name, ingress.ScheduleChanges{Unset: info.Overridden})).PauseOnFailure, true)
	equal(t, code(schedules.Delete(t.Context(), name)), ingress.CodeScheduleDeclared)
}

func testPaging(t *testing.T, server *hftest.Server, schedules *ingress.ScheduleClient) {
	ctx, names := t.Context(), []string{"page:1", "page:2", "page:3", "page:4", "page:5"}
	for _, name := range names {
		must(ingress.Service(server.Client, declared).CreateSchedule(ctx, hf.Void{}, hourly(name), ingress.SchedulePaused()))
	}
	for filter, want := range map[ingress.ScheduleFilter]int{
		{PageSize: 2}: 2, {Missed: true}: 0, {Service: "export"}: 0, {Status: ingress.ScheduleStatusActive}: 0, {Status: ingress.ScheduleStatusPaused}: 5,
	} {
		filter.Prefix = "page:"
		page, _, err := schedules.List(ctx, filter)
		equal(t, len(must(page, err)), want)
	}
	all := schedules.All(ctx, ingress.ScheduleFilter{Prefix: "page:", PageSize: 2})
	for info, err := range all {
		if must(info, err).Name == "page:3" {
			break
		}
	}
	var deleted []string
	for info, err := range all {
		deleted = append(deleted, must(schedules.Delete(ctx, must(info, err).Name)).Name)
	}
	equal(t, deleted, names)
}

// The server returns settings as another client has written them.
func testOtherSpellings(t *testing.T, server *hftest.Server, schedules *ingress.ScheduleClient) {
	create := func(field, text string) *ingress.ScheduleInfo {
		body := fmt.Sprintf(`{"name":"other","service":"reports","handler":"declared","replace":true,%q:%q}`, field, text)
		response := must(http.Post(server.AdminURL+"/schedules", "application/json", strings.NewReader(body)))
		response.Body.Close()
		equal(t, response.StatusCode, http.StatusOK)
		return must(schedules.Get(t.Context(), "other"))
	}
	for _, every := range []string{"2w", "1.5 Days", "P1DT2H3M4S", "1 hr 5 mins", "1m500ms", "90000 milliseconds"} {
		info := create("every", every)
		equal(t, info.Every, info.Next[1].Sub(info.Next[0]))
	}
	equal(t, create("cron", "@monthly").Cron, []string{"@monthly"})
}

func testErrors(t *testing.T, server *hftest.Server, schedules *ingress.ScheduleClient) {
	ctx, handler := t.Context(), ingress.Object(server.Client.WithScope("errors"), object, "ada")
	for _, name := range []string{"a/b", "a b", "é", "a?b#c", "%2F", "../services"} {
		equal(t, code(handler.CreateSchedule(ctx, nil, hourly(name))), ingress.CodeScheduleInvalid)
		equal(t, code(schedules.Pause(ctx, name, "")), ingress.CodeScheduleNotFound)
	}
	equal(t, code(schedules.Get(ctx, "")), ingress.CodeRequestInvalid)
	for want, invalid := range map[string][]hf.Schedule{
		ingress.CodeScheduleInvalid: {{}, {Every: -time.Hour}, {Every: 5}, {Cron: []string{"often"}}},
		ingress.CodeRequestInvalid:  {{Key: "bob"}, {Scope: "other"}, {Input: 1}, {LimitKey: "\xff"}, {RenamedFrom: []string{"a"}}},
	} {
		for _, schedule := range invalid {
			schedule.Name = "invalid"
			equal(t, code(handler.CreateSchedule(ctx, nil, schedule)), want)
		}
	}
	must(handler.CreateSchedule(ctx, nil, hourly("valid")))
	for _, changes := range []ingress.ScheduleChanges{{Unset: []string{"CatchUp"}}, {Set: hourly("renamed")}, {Set: hourly(""), Unset: []string{"every"}}} {
		equal(t, code(schedules.Update(ctx, "valid", changes)), ingress.CodeRequestInvalid)
	}
	equal(t, code(schedules.Update(ctx, "valid", ingress.ScheduleChanges{Set: hf.Schedule{Input: "text"}})), ingress.CodeInputInvalid)
	var codes []string
	for info, err := range ingress.Schedules(server.Client.WithScope("")).All(ctx, ingress.ScheduleFilter{}) {
		codes = append(codes, code(info, err))
	}
	equal(t, codes, []string{ingress.CodeRequestInvalid})
}

func hourly(name string) hf.Schedule { return hf.Schedule{Name: name, Every: time.Hour} }

func code[T any](_ T, err error) string { return ingress.ErrorCode(err) }

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
