// Package transport serves the native protocol: discovery, health checks, and connections that each carry many
// concurrent attempts. It passes every attempt to a [Runner].
package transport

import "holdfast/internal/wire"

// Runner runs the attempts of all connections. Its methods must be safe for concurrent use, and must neither
// block nor call user code. The transport holds no lock while it calls a Runner or a [Session].
type Runner interface {
	// Open starts an attempt once its whole journal has arrived. Each journal entry is a *wire.Command or a
	// *wire.Notification, in stored order, and the first one is the input. Replay checks and webhook
	// verifications start here too. Open may send messages, including the final one, before it returns.
	Open(start *wire.Start, journal []wire.Message, out Sender) Session

	// AtWork returns the invocations whose attempt has ended, but which have a step function that still runs
	// here or whose result no attempt has consumed. The server routes their next attempts to this process.
	AtWork() []string

	// IsAtWork reports whether AtWork includes the invocation. The transport calls it from within
	// [Sender.Send] for every *wire.Error, so a session must hand over its running steps before it sends one.
	IsAtWork(invocationID string) bool

	// StepsStopped returns a channel that closes once the invocation's aborted step functions have returned or
	// exceeded their stop timeout, or nil if there are none. During a shutdown, [Sender.Send] calls it for every
	// *wire.Error and delays the error, because the next attempt runs in a process that cannot wait for them.
	StepsStopped(invocationID string) <-chan struct{}
}

// Session is the SDK's side of one attempt. Its methods run on goroutines that all attempts of a connection
// share, so they must only record the event and wake the attempt. They may be called concurrently, and may race
// with the attempt's final message. A panic in them ends only this attempt.
type Session interface {
	// Receive delivers a *wire.Notification, *wire.RunAck, *wire.FetchedState, *wire.SuspendRequest or
	// *wire.AwaitingRequest in the server's order. A shutdown of this process arrives as a SuspendRequest with
	// Drains. The session owns m.
	Receive(m wire.Message)

	// Abort reports that the attempt has ended without its final message. It is called at most once.
	Abort(cause *AbortError)
}

// Sender sends the messages of one attempt.
type Sender interface {
	// Send encodes the messages and queues them for one write. It is safe for concurrent use, never waits for
	// the network, retains nothing, and never calls the [Session], so the caller may hold the session's lock.
	//
	// A *wire.End, *wire.Suspension, *wire.Error or *wire.CloseSession ends the attempt. Send drops messages after
	// the end or an abort, and then returns false. If a message is too large or cannot be encoded, Send
	// pauses the invocation instead, returns false, and aborts the session from another goroutine.
	Send(messages ...wire.Message) bool
}

// StepResult is encoded as its proposal. If that cannot be sent, the error names the step.
type StepResult struct {
	wire.ProposeRunCompletion
	StepName string
}

// FlowController is a [Sender] that can tell when the server does not keep up.
type FlowController interface {
	// Writable returns nil if no message waits for credit. Otherwise, it returns a channel that closes once none
	// does, or the attempt has ended.
	Writable() <-chan struct{}
}

// AbortCode classifies an [AbortError].
type AbortCode uint8

// The reasons for an abort.
const (
	AbortOther          AbortCode = iota // any other reason, such as a pause
	AbortKilled                          // the invocation was killed
	AbortTimeout                         // the handler made no progress and did not suspend in time
	AbortServerShutdown                  // the next attempt uses the results of the running step functions
	AbortConnectionLost                  // the last messages may not have been recorded
)

// AbortError explains why an attempt ended without its final message.
type AbortError struct {
	Code   AbortCode
	Reason string
}

func (e *AbortError) Error() string { return "the attempt was aborted: " + e.Reason }

// abortCodes holds the CloseSession reasons that are constants of the protocol, and the reason for a lost connection.
var abortCodes = map[string]AbortCode{
	"killed":        AbortKilled,
	"abort timeout": AbortTimeout,
	"the server stops, and the next one continues": AbortServerShutdown,
	"the connection to the engine was lost":        AbortConnectionLost,
	reasonLost:                                     AbortConnectionLost,
}

// NewAbortError returns the error for the reason in a CloseSession frame.
func NewAbortError(reason string) *AbortError { return &AbortError{abortCodes[reason], reason} }
