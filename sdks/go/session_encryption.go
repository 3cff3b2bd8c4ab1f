package holdfast

import (
	"cmp"
	"reflect"
	"strconv"

	"holdfast/internal/encryption"
	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// This file gives the values of a session their places. Commands and results always hold the stored form. A value is
// decrypted only when the handler reads it, so one that it never reads cannot pause the invocation.

// encryptCommand encrypts the value that a command of the application passes on. It needs no lock.
func (s *session) encryptCommand(c *wire.Command) {
	if s.keyring == nil {
		return
	}
	if c.Type == wire.TypeSetState {
		c.Value = s.keyring.Seal(c.Value, s.payloadPlace(c))
	} else if payload := payloadField(c); payload != nil {
		*payload = s.keyring.Seal(*payload, s.payloadPlace(c))
	}
}

// payloadPlace returns the zero Place for a command that passes on no value.
func (s *session) payloadPlace(c *wire.Command) encryption.Place {
	switch t := c.Target; c.Type {
	case wire.TypeCall, wire.TypeOneWayCall:
		return encryption.Place{Kind: encryption.Input, Service: t.Service, Handler: t.Handler, Key: t.Key, Scope: t.Scope}
	case wire.TypeSetState:
		return s.keyedPlace(encryption.State, c.Key)
	case wire.TypeEmitEvent:
		return eventPlace(c.Event)
	case wire.TypeCompletePromise:
		return s.keyedPlace(encryption.Promise, c.Key)
	case wire.TypeCompleteAwakeable:
		return encryption.AwakeablePlace(c.ID)
	case wire.TypeSendSignal:
		return encryption.Place{Kind: encryption.Signal, InvocationID: c.ID, Name: c.SignalName}
	case wire.TypeWriteStream:
		return streamTarget{name: c.Stream.Key, scope: c.Stream.Scope}.place()
	}
	return encryption.Place{}
}

// encryptStep needs no lock.
func (s *session) encryptStep(data []byte, completionID uint32) []byte {
	if s.keyring == nil {
		return data
	}
	return s.keyring.Seal(data, s.stepPlace(completionID))
}

// decryptStep returns no data unless the result is a value. It needs no lock.
func (s *session) decryptStep(result wire.Result, completionID uint32) ([]byte, error) {
	if s.keyring == nil || result.Kind != wire.ResultValue {
		return result.Value, nil
	}
	return s.decrypt(result.Value, s.stepPlace(completionID))
}

// decryptResult returns the encoded value of an operation that has succeeded. It takes the lock for a call.
func (s *session) decryptResult(op *operation) ([]byte, error) {
	if s.keyring == nil || op.result.Kind != wire.ResultValue {
		return op.result.Value, nil
	}
	place := s.resultPlace(op)
	data, err := s.decrypt(op.result.Value, place)
	if err == nil || place.Kind != encryption.Signal && place.Kind != encryption.Awakeable {
		return data, err
	}
	// A restart receives the messages that were addressed to its originals.
	for _, id := range s.start.EarlierIDs {
		if place.Kind == encryption.Signal {
			place.InvocationID = id
		} else if raw, ok := wire.ParseInvocationID(id); ok {
			place = encryption.AwakeablePlace(awakeableID(raw, op.key.id))
		}
		if data, err := s.decrypt(op.result.Value, place); err == nil {
			return data, nil
		}
	}
	return nil, err
}

// decrypt returns an error that pauses the invocation. It needs no lock.
func (s *session) decrypt(stored []byte, place encryption.Place) ([]byte, error) {
	data, err := s.keyring.Open(stored, place)
	if err != nil {
		return nil, &pauseError{err: err}
	}
	return data, nil
}

func (s *session) resultPlace(op *operation) encryption.Place {
	c := op.command
	switch {
	case op.event != nil:
		return eventPlace(&op.event.query)
	case op.signal != nil:
		return encryption.Place{Kind: encryption.Signal, InvocationID: s.start.InvocationID, Name: op.signal.name}
	case c == nil:
		return encryption.AwakeablePlace(awakeableID(s.start.RawID, op.key.id))
	case c.Type == wire.TypeRun:
		return s.stepPlace(c.CompletionID)
	case c.Type == wire.TypeGetEagerState || c.Type == wire.TypeGetLazyState:
		return s.keyedPlace(encryption.State, c.Key)
	case c.Type == wire.TypeGetPromise || c.Type == wire.TypePeekPromise:
		return s.keyedPlace(encryption.Promise, c.Key)
	}
	t := c.Target
	place := encryption.Place{
		Kind: encryption.Output, InvocationID: c.ID, Service: t.Service, Handler: cmp.Or(t.Handler, op.mainHandler), Key: t.Key, Scope: t.Scope,
	}
	if c.Type == wire.TypeCall {
		// The callee's ID precedes its result, and no operation claims it.
		s.mu.Lock()
		defer s.mu.Unlock()
		place.InvocationID = s.unclaimed[resultKey{id: c.InvocationIDCompletionID}].InvocationID
	}
	return place
}

// stepPlace uses the random seed, because a restart that keeps a part of the journal also keeps the seed.
func (s *session) stepPlace(completionID uint32) encryption.Place {
	return encryption.Place{Kind: encryption.Step, Journal: strconv.FormatUint(s.start.RandomSeed, 16), CompletionID: completionID}
}

func (s *session) keyedPlace(kind, name string) encryption.Place {
	return encryption.Place{Kind: kind, Service: s.start.Service, Key: s.start.Key, Scope: s.start.Scope, Name: name}
}

func (s *session) outputPlace() encryption.Place {
	start := s.start
	return encryption.Place{
		Kind: encryption.Output, InvocationID: start.InvocationID, Service: start.Service, Handler: start.Handler, Key: start.Key, Scope: start.Scope,
	}
}

func eventPlace(event *wire.EventQuery) encryption.Place {
	return encryption.Place{Kind: encryption.Event, Name: event.Name, Key: event.Key, Scope: event.Scope}
}

// keptResult returns the result of a step that a restart keeps. The step may have another place than in the original.
func (s *session) keptResult(kept *keptCommand, completionID uint32) (_ wire.Result, err error) {
	result := kept.result()
	if s.keyring == nil || result.Kind != wire.ResultValue {
		return result, nil
	}
	place := s.stepPlace(completionID)
	if origin := kept.Origin; origin != nil {
		place.Journal, place.CompletionID = origin.Journal, origin.CompletionID
	}
	if len(result.Value) > 0 {
		if result.Value, err = s.decrypt(result.Value, place); err != nil {
			return result, err
		}
	}
	return wire.ValueResult(s.encryptStep(result.Value, completionID)), nil
}

// explainDecoding replaces the error of decoding data as t. With keys, the error must not quote the value, because errors
// are stored unencrypted. Without keys, their absence may be the cause.
func explainDecoding(keys *encryption.Keyring, t reflect.Type, err error, data []byte) error {
	if keys != nil {
		return value.Redact(t, err)
	}
	if encryption.IsEncrypted(data) {
		return encryption.ErrNoKeys
	}
	return &payloadError{err: err, redacted: value.DescribeWithoutValue(t, err)}
}
