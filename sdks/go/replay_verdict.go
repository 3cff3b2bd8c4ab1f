package holdfast

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"holdfast/internal/encryption"
	"holdfast/internal/wire"
)

// A verdict is the result of a replay check, as docs/reference/protocol.md defines it. The server groups findings
// by their texts, so only Detail may contain an invocation's data.
type verdict struct {
	Kind    string   `json:"kind"`
	Cause   string   `json:"cause,omitempty"`
	Reason  string   `json:"reason,omitempty"`
	At      string   `json:"at,omitempty"`
	Place   string   `json:"place,omitempty"`
	Edit    string   `json:"edit,omitempty"`
	Detail  string   `json:"detail,omitempty"`
	Since   [][2]any `json:"since,omitempty"`
	Outlook *outlook `json:"outlook,omitempty"`
}

// An outlook describes the look-ahead. With NeedsBaseline, the server compares it with that of the invocation's
// current code, and uses the rest of the verdict only if that code is unavailable.
type outlook struct {
	End           string        `json:"end"`
	IsPartial     bool          `json:"isPartial"`
	NeedsBaseline bool          `json:"needsBaseline"`
	HasWaited     bool          `json:"hasWaited"`
	Current       []string      `json:"current"`
	Waits         []string      `json:"waits"`
	Ahead         []string      `json:"ahead"`
	Untaken       [][2]any      `json:"untaken"`
	Rejected      []string      `json:"rejected"`
	Failure       *checkFailure `json:"failure,omitempty"`
	Doubt         *verdict      `json:"doubt,omitempty"`
	NextWork      []string      `json:"nextWork,omitempty"`
	StateAccess   *stateAccess  `json:"stateAccess,omitempty"`
}

// stateAccess lets the server detect that new code reads an entry without a value in place of a stored one.
type stateAccess struct {
	Stored   []string `json:"stored"`
	Absent   []string `json:"absent"`
	HasOther bool     `json:"hasOther"`
}

func (c *replayCheck) stateAccess() *stateAccess {
	if len(c.readState) == 0 {
		return nil
	}
	access, absent := &stateAccess{Stored: []string{}}, maps.Clone(c.readState)
	for _, entry := range c.s.start.State {
		if absent[entry.Key] {
			access.Stored = append(access.Stored, entry.Key)
			delete(absent, entry.Key)
		}
	}
	access.Absent = append([]string{}, slices.Sorted(maps.Keys(absent))...)
	access.HasOther = len(access.Stored) < len(c.s.start.State)
	return access
}

type checkFailure struct {
	Name           string `json:"name"`
	Message        string `json:"message"`
	Place          string `json:"place,omitempty"`
	IsTerminal     bool   `json:"isTerminal"`
	Timers         int    `json:"timers"`
	FollowsTimeout bool   `json:"followsTimeout"` // always false, because no timeout is simulated

	isDefect     bool // a retry cannot fix it
	isSchema     bool
	isUnreadable bool // a value cannot be decrypted
	isEarly      bool // the journal has more commands
}

const (
	moveUnchecked = "holdfast invocations move ID --unchecked"
	sinceGuard    = `if hf.Since(ctx, "…") { new } else { old }`
)

func incompatible(cause, reason, edit string) *verdict {
	return &verdict{Kind: "stops", Cause: cause, Reason: reason, Edit: edit}
}

func unknown(cause, reason, edit string) *verdict {
	return &verdict{Kind: "cannot-tell", Cause: cause, Reason: reason, Edit: edit}
}

func noBaseline(reason string) *verdict {
	return unknown("no-baseline", reason+", and the current code is not available for comparison",
		"Repeat the check while the current code is running at its own address")
}

// newCheckFailure must run on the goroutine that panicked, if f is a panic.
func newCheckFailure(f *fault, place string) *checkFailure {
	failure := &checkFailure{
		Name: "an error", Message: fmt.Sprintf("%.1000s", f.message), Place: place, IsTerminal: f.terminal != nil,
		isDefect: f.pause != nil, isSchema: f.pause != nil && f.pause.incompatible,
	}
	failure.isUnreadable = f.pause != nil && errors.As(f.pause, new(*encryption.Error))
	if f.terminal != nil {
		failure.Name = "a terminal error"
	} else if p, ok := f.err.(*panicError); ok {
		failure.Name, failure.Place, failure.isDefect = "a panic", p.site, true
	}
	return failure
}

