package recipes

import (
	"context"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hfsql"
	"holdfast/hftest"
	"holdfast/recipes/generated/postgresdb"
)

var release = hf.NewHandler[string, int64]("releases", "add")

// loseCommitResult keeps the first attempt from learning that it has committed. The retry must return 1, and add no row.
func loseCommitResult(t *testing.T, d *database, handler func(hf.Context, *hfsql.DB, string) (int64, error)) {
	server := hftest.Start(t, release.Handle(func(ctx hf.Context, app string) (int64, error) { return handler(ctx, d.db, app) }))
	d.failsAfterCommit.Store(true)
	run := hftest.SendService(server, release, "shop")
	server.Settle()
	if _, err := run.Output(t.Context()); err == nil || !d.isUnreachable.Swap(false) {
		t.Fatal("the result of the commit was not lost")
	}
	d.wantRows(t, "releases", 1)
	server.Advance(time.Minute)
	if got, err := run.Output(t.Context()); got != 1 || err != nil {
		t.Errorf("got %d, %v; want 1", got, err)
	}
	d.wantRows(t, "releases", 1)
}

func TestSqlcCommitsOnceOnMySQL(t *testing.T) { loseCommitResult(t, openMySQL(t), AddRelease) }

func TestSqlcCommitsOnceOnPostgres(t *testing.T) {
	loseCommitResult(t, openPostgres(t), func(ctx hf.Context, db *hfsql.DB, app string) (int64, error) {
		return hfsql.Run(ctx, db, "add release", func(ctx context.Context, tx hfsql.Tx) (int64, error) {
			check(postgresdb.New(tx).AddRelease(ctx, app))
			return postgresdb.New(tx).CountReleases(ctx, app)
		})
	})
}
