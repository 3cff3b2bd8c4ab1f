package recipes

import (
	"context"

	hf "holdfast"
	"holdfast/hfsql"
	"holdfast/recipes/generated/mysqldb"
)

func AddRelease(ctx hf.Context, db *hfsql.DB, app string) (int64, error) {
	return hfsql.Run(ctx, db, "add release", func(ctx context.Context, tx hfsql.Tx) (int64, error) {
		queries := mysqldb.New(tx)
		if err := queries.AddRelease(ctx, app); err != nil {
			return 0, err
		}
		return queries.CountReleases(ctx, app)
	})
}
