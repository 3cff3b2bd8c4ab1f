package wire

// Message is a pointer to one of this package's message structs.
type Message interface {
	// MessageType returns the type code of the message's frame.
	MessageType() Type
	fields(c *codec)
}

// Opt is a field whose zero value differs from its absence.
type Opt[T any] struct {
	Value T
	Set   bool
}

// Some returns an [Opt] that is set to v.
func Some[T any](v T) Opt[T] { return Opt[T]{v, true} }

// Pair is a header, a tag or an item of metadata.
type Pair struct{ Key, Value string }

// Failure is a terminal failure as the journal stores it. Code is an HTTP-like status.
type Failure struct {
	Code     uint32
	Message  string
	Metadata []Pair
}

// ResultKind selects the field of a [Result] that applies.
type ResultKind uint8

// The kinds of results. The last two occur only in completions.
const (
	ResultVoid ResultKind = iota
	ResultValue
	ResultFailure
	ResultInvocationID
	ResultStateKeys
)

// Result is the outcome of an operation. The zero value is void.
type Result struct {
	Kind         ResultKind
	Value        []byte
	Failure      *Failure
	InvocationID string
	Keys         []string
}

// ValueResult returns a result that holds value.
func ValueResult(value []byte) Result { return Result{Kind: ResultValue, Value: value} }

// FailureResult returns a result that holds failure.
func FailureResult(failure *Failure) Result { return Result{Kind: ResultFailure, Failure: failure} }

// Signal indexes. Indexes up to 16 are reserved.
const (
	CancelSignalIndex   = 1
	NoteSignalIndex     = 16
	FirstAwakeableIndex = 17
)

// Notification is a completion or, with [TypeSignal], a signal.
type Notification struct {
	Type         Type
	CompletionID uint32
	Result       Result

	SignalIndex uint32 // 0 for a named signal
	SignalName  string
	ToNewest    bool   // deliver a named signal to the newest wait instead of the oldest
	Note        *Note  // with NoteSignalIndex
	Reason      string // with CancelSignalIndex; "" means "request"
}

// Note is a journal entry that is not a command, so it affects neither command indexes nor completion IDs.
type Note struct {
	Subject      string // the newest note for a subject wins
	Schema       string
	IsAsync      bool
	IsUnstorable bool
}

// Awaited lists the notifications that an invocation waits for. At least one list must have an item.
type Awaited struct {
	Completions  []uint32
	Signals      []uint32
	NamedSignals []string
	Consumed     []uint32 // for each of NamedSignals, how many signals the handler has already consumed
}

// Suspension ends an attempt without a result. Any awaited notification resumes the invocation.
type Suspension struct {
	Awaited
	IsProvisional bool // the invocation also resumes after a delay
	IsBlocked     bool // that delay can be long
}

// Behavior tells the server what to do after an [Error].
type Behavior uint32

// The behaviors.
const (
	BehaviorRetry Behavior = iota
	BehaviorPause
	BehaviorFail
)

// Codes of an [Error].
const (
	CodeHandlerError      = 500
	CodeJournalMismatch   = 570
	CodeProtocolViolation = 571
	CodeReplayVerdict     = 572
	CodeWebhookVerdict    = 573
	CodeIncompatible      = 690
	CodeUnstoredResult    = 691
)

// Error ends an attempt with an error that is not the invocation's outcome.
type Error struct {
	Code                uint32
	Message             string
	Stacktrace          string
	RelatedCommandIndex Opt[uint32] // counts only commands; the input is 0
	RelatedCommandName  Opt[string]
	RelatedCommandType  Opt[uint32]
	NextRetryDelayMs    Opt[uint64]
	Behavior            Behavior
	Awaiting            *Awaited // starts the next attempt early
	SawCancel           bool
	InvalidEvents       []InvalidEvent
	CommitQuestion      string      // see [CommitQuestion.Encode]
	Details             Opt[string] // can quote payloads; if it is set, Message quotes none
}

// FullMessage returns the message with its details for a developer.
func (m *Error) FullMessage() string {
	if m.Details.Value == "" {
		return m.Message
	}
	return m.Message + "\nPayload details: " + m.Details.Value
}

