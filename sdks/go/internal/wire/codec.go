package wire

import "bytes"

// Append appends the body of m to buf. Unlike [AppendFrame], it does not check the message.
func Append(buf []byte, m Message) []byte {
	buf, _ = run(codec{buf: buf}, m)
	return buf
}

// Decode decodes the body of a frame. Its errors are of type *[ProtocolError].
func Decode(t Type, body []byte) (Message, error) {
	m := newMessage(t)
	if m == nil {
		return nil, errorf(ReasonMessageTypeUnknown, "message type %v is unknown", t)
	}
	if _, err := run(codec{decoding: true, buf: body}, m); err != nil {
		return nil, errorf(err.(*ProtocolError).Reason, "the %v message is invalid: %v", t, err)
	}
	if missing := missingField(m); missing != "" {
		return nil, errorf(ReasonFieldMissing, "the %v message has no %s", t, missing)
	}
	switch m := m.(type) {
	case *startBody:
		return m.finish()
	case *Error:
		if m.Behavior > BehaviorFail {
			return nil, errorf(ReasonValueInvalid, "the Error message has the unknown behavior %d", m.Behavior)
		}
	}
	return m, nil
}

// DecodeReceivedEvent decodes the value in the completion of [TypeRequestEvent].
func DecodeReceivedEvent(value []byte) (*ReceivedEvent, error) {
	event := new(ReceivedEvent)
	_, err := run(codec{decoding: true, buf: value}, event)
	return event, err
}

// resultUnset marks a required result that the decoder has not read yet.
const resultUnset ResultKind = 0xff

func newMessage(t Type) Message {
	switch t {
	case TypeStart:
		return new(startBody)
	case TypeSuspension:
		return new(Suspension)
	case TypeError:
		return new(Error)
	case TypeEnd:
		return new(End)
	case TypeProposeRunCompletion:
		return new(ProposeRunCompletion)
	case TypeRunAck:
		return new(RunAck)
	case TypeRunAttemptFailed:
		return new(RunAttemptFailed)
	case TypeSuspendRequest:
		return new(SuspendRequest)
	case TypeFetchedState:
		return new(FetchedState)
	case TypeAwaitingRequest:
		return new(AwaitingRequest)
	case TypeAwaiting:
		return new(Awaiting)
	case TypeProposeSchemaNote:
		return &ProposeSchemaNote{Result: Result{Kind: resultUnset}}
	case TypeSetTags:
		return new(SetTags)
	case TypeStepOutput:
		return new(StepOutput)
	case TypeStepStopped:
		return new(StepStopped)
	case TypeCloseSession:
		return new(CloseSession)
	case TypeCredit:
		return new(Credit)
	case TypeGoAway:
		return new(GoAway)
	case TypeAtWork:
		return new(AtWork)
	case TypeWriteStream:
		return &Command{Type: t, Stream: new(StreamWrite)}
	case TypeReadList:
		return &Command{Type: t, Range: new(ListRange)}
	case TypeEmitEvent, TypeRequestEvent:
		return &Command{Type: t, Event: new(EventQuery)}
	}
	switch _, known := typeNames[t]; {
	case known && t.IsCommand():
		return &Command{Type: t}
	case known && t.IsNotification():
		return &Notification{Type: t, Result: Result{Kind: resultUnset}}
	}
	return nil
}

// missingField names a required field that a decoded message lacks, or returns "".
func missingField(m Message) string {
	const awaited = "completion or signal to wait for"
	completionID := uint32(1)
	switch m := m.(type) {
	case *Command:
		return m.missingField()
	case *Notification:
		switch {
		case m.Result.Kind == resultUnset:
			return "result"
		case m.Type != TypeSignal:
			completionID = m.CompletionID
		case m.SignalIndex == 0 && m.SignalName == "":
			return "signal index or name"
		}
	case *ProposeSchemaNote:
		if m.Result.Kind == resultUnset || m.Note == (Note{}) {
			return "note or result"
		}
	case *Suspension:
		if m.isEmpty() {
			return awaited
		}
	case *Awaiting:
		if m.isEmpty() {
			return awaited
		}
	case *ProposeRunCompletion:
		completionID = m.CompletionID
	case *RunAck:
		completionID = m.CompletionID
	case *RunAttemptFailed:
		completionID = m.CompletionID
	case *StepOutput:
		completionID = m.CompletionID
	case *StepStopped:
		completionID = m.CompletionID
	}
	if completionID == 0 {
		return "completion ID"
	}
	return ""
}

func (m *Command) missingField() string {
	switch m.Type {
	case TypeSendSignal:
		if m.SignalIndex == 0 && m.SignalName == "" {
			return "signal index or name"
		}
	case TypeAttachInvocation, TypeGetInvocationOutput:
		if m.ID == "" && m.Target == (Target{}) {
			return "target"
		}
	case TypeCall, TypeOneWayCall:
		if m.InvocationIDCompletionID == 0 {
			return "completion ID for the invocation ID"
		}
	}
	if m.CompletionID == 0 && m.Type != TypeOneWayCall && typeNames[m.Type.Completion()] != "" {
		return "completion ID"
	}
	return ""
}

func (a *Awaited) isEmpty() bool { return len(a.Completions)+len(a.Signals)+len(a.NamedSignals) == 0 }

// finish checks a decoded Start, and resolves the fields that have two encodings.
func (b *startBody) finish() (Message, error) {
	m := &b.Start
	if len(m.RawID) != rawIDSize {
		return nil, errorf(ReasonValueInvalid, "the invocation ID in Start has %d bytes instead of %d", len(m.RawID), rawIDSize)
	}
	if m.InvocationID == "" {
		m.InvocationID = FormatInvocationID(m.RawID)
	} else if raw, ok := ParseInvocationID(m.InvocationID); !ok || !bytes.Equal(raw, m.RawID) {
		return nil, errorf(ReasonValueInvalid, "the binary and text invocation IDs in Start differ")
	}
	if b.strictHandler.Set {
		m.IsStrict, m.Handler = true, b.strictHandler.Value
	}
	if b.hiddenHandler.Set {
		m.Handler = b.hiddenHandler.Value
	}
	if m.KnownEntries == 0 {
		m.IsReplayCheck, m.KnownEntries = true, b.checkEntries
	}
	if m.KnownEntries == 0 {
		return nil, errorf(ReasonValueInvalid, "the Start message declares no journal entries")
	}
	return m, nil
}
