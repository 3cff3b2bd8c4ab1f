package wire

import "reflect"

// Command is a journal entry that the handler issues. The comments on the [Type] constants list the fields that
// each type uses. Other fields are not encoded.
type Command struct {
	Type Type
	Meta

	CompletionID             uint32
	InvocationIDCompletionID uint32

	Key     string // of a state entry, promise or list
	ID      string // of an invocation, awakeable or event
	Value   []byte
	Result  Result
	Headers []Pair
	Keys    []string
	Items   [][]byte

	// IsFetched asks the server to add the result of an eager read, and to respond with [FetchedState].
	IsFetched bool

	// ValueType is the Go type of Value or Result, which a replay needs for its comparison. It is never encoded.
	ValueType reflect.Type

	At      uint64      // milliseconds since the Unix epoch; 0 means now
	AfterMs Opt[uint64] // At as a duration from now, which the server prefers

	Target   Target
	Queueing string // the queue options of a call in their text form

	SignalIndex uint32 // 0 for a named signal
	SignalName  string

	Call uint32 // the completion ID of the call to cancel, or 0 for all calls without IsCleanup

	// These are never nil in a decoded command of a type that uses them.
	Stream *StreamWrite
	Range  *ListRange
	Event  *EventQuery
}

// Meta holds the fields that every command may have. A replay compares only Name and Positions.
type Meta struct {
	Name              string
	CallSite          string
	InputHash         Opt[uint32]
	IsAlongside       bool   // the handler received no notification since the previous command
	AfterResult       uint32 // the completion ID of the last notification received, if it was a result
	HasNoUndo         bool
	CancelsBefore     Opt[uint32]
	WaitsBeforeCancel uint32
	Positions         []Pair
	Undoes            uint32 // the completion ID of the step that this step reverses
	Cancellation      uint32 // the cancellation rule, or 0
	IsCleanup         bool
	Role              Opt[uint32] // one of the Role constants
	IsKept            bool
	HasUndo           bool
	Fingerprint       string // of a call, send or event, if Start has CommitHistory
}

// CancellationStrict is the only value of [Meta.Cancellation] that this SDK writes.
const CancellationStrict = 2

// Values of [Meta.Role].
const (
	RoleStep        = 0
	RoleRepeatable  = 1
	RoleAtMostOnce  = 2
	RoleClock       = 3
	RoleUndo        = 4
	RoleTicket      = 5
	RoleTransaction = 6
	RoleUndoTicket  = 7
)

// Target is the callee of a call. In a command that reads an invocation without its ID, it names an idempotent
// call if Handler is set, and otherwise a workflow.
type Target struct {
	Service        string
	Handler        string
	Key            string
	IdempotencyKey string
	Scope          string
	LimitKey       string
}

// StreamWrite holds items for a stream. An absent limit or option stays unchanged.
type StreamWrite struct {
	Key         string
	Scope       string
	Items       [][]byte
	RetentionMs uint64
	MaxBytes    uint64
	KeepFailed  Opt[bool]
}

// ListRange selects up to Limit items of a list, and names the range that the SDK has cached.
type ListRange struct {
	From       uint64
	IsFromEnd  bool
	Limit      uint64
	CachedFrom uint64
	CachedTo   uint64
	CachedHash uint64
}

// EventQuery names an event and, in a request, selects the next one.
type EventQuery struct {
	Name          string
	Key           string
	Scope         string
	After         uint64 // the position of the last event received, or 0 to begin at LookBackMs
	LookBackMs    uint64
	ReportsExpiry Opt[bool]
}

// ReceivedEvent is the value in the completion of [TypeRequestEvent].
type ReceivedEvent struct {
	Position uint64
	ID       string
	Value    []byte
}
