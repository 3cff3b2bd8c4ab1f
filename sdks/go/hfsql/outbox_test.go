package hfsql

import (
	"context"
	"database/sql"
	"testing"

	hf "holdfast"
)

// recordingTx keeps the arguments of the last statement.
type recordingTx struct {
	Tx
	args []any
}

func (tx *recordingTx) ExecContext(_ context.Context, _ string, args ...any) (sql.Result, error) {
	tx.args = args
	return nil, nil
}

func TestEventScope(t *testing.T) {
	const scopeColumn = 4
	tx, event := &recordingTx{}, hf.NewEvent[any]("paid", nil)
	outbox := (&DB{dialect: Postgres}).Outbox(tx)
	for want, reference := range map[sql.NullString]*hf.Event[any]{{}: event, {String: "acme", Valid: true}: event.InScope("acme")} {
		if err := SendEvent(t.Context(), outbox, reference, nil); err != nil || tx.args[scopeColumn] != want {
			t.Errorf("got %v, %v; want the scope %v", tx.args, err, want)
		}
	}
	if SendEvent(t.Context(), outbox, event.InScope(""), nil) == nil {
		t.Error("an empty scope was accepted")
	}
}