// InvalidEvent identifies an event of the input batch that caused an [Error].
type InvalidEvent struct {
	Index   uint64
	Message string
}

// End ends an attempt and its invocation, with the last output as the outcome.
type End struct{}

// ProposeRunCompletion asks the server to record the result of a step.
type ProposeRunCompletion struct {
	CompletionID uint32
	Result       Result
}

// RunAck confirms that a proposed result is durable. The proposing attempt receives it instead of a completion.
type RunAck struct {
	CompletionID uint32
	Links        []string // replaces [CommitHistoryRules.Links], unless it is empty
}

// RunAttemptFailed reports a failed execution of a step that the SDK retries within the attempt.
type RunAttemptFailed struct {
	CompletionID uint32
	Failure      Failure
	Failures     uint32 // includes this one
	NextDelayMs  uint64
}

// SuspendRequest asks an attempt to finish its running work and then suspend.
type SuspendRequest struct {
	Drains bool   // the attempt must not start any more steps
	Early  uint32 // if not 0, the request applies only until the next notification
}

// FetchedState is the result of the oldest read with [Command.IsFetched] that has none yet.
type FetchedState struct {
	Value      Opt[[]byte]  // of GetEagerState, if the entry exists
	Keys       []string     // of GetEagerStateKeys, except for those in Rest
	Rest       []StateEntry // with IsComplete, the entries that the attempt has neither fetched nor written
	IsComplete bool         // the SDK now knows every entry
}

// AwaitingRequest asks an attempt what it waits for.
type AwaitingRequest struct{}

// Awaiting is the response to [AwaitingRequest].
type Awaiting struct{ Awaited }

// ProposeSchemaNote asks the server to record a note. The server responds with a signal at [NoteSignalIndex].
type ProposeSchemaNote struct {
	Note   Note
	Result Result
}

// SetTags replaces the invocation's tags.
type SetTags struct{ Tags []Pair }

// StepOutput carries stream items that the current execution of a step has written.
type StepOutput struct {
	StreamWrite
	CompletionID uint32
}

// StepStopped reports that a cancellation has interrupted a step.
type StepStopped struct{ CompletionID uint32 }

// CloseSession ends a session without a final message.
type CloseSession struct{ Reason string }

// Credit allows the receiver to send more body bytes in a session.
type Credit struct{ Bytes uint32 }

// GoAway announces that no new sessions may start on the connection.
type GoAway struct{ Reason string }

// AtWork lists invocations whose step functions this process still executes.
type AtWork struct {
	InvocationIDs [][]byte // raw IDs
	Continues     bool     // the list continues in the next frame
	MaxSessions   uint32
	FetchesState  bool // the SDK supports [Start.ServesState]
	KeepsResults  bool // unacknowledged step results survive when the server stops
}

func (*Start) MessageType() Type                { return TypeStart }
func (*Suspension) MessageType() Type           { return TypeSuspension }
func (*Error) MessageType() Type                { return TypeError }
func (*End) MessageType() Type                  { return TypeEnd }
func (*ProposeRunCompletion) MessageType() Type { return TypeProposeRunCompletion }
func (*RunAck) MessageType() Type               { return TypeRunAck }
func (*RunAttemptFailed) MessageType() Type     { return TypeRunAttemptFailed }
func (*SuspendRequest) MessageType() Type       { return TypeSuspendRequest }
func (*FetchedState) MessageType() Type         { return TypeFetchedState }
func (*AwaitingRequest) MessageType() Type      { return TypeAwaitingRequest }
func (*Awaiting) MessageType() Type             { return TypeAwaiting }
func (*ProposeSchemaNote) MessageType() Type    { return TypeProposeSchemaNote }
func (*SetTags) MessageType() Type              { return TypeSetTags }
func (*StepOutput) MessageType() Type           { return TypeStepOutput }
func (*StepStopped) MessageType() Type          { return TypeStepStopped }
func (*CloseSession) MessageType() Type         { return TypeCloseSession }
func (*Credit) MessageType() Type               { return TypeCredit }
func (*GoAway) MessageType() Type               { return TypeGoAway }
func (*AtWork) MessageType() Type               { return TypeAtWork }
func (m *Command) MessageType() Type            { return m.Type }
func (m *Notification) MessageType() Type       { return m.Type }
