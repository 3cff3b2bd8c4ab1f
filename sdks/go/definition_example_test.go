package holdfast_test

import (
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"time"

	hf "holdfast"
)

func ExampleNewEndpoint() {
	type Report struct {
		Team string `json:"team"`
	}
	send := hf.NewHandler[Report, hf.Void]("reports", "send")
	alert := hf.NewHandler[hf.FailedInvocation[Report], hf.Void]("alerts", "reportFailed")

	_, err := hf.NewEndpoint(
		send.Handle(func(ctx hf.Context, r Report) (hf.Void, error) { return hf.Void{}, nil },
			hf.Schedule{Cron: []string{"0 9 * * MON"}, Zone: "Europe/Berlin", Input: Report{Team: "sales"}},
			hf.Tag("team", "$.team"),
			hf.OnFailure(alert),
		),
		hf.Service("reports", hf.RetryPolicy{MaxAttempts: 5}, hf.Timeout(time.Hour), hf.Private()),
	)
	fmt.Println(err)
	// Output: <nil>
}

// An endpoint rejects a type whose values would not survive the journal.
func ExampleNewEndpoint_invalid() {
	type Job struct{ Done chan bool }
	start := hf.NewHandler[Job, string]("jobs", "start")

	_, err := hf.NewEndpoint(start.Handle(func(hf.Context, Job) (string, error) { return "", nil }))
	fmt.Println(err)
	// Output: holdfast: jobs/start: the input has the type holdfast_test.Job, which cannot be stored: field Done: chan bool cannot be encoded as JSON; use another type, or tag the field with json:"-"
}

func ExampleNewError() {
	errDeclined := hf.NewError("card-declined").WithStatus(http.StatusPaymentRequired)

	err := fmt.Errorf("charge order 17: %w", errDeclined)
	fmt.Println(err, hf.IsTerminal(err), errors.Is(err, errDeclined))
	// Output: charge order 17: card-declined true true
}

func ExampleRegisterError() {
	hf.RegisterError("no-rows", sql.ErrNoRows)

	// A caller receives only the code and the message.
	received := &hf.Error{Code: "no-rows", Message: "load user: sql: no rows in result set"}
	fmt.Println(errors.Is(received, sql.ErrNoRows))
	// Output: true
}
