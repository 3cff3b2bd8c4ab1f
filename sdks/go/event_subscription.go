package holdfast

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"holdfast/internal/value"
	"holdfast/internal/wire"
)

const maxBatchSize = 1000

type subscription struct {
	on, cancelOn []AnyEvent
	batch        batchManifest
}

type subscriptionManifest struct {
	On       []string      `json:"on,omitempty"`
	CancelOn []string      `json:"cancelOn,omitempty"`
	Batch    batchManifest `json:"batch,omitzero"`
}

type batchManifest struct {
	Size     int   `json:"size"`
	WithinMs int64 `json:"withinMs"`
}

// On starts the handler for each of these events, with the payload as its input. The input must have the payload's
// type, or be [Void]. An object or workflow receives the event's key as its own, and a workflow starts only if that
// key has no run. An invalid payload fails the invocation with [ErrInputInvalid]. An unknown field that is not zero
// pauses it.
func On(events ...AnyEvent) HandlerOption {
	return handlerOption(func(o *handlerOptions) { o.on = append(o.on, o.checkEvents("On", events)...) })
}

// Batch collects the events of [On] into one invocation, whose input is a slice of payloads. The handler starts when it
// has size events, at most 1,000, when the first has waited for within, or before the batch would exceed 4 MiB. Each
// scope and object key has its own batches. An invalid event leaves its batch and fails separately.
func Batch(size int, within time.Duration) HandlerOption {
	return handlerOption(func(o *handlerOptions) {
		if o.batch = (batchManifest{size, wholeMilliseconds(within)}); size < 1 || size > maxBatchSize || within < 0 {
			o.problemf("Batch needs a size from 1 to %d and a duration that is not negative, but got %d and %v", maxBatchSize, size, within)
		}
	})
}

// CancelOn makes each of these events cancel the handler's earlier invocations with its key and scope, including
// queued and delayed ones. An invocation's key is its object or workflow key, or else the key of its starting event,
// its [Group], or its sender's key if both handlers share such an event.
func CancelOn(events ...AnyEvent) HandlerOption {
	return handlerOption(func(o *handlerOptions) { o.cancelOn = append(o.cancelOn, o.checkEvents("CancelOn", events)...) })
}

func (o *handlerOptions) checkEvents(option string, events []AnyEvent) []AnyEvent {
	if len(events) == 0 {
		o.problemf("%s has no event; pass at least one", option)
	}
	for _, event := range events {
		if event == nil || reflect.ValueOf(event).IsNil() {
			o.problemf("an event of %s is nil; pass the result of NewEvent", option)
			return nil
		}
		if err := checkEventName(event.Name()); err != nil {
			o.problems = append(o.problems, err)
		}
		if _, ok := event.Scope(); ok {
			o.problemf("%s applies to all scopes; pass the event %q without InScope", option, event.Name())
		}
	}
	return events
}

func (h *handler) subscriptionManifest() subscriptionManifest {
	m := subscriptionManifest{Batch: h.batch}
	for _, event := range h.cancelOn {
		m.CancelOn = appendUnique(m.CancelOn, event.Name())
	}
	for _, event := range h.on {
		m.On = appendUnique(m.On, event.Name())
		switch payload := event.payloadType(); {
		case h.batch.Size != 0 && (h.inputType.Kind() != reflect.Slice || h.inputType.Elem() != payload):
			h.problemf("the input is %s, but a batch of the event %q is []%s; change the input type", h.inputType, event.Name(), payload)
		case h.batch.Size == 0 && h.inputType != payload && h.inputType != reflect.TypeFor[Void]():
			h.problemf("the input is %s, but the payload of the event %q is %s; use one type for both", h.inputType, event.Name(), payload)
		}
		if h.target.Kind == KindRun && slices.Contains(m.CancelOn, event.Name()) {
			h.problemf("a workflow runs once per key, so the event %q cannot be in both On and CancelOn; use a service or an object", event.Name())
		}
	}
	switch {
	case h.batch.Size != 0 && len(h.on) == 0:
		h.problemf("Batch requires On; add the events")
	case h.batch.Size != 0 && h.target.Kind == KindRun:
		h.problemf("a workflow runs once per key, so it cannot take batches; use a service or an object")
	case len(h.on) > 0 && (h.isRaw() || h.verifier != nil):
		h.problemf("On cannot be combined with Raw input or Verify; use a separate handler for events")
	}
	return m
}

