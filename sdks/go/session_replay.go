package holdfast

import (
	"net/http"
	"sync"

	"holdfast/internal/testbridge"
	"holdfast/internal/wire"
)

func init() {
	testbridge.AlwaysReplay = func(handler http.Handler, onError testbridge.ErrorListener) {
		handler.(*HTTPHandler).runner.replays = &forcedReplays{onError: onError}
	}
}

// forcedReplays implements StartWithReplays of package hftest. An attempt ends before the handler receives a new
// result, and before the outcome follows new commands.
type forcedReplays struct {
	onError testbridge.ErrorListener
	ended   sync.Map // from an invocationKey to the *wire.Start of the attempt that forceReplay has just ended
}

// resume keeps a forced replay from changing the answer of [Since]. The server counts the last result as given to the
// handler, which has not received it.
func (f *forcedReplays) resume(s *session) {
	if previous, ok := f.ended.LoadAndDelete(s.invocationKey()); ok {
		s.start.GivenEntries = previous.(*wire.Start).GivenEntries
	}
}

// forceReplay reports whether it has ended the attempt. The next one starts immediately, as in handOver, and adopts the
// running steps. The journal must have grown during this attempt.
func (s *session) forceReplay() bool {
	// A new attempt would retry a failed step without its delay.
	if s.runner.replays == nil || s.check != nil || s.isDraining || len(s.stalledSteps) > 0 {
		return false
	}
	for _, st := range s.openSteps() {
		// The server would withdraw the step's output, or keep it twice.
		if st.execution != nil && st.execution.writtenOutput() != nil {
			return false
		}
	}
	s.runner.replays.ended.Store(s.invocationKey(), s.start)
	next := wire.Awaited{Completions: []uint32{s.lastCompletionID + 1}}
	s.end(AttemptOutcome{Status: AttemptSuspended}, keepSteps, &wire.Suspension{Awaited: next})
	return true
}
