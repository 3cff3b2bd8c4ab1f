package guides

import (
	"context"
	"database/sql"
	"errors"

	hf "holdfast"
	"holdfast/hfsql"
)

func Debit(ctx hf.Context, db *hfsql.DB, account string, cents int64) (int64, error) {
	const add = "UPDATE accounts SET cents = cents + $2 WHERE id = $1 RETURNING cents"
	refund := hfsql.Undo(func(ctx context.Context, tx hfsql.Tx, _ int64) error {
		_, err := tx.ExecContext(ctx, add, account, cents)
		return err
	})
	return hfsql.Run(ctx, db, "debit", func(ctx context.Context, tx hfsql.Tx) (left int64, err error) {
		err = tx.QueryRowContext(ctx, add, account, -cents).Scan(&left)
		if left < 0 || errors.Is(err, sql.ErrNoRows) {
			return 0, hf.Terminal(errors.New("not enough money")) // rolls back
		}
		return left, err
	}, refund)
}
