package main

import (
	"context"

	hf "holdfast"
	"holdfast/hfsql"
)

var Record = hf.NewHandler[string, hf.Void]("history", "record")

func history(db *hfsql.DB) hf.Definition {
	return Record.Handle(func(ctx hf.Context, image string) (hf.Void, error) {
		return hf.Void{}, hfsql.Do(ctx, db, "insert", func(ctx context.Context, tx hfsql.Tx) error {
			_, err := tx.ExecContext(ctx, "INSERT INTO switches (image) VALUES (?)", image)
			return err
		})
	}, hf.On(Switched), hf.Private())
}
