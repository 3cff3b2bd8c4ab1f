package wire

// This file lists the fields of every message, in the order in which they are written.

// result is a result whose variants are sub-messages. If void is 0, a void result is written as no field.
func (c *codec) result(void, value, failure uint32, r *Result) {
	if void != 0 && c.nested(void, r.Kind == ResultVoid, func() {}) {
		*r = Result{}
	}
	if c.wrapped(value, r.Kind == ResultValue, &r.Value) {
		r.Kind = ResultValue
	}
	c.failure(failure, r)
}

func (c *codec) failure(n uint32, r *Result) {
	if n != 0 && (c.decoding || r.Kind == ResultFailure) && optional(c, n, &r.Failure, (*Failure).fields) {
		r.Kind = ResultFailure
	}
}

func (c *codec) wrapped(n uint32, present bool, v *[]byte) bool {
	return c.nested(n, present, func() { c.bytes(1, v) })
}

func (c *codec) pairs(n uint32, list *[]Pair) { messages(c, n, list, (*Pair).fields) }

func (c *codec) signal(index *uint32, name *string) {
	if c.uint32If(2, *index != 0, index) {
		*name = ""
	}
	if c.stringIf(3, *index == 0, name) {
		*index = 0
	}
}

func (m *Pair) fields(c *codec) {
	c.string(1, &m.Key)
	c.string(2, &m.Value)
}

func (m *Failure) fields(c *codec) {
	c.uint32(1, &m.Code)
	c.text(2, &m.Message)
	messages(c, 3, &m.Metadata, func(p *Pair, c *codec) {
		c.text(1, &p.Key)
		c.text(2, &p.Value)
	})
}

func (m *Command) fields(c *codec) {
	switch m.Type {
	case TypeRun, TypeGetLazyStateKeys:
		c.uint32(11, &m.CompletionID)
	case TypeInput:
		c.pairs(1, &m.Headers)
		c.wrapped(14, true, &m.Value)
	case TypeOutput:
		c.result(0, 14, 15, &m.Result)
	case TypeGetLazyState, TypeGetPromise, TypePeekPromise:
		c.string(1, &m.Key)
		c.uint32(11, &m.CompletionID)
	case TypeSetState:
		c.string(1, &m.Key)
		c.wrapped(3, true, &m.Value)
	case TypeClearState:
		c.string(1, &m.Key)
	case TypeGetEagerState:
		c.string(1, &m.Key)
		c.bool(100, &m.IsFetched)
		c.result(13, 14, 0, &m.Result)
	case TypeGetEagerStateKeys:
		c.bool(100, &m.IsFetched)
		c.nested(14, true, func() { c.strings(1, &m.Keys) })
	case TypeCompletePromise:
		c.string(1, &m.Key)
		c.result(0, 2, 3, &m.Result)
		c.uint32(11, &m.CompletionID)
	case TypeSleep:
		c.uint64(1, &m.At)
		c.optUint64(100, &m.AfterMs)
		c.uint32(11, &m.CompletionID)
	case TypeCall:
		m.callFields(c, 4)
	case TypeOneWayCall:
		m.callFields(c, 5)
	case TypeSendSignal:
		c.string(1, &m.ID)
		c.signal(&m.SignalIndex, &m.SignalName)
		c.result(4, 5, 6, &m.Result)
	case TypeAttachInvocation, TypeGetInvocationOutput:
		m.targetFields(c)
		c.uint32(11, &m.CompletionID)
	case TypeCompleteAwakeable:
		c.string(1, &m.ID)
		c.result(0, 2, 3, &m.Result)
	case TypeReschedule:
		c.string(1, &m.ID)
		c.uint64(2, &m.At)
		c.optUint64(100, &m.AfterMs)
		c.uint32(11, &m.CompletionID)
	case TypeWriteStream:
		m.Stream.commonFields(c)
		c.optBool(6, &m.Stream.KeepFailed)
	case TypeAppendList:
		c.string(1, &m.Key)
		c.items(2, &m.Items)
	case TypeReadList:
		c.string(1, &m.Key)
		c.uint64(2, &m.Range.From)
		c.bool(3, &m.Range.IsFromEnd)
		c.uint64(4, &m.Range.Limit)
		c.uint64(5, &m.Range.CachedFrom)
		c.uint64(6, &m.Range.CachedTo)
		c.uint64(7, &m.Range.CachedHash)
		c.uint32(8, &m.CompletionID)
	case TypeEmitEvent:
		m.Event.topicFields(c)
		c.string(4, &m.ID)
		c.bytes(5, &m.Value)
	case TypeRequestEvent:
		m.Event.queryFields(c)
		c.uint32(6, &m.CompletionID)
		c.optBool(7, &m.Event.ReportsExpiry)
	case TypeCancelCalls:
		c.uint32(1, &m.Call)
	case TypeEndCalls:
		c.uint32(1, &m.CompletionID)
	}
	m.metaFields(c)
}

