// This program serves the Go handlers of tools/go/mysql-failover.long.test.ts. Its arguments are the DSN and the address.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"os"

	_ "github.com/go-sql-driver/mysql"

	hf "holdfast"
	"holdfast/hfsql"
)

func book(ctx hf.Context, db *hfsql.DB, order int) (int, error) {
	execution, err := hfsql.Run(ctx, db, "book", func(ctx context.Context, tx hfsql.Tx) (int, error) {
		random := rand.IntN(1e9)
		_, err := tx.ExecContext(ctx, "INSERT INTO bookings VALUES (?, ?)", order, random)
		return random, err
	})
	if err != nil {
		return 0, err
	}
	return execution, hfsql.Do(ctx, db, "confirm", func(ctx context.Context, tx hfsql.Tx) error {
		_, err := tx.ExecContext(ctx, "INSERT INTO receipts VALUES (?, ?)", order, execution)
		return err
	})
}

func serve(dsn, address string) error {
	pool, err := sql.Open("mysql", dsn)
	if err != nil {
		return err
	}
	db := hfsql.New(pool, hfsql.MySQL)
	endpoint, err := hf.NewEndpoint(hf.NewHandler[int, int]("ledger", "book").Handle(func(ctx hf.Context, order int) (int, error) {
		return book(ctx, db, order)
	}))
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	fmt.Println("listening")
	return hf.Serve(context.Background(), endpoint, hf.ServeConfig{Listener: listener})
}

func main() {
	log.Fatal(serve(os.Args[1], os.Args[2]))
}