// panicSite returns the innermost line outside the runtime and this package.
func panicSite() string {
	for _, pc := range callers(make([]uintptr, stackDepth), 0) {
		if site := callerAt(pc).site; site != "" {
			return site
		}
	}
	return ""
}

func (f *checkFailure) finding() *verdict {
	v := incompatible("throws", "the new code fails with "+f.Name,
		`To exempt in-flight invocations, start the handler with isNew := hf.Since(ctx, "…"), and fail only if isNew`)
	if f.isUnreadable {
		v = incompatible("unreadable", "the new code cannot decrypt a stored value", "Pass Encrypt a keyring that has the key with which the value was written, or that accepts it unencrypted")
	} else if f.isSchema {
		v = incompatible("schema", "a stored value does not match its type in the new code", "Change the type to also accept the stored format")
	}
	v.Place, v.Detail = f.Place, f.Message
	return v
}

// labelCommand omits keys and IDs, which differ between invocations.
func labelCommand(c *wire.Command) string {
	switch {
	case c.Type == wire.TypeRun:
		return "`" + c.Name + "`"
	case c.Event != nil:
		return "`" + commandVerbs[c.Type] + " " + c.Event.Name + "`"
	case c.Stream != nil: // Its name can include the key of Stream.Sub.
		return "`" + commandVerbs[c.Type] + "`"
	}
	general := *c
	general.Target.Key, general.ID = "", ""
	return "`" + strings.TrimSuffix(describeCommand(&general), " to ") + "`"
}

// mismatched ends the check at the first difference. The journal does not show what the code would do next, so
// the advice covers each change that is possible. command is nil if the handler waits instead.
func (c *replayCheck) mismatched(command *wire.Command, waitsFor, difference string) {
	recorded := c.s.peek()
	was, is := labelCommand(recorded), ""
	isSame := false
	if command != nil {
		is = labelCommand(command)
		_, isSame = c.s.compareCommands(recorded, command)
	}
	keep := fmt.Sprintf(`Keep %s for invocations that have recorded it: if !hf.Since(ctx, "…") { … }`, was)
	guard := fmt.Sprintf(`If %s is new, skip it for invocations that are past this point: if hf.Since(ctx, "…") { … }`, is)
	var v *verdict
	switch {
	case c.failure != nil && !isEndingCommand(recorded):
		c.end(c.failure.finding())
		return
	case command == nil:
		v, difference = incompatible("removed", "the new code waits before it reaches "+was, keep), "it waits for "+waitsFor
	case isSame:
		v = incompatible("other-values", "the new code uses random values, awakeables, signals or Select differently before "+was,
			"Keep the old calls for invocations that have already made them: "+sinceGuard)
	case is == was:
		v = incompatible("other-arguments", "the new code passes different arguments to "+was,
			"Keep the old arguments for invocations that have recorded them: "+sinceGuard)
	case command.Type == wire.TypeOutput:
		v = incompatible("removed", "the new code finishes before it reaches "+was, keep)
	case slices.ContainsFunc(c.s.recorded, func(later *wire.Command) bool { return describeCommand(later) == describeCommand(command) }):
		v = incompatible("removed", "the new code skips "+was+" and calls "+is, keep+". If it only moved: "+sinceGuard)
	case recorded.Type != wire.TypeRun && recorded.Type != command.Type:
		v = incompatible("inserted", "the new code calls "+is+" before "+was, guard)
	default:
		v = incompatible("replaced", "the new code calls "+is+" instead of "+was, guard+". If it replaces "+was+": "+sinceGuard)
	}
	v.At, v.Place, v.Detail = was, c.place(), difference
	c.end(v)
}

// conclude returns the verdict once the session has ended.
func (c *replayCheck) conclude() *verdict {
	v := c.finding
	if v == nil {
		v = c.evaluateLookAhead()
	}
	for _, name := range slices.Sorted(maps.Keys(c.since)) {
		v.Since = append(v.Since, [2]any{name, c.since[name]})
	}
	return v
}

