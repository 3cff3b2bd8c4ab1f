package ingress_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/ingress"
)

func errorOf[T any](_ T, err error) error { return err }

func TestScheduleRequestsAfterLostResponse(t *testing.T) {
	ctx := t.Context()
	for name, test := range map[string]struct {
		isRepeated bool
		send       func(*ingress.Client) error
	}{
		"create": {true, func(c *ingress.Client) error {
			return errorOf(ingress.Object(c, add, "k").CreateSchedule(ctx, 1, hf.Schedule{Name: "s", Every: time.Hour}))
		}},
		"update": {true, func(c *ingress.Client) error {
			return errorOf(ingress.Schedules(c).Update(ctx, "s", ingress.ScheduleChanges{}))
		}},
		"backfill": {false, func(c *ingress.Client) error {
			return errorOf(ingress.Schedules(c).Backfill(ctx, "s", ingress.Backfill{Again: true}))
		}},
		"get":    {true, func(c *ingress.Client) error { return errorOf(ingress.Schedules(c).Get(ctx, "s")) }},
		"pause":  {true, func(c *ingress.Client) error { return errorOf(ingress.Schedules(c).Pause(ctx, "s", "")) }},
		"resume": {true, func(c *ingress.Client) error { return errorOf(ingress.Schedules(c).Resume(ctx, "s")) }},
		"run":    {false, func(c *ingress.Client) error { return errorOf(ingress.Schedules(c).Run(ctx, "s", "")) }},
		"delete": {false, func(c *ingress.Client) error { return errorOf(ingress.Schedules(c).Delete(ctx, "s")) }},
		"purge":  {false, func(c *ingress.Client) error { return errorOf(ingress.Schedules(c).Purge(ctx, "s")) }},
	} {
		first, _ := serve(t, disconnect)
		second, count := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("Authorization"); got != "Bearer admin" {
				t.Errorf("%s: the authorization is %q", name, got)
			}
			fmt.Fprint(w, `{"name":"s"}`)
		})
		err := test.send(connect(t, first, ingress.Token("ingress"), ingress.Admin(first, second), ingress.AdminToken("admin")))
		if (err == nil) != test.isRepeated || (count.Load() == 1) != test.isRepeated {
			t.Errorf("%s: %d repetitions, error %v", name, count.Load(), err)
		}
		if err := test.send(connect(t, second)); ingress.ErrorCode(err) != ingress.CodeRequestInvalid {
			t.Errorf("%s without an admin URL: %v", name, err)
		}
	}
}

func TestHiddenScheduleInput(t *testing.T) {
	url, _ := serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"name":"s","input":{"$hidden":9}}`) })
	info, err := ingress.Schedules(connect(t, url, ingress.Admin(url))).Get(t.Context(), "s")
	if err != nil {
		t.Fatal(err)
	}
	if input, err := ingress.ScheduleInput[struct{ ID int }](info); ingress.ErrorCode(err) != ingress.CodeRequestInvalid {
		t.Errorf("got %v, %v", input, err)
	}
}

func TestScheduleUpdateRejectsInputWithoutValue(t *testing.T) {
	url, _ := serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"name":"s"}`) })
	schedules := ingress.Schedules(connect(t, url, ingress.Admin(url)))
	for want, inputs := range map[string][]any{
		ingress.CodeRequestInvalid: {[]string(nil), map[string]int(nil), (*int)(nil), hf.Void{}},
		"":                         {nil, []string{}, 0, "", "null"},
	} {
		for _, input := range inputs {
			_, err := schedules.Update(t.Context(), "s", ingress.ScheduleChanges{Set: hf.Schedule{Input: input}})
			if ingress.ErrorCode(err) != want {
				t.Errorf("%#v: got %v, want the code %q", input, err, want)
			}
		}
	}
}

// The server returns the bounds of a declared schedule as its author has written them.
func TestScheduleBoundsInOtherSpellings(t *testing.T) {
	want := time.Date(2030, 1, 31, 0, 0, 0, 0, time.UTC)
	for _, text := range []string{
		"2030-01-31", "2030-01-31T00:00:00.000Z", "2030-01-31t00:00z", "2030-01-31 02:00 +0200", "2030-01-30 18:30:00.0-05:30",
	} {
		url, _ := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"items":[{"name":"s","start":%q,"end":%[1]q}]}`, text)
		})
		page, _, err := ingress.Schedules(connect(t, url, ingress.Admin(url))).List(t.Context(), ingress.ScheduleFilter{})
		if err != nil {
			t.Errorf("%s: %v", text, err)
		} else if !page[0].Start.Equal(want) || !page[0].End.Equal(want) {
			t.Errorf("%s: got %v to %v", text, page[0].Start, page[0].End)
		}
	}
}

func TestScheduleInputKeepsIntegerMarks(t *testing.T) {
	bodies := make(chan []byte, 3)
	url, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- body
		fmt.Fprint(w, `{"name":"s"}`)
	})
	client, input := connect(t, url, ingress.Admin(url)), []int64{math.MinInt64}
	handler, schedules := ingress.Service(client, hf.NewHandler[[]int64, hf.Void]("orders", "load")), ingress.Schedules(client)
	for _, err := range []error{
		errorOf(handler.CreateSchedule(t.Context(), input, hf.Schedule{Name: "s", Every: time.Hour})),
		errorOf(schedules.Update(t.Context(), "s", ingress.ScheduleChanges{Set: hf.Schedule{Input: input}})),
		errorOf(schedules.Update(t.Context(), "s", ingress.ScheduleChanges{Set: hf.Schedule{Input: input}, Unset: []string{"jitter"}})),
	} {
		if err != nil {
			t.Fatal(err)
		}
		body := <-bodies
		if !json.Valid(body) || bytes.Count(body, []byte(`"input"`)) != 1 || !bytes.Contains(body, []byte("[-9223372036854775808\t \t  \t]")) {
			t.Errorf("the body is %q", body)
		}
	}
}