// EventInfo identifies an event that started an invocation.
type EventInfo struct{ Name, Key, ID string }

// parseEvents reads the header x-holdfast-events. lengths has the size of each payload if the input is a batch.
func parseEvents(header string) (events []EventInfo, lengths []int, err error) {
	if header == "" {
		return nil, nil, nil
	}
	var entries []json.RawMessage
	err = json.Unmarshal([]byte(header), &entries)
	for _, entry := range entries {
		event, length := EventInfo{}, -1
		err = errors.Join(err, json.Unmarshal(entry, &[]any{&event.Name, &event.Key, &event.ID, &length}))
		if events = append(events, event); length >= 0 {
			lengths = append(lengths, length)
		}
	}
	return events, lengths, err
}

// splitBatch follows the recorded lengths, because a payload need not be JSON. If they do not describe the input, an
// operator has edited it.
func splitBatch(input []byte, lengths []int) (payloads []json.RawMessage, err error) {
	at, separator := 0, byte('[')
	for _, length := range lengths {
		if length >= len(input)-at || input[at] != separator {
			break
		}
		payloads = append(payloads, input[at+1:at+1+length])
		at, separator = at+1+cmp.Or(length, len("null")), ','
	}
	if len(payloads) != len(lengths) || at != len(input)-1 {
		payloads = nil
		err = json.Unmarshal(input, &payloads)
	}
	return payloads, err
}

// decodeBatch names the invalid events of a new batch in its error, so that the server fails only those.
func (h *handler) decodeBatch(in handlerInput, events []EventInfo, lengths []int, mode value.Mode) (any, error) {
	if h.batch.Size == 0 {
		return nil, &pauseError{err: fmt.Errorf("the input is a batch of events, but %s no longer has the option Batch; restore it", h.target), incompatible: true}
	}
	payloads, err := splitBatch(in.value, lengths)
	if err != nil {
		return nil, usageErrorf("the edited input of a batch must be an array: %w", err)
	}
	batch := reflect.MakeSlice(h.inputType, 0, len(payloads))
	var invalid []wire.InvalidEvent
	var first error
	count := 0
	for i, stored := range payloads {
		data, err := in.decryptEvent(events, i, stored)
		if needsKey(err) {
			return nil, err
		}
		if err == nil {
			in.receive(data)
			var payload reflect.Value
			payload, err = h.on[0].decodePayload(data, mode)
			if batch = reflect.Append(batch, payload); err == nil {
				continue
			}
			err = explainDecoding(in.keys(), h.inputType.Elem(), err, data)
		}
		cause := fmt.Sprintf("invalid input for %s: %.400v", h.target, err)
		if count++; count == 1 {
			first = fmt.Errorf("invalid input for %s: %w", h.target, err)
		}
		if mode.IsInvalid(err) {
			invalid = append(invalid, wire.InvalidEvent{Index: uint64(i), Message: cause})
		}
	}
	if count == 0 {
		return batch.Interface(), nil
	}
	err = fmt.Errorf("cannot decode %d of the %d events in the batch. If the invocation pauses, correct the type and resume it, "+
		"or kill it and restart it with only the valid events. Cause: %w", count, len(payloads), first)
	return nil, &pauseError{err: err, incompatible: true, invalidEvents: invalid}
}

// decodeBatchOfOne reads an event that was accepted before the handler took batches.
func (h *handler) decodeBatchOfOne(data []byte, mode value.Mode) (any, error) {
	payload, err := h.on[0].decodePayload(data, mode)
	return reflect.Append(reflect.Zero(h.inputType), payload).Interface(), err
}