// callFields lists the fields of both kinds of calls. headers is the first number that differs between them.
func (m *Command) callFields(c *codec, headers uint32) {
	c.string(1, &m.Target.Service)
	c.string(2, &m.Target.Handler)
	c.bytes(3, &m.Value)
	if m.Type == TypeOneWayCall {
		c.uint64(4, &m.At)
		c.optUint64(100, &m.AfterMs)
	}
	c.pairs(headers, &m.Headers)
	c.string(headers+1, &m.Target.Key)
	c.string(headers+2, &m.Target.IdempotencyKey)
	c.string(headers+3, &m.Target.Scope)
	c.string(headers+4, &m.Target.LimitKey)
	c.uint32(10, &m.InvocationIDCompletionID)
	if m.Type == TypeCall {
		c.uint32(11, &m.CompletionID)
	}
	c.string(130, &m.Queueing)
}

func (m *Command) targetFields(c *codec) {
	t := &m.Target
	c.string(1, &m.ID)
	c.nested(3, m.ID == "" && t.Handler != "", func() {
		c.string(1, &t.Service)
		c.string(2, &t.Key)
		c.string(3, &t.Handler)
		c.string(4, &t.IdempotencyKey)
		c.string(5, &t.Scope)
	})
	c.nested(4, m.ID == "" && t.Handler == "", func() {
		c.string(1, &t.Service)
		c.string(2, &t.Key)
		c.string(3, &t.Scope)
	})
}

func (m *Meta) metaFields(c *codec) {
	c.string(12, &m.Name)
	c.text(101, &m.CallSite)
	c.optFixed32(102, &m.InputHash)
	c.bool(103, &m.IsAlongside)
	c.uint32(104, &m.AfterResult)
	c.bool(105, &m.HasNoUndo)
	c.optUint32(106, &m.CancelsBefore)
	c.uint32(107, &m.WaitsBeforeCancel)
	c.pairs(108, &m.Positions)
	c.uint32(109, &m.Undoes)
	c.uint32(110, &m.Cancellation)
	c.bool(111, &m.IsCleanup)
	c.optUint32(112, &m.Role)
	c.bool(113, &m.IsKept)
	c.bool(114, &m.HasUndo)
	c.string(115, &m.Fingerprint)
}

func (m *StreamWrite) commonFields(c *codec) {
	c.string(1, &m.Key)
	c.string(2, &m.Scope)
	c.items(3, &m.Items)
	c.uint64(4, &m.RetentionMs)
	c.uint64(5, &m.MaxBytes)
}

func (m *EventQuery) topicFields(c *codec) {
	c.string(1, &m.Name)
	c.string(2, &m.Key)
	c.string(3, &m.Scope)
}

func (m *EventQuery) queryFields(c *codec) {
	m.topicFields(c)
	c.uint64(4, &m.After)
	c.uint64(5, &m.LookBackMs)
}

func (m *ReceivedEvent) fields(c *codec) {
	c.uint64(1, &m.Position)
	c.string(2, &m.ID)
	c.bytes(3, &m.Value)
}

func (m *Notification) fields(c *codec) {
	r := &m.Result
	if m.Type == TypeSignal {
		c.signal(&m.SignalIndex, &m.SignalName)
		c.bool(100, &m.ToNewest)
		optional(c, 101, &m.Note, (*Note).fields)
		c.string(102, &m.Reason)
		c.result(4, 5, 6, r)
		return
	}
	c.uint32(1, &m.CompletionID)
	c.result(4, 5, 6, r)
	if c.stringIf(16, r.Kind == ResultInvocationID, &r.InvocationID) {
		r.Kind = ResultInvocationID
	}
	if c.nested(17, r.Kind == ResultStateKeys, func() { c.strings(1, &r.Keys) }) {
		r.Kind = ResultStateKeys
	}
}

func (m *Note) fields(c *codec) {
	c.string(1, &m.Subject)
	c.string(2, &m.Schema)
	c.bool(3, &m.IsAsync)
	c.bool(4, &m.IsUnstorable)
}

func (m *Awaited) fields(c *codec) {
	c.uint32s(1, &m.Completions)
	c.uint32s(2, &m.Signals)
	c.strings(3, &m.NamedSignals)
	c.uint32s(100, &m.Consumed)
}

