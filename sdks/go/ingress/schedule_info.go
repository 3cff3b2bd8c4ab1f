package ingress

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"holdfast"
	"holdfast/internal/encryption"
	"holdfast/internal/value"
)

// ScheduleStatus determines whether a schedule starts runs.
type ScheduleStatus string

const (
	ScheduleStatusActive ScheduleStatus = "active"
	ScheduleStatusPaused ScheduleStatus = "paused"
	ScheduleStatusEnded  ScheduleStatus = "ended"
)

// ScheduleInfo describes a stored schedule.
type ScheduleInfo struct {
	// Schedule holds the full name and the settings. Its Input is nil; use [ScheduleInput].
	holdfast.Schedule
	Service, Handler string
	Status           ScheduleStatus
	// Reason explains why the schedule is paused or has ended.
	Reason string
	// Meaning describes the timing in words, which may change.
	Meaning string
	// Warnings name likely mistakes, such as another schedule with the same handler and timing.
	Warnings []string
	// Declared is set if code declares the schedule, or once did.
	Declared bool
	// Overridden holds the JSON names of the settings of a declared schedule that an update has changed.
	Overridden []string
	// Next holds the next occurrences, without jitter.
	Next []time.Time
	// Running holds the invocation IDs of in-flight runs.
	Running []string
	// Waiting counts the occurrences that wait for those runs.
	Waiting int
	// Counts holds the totals since the schedule was created.
	Counts struct{ Ran, Skipped, Missed int64 }
	// History holds recent occurrences, newest first.
	History []Occurrence

	CreatedAt, ModifiedAt, LastMissedAt time.Time

	input []byte
	keys  *encryption.Keyring
}

// Occurrence is the outcome of one due time, or of several consecutive ones that did not run for the same reason.
type Occurrence struct {
	Due time.Time
	// LastDue, Count and CountIsMinimum are set only for several due times.
	LastDue        time.Time
	Count          int64
	CountIsMinimum bool
	// Outcome is "ran", "waiting", "skipped" or "missed".
	Outcome string
	// Reason explains a skipped or missed occurrence.
	Reason string
	// At is when the outcome was decided.
	At time.Time
	// By is "run" or "backfill", or empty for a regular occurrence.
	By string
	// InvocationID identifies the run, for [Attach].
	InvocationID string
	// Result is "succeeded", "failed" or "cancelled", or empty until the run has completed.
	Result string
}

// ScheduleInput decodes the input of a schedule. It fails if the server has hidden the input from the client's token.
func ScheduleInput[I any](info *ScheduleInfo) (input I, err error) {
	data, err := info.decryptInput()
	if err != nil {
		return input, err
	}
	if input, err = value.Decode[I](data); err != nil {
		message := fmt.Sprintf("the input of the schedule %q is not a valid %T: %v", info.Name, input, err)
		return input, &Error{Code: CodeUnexpectedResponse, Message: message, cause: err}
	}
	return input, nil
}

// isInputHidden is exact, because encoding escapes an application's own field of this name.
func (info *ScheduleInfo) isInputHidden() bool {
	return bytes.HasPrefix(info.input, []byte(`{"$hidden":`))
}

// scheduleResponse shadows the fields that have another form in the admin API.
type scheduleResponse struct {
	ScheduleInfo
	Cron                   cronExpressions
	Every, Jitter, CatchUp string
	Start, End             scheduleBound
	Input                  json.RawMessage
	Times                  []Occurrence
}

func (r scheduleResponse) info(keys *encryption.Keyring) *ScheduleInfo {
	info := r.ScheduleInfo
	info.keys = keys
	info.Cron, info.input, info.History = r.Cron, r.Input, r.Times
	info.Every, info.Jitter, info.CatchUp = parseDuration(r.Every), parseDuration(r.Jitter), parseDuration(r.CatchUp)
	info.Start, info.End = time.Time(r.Start), time.Time(r.End)
	return &info
}

// cronExpressions is one string or a list in JSON.
type cronExpressions []string

func (c *cronExpressions) UnmarshalJSON(data []byte) error {
	if data[0] != '"' {
		return json.Unmarshal(data, (*[]string)(c))
	}
	*c = make([]string, 1)
	return json.Unmarshal(data, &(*c)[0])
}

// scheduleBound is a date in UTC, or a time with an offset. A declared schedule keeps its author's spelling.
type scheduleBound time.Time

var timeSeparators = strings.NewReplacer("T", "", " ", "", ":", "")

func (b *scheduleBound) UnmarshalText(text []byte) error {
	compact := timeSeparators.Replace(strings.ToUpper(string(text)))
	for _, clock := range []string{"150405Z0700", "1504Z0700", ""} {
		if bound, err := time.Parse(time.DateOnly+clock, compact); err == nil {
			*b = scheduleBound(bound.UTC())
			return nil
		}
	}
	return fmt.Errorf("%q is not a date, or a time with a UTC offset", text)
}

var (
	durationPart = regexp.MustCompile(`([\d.]+)[^a-z]*(ms|mil|[wdhms])`)
	unitMillis   = map[string]float64{"w": 604_800_000, "d": 86_400_000, "h": 3_600_000, "m": 60_000, "s": 1000, "ms": 1, "mil": 1}
)

// parseDuration reads a duration that the server has validated, in its author's spelling: "36h", "1.5 days" or "P1DT12H".
// The server accepts no months, so a unit's first letters identify it. The result is capped at about 292 years.
func parseDuration(text string) time.Duration {
	var millis float64
	for _, part := range durationPart.FindAllStringSubmatch(strings.ToLower(text), -1) {
		count, _ := strconv.ParseFloat(part[1], 64)
		millis += count * unitMillis[part[2]]
	}
	return time.Duration(min(math.Round(millis), float64(math.MaxInt64/time.Millisecond))) * time.Millisecond
}
