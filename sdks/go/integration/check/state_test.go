package check

import (
	"slices"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

var updateCart = hf.NewObjectHandler[string, string]("cart", "update")

func cartWithState[T any](name string) []hf.Definition {
	state := hf.NewState[T](name)
	return []hf.Definition{hf.States("cart", state), updateCart.Handle(func(ctx hf.Context, _ string) (string, error) {
		value, err := state.Get(ctx)
		if err != nil {
			return "", err
		}
		return "", state.Set(ctx, value)
	})}
}

func TestCheckComparesDeclaredState(t *testing.T) {
	type original struct {
		Cents int64
		At    time.Time
	}
	type added struct {
		Cents int64
		At    time.Time
		Note  string
	}
	type removed struct {
		_     struct{} `holdfast:"removed=At"`
		Cents int64
	}
	s := hftest.Start(t, cartWithState[original]("total")...)
	expect := func(name string, definitions []hf.Definition, want ...string) {
		t.Helper()
		var got struct {
			report
			Declarations []struct{ Change, Name string }
		}
		code := holdfast(t, s, &got, "check", serveDefinitions(t, definitions...), "--strict")
		var findings []string
		for _, declaration := range got.Declarations {
			findings = append(findings, declaration.Change+" "+declaration.Name)
		}
		for _, group := range got.Groups {
			findings = append(findings, group.Cause)
		}
		if code != min(len(want), 1) || !slices.Equal(findings, want) {
			t.Errorf("%s: got exit code %d and %q, want %q", name, code, findings, want)
		}
	}
	expect("another type", cartWithState[string]("total"), "changed total")
	expect("an undeclared removal", cartWithState[struct{ Cents int64 }]("total"), "changed total")

	hftest.Send(s, updateCart, "a", "")
	hftest.Send(s, updateCart, "a", "", ingress.Delay(24*time.Hour))
	s.Advance(time.Second)
	expect("no change", cartWithState[original]("total"))
	expect("an added field", cartWithState[added]("total"))
	expect("a declared removal", cartWithState[removed]("total"))
	expect("another name", cartWithState[original]("amount"), "removed total", "other-state")
}
