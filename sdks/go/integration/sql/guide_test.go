package sql_test

import (
	"os"
	"testing"

	hf "holdfast"
	"holdfast/hfsql"
	"holdfast/hftest"
	"holdfast/integration/manual/guides"
)

func TestGuideExample(t *testing.T) {
	dsn := os.Getenv("HOLDFAST_TEST_POSTGRES_DSN")
	if dsn == "" {
		t.Skip("set HOLDFAST_TEST_POSTGRES_DSN to test against this database")
	}
	f := &fixture{dialect: hfsql.Postgres}
	f.createDatabase(t, dsn)
	must(f.pool.Exec("CREATE TABLE accounts AS SELECT 'ada'::text AS id, 100::bigint AS cents"))
	debitTwice := hf.NewHandler[int64, int64]("accounts", "debitTwice")
	server := hftest.StartWithReplays(t, debitTwice.Handle(func(ctx hf.Context, cents int64) (int64, error) {
		if _, err := guides.Debit(ctx, f.db, "ada", cents); err != nil {
			return 0, err
		}
		return guides.Debit(ctx, f.db, "ada", cents)
	}))
	// The second debit rolls back, and the first is refunded.
	if _, err := hftest.SendService(server, debitTwice, 60).Result(t.Context()); !hf.IsTerminal(err) {
		t.Errorf("got %v, want a terminal error", err)
	}
	if left := must(hftest.SendService(server, debitTwice, 30).Result(t.Context())); left != 40 {
		t.Errorf("%d cents are left, want 40", left)
	}
}
