package wire

// Start begins an attempt. KnownEntries journal entries follow it, and the first one is the input.
type Start struct {
	InvocationID     string
	RawID            []byte // InvocationID as 24 bytes
	KnownEntries     uint32
	State            []StateEntry
	PartialState     bool // keys that are not in State need a lazy read
	ServesState      bool // the server completes reads with [Command.IsFetched], which replace lazy reads
	Key              string
	RetryCount       uint32 // failed attempts since the last stored command
	SinceLastEntryMs uint64
	RandomSeed       uint64
	Scope            string
	LimitKey         string
	Service          string
	Handler          string
	Attempt          uint32
	IdempotencyKey   string
	Deployment       string
	RecordedOn       string      // the deployment that recorded the earlier entries, if it is another one
	Fence            Opt[uint64] // the log position at the start of the attempt

	StepFailures   []OperationValue // the failure count of each open step
	StepDelays     []OperationValue // the remaining backoff of each open step, in milliseconds
	KeptKeys       *KeptKeys        // set if some step keys do not start with InvocationID
	Kept           string           // a JSON array of the commands that a restart keeps beyond its journal
	FirstAwakeable uint32           // 0 means FirstAwakeableIndex
	EarlierIDs     []string         // for a restart, the IDs of its originals
	FailedEntries  uint32           // the journal's length when an attempt last ended without a suspension
	LostEntries    Opt[uint32]      // the journal's length when an attempt was last lost
	JournalID      Opt[uint64]      // changes if the invocation ID is reused after a purge, and after a restore
	PassedEntries  uint32           // the entries that the handler had received when it last suspended
	GivenEntries   uint32           // the entries sent to the attempt that recorded the last command

	AcceptedInput    Opt[string] // the fingerprints of the schemas that accepted the invocation
	AcceptedPromises Opt[string]

	TakesSchemaNotes bool
	EndsCalls        bool
	TakesEarlyUndos  bool // a compensating call may precede the completion of EndCalls
	IsStrict         bool // the journal records strict cancellation
	IsFromIngress    bool
	IsDevelopment    bool
	IsCodeReplaced   bool
	MayBeReplaced    bool
	IsMetered        bool // a rate limit applies, so a step retry needs a new attempt

	// This SDK neither omits results nor replays them. With OmittingHandler, Handler is a name that does not exist.
	TakesOmittedResults bool
	OmittingHandler     Opt[string]

	// NewSeeds replace RandomSeed in a restart. They are in ascending order of After.
	NewSeeds []NewSeed

	// TestTime is the time of a test server in milliseconds since the Unix epoch. It stands still during an attempt.
	TestTime uint64

	// SuspendSleepMs is set if the journal is expensive to replay. A shorter sleep ends the attempt only on request.
	SuspendSleepMs uint32

	// CommitHistory is set while the server has a restore window. See [ParseCommitHistoryRules].
	CommitHistory string

	Trace *Trace
	Tags  *SetTags // the server's current tags, if the handler has tags

	// IsReplayCheck is set if the SDK must execute nothing and only return a verdict.
	IsReplayCheck bool
	AwaitedBefore *Awaited
	LookAhead     *LookAhead
}

// StateEntry is one key of an object's or workflow's state.
type StateEntry struct {
	Key   string
	Value []byte
}

// OperationValue is a count, delay or time that belongs to one operation.
type OperationValue struct {
	CompletionID uint32
	Value        uint64
}

// NewSeed starts a new generator for the random values that follow the first After.
type NewSeed struct {
	After      uint32
	RandomSeed uint64
}

// KeptKeys holds the idempotency keys that the steps of a restarted invocation inherit.
type KeptKeys struct {
	Bases   []KeyBase // in ascending order of LastCompletionID
	Steps   []StepKey // take precedence over Bases
	Unknown []string  // keys under which an earlier invocation may have had an effect
}

// KeyBase is the key prefix of the steps up to a completion ID.
type KeyBase struct {
	Base             string
	LastCompletionID uint32
}

// StepKey is the key of one step. Occurrence counts the earlier steps of the same name.
type StepKey struct {
	Name       string
	Occurrence uint32
	Key        string
}

// Trace is the trace context of an attempt.
type Trace struct {
	TraceID     string
	Traceparent string
	Tracestate  string
	IsNewTrace  bool
}

// LookAhead asks a replay check to simulate waking the invocation. A list is known only if its flag is set.
type LookAhead struct {
	Now         uint64 // milliseconds since the Unix epoch
	HasPromises bool
	Promises    []SettledPromise
	Sleeps      []OperationValue // the start times of pending sleeps
	HasEvents   bool
	Events      []EventLookup
	HasLists    bool
	Lists       []ListTail
}

// SettledPromise is a workflow promise that has a result.
type SettledPromise struct {
	Name   string
	Result Result
}

// EventLookup is the result of an event query. Received is an encoded [ReceivedEvent], or empty if there is none.
type EventLookup struct {
	Query    EventQuery
	Received []byte
}

// ListTail holds the newest items of a list.
type ListTail struct {
	Name   string
	Length uint64
	Items  [][]byte
}
