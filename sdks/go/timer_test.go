package holdfast

import (
	"testing"

	"holdfast/internal/wire"
)

func TestNowPausesOnAResultOfAnotherType(t *testing.T) {
	for _, edited := range []string{`"another"`, `"5"`, "null", "true", "1.5", "{}", ""} {
		t.Run(edited, func(t *testing.T) {
			e := newFakeEngine(t, func(ctx Context) (string, error) {
				now, _ := Now(ctx)
				return now.String(), nil
			})
			e.open().output()
			e.journal = e.journal[:3] // the input, the clock step and its result
			e.journal[2].(*wire.Notification).Result = wire.ValueResult([]byte(edited))
			expectEqual(t, e.open().attemptError().Behavior, wire.BehaviorPause)
		})
	}
}
