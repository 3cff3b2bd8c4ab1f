package ingress

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"holdfast"
)

// ScheduleClient manages schedules by name. To create one, use [HandlerClient.CreateSchedule]. A schedule that is
// declared in code is named "service/handler" or "service/handler/name".
//
// If a response is lost, the client does not repeat Run, Backfill, Delete or Purge on another server.
type ScheduleClient struct{ client *Client }

// Schedules returns a client for schedules. c needs the option [Admin], and a change needs the role "operator".
func Schedules(c *Client) *ScheduleClient { return &ScheduleClient{c} }

// Get returns a schedule with its next ten occurrences and its history, or an error with [CodeScheduleNotFound].
func (s *ScheduleClient) Get(ctx context.Context, name string) (*ScheduleInfo, error) {
	return s.fetchInfo(ctx, get("schedules", name))
}

// ScheduleChanges describes an update. Settings that it does not mention stay unchanged.
type ScheduleChanges struct {
	// Set holds the new values in its nonzero fields. Cron replaces Every, and vice versa. An Input that holds no
	// value, such as a nil slice, is an error.
	Set holdfast.Schedule
	// Unset lists settings that return to their declared or default value, by JSON name, such as "jitter" or "catchUp".
	Unset []string
	// ContinueOnFailure sets PauseOnFailure to false, which Set cannot express.
	ContinueOnFailure bool
}

// Update changes some settings. For a declared schedule, the changes persist across deployments.
func (s *ScheduleClient) Update(ctx context.Context, name string, changes ScheduleChanges) (*ScheduleInfo, error) {
	if changes.Set.Name != "" && changes.Set.Name != name {
		return nil, invalidRequest("Update cannot rename the schedule %q; leave Name unset", name)
	}
	patch, err := changes.patch()
	if err != nil {
		return nil, err
	}
	if err := s.encryptPatch(ctx, name, changes, patch); err != nil {
		return nil, err
	}
	input := patch["input"]
	if input != nil {
		delete(patch, "input")
	}
	return s.change(ctx, scheduleRequest(http.MethodPatch, patch, name).withInput(input))
}

func (c ScheduleChanges) patch() (patch map[string]json.RawMessage, err error) {
	settings, err := encodeSchedule(c.Set)
	if err != nil {
		return nil, err
	}
	// The server reads null as "unset", which would restore the input of a declared schedule.
	if c.Set.Input != nil && (len(settings.Input) == 0 || string(settings.Input) == "null") {
		return nil, invalidRequest(`the new Input, a %T, holds no value; pass one, such as an empty slice, or add "input" to Unset`, c.Set.Input)
	}
	data, err := json.Marshal(settings)
	if err == nil {
		err = json.Unmarshal(data, &patch)
	}
	if err != nil {
		return nil, invalidRequest("cannot encode the changes: %v", err)
	}
	delete(patch, "name")
	if settings.Input != nil {
		patch["input"] = settings.Input // Marshaling has removed its marks.
	}
	if c.ContinueOnFailure {
		patch["pauseOnFailure"] = json.RawMessage("false")
	}
	for _, field := range c.Unset {
		if patch[field] != nil {
			return nil, invalidRequest("the changes both set and unset %q; remove one of them", field)
		}
		patch[field] = nil
	}
	return patch, nil
}

// Pause skips new and waiting occurrences until Resume. In-flight runs continue. The reason may be empty.
func (s *ScheduleClient) Pause(ctx context.Context, name, reason string) (*ScheduleInfo, error) {
	return s.change(ctx, scheduleRequest(http.MethodPost, map[string]string{"reason": reason}, name, "pause"))
}

// Resume ends a pause.
func (s *ScheduleClient) Resume(ctx context.Context, name string) (*ScheduleInfo, error) {
	return s.change(ctx, scheduleRequest(http.MethodPost, struct{}{}, name, "resume"))
}

// Run triggers an additional occurrence now, even if the schedule is paused or has ended. An empty overlap selects the
// schedule's own policy. The policy can skip or delay the run, so check the Outcome.
func (s *ScheduleClient) Run(ctx context.Context, name string, overlap holdfast.Overlap) (Occurrence, error) {
	body := struct {
		Overlap holdfast.Overlap `json:"overlap,omitempty"`
	}{overlap}
	return fetchScheduleJSON[Occurrence](ctx, s.client, scheduleRequest(http.MethodPost, body, name, "run"))
}

// Backfill selects past occurrences of a schedule's current settings.
type Backfill struct {
	// From and To are required, and inclusive.
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
	// Overlap defaults to [holdfast.OverlapQueue].
	Overlap holdfast.Overlap `json:"overlap,omitempty"`
	// Again includes occurrences that have already run.
	Again bool `json:"again,omitempty"`
	// IncludeUnknown includes occurrences that may have run, instead of failing with [CodeScheduleHistoryIncomplete].
	IncludeUnknown bool `json:"includeUnknown,omitempty"`
	// DryRun returns the occurrences without running them.
	DryRun bool `json:"dryRun,omitempty"`
}

// BackfillResult describes what a backfill has submitted.
type BackfillResult struct {
	// Times holds the submitted occurrences, oldest first.
	Times []time.Time `json:"times"`
	// Omitted counts the occurrences that have already run or are waiting.
	Omitted int `json:"leftOut"`
}

// Backfill runs past occurrences that have not run. You can safely repeat it unless Again is set.
func (s *ScheduleClient) Backfill(ctx context.Context, name string, backfill Backfill) (BackfillResult, error) {
	return fetchScheduleJSON[BackfillResult](ctx, s.client, scheduleRequest(http.MethodPost, backfill, name, "backfill"))
}

// Delete deletes a schedule and its history, and returns the schedule. In-flight runs continue. If the current code
// declares the schedule, the error has [CodeScheduleDeclared].
func (s *ScheduleClient) Delete(ctx context.Context, name string) (*ScheduleInfo, error) {
	return s.fetchInfo(ctx, scheduleRequest(http.MethodDelete, nil, name))
}

// Purge deletes a schedule if it exists, and erases the record of its runs, so that a later backfill can repeat them.
// It reports whether anything was stored under the name.
func (s *ScheduleClient) Purge(ctx context.Context, name string) (bool, error) {
	response, err := fetchScheduleJSON[struct{ Purged bool }](ctx, s.client, scheduleRequest(http.MethodPost, struct{}{}, name, "purge"))
	return response.Purged, err
}

// change sends a request that states the desired settings or status, and is therefore safe to repeat.
func (s *ScheduleClient) change(ctx context.Context, r *request) (*ScheduleInfo, error) {
	r.repeatable = true
	return s.fetchInfo(ctx, r)
}

func (s *ScheduleClient) fetchInfo(ctx context.Context, r *request) (*ScheduleInfo, error) {
	response, err := fetchScheduleJSON[scheduleResponse](ctx, s.client, r)
	if err != nil {
		return nil, err
	}
	if response.Name == "" {
		return nil, &Error{Code: CodeUnexpectedResponse, Message: "the response is not a schedule", Hint: "Check the URL of the admin API."}
	}
	return response.info(s.client.keys()), nil
}
