package holdfast

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"holdfast/internal/schedulebridge"
	"holdfast/internal/value"
)

// Overlap is the policy for an occurrence that is due while an earlier run of the schedule is still in flight.
type Overlap string

const (
	OverlapSkip     Overlap = "skip"      // skip the occurrence; this is the default
	OverlapQueueOne Overlap = "queue-one" // keep one occurrence waiting
	OverlapQueue    Overlap = "queue"     // keep every occurrence waiting
	OverlapCancel   Overlap = "cancel"    // cancel the earlier run
	OverlapKill     Overlap = "kill"      // kill the earlier run
	OverlapAllow    Overlap = "allow"     // run concurrently
)

// Schedule is a [HandlerOption] that calls the handler periodically. Set either Cron or Every. A handler can have
// several schedules with different names. The server validates the calendar when the endpoint is registered.
//
// Package ingress uses the same type to create schedules at run time.
type Schedule struct {
	// Name distinguishes several schedules of one handler. A schedule that is created at run time needs a name that
	// is unique on the server.
	Name string
	// Cron holds expressions such as "0 2 * * *". The schedule runs whenever any of them matches.
	Cron []string
	// Every is an interval, counted from Start or, by default, from the Unix epoch.
	Every time.Duration
	// Zone is the time zone of Cron, such as "Europe/Berlin". The default is UTC.
	Zone string
	// No occurrence is before Start or after End.
	Start, End time.Time
	// Jitter delays each run by up to this long, but never past the next occurrence.
	Jitter  time.Duration
	Overlap Overlap
	// CatchUp is how late an occurrence may still run after an outage. By default, occurrences up to one minute late run,
	// and the most recent one always runs.
	CatchUp time.Duration
	// PauseOnFailure pauses the schedule when a run fails.
	PauseOnFailure bool
	// Input must match the handler's input type. Nil means no input, which needs a type such as [Void] or a pointer.
	Input any
	// Key is the key of an object. For a workflow, it is the prefix of each run's key, and defaults to the schedule's name.
	Key             string
	Scope, LimitKey string
	// Description is shown to operators.
	Description string
	// RenamedFrom holds the schedule's former full names, such as "reports/send/nightly".
	RenamedFrom []string
}

func (s Schedule) applyHandler(o *handlerOptions) { o.schedules = append(o.schedules, s) }

func init() {
	schedulebridge.Encode = func(s any) (schedulebridge.Settings, error) { return s.(Schedule).encode() }
}

func (s Schedule) manifest(h *handler) (m schedulebridge.Settings, err error) {
	switch {
	case (len(s.Cron) == 0) == (s.Every == 0):
		return m, errors.New("set either Cron or Every")
	case h.serviceKind == kindObject && s.Key == "":
		return m, errors.New("set Key, because the handler belongs to an object")
	}
	if m, err = s.encode(); err != nil {
		return m, err
	}
	if _, err := h.decode(m.Input, value.Strict); err != nil {
		return m, fmt.Errorf("its Input is not a valid %s: %w", h.inputType, err)
	}
	return m, nil
}

func (s Schedule) encode() (m schedulebridge.Settings, err error) {
	if min(s.Every, s.Jitter, s.CatchUp) < 0 {
		return m, errors.New("a duration is negative; use a positive one")
	}
	m = schedulebridge.Settings{
		Name: s.Name, Cron: s.Cron, Zone: s.Zone, Overlap: string(s.Overlap), PauseOnFailure: s.PauseOnFailure,
		Every: durationText(s.Every), Jitter: durationText(s.Jitter), CatchUp: durationText(s.CatchUp),
		Start: s.Start.UTC().Truncate(time.Millisecond), End: s.End.UTC().Truncate(time.Millisecond),
		Key: s.Key, Scope: s.Scope, LimitKey: s.LimitKey, Description: s.Description, RenamedFrom: s.RenamedFrom,
	}
	if s.Input != nil {
		if m.Input, err = value.Encode(s.Input); err != nil {
			return m, fmt.Errorf("its input cannot be encoded: %w", err)
		}
	}
	return m, nil
}

// durationText formats d in the server's syntax, in the largest unit that divides it. Zero gives "".
func durationText(d time.Duration) string {
	if d == 0 {
		return ""
	}
	for i, unit := range []time.Duration{time.Hour, time.Minute, time.Second} {
		if d%unit == 0 {
			return strconv.FormatInt(int64(d/unit), 10) + "hms"[i:i+1]
		}
	}
	return strconv.FormatInt(wholeMilliseconds(d), 10) + "ms"
}

// wholeMilliseconds rounds up, so that a short duration does not become zero.
func wholeMilliseconds(d time.Duration) int64 {
	if d%time.Millisecond > 0 {
		return d.Milliseconds() + 1
	}
	return d.Milliseconds()
}