// evaluateLookAhead returns the verdict for code that matches the journal.
func (c *replayCheck) evaluateLookAhead() *verdict {
	s, o, known := c.s, &c.outlook, c.suspendedOn()
	isSuspended, isCancelled := s.start.AwaitedBefore != nil, s.cancelPosition != 0
	// Earlier code failed too if it recorded the same undo steps, and a cancelled invocation ends in any case.
	if f := c.failure; f != nil && !f.isEarly && !isCancelled {
		if isSuspended && c.timers == 0 {
			return f.finding() // Earlier code got further with the same journal.
		}
		o.End, o.IsPartial, o.Failure, f.Timers = "error", false, f, c.timers
	}
	gained := slices.IndexFunc(o.Waits, func(wait string) bool { return !slices.Contains(known, wait) })
	if lost := slices.IndexFunc(known, func(wait string) bool { return !slices.Contains(o.Waits, wait) }); lost >= 0 {
		return c.lostWait(known[lost], gained)
	}
	// No record distinguishes a changed duration from an inserted sleep, unless no other sleep can follow.
	if c.mayMoveSleep && o.Failure == nil && (o.End != "return" || c.hasNewSleep) {
		return unknown("other-wait", "a pending sleep has a different duration in the new code, so a new sleep may have taken over its timer",
			`If the sleep is new, guard it: if hf.Since(ctx, "…") { … }. If only its duration has changed, run: `+moveUnchecked)
	}

	o.StateAccess = c.stateAccess()
	// The server rejects null in place of a list.
	o.Current, o.Waits = append([]string{}, o.Current...), append([]string{}, o.Waits...)
	o.Ahead, o.Rejected, o.Untaken, o.Doubt = o.Waits, append([]string{}, c.rejected...), [][2]any{}, c.undoRemoved
	for _, name := range slices.Sorted(maps.Keys(s.signals)) {
		if count := len(s.signals[name].unconsumed); count > 0 {
			o.Untaken = append(o.Untaken, [2]any{"signal:" + name, count})
		}
	}
	// The server knows what a started invocation waits for only while it is suspended.
	mayWait := s.start.Attempt > 1 && !isSuspended && !c.hasOpenStep
	o.NeedsBaseline = o.Failure != nil || mayWait || gained >= 0 || len(o.Untaken)+len(o.Rejected) > 0

	v := *cmp.Or(c.undoRemoved, &verdict{Kind: "goes-on"})
	switch f := o.Failure; {
	case f != nil && (f.isDefect || f.isSchema):
		v = *f.finding()
	case c.rejection != nil && !isCancelled:
		v = *c.rejection
	case f != nil:
		v = *noBaseline("the new code fails with " + f.Name)
		v.Place, v.Detail = f.Place, f.Message
	case s.start.LookAhead == nil:
	case !isSuspended && o.NeedsBaseline && len(o.Current) > 0:
		v = *noBaseline("the invocation is not suspended, so the server does not know what it waits for")
	case len(o.Untaken) > 0 && gained >= 0:
		v = *noBaseline("the new code does not consume a signal that has arrived")
	}
	v.Outlook = o
	return &v
}

// lostWait describes a wait of a suspended invocation that the new code lacks. gained indexes a new wait, or is -1.
func (c *replayCheck) lostWait(lost string, gained int) *verdict {
	describe := func(wait, awakeable string) string {
		switch kind, name, _ := strings.Cut(wait, ":"); kind {
		case "awakeable":
			return awakeable
		case "event": // Its name includes the key.
			return "an event"
		default:
			return fmt.Sprintf("the %s %q", kind, name)
		}
	}
	o, fact := &c.outlook, "the invocation is waiting for "+describe(lost, "an awakeable")+", but the new code "
	edit := "Keep the old wait for in-flight invocations, and guard the new one: " + sinceGuard
	switch {
	case gained >= 0:
		return incompatible("other-wait", fact+"waits for "+describe(o.Waits[gained], "a different awakeable"), edit)
	case o.End == "step":
		return unknown("other-wait", fact+"may not wait for it after its next step or call", edit)
	case o.End == "return" && !o.HasWaited: // Only the author knows whether that is intended.
		return unknown("other-wait", fact+"does not wait for it", edit)
	}
	return incompatible("other-wait", fact+"does not wait for it", edit)
}
