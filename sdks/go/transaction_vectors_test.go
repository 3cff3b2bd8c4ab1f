package holdfast

import (
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"holdfast/internal/sqlbridge"
	"holdfast/internal/value"
	"holdfast/internal/wire"
)

// transaction runs the operation of a journal vector without a database. Package hfsql tests the statements.
func (p *programRun) transaction(ctx Context, op programOp) (result string, err error) {
	description := fakeTransaction(op.Name, func(ctx context.Context, _ []byte) (string, error) {
		p.executed(op.Name)
		return op.Name + " done", behave(ctx, op.Behavior)
	})
	if op.Undo != "" {
		description.Undo = fakeTransaction(undoPrefix+op.Name, func(ctx context.Context, undone []byte) (Void, error) {
			var of string
			if err := json.Unmarshal(undone, &of); err != nil {
				return Void{}, err
			}
			p.executed("undo " + op.Name + " of " + of)
			return Void{}, behave(ctx, op.Undo)
		})
	}
	err = sqlbridge.Run(ctx, description, func(data []byte) error { return json.Unmarshal(data, &result) })
	return result, err
}

// fakeTransaction treats every ticket that it has not issued as gone.
func fakeTransaction[T any](name string, fn func(ctx context.Context, undone []byte) (T, error)) *sqlbridge.Transaction {
	const issued = "00000000-0000-0000-0000-000000000000"
	released := make(chan struct{})
	close(released)
	return &sqlbridge.Transaction{
		Name: name, ResultType: reflect.TypeFor[T](),
		Issue:   func(context.Context) (string, error) { return issued, nil },
		Release: func(string, bool) <-chan struct{} { return released },
		Execute: func(ctx context.Context, e sqlbridge.Execution) ([]byte, error) {
			if e.Ticket != issued {
				return nil, &Error{Status: 410, Code: sqlbridge.CodeTicketUsed}
			}
			return e.Call(ctx, func(ctx context.Context) (any, error) { return fn(ctx, e.UndoneResult) })
		},
	}
}

func TestTicketFormatVectors(t *testing.T) {
	var vectors struct{ ValidTickets, InvalidTickets []string }
	readVectors(t, "tickets.json", &vectors)
	reader := &transaction{Transaction: &sqlbridge.Transaction{}, session: &session{}}
	for i, ticket := range slices.Concat(vectors.ValidTickets, vectors.InvalidTickets) {
		if _, err := reader.decodeTicket(wire.ValueResult([]byte(value.Quote(ticket))), 1); (err == nil) != (i < len(vectors.ValidTickets)) {
			t.Errorf("%q: got the error %v", ticket, err)
		}
	}
}
