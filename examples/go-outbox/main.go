// Saves an order and starts its workflow atomically. The program needs no SDK, because Holdfast reads the outbox table.
//
//	DATABASE='shop:secret@tcp(localhost:3306)/shop' go run . o-17 lamp
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"log"
	"os"

	_ "github.com/go-sql-driver/mysql"
)

func placeOrder(ctx context.Context, db *sql.DB, id, item string) error {
	input, err := json.Marshal(map[string]string{"item": item})
	if err != nil {
		return err
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	const start = "INSERT INTO holdfast_outbox (handler, object_key, input) VALUES ('fulfil/run', ?, ?)"
	if _, err := tx.ExecContext(ctx, start, id, string(input)); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, "INSERT INTO orders (id, item) VALUES (?, ?)", id, item); err != nil {
		return err
	}
	return tx.Commit()
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: go run . ORDER ITEM")
	}
	db, err := sql.Open("mysql", os.Getenv("DATABASE"))
	if err != nil {
		log.Fatal(err)
	}
	if err := placeOrder(context.Background(), db, os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}
