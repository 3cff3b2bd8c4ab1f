package hftest

import (
	"testing"

	"holdfast/internal/vet"
)

// Vet fails the test for each nondeterministic construct in the packages that match the patterns, which default to
// "./...". It needs the go command, but no server.
//
// It examines functions that have a [holdfast.Context], except for function literals whose first parameter is a
// [context.Context], as that of a step is. It reports:
//
//   - a loop in map order that uses the Context or a Future
//   - a slice that is filled in map order and not sorted later in the same function
//   - select statements
//   - a defer statement that starts an operation, directly or in a function literal
//   - the clock and the timers of package time, and the global functions of math/rand
//   - a step that writes to a variable of its handler, if the value can be read outside that step
//   - an undo function whose type does not match the result of its step, call or transaction
//
// A write that may be harmless only logs a warning, as do crypto/rand and the ID generators of github.com/google/uuid.
//
// Vet does not examine test files, and follows calls into functions that have no Context only to find writes. To
// accept a finding, end its line with the comment "//holdfast:ignore" and a reason.
func Vet(t testing.TB, patterns ...string) {
	t.Helper()
	if len(patterns) == 0 {
		patterns = []string{"./..."}
	}
	findings, err := vet.Check(t.Context(), patterns...)
	if err != nil {
		t.Fatalf("hftest: cannot vet the handlers: %v", err)
	}
	for _, finding := range findings {
		if finding.IsWarning {
			t.Logf("%s: warning: %s", finding.Position, finding.Message)
		} else {
			t.Errorf("%s: %s", finding.Position, finding.Message)
		}
	}
}
