package testserver

import (
	"fmt"
	"strings"
	"testing"

	hf "holdfast"
	"holdfast/hftest"
)

const memberCount = 1000

type member struct {
	Visits  int
	Profile string
}

func memberState(index int) *hf.State[member] {
	return hf.NewState[member](fmt.Sprint("member-", index))
}

// sumVisits reads every entry.
func sumVisits(ctx hf.Context) (sum int, err error) {
	keys, err := hf.StateKeys(ctx)
	for _, key := range keys {
		m, err := hf.NewState[member](key).Get(ctx)
		if err != nil {
			return 0, err
		}
		sum += m.Visits
	}
	return sum, err
}

func TestLargeState(t *testing.T) {
	t.Parallel()
	var (
		fill          = hf.NewObjectHandler[int, int]("tenant", "fill")
		move          = hf.NewObjectHandler[int, int]("tenant", "move")
		report        = hf.NewSharedHandler[int, int]("tenant", "report")
		started, gate = make(chan struct{}, 2), make(chan struct{})
	)
	server := hftest.Start(t,
		fill.Handle(func(ctx hf.Context, visits int) (int, error) {
			for index := range memberCount {
				if err := memberState(index).Set(ctx, member{visits, strings.Repeat("x", 175)}); err != nil {
					return 0, err
				}
			}
			return 0, nil
		}),
		move.Handle(func(ctx hf.Context, from int) (int, error) {
			m, err := memberState(from).Get(ctx)
			if err != nil {
				return 0, err
			}
			m.Visits += 10
			memberState(from).Clear(ctx)
			memberState(memberCount+from).Set(ctx, m)
			return sumVisits(ctx)
		}),
		report.Handle(func(ctx hf.Context, _ int) (int, error) {
			started <- struct{}{}
			<-gate
			return sumVisits(ctx)
		}))
	expect := func(run *hftest.Run[int], want int) {
		t.Helper()
		if got, err := run.Result(t.Context()); got != want || err != nil {
			t.Errorf("got %d, %v, want %d", got, err, want)
		}
	}
	expect(hftest.Send(server, fill, "a", 1), 0)
	snapshot := hftest.Send(server, report, "a", 0)
	<-started
	expect(hftest.Send(server, move, "a", 7), memberCount+10)
	expect(hftest.Send(server, move, "a", 8), memberCount+20)
	close(gate)
	expect(snapshot, memberCount)
	expect(hftest.Send(server, report, "a", 0), memberCount+20)
}