func (m *Suspension) fields(c *codec) {
	m.Awaited.fields(c)
	c.bool(101, &m.IsProvisional)
	c.bool(102, &m.IsBlocked)
}

func (m *Error) fields(c *codec) {
	c.uint32(1, &m.Code)
	c.text(2, &m.Message)
	c.text(3, &m.Stacktrace)
	c.optUint32(4, &m.RelatedCommandIndex)
	c.optString(5, &m.RelatedCommandName)
	c.optUint32(6, &m.RelatedCommandType)
	c.optUint64(8, &m.NextRetryDelayMs)
	c.uint32(9, (*uint32)(&m.Behavior))
	c.bool(101, &m.SawCancel)
	messages(c, 102, &m.InvalidEvents, func(e *InvalidEvent, c *codec) {
		c.uint64(1, &e.Index)
		c.text(2, &e.Message)
	})
	c.string(103, &m.CommitQuestion)
	c.optString(104, &m.Details)
	optional(c, 100, &m.Awaiting, (*Awaited).fields)
}

func (m *ProposeRunCompletion) fields(c *codec) {
	c.uint32(1, &m.CompletionID)
	// Unlike in other messages, the value is not a sub-message.
	if c.bytesIf(14, m.Result.Kind == ResultValue, &m.Result.Value) {
		m.Result.Kind = ResultValue
	}
	c.failure(15, &m.Result)
}

func (m *RunAttemptFailed) fields(c *codec) {
	c.uint32(1, &m.CompletionID)
	c.nested(2, true, func() { m.Failure.fields(c) })
	c.uint32(3, &m.Failures)
	c.uint64(4, &m.NextDelayMs)
}

func (m *SuspendRequest) fields(c *codec) {
	c.bool(1, &m.Drains)
	c.uint32(2, &m.Early)
}

func (m *ProposeSchemaNote) fields(c *codec) {
	c.nested(101, true, func() { m.Note.fields(c) })
	c.result(4, 5, 6, &m.Result)
}

func (m *StepOutput) fields(c *codec) {
	m.commonFields(c)
	c.uint32(6, &m.CompletionID)
	c.optBool(7, &m.KeepFailed)
}

func (m *AtWork) fields(c *codec) {
	c.items(1, &m.InvocationIDs)
	c.bool(2, &m.Continues)
	c.uint32(3, &m.MaxSessions)
	c.bool(4, &m.FetchesState)
	c.bool(5, &m.KeepsResults)
}

func (m *FetchedState) fields(c *codec) {
	c.optBytes(1, &m.Value)
	c.strings(2, &m.Keys)
	messages(c, 3, &m.Rest, (*StateEntry).fields)
	c.bool(4, &m.IsComplete)
}

func (e *StateEntry) fields(c *codec) {
	c.string(1, &e.Key)
	c.bytes(2, &e.Value)
}

func (m *RunAck) fields(c *codec) {
	c.uint32(1, &m.CompletionID)
	c.strings(180, &m.Links)
}

func (*End) fields(*codec)              {}
func (*AwaitingRequest) fields(*codec)  {}
func (m *StepStopped) fields(c *codec)  { c.uint32(1, &m.CompletionID) }
func (m *SetTags) fields(c *codec)      { c.pairs(1, &m.Tags) }
func (m *CloseSession) fields(c *codec) { c.text(1, &m.Reason) }
func (m *GoAway) fields(c *codec)       { c.text(1, &m.Reason) }
func (m *Credit) fields(c *codec)       { c.uint32(1, &m.Bytes) }

// startBody is a Start as it is encoded. A replay check moves its entry count, and a strict invocation its handler,
// to another field, so that an SDK without the feature rejects the attempt instead of running it.
type startBody struct {
	Start
	strictHandler Opt[string]
	hiddenHandler Opt[string]
	checkEntries  uint32
}

// fields only encodes. [Decode] reads a startBody.
func (m *Start) fields(c *codec) {
	b := startBody{Start: *m}
	if len(m.NewSeeds) > 0 {
		b.hiddenHandler = Some(m.Handler)
		b.Handler += " (its random values need a newer SDK)"
	}
	if m.IsStrict {
		b.strictHandler, b.checkEntries = Some(b.Handler), m.KnownEntries
		b.Handler += " (its strict cancellation needs a newer SDK)"
	}
	if m.IsReplayCheck {
		b.KnownEntries, b.checkEntries = 0, m.KnownEntries
	}
	b.fields(c)
}

