package guides

import (
	"context"

	hf "holdfast"
	"holdfast/ingress"
)

var Nightly = hf.NewHandler[hf.Void, hf.Void]("reports", "nightly")

var reports = Nightly.Handle(func(ctx hf.Context, _ hf.Void) (hf.Void, error) {
	run := ctx.Invocation()
	return hf.Void{}, hf.Do(ctx, "build", func(ctx context.Context) error { return buildReport(ctx, run.Due, run.Scope) })
}, hf.Schedule{Cron: []string{"0 2 * * *"}, Zone: "Europe/Berlin"})

func scheduleReport(ctx context.Context, client *ingress.Client, customer string) error {
	schedule := hf.Schedule{Name: "report." + customer, Cron: []string{"0 6 L * *"}, Scope: customer}
	_, err := ingress.Service(client, Nightly).CreateSchedule(ctx, hf.Void{}, schedule)
	return err
}
