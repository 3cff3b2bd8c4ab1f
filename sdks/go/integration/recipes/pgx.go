package recipes

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	hf "holdfast"
	"holdfast/hfsql"
	"holdfast/recipes/generated/pgxdb"
)

var Announce = hf.NewHandler[string, hf.Void]("releases", "announce")

// NewDB shares the pool's connections. Call it once for each pool.
func NewDB(pool *pgxpool.Pool) *hfsql.DB {
	return hfsql.New(stdlib.OpenDBFromPool(pool), hfsql.Postgres)
}

// WithPgx runs fn in a savepoint of tx, and then closes the pgx.Tx.
func WithPgx(ctx context.Context, tx hfsql.Tx, fn func(pgx.Tx) error) error {
	return hfsql.WithDriverConn(tx, func(conn *stdlib.Conn) error {
		// The statements are empty, because hfsql begins and commits the transaction.
		outer, err := conn.Conn().BeginTx(ctx, pgx.TxOptions{BeginQuery: ";", CommitQuery: ";"})
		if err != nil {
			return err
		}
		defer outer.Commit(ctx)
		return pgx.BeginFunc(ctx, outer, fn)
	})
}

func PublishRelease(ctx hf.Context, db *hfsql.DB, app string) error {
	return hfsql.Do(ctx, db, "publish release", func(ctx context.Context, tx hfsql.Tx) error {
		return WithPgx(ctx, tx, func(tx pgx.Tx) error {
			if err := pgxdb.New(tx).AddRelease(ctx, app); err != nil {
				return err
			}
			return hfsql.Send(ctx, hfsql.NewOutbox(hfsql.Postgres, tx.Exec), Announce, app)
		})
	})
}