func (m *startBody) fields(c *codec) {
	c.bytes(1, &m.RawID)
	c.string(2, &m.InvocationID)
	c.uint32(3, &m.KnownEntries)
	if m.IsReplayCheck {
		c.uint32(140, &m.checkEntries)
	}
	messages(c, 4, &m.State, (*StateEntry).fields)
	c.bool(5, &m.PartialState)
	c.string(6, &m.Key)
	c.uint32(7, &m.RetryCount)
	c.uint64(8, &m.SinceLastEntryMs)
	c.varintIf(9, m.RandomSeed != 0, &m.RandomSeed)
	c.string(10, &m.Scope)
	c.string(11, &m.LimitKey)
	c.string(100, &m.Service)
	c.string(101, &m.Handler)
	c.optString(151, &m.strictHandler)
	if !m.IsReplayCheck {
		c.uint32(140, &m.checkEntries)
	}
	c.uint32(102, &m.Attempt)
	messages(c, 103, &m.StepFailures, (*OperationValue).fields)
	messages(c, 108, &m.StepDelays, (*OperationValue).fields)
	c.string(104, &m.IdempotencyKey)
	optional(c, 109, &m.KeptKeys, (*KeptKeys).fields)
	c.uint32(110, &m.FirstAwakeable)
	c.string(111, &m.Kept)
	c.uint32(112, &m.FailedEntries)
	c.optUint32(113, &m.LostEntries)
	c.optUint64(115, &m.JournalID)
	c.strings(119, &m.EarlierIDs)
	c.string(105, &m.RecordedOn)
	c.string(106, &m.Deployment)
	c.optUint64(107, &m.Fence)
	c.bool(120, &m.TakesSchemaNotes)
	c.bool(123, &m.IsCodeReplaced)
	c.uint32(124, &m.PassedEntries)
	c.uint32(125, &m.GivenEntries)
	c.bool(126, &m.IsMetered)
	c.bool(127, &m.EndsCalls)
	c.bool(128, &m.MayBeReplaced)
	c.bool(129, &m.IsFromIngress)
	c.bool(131, &m.TakesEarlyUndos)
	c.uint32(160, &m.SuspendSleepMs)
	c.bool(132, &m.ServesState)
	c.uint64(170, &m.TestTime)
	c.bool(171, &m.IsDevelopment)
	optional(c, 130, &m.Tags, (*SetTags).fields)
	optional(c, 141, &m.AwaitedBefore, (*Awaited).fields)
	optional(c, 150, &m.Trace, (*Trace).fields)
	optional(c, 142, &m.LookAhead, (*LookAhead).fields)
	c.string(180, &m.CommitHistory)
	messages(c, 114, &m.NewSeeds, func(s *NewSeed, c *codec) {
		c.uint32(1, &s.After)
		c.varintIf(2, s.RandomSeed != 0, &s.RandomSeed)
	})
	c.optString(152, &m.hiddenHandler)
	c.bool(153, &m.TakesOmittedResults)
	c.optString(154, &m.OmittingHandler)
	c.optString(121, &m.AcceptedInput)
	c.optString(122, &m.AcceptedPromises)
}

func (m *OperationValue) fields(c *codec) {
	c.uint32(1, &m.CompletionID)
	c.uint64(2, &m.Value)
}

func (m *KeptKeys) fields(c *codec) {
	messages(c, 1, &m.Bases, func(b *KeyBase, c *codec) {
		c.string(1, &b.Base)
		c.uint32(2, &b.LastCompletionID)
	})
	messages(c, 2, &m.Steps, func(s *StepKey, c *codec) {
		c.string(1, &s.Name)
		c.uint32(2, &s.Occurrence)
		c.string(3, &s.Key)
	})
	c.strings(3, &m.Unknown)
}

func (m *Trace) fields(c *codec) {
	c.string(1, &m.TraceID)
	c.string(2, &m.Traceparent)
	c.string(3, &m.Tracestate)
	c.bool(4, &m.IsNewTrace)
}

func (m *LookAhead) fields(c *codec) {
	c.uint64(1, &m.Now)
	c.bool(2, &m.HasPromises)
	messages(c, 3, &m.Promises, func(p *SettledPromise, c *codec) {
		c.string(1, &p.Name)
		c.result(2, 3, 4, &p.Result)
	})
	messages(c, 4, &m.Sleeps, (*OperationValue).fields)
	c.bool(5, &m.HasEvents)
	messages(c, 6, &m.Events, func(e *EventLookup, c *codec) {
		e.Query.queryFields(c)
		c.bytes(6, &e.Received)
	})
	c.bool(7, &m.HasLists)
	messages(c, 8, &m.Lists, func(l *ListTail, c *codec) {
		c.string(1, &l.Name)
		c.uint64(2, &l.Length)
		c.items(3, &l.Items)
	})
}
