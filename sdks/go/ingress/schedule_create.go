package ingress

import (
	"context"
	"net/http"
	"reflect"

	"holdfast"
	"holdfast/internal/encryption"
	"holdfast/internal/schedulebridge"
	"holdfast/internal/value"
)

// ScheduleOption configures the creation of a schedule.
type ScheduleOption func(*createScheduleBody)

type createScheduleBody struct {
	schedulebridge.Settings
	Service string `json:"service"`
	Handler string `json:"handler"`
	Replace bool   `json:"replace,omitempty"`
	Paused  bool   `json:"paused,omitempty"`
	DryRun  bool   `json:"dryRun,omitempty"`
}

// ScheduleReplace replaces all settings of an existing schedule with the same name. Its history and a pause are kept.
func ScheduleReplace() ScheduleOption { return func(b *createScheduleBody) { b.Replace = true } }

// SchedulePaused pauses the new or existing schedule.
func SchedulePaused() ScheduleOption { return func(b *createScheduleBody) { b.Paused = true } }

// ScheduleDryRun validates the schedule and returns its next occurrences, without creating it.
func ScheduleDryRun() ScheduleOption { return func(b *createScheduleBody) { b.DryRun = true } }

// CreateSchedule creates a schedule that calls the handler with input, and with the client's key and scope. The client
// needs the option [Admin]. Use [Schedules] to manage the schedule afterward.
//
// The schedule's Name is unique across all handlers and scopes. It has up to 200 ASCII letters, digits and characters of
// "_.:@-", and starts with a letter or digit. Repeating the call changes nothing. If the name has other settings, the
// error has [CodeScheduleExists], unless you pass [ScheduleReplace].
func (h *HandlerClient[I, O]) CreateSchedule(ctx context.Context, input I, schedule holdfast.Schedule, options ...ScheduleOption) (*ScheduleInfo, error) {
	return h.createSchedule(ctx, input, schedule, false, options)
}

func (h *HandlerClient[I, O]) createSchedule(ctx context.Context, input I, schedule holdfast.Schedule, isWorkflow bool, options []ScheduleOption) (*ScheduleInfo, error) {
	if schedule.Input != nil {
		return nil, invalidRequest("CreateSchedule takes the input as an argument; leave the schedule's Input unset")
	}
	schedule.Input = input
	if len(h.address) == 3 {
		key := h.address[1]
		if schedule.Key != "" && schedule.Key != key {
			return nil, invalidRequest("the schedule has the key %q, but the client has %q; leave Key unset", schedule.Key, key)
		}
		schedule.Key = key
	}
	var err error
	if schedule.Scope, err = h.client.scheduleScope(schedule.Scope); err != nil {
		return nil, err
	}
	body := createScheduleBody{Service: h.address[0], Handler: h.address[len(h.address)-1]}
	if body.Settings, err = encodeSchedule(schedule); err != nil {
		return nil, err
	}
	place := h.place(encryption.Input)
	place.Key, place.Scope = schedule.Key, schedule.Scope
	plain := body.Input
	if body.Input, err = h.client.encryptScheduleInput(body.Input, place, isWorkflow); err != nil {
		return nil, err
	}
	for _, option := range options {
		option(&body)
	}
	schedules := Schedules(h.client)
	info, err := schedules.change(ctx, body.request())
	if e, ok := err.(*Error); !ok || e.Code != CodeScheduleExists || h.client.keys() == nil {
		return info, err
	}
	// After a key rotation, an equal input has other bytes. With the stored ones, the server compares the other settings.
	existing, cause := schedules.Get(ctx, schedule.Name)
	if cause != nil {
		return nil, cause
	}
	if stored, cause := existing.decryptInput(); cause != nil || !encryption.IsEncrypted(existing.input) || !value.Same(reflect.TypeFor[I](), stored, plain) {
		return nil, err
	}
	body.Input = existing.input
	return schedules.change(ctx, body.request())
}

// CreateSchedule is like [HandlerClient.CreateSchedule]. Each run has the key "KEY@TIME", where KEY is the client's key,
// or the schedule's name if that key is empty.
func (w *WorkflowClient[I, O]) CreateSchedule(ctx context.Context, input I, schedule holdfast.Schedule, options ...ScheduleOption) (*ScheduleInfo, error) {
	return w.run.createSchedule(ctx, input, schedule, true, options)
}

func (b createScheduleBody) request() *request {
	input := b.Input
	b.Input = nil
	return scheduleRequest(http.MethodPost, b).withInput(input)
}
