// Package sqlbridge lets package hfsql use parts of package holdfast that are not public. Package holdfast decides
// what the journal records, and package hfsql decides what the database stores.
package sqlbridge

import (
	"context"
	"reflect"
	"time"

	"holdfast/internal/encryption"
	"holdfast/internal/wire"
)

// CodeTicketUsed is the code of the terminal error that makes a transaction take a new ticket.
const CodeTicketUsed = "transaction-ticket-used"

// A Transaction describes the steps of one transaction, or of its undo.
type Transaction struct {
	Name         string
	ResultType   reflect.Type
	Options      []any         // each is a holdfast.StepOption
	IsReadOnly   bool          // it has no ticket
	KeyRetention time.Duration // of Deduplicate, or 0
	Undo         *Transaction
	Err          error // incorrect use, which pauses the invocation

	// Issue inserts a ticket.
	Issue func(context.Context) (string, error)
	// Execute returns the encoded result. It returns a terminal error, or any error in the last attempt, only after
	// it has verified that the ticket can never be committed. If it cannot verify that, it returns an *Unverified.
	Execute func(context.Context, Execution) ([]byte, error)
	// Release starts to delete a ticket, and closes the channel when it has finished. Unless the journal has the
	// transaction's result, a committed ticket must stay.
	Release func(ticket string, isRecorded bool) <-chan struct{}
	// RequireNotUndone returns an error that pauses the invocation if the database has an undo that the journal lacks.
	RequireNotUndone func(context.Context, Execution) error
}

// An Invocation is the one that runs a transaction.
type Invocation struct {
	ID, Scope, Key string
	Handler        string // "service/handler", with the current names
}

// An Execution is one call of a transaction's step.
type Execution struct {
	Ticket      string
	Attempt     int
	MaxAttempts int // 0 for no limit
	// Keys encrypts the result in the ticket's row. The results that cross this bridge are not encrypted.
	Keys *encryption.Keyring

	Invocation Invocation
	// History is nil if the commit is not recorded for restores. An undo has that of the transaction that it reverses.
	History *History

	// An undo has the ticket of the transaction that it reverses, and that transaction's result if it is recorded.
	UndoneTicket   string
	UndoneResult   []byte
	IsUndoneResult bool

	// Call runs the application's function inside the step interceptors, and encodes its result. A panic is an error.
	Call func(context.Context, func(context.Context) (any, error)) ([]byte, error)
}

// Unverified ends the attempt without counting against the step's retry policy. It does not wrap the error that it
// reports, because a terminal one would become the step's outcome.
type Unverified struct{ Message string }

func (e *Unverified) Error() string { return e.Message }

// SendOptions holds the call options that the outbox table has columns for.
type SendOptions struct {
	Delay                                  time.Duration
	Scope, LimitKey, IdempotencyKey, Queue string
}

// Package holdfast sets these during its initialization.
var (
	// Run takes a holdfast.Context. It passes the recorded result to decode, whose error pauses the invocation.
	Run func(ctx context.Context, t *Transaction, decode func([]byte) error) error
	// IsPause reports whether err pauses the invocation.
	IsPause func(err error) bool
	// AskOperator returns an error that wraps err, and pauses the invocation with a question.
	AskOperator func(err error, question wire.CommitQuestion) error
	// RejectedOption returns a holdfast.StepOption that makes a step fail with err.
	RejectedOption func(err error) any
	// KeysOf returns the keyring of the handler or step that ctx belongs to, or nil.
	KeysOf func(ctx context.Context) *encryption.Keyring
	// ParseSendOptions takes a holdfast.Target and a []holdfast.CallOption.
	ParseSendOptions func(target any, key string, options any) (SendOptions, error)
	// ParseEmitOptions takes a *holdfast.Event, its payload and a []holdfast.EmitOption. It also returns the key.
	ParseEmitOptions func(event, payload, options any) (key string, _ SendOptions, _ error)
)
