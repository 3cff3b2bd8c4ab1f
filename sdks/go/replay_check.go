package holdfast

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"holdfast/internal/transport"
	"holdfast/internal/wire"
)

const (
	maxCheckTimers   = 100
	maxCheckCommands = 100_000
	// sleepToleranceMs allows for the delay between issuing a sleep and recording it.
	sleepToleranceMs = 2_000
)

// checkTimeout is below the 15 seconds after which the server gives up on a deployment. Tests shorten it.
var checkTimeout = 5 * time.Second

// A replayCheck determines whether an invocation can continue on this code. It runs an ordinary session that starts
// no step and whose messages are discarded. Beyond the journal, it supplies only results that are certain: the
// clock, settled promises and the end of a sleep. The session's lock guards its fields.
type replayCheck struct {
	s *session

	finding     *verdict // set if the check ended before it could describe the look-ahead
	undoRemoved *verdict
	failure     *checkFailure
	since       map[string]bool
	rejected    []string // the operations whose value came from a client, and does not decode
	rejection   *verdict // for the first of them

	readState      map[string]bool // the names that the handler read beyond the journal
	lastRecordedID uint32
	hasOpenStep    bool
	changedSleeps  []uint32 // pending sleeps whose duration differs from the recorded one
	hasNewSleep    bool
	mayMoveSleep   bool
	newCommands    int
	outlook        outlook
	timers         int
}

// openCheck shares no state with the runner, because a real attempt of the same invocation may be running.
func (r *runner) openCheck(start *wire.Start, entries []wire.Message, out transport.Sender) transport.Session {
	c := &replayCheck{since: map[string]bool{}, readState: map[string]bool{}, outlook: outlook{End: "return"}}
	start.Tags = nil
	if start.LookAhead != nil {
		start.TestTime = start.LookAhead.Now
	}
	s := newRunner(r.endpoint, slog.New(slog.DiscardHandler)).newSession(start, c)
	c.s, s.check = s, c
	s.mu.Lock()
	defer s.mu.Unlock()
	switch s.load(entries); {
	case s.input == nil:
		s.failProtocol("a journal without an input")
	case s.handler == nil:
		c.end(incompatible("handler-gone", "the new code has no handler "+start.Service+"/"+start.Handler,
			"Keep the handler under this name until its invocations have completed"))
	default:
		// The next run of a schedule has yet to be accepted, and this code would validate its input.
		if !start.AcceptedInput.Set && s.headers()[scheduleHeader] != "" {
			start.AcceptedInput.Value = s.handler.fingerprint
		}
		go s.runHandler(context.Background())
	}
	timeout := s.after(checkTimeout, func() {
		c.end(unknown("hangs", "the handler blocks or loops outside a durable operation", "Move that work into a step"))
	})
	go func() {
		s.awaitOutcome()
		timeout.Stop()
		s.mu.Lock()
		text, _ := json.Marshal(c.conclude())
		s.mu.Unlock()
		out.Send(&wire.Error{Code: wire.CodeReplayVerdict, Message: string(text)})
	}()
	return c
}

// Receive implements [transport.Session]. A check does not suspend, even during a shutdown.
func (c *replayCheck) Receive(wire.Message) {}

// Abort implements [transport.Session].
func (c *replayCheck) Abort(cause *transport.AbortError) {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	c.end(unknown("unreachable", "the check was aborted", ""))
}

// Send implements [transport.Sender] for the session.
func (c *replayCheck) Send(messages ...wire.Message) bool {
	for _, message := range messages {
		switch m := message.(type) {
		case *wire.Error: // A misuse, such as an operation in another goroutine.
			c.finding = newCheckFailure(describeError(Pause(errors.New(m.Message))), "").finding()
			c.finding.Edit = "Correct this use of the SDK, which also stops new invocations"
		case *wire.Command:
			c.hasNewSleep = c.hasNewSleep || m.Type == wire.TypeSleep
			if m.Type == wire.TypeGetEagerState {
				c.readState[m.Key] = true
			}
			if c.outlook.NextWork == nil && (m.Type == wire.TypeCall || m.Type == wire.TypeRun && m.Role.Value != wire.RoleClock) {
				c.outlook.NextWork = []string{labelCommand(m)}
			}
			if c.newCommands++; c.newCommands > maxCheckCommands && m.Type != wire.TypeOutput {
				c.end(unknown("hangs", "the handler reached the limit of new commands, and may be in an infinite loop", ""))
			}
		}
	}
	return true
}

// end stops the handler. With a nil finding, the look-ahead decides the verdict.
func (c *replayCheck) end(finding *verdict) {
	if !c.s.isOver {
		c.finding = finding
		c.s.end(AttemptOutcome{Status: AttemptSuspended}, forgetSteps)
	}
}

// place returns the line of the handler's current operation. Another goroutine can finish an abandoned handler.
func (c *replayCheck) place() string {
	if c.s.hasFinished {
		return ""
	}
	return c.s.callSite
}

