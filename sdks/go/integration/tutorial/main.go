package main

import (
	"cmp"
	"context"
	"database/sql"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	_ "github.com/go-sql-driver/mysql"

	hf "holdfast"
	"holdfast/hfsql"
)

type App struct{ Platform Platform }

func (a *App) Definitions() []hf.Definition {
	return []hf.Definition{
		Deploy.Handle(a.deploy, hf.Promises(Upload), hf.ConcurrentUndos()),
		Start.Handle(a.start, hf.Private()),
		Stop.Handle(a.stop, hf.Private()),
		Switch.Handle(a.switchTo),
		Delete.Handle(a.delete, hf.Private()),
	}
}

func main() {
	slog.SetDefault(slog.New(hf.NewLogHandler(slog.NewTextHandler(os.Stdout, nil))))
	if err := serve(); err != nil {
		slog.Error("cannot serve the handlers", "error", err)
		os.Exit(1)
	}
}

func serve() error {
	app := &App{Platform: demoPlatform{pause: time.Second}}
	definitions := app.Definitions()
	if dsn := os.Getenv("MYSQL_DSN"); dsn != "" {
		pool, err := sql.Open("mysql", dsn)
		if err != nil {
			return err
		}
		definitions = append(definitions, history(hfsql.New(pool, hfsql.MySQL)))
	}
	endpoint, err := hf.NewEndpoint(definitions...)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return hf.Serve(ctx, endpoint, hf.ServeConfig{Addr: "127.0.0.1:" + cmp.Or(os.Getenv("PORT"), "9080")})
}
