package sql_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	hf "holdfast"
	"holdfast/hfsql"
	"holdfast/hftest"
)

func testForcedReplays(t *testing.T, f *fixture) {
	var executions atomic.Int64
	server := hftest.StartWithReplays(t, runTest.Handle(func(ctx hf.Context, test string) (int64, error) {
		_, err := hfsql.Run(ctx, f.db, "charge", func(ctx context.Context, tx hfsql.Tx) (int64, error) {
			return write(test, "charge", executions.Add(1))(ctx, tx)
		}, undo(test))
		return 0, errors.Join(err, errDeclined)
	}))
	if _, err := hftest.SendService(server, runTest, t.Name()).Result(t.Context()); !errors.Is(err, errDeclined) || executions.Load() != 1 {
		t.Fatalf("got %v after %d executions", err, executions.Load())
	}
	f.wantEffects(t, "charge, undo 1")
}