// replayed looks for the changes to a command that a replay accepts.
func (c *replayCheck) replayed(recorded, now *wire.Command) {
	s, id := c.s, recorded.CompletionID
	c.lastRecordedID = max(c.lastRecordedID, id)
	_, hasResult := s.unclaimed[resultKey{id: id}]
	isStepUndoRemoved := recorded.Role.Set && recorded.Undoes == 0 && !recorded.HasNoUndo && now.HasNoUndo
	if (isStepUndoRemoved || recorded.HasUndo && !now.HasUndo) && c.undoRemoved == nil {
		c.undoRemoved = unknown("undo-removed",
			"the new code removes the undo of this step, so a failure or a cancellation would leave its effect in place",
			"Keep the undo until these invocations have completed. If it is no longer needed, run: "+moveUnchecked)
		c.undoRemoved.At, c.undoRemoved.Place = labelCommand(recorded), now.CallSite
	}
	switch {
	case recorded.Type == wire.TypeRun:
		c.hasOpenStep = c.hasOpenStep || !hasResult
	case recorded.Type == wire.TypeSleep && !hasResult && s.start.LookAhead != nil:
		isNear := func(a, b uint64) bool { return max(a, b)-min(a, b) <= sleepToleranceMs }
		startedAt := operationValue(s.start.LookAhead.Sleeps, id)
		if !isNear(now.At, max(recorded.At, s.start.TestTime)) && !isNear(startedAt+now.AfterMs.Value, recorded.At) {
			c.changedSleeps = append(c.changedSleeps, id)
		}
	}
}

// recordFailure records the handler's error. After a terminal one, the replay continues with the recorded undo steps.
func (c *replayCheck) recordFailure(f *fault) {
	c.failure = newCheckFailure(f, c.place())
	c.failure.isEarly = c.s.peek() != nil
	c.failure.isSchema = c.failure.isSchema || c.s.commandIndex == 0 && f.terminal != nil && f.terminal.Code == codeInputInvalid
}

func (c *replayCheck) failAttempt(f *fault) {
	if c.recordFailure(f); c.failure.isEarly || c.failure.isUnreadable {
		c.end(c.failure.finding())
	} else {
		c.end(nil)
	}
}

func (c *replayCheck) recordRejection(op *operation, cause error) {
	if c.rejected = append(c.rejected, op.String()); c.rejection == nil {
		c.rejection = noBaseline("a value that has arrived does not match its type")
		c.rejection.Place, c.rejection.Detail = c.place(), fmt.Sprintf("%s: %.500s", op, cause)
	}
}

// blocked is called when the handler has repeated the journal, and none of ops has a result. It supplies one, or
// ends the check.
func (c *replayCheck) blocked(ops []*operation) {
	s, o := c.s, &c.outlook
	var waits []string
	var timer *wire.Command
	onlySleeps := true
	for _, op := range ops {
		if result, ok := c.knownResult(op); ok {
			s.notify(&wire.Notification{Type: op.command.Type.Completion(), CompletionID: op.key.id, Result: result})
			return
		}
		switch command := op.command; {
		case op.event != nil:
			// The replay has compared a recorded request.
			if request := op.event.request; request != nil && request.key.id > c.lastRecordedID {
				waits = append(waits, "event:"+op.signal.name)
			}
		case op.signal != nil:
			waits = append(waits, "signal:"+op.signal.name)
		case command == nil:
			waits = append(waits, awakeableWait(op.key.id))
		case command.Type == wire.TypeGetPromise && command.CompletionID > c.lastRecordedID:
			waits = append(waits, "promise:"+command.Key)
		case command.Type == wire.TypeSleep:
			if timer == nil || command.At < timer.At {
				timer = command
			}
			continue
		}
		onlySleeps = false
	}
	if !o.HasWaited && s.start.Attempt > 1 {
		o.Current = waits
	}
	o.HasWaited, o.Waits = true, waits
	isAtStep := len(s.openSteps()) > 0
	if onlySleeps && slices.Contains(c.changedSleeps, timer.CompletionID) {
		c.mayMoveSleep = true
	}
	if onlySleeps && !isAtStep && s.start.LookAhead != nil && c.timers < maxCheckTimers {
		c.timers++
		s.start.TestTime = max(s.start.TestTime, timer.At)
		s.notify(&wire.Notification{Type: wire.TypeSleepCompletion, CompletionID: timer.CompletionID})
		return
	}
	o.End, o.IsPartial = "wait", !isAtStep
	if isAtStep || slices.ContainsFunc(ops, func(op *operation) bool { return !op.isExternal() }) {
		o.End = "step"
	}
	c.end(nil)
}

func (c *replayCheck) knownResult(op *operation) (result wire.Result, ok bool) {
	ahead := c.s.start.LookAhead
	switch {
	case ahead == nil || op.command == nil:
	case op.step != nil && op.step.role == wire.RoleClock:
		return wire.ValueResult(c.s.encryptStep(strconv.AppendUint(nil, c.s.start.TestTime, 10), op.key.id)), true
	case op.isExternal() && ahead.HasPromises:
		if i := slices.IndexFunc(ahead.Promises, func(p wire.SettledPromise) bool { return p.Name == op.command.Key }); i >= 0 {
			return ahead.Promises[i].Result, true
		}
		return result, op.command.Type == wire.TypePeekPromise
	}
	return result, false
}

func awakeableWait(index uint32) string { return "awakeable:" + strconv.Itoa(int(index)) }

// suspendedOn returns the signals and awakeables that the invocation waits for. They are not commands, so a replay
// does not compare them.
func (c *replayCheck) suspendedOn() (waits []string) {
	awaited := cmp.Or(c.s.start.AwaitedBefore, &wire.Awaited{})
	for _, index := range awaited.Signals {
		if index >= wire.FirstAwakeableIndex {
			waits = append(waits, awakeableWait(index))
		}
	}
	for _, name := range awaited.NamedSignals {
		waits = append(waits, "signal:"+name)
	}
	return waits
}
