package hfsql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	hf "holdfast"
	"holdfast/internal/encryption"
	"holdfast/internal/sqlbridge"
	"holdfast/internal/value"
)

const outboxTable = "holdfast_outbox"

// An Outbox writes rows in one transaction. The server reads them if its setting outbox.url names the database.
//
// The server validates a row after the commit. A row that it rejects, for example because the handler is not
// registered, stays in the table with the reason in its error column.
type Outbox struct {
	dialect   Dialect
	tx        executor
	table     string
	keys      *encryption.Keyring
	lacksKeys bool // Encrypt received no keys
}

type executor interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

type executorFunc[R any] func(ctx context.Context, query string, args ...any) (R, error)

// ExecContext has a pointer receiver, so that an Outbox is comparable. The outbox does not read the result.
func (f *executorFunc[R]) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	_, err := (*f)(ctx, query, args...)
	return nil, err
}

// NewOutbox is [DB.Outbox] for a transaction of another library. exec sends a statement in that transaction, like the
// method Exec of a pgx.Tx. NewOutbox panics if the dialect is unknown.
func NewOutbox[R any](dialect Dialect, exec func(ctx context.Context, query string, args ...any) (R, error)) Outbox {
	dialect.mustBeValid()
	tx := executorFunc[R](exec)
	return Outbox{dialect: dialect, tx: &tx, table: outboxTable}
}

// Outbox returns an outbox that writes to the table holdfast_outbox in tx, which can be a [sql.Tx] or the argument of
// a transaction's function.
func (db *DB) Outbox(tx Tx) Outbox { return Outbox{dialect: db.dialect, tx: tx, table: outboxTable} }

// WithTable returns an outbox that writes to another table, such as "jobs" or "app.jobs". The name must match the
// server's setting outbox.table.
func (o Outbox) WithTable(name string) Outbox {
	parts := strings.Split(name, ".")
	for i, part := range parts {
		parts[i] = o.dialect.quote(part)
	}
	o.table = strings.Join(parts, ".")
	return o
}

// Encrypt returns an outbox that encrypts inputs and events, for handlers with [holdfast.Encrypt]. By default, an outbox
// uses the keyring of the handler whose step or transaction writes the row.
func (o Outbox) Encrypt(keys *hf.Keyring) Outbox {
	o.keys = (*encryption.Keyring)(keys)
	o.lacksKeys = !o.keys.IsValid()
	return o
}

// Send starts a handler of a service if the transaction commits. It accepts the options of a handler's own sends,
// except [holdfast.Header]. A delay counts from the insert.
func Send[I, O any](ctx context.Context, outbox Outbox, handler *hf.Handler[I, O], input I, options ...hf.CallOption) error {
	return outbox.send(ctx, handler.Target(), "", input, options)
}

// SendKeyed is [Send] for a handler of an object, or a shared handler of a workflow.
func SendKeyed[I, O any](ctx context.Context, outbox Outbox, handler *hf.KeyedHandler[I, O], key string, input I, options ...hf.CallOption) error {
	return outbox.send(ctx, handler.Target(), key, input, options)
}

// Submit is [Send] for a workflow. If the key already has a run, the server only deletes the row.
func Submit[I, O any](ctx context.Context, outbox Outbox, workflow *hf.Workflow[I, O], key string, input I, options ...hf.CallOption) error {
	return outbox.send(ctx, workflow.Target(), key, input, options)
}

// SendEvent sends an event if the transaction commits. The event has a scope only if its reference has one, also
// inside a handler.
func SendEvent[T any](ctx context.Context, outbox Outbox, event *hf.Event[T], payload T, options ...hf.EmitOption) error {
	key, columns, err := sqlbridge.ParseEmitOptions(event, payload, options)
	if err == nil {
		place := encryption.Place{Kind: encryption.Event, Name: event.Name(), Key: key, Scope: columns.Scope}
		err = outbox.insert(ctx, "event:"+event.Name(), place, payload, columns)
	}
	if err != nil {
		return fmt.Errorf("cannot write the event %q to the outbox: %w", event.Name(), err)
	}
	return nil
}

func (o Outbox) send(ctx context.Context, target hf.Target, key string, input any, options []hf.CallOption) error {
	columns, err := sqlbridge.ParseSendOptions(target, key, options)
	if err == nil {
		place := encryption.Place{Kind: encryption.Input, Service: target.Service, Handler: target.Handler, Key: key, Scope: columns.Scope}
		err = o.insert(ctx, target.String(), place, input, columns)
	}
	if err != nil {
		return fmt.Errorf("cannot write %s to the outbox: %w", target, err)
	}
	return nil
}

func (o Outbox) insert(ctx context.Context, handler string, place encryption.Place, input any, columns sqlbridge.SendOptions) error {
	switch id := columns.IdempotencyKey; {
	case o.tx == nil:
		return errors.New("the outbox has no transaction. Create it with DB.Outbox")
	case o.lacksKeys:
		return errors.New("Encrypt has no keys. Pass the result of NewKeyring or ParseKeyring")
	case id != "" && strings.TrimSpace(id) == "":
		return errors.New("the server ignores a blank idempotency key or event ID. Omit it, or pass one that identifies this row")
	}
	data, err := value.Encode(input)
	if err != nil {
		return err
	}
	data = cmp.Or(o.keys, sqlbridge.KeysOf(ctx)).Seal(data, place)
	delay := ""
	if d := columns.Delay; d > 0 {
		delay = fmt.Sprint(int64((d-1)/time.Millisecond+1), "ms")
	}
	var placeholders []string
	var args []any
	for i, text := range []string{handler, place.Key, string(data), delay, columns.Scope, columns.LimitKey, columns.IdempotencyKey, columns.Queue} {
		placeholders = append(placeholders, o.dialect.placeholder(i+1))
		args = append(args, sql.NullString{String: text, Valid: text != ""})
	}
	_, err = o.tx.ExecContext(ctx, "INSERT INTO "+o.table+" (handler, object_key, input, delay, scope, limit_key, idempotency_key, queue) "+
		"VALUES ("+strings.Join(placeholders, ", ")+")", args...)
	return err
}
