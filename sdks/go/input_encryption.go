package holdfast

import (
	"bytes"
	"errors"
	"slices"

	"holdfast/internal/encryption"
	"holdfast/internal/value"
)

// This file decrypts the input of an invocation. The server has no keys, so it passes on events and the input of a
// failed invocation with their original places, and stores webhooks and the inputs of schedules unencrypted.

// decrypt returns the input of a call of h. h is nil if this endpoint does not define the handler.
func (in handlerInput) decrypt(h *handler, service, name, key string, isRaw bool) ([]byte, error) {
	s := in.encrypted
	isScheduled := h != nil && s.inputHeader(scheduleHeader) != ""
	if len(in.value) == 0 && (isRaw || isScheduled) || isRaw && value.IsEncodedRaw(in.value) ||
		!isRaw && h != nil && h.verifier != nil && in.isVerified && !encryption.IsEncrypted(in.value) {
		return in.value, nil
	}
	place := encryption.Place{Kind: encryption.Input, Service: service, Handler: name, Key: key, Scope: s.start.Scope}
	data, err := s.decrypt(in.value, place)
	// A schedule moves to the handler's new name with its stored input.
	if isScheduled && needsKey(err) {
		for _, former := range h.formerNames {
			place.Service, place.Handler = former.service, former.handler
			if data, err := s.decrypt(in.value, place); err == nil {
				return data, nil
			}
		}
	}
	// No sender controls an input that the handler's own schedule declares.
	if isScheduled && isUnencrypted(err) && slices.ContainsFunc(h.schedules, func(schedule Schedule) bool {
		declared, _ := value.Encode(schedule.Input) // NewEndpoint has encoded it.
		return schedule.Input != nil && value.Same(nil, in.value, declared)
	}) {
		return in.value, nil
	}
	return data, err
}

// keys returns nil if the endpoint does not encrypt values.
func (in handlerInput) keys() *encryption.Keyring {
	if in.encrypted == nil {
		return nil
	}
	return in.encrypted.keyring
}

// decryptEvent returns the payload of the event with this index. An edited batch can have more payloads than events.
func (in handlerInput) decryptEvent(events []EventInfo, index int, stored []byte) ([]byte, error) {
	if in.encrypted == nil {
		return stored, nil
	}
	s, event := in.encrypted, events[min(index, len(events)-1)]
	return s.decrypt(stored, encryption.Place{Kind: encryption.Event, Name: event.Name, Key: event.Key, Scope: s.start.Scope})
}

// decryptFailed returns the input of the failed invocation. The header is not authenticated, so only the definition of
// the failed handler can exempt JSON from encryption.
func (in handlerInput) decryptFailed(header failureHeader) ([]byte, error) {
	if in.encrypted == nil {
		return in.value, nil
	}
	events, lengths, err := parseEvents(in.eventsHeader)
	switch {
	case err != nil:
		return nil, err
	case events == nil:
		h := in.encrypted.runner.endpoint.lookup(header.Service, header.Handler)
		return in.decrypt(h, header.Service, header.Handler, header.Key, h == nil && header.IsRaw || h != nil && h.isRaw())
	case lengths == nil:
		return in.decryptEvent(events, 0, in.value)
	}
	stored, err := splitBatch(in.value, lengths)
	payloads := make([][]byte, len(stored))
	for i := 0; i < len(stored) && err == nil; i++ {
		if payloads[i], err = in.decryptEvent(events, i, stored[i]); len(payloads[i]) == 0 {
			payloads[i] = []byte("null")
		}
	}
	return slices.Concat([]byte("["), bytes.Join(payloads, []byte(",")), []byte("]")), err
}

func isUnencrypted(err error) bool {
	var cause *encryption.Error
	return errors.As(err, &cause) && cause.IsPlain
}

// needsKey reports whether another keyring may be able to decrypt the value.
func needsKey(err error) bool {
	var cause *encryption.Error
	return errors.As(err, &cause) && !cause.IsPlain
}
