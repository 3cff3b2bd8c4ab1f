package hfsql_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"time"

	hf "holdfast"
	"holdfast/hfsql"
)

type Order struct {
	ID      string `json:"id"`
	Account int64  `json:"account"`
	Cents   int64  `json:"cents"`
}

var (
	Fulfil = hf.NewWorkflow[Order, int64]("fulfil")

	ErrInsufficientFunds = hf.NewError("insufficient-funds")

	pool *sql.DB // from sql.Open, with any driver for the dialect
)

// The account is debited exactly once, and refunded if the workflow later fails or is cancelled.
func ExampleRun() {
	db := hfsql.New(pool, hfsql.MySQL)
	const add = "UPDATE accounts SET cents = cents + ? WHERE id = ?"

	fulfil := Fulfil.Handle(func(ctx hf.Context, order Order) (int64, error) {
		debit := func(ctx context.Context, tx hfsql.Tx) (balance int64, err error) {
			// With sqlc's database/sql output, pass tx to the generated function New.
			if _, err := tx.ExecContext(ctx, add, -order.Cents, order.Account); err != nil {
				return 0, err
			}
			err = tx.QueryRowContext(ctx, "SELECT cents FROM accounts WHERE id = ?", order.Account).Scan(&balance)
			if err == nil && balance < 0 {
				return 0, ErrInsufficientFunds // rolls back, and is not retried
			}
			return balance, err
		}
		refund := func(ctx context.Context, tx hfsql.Tx, _ int64) error {
			_, err := tx.ExecContext(ctx, add, order.Cents, order.Account)
			return err
		}
		return hfsql.Run(ctx, db, "debit", debit, hfsql.Undo(refund), hfsql.Isolation(sql.LevelReadCommitted), hf.Timeout(10*time.Second))
	})
	if _, err := hf.NewEndpoint(fulfil); err != nil {
		log.Fatal(err)
	}
}

// The workflow starts if and only if the order is saved.
func ExampleSubmit() {
	db := hfsql.New(pool, hfsql.Postgres)
	place := func(ctx context.Context, order Order) error {
		tx, err := pool.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if _, err := tx.ExecContext(ctx, "INSERT INTO orders (id, cents) VALUES ($1, $2)", order.ID, order.Cents); err != nil {
			return err
		}
		if err := hfsql.Submit(ctx, db.Outbox(tx), Fulfil, order.ID, order); err != nil {
			return err
		}
		return tx.Commit()
	}
	if err := place(context.Background(), Order{ID: "order-7", Account: 12, Cents: 4900}); err != nil {
		log.Fatal(err)
	}
}

func ExampleDialect_TransactionsSchema() {
	fmt.Println(hfsql.Postgres.TransactionsSchema())
	// Output: CREATE TABLE holdfast_transactions (id varchar(36) PRIMARY KEY, created_ms bigint NOT NULL, result text)
}
