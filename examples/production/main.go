// The handlers of the production example. See docs/operations/production-example.md in Holdfast's repository.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	_ "github.com/go-sql-driver/mysql"

	hf "holdfast"
	"holdfast/hfsql"
)

// connectionsMax limits the connections of one pod to MySQL, and its idle ones to each region.
const connectionsMax = 10

type App struct {
	Pool     *sql.DB
	DB       *hfsql.DB
	Uploads  Uploads
	Platform Platform
}

func (a *App) Definitions() []hf.Definition {
	return []hf.Definition{
		Deploy.Handle(a.deploy, hf.Promises(Upload), hf.ConcurrentUndos()),
		UploadURL.Handle(a.uploadURL),
		Start.Handle(a.start, hf.Private()),
		Stop.Handle(a.stop, hf.Private()),
		Switch.Handle(a.switchTo, hf.Private()),
		RollBack.Handle(a.rollBack),
		Delete.Handle(a.delete, hf.Private()),
		Remove.Handle(a.remove, hf.Private()),
		Discard.Handle(a.discard),
		ScheduleDeletions.Handle(a.scheduleDeletions),
		// A release that renames or changes declared state fails its check.
		hf.States("domain", deletions),
	}
}

func main() {
	slog.SetDefault(slog.New(hf.NewLogHandler(slog.NewJSONHandler(os.Stdout, nil))))
	if err := serve(); err != nil {
		slog.Error("cannot serve the handlers", "error", err)
		os.Exit(1)
	}
}

func serve() error {
	for _, name := range []string{"IDENTITY_KEY", "MYSQL_DSN", "UPLOAD_BUCKET", "REGION_URL"} {
		if os.Getenv(name) == "" {
			return fmt.Errorf("set the environment variable %s", name)
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	app, err := newApp(ctx)
	if err != nil {
		return err
	}
	endpoint, err := hf.NewEndpoint(app.Definitions()...)
	if err != nil {
		return err
	}
	return hf.Serve(ctx, endpoint, hf.ServeConfig{Addr: ":9080", IdentityKeys: strings.Split(os.Getenv("IDENTITY_KEY"), ",")})
}

// newApp opens no connection, so a pod also starts during an outage of MySQL, S3 or a region.
func newApp(ctx context.Context) (*App, error) {
	pool, err := sql.Open("mysql", os.Getenv("MYSQL_DSN"))
	if err != nil {
		return nil, err
	}
	pool.SetMaxOpenConns(connectionsMax)
	pool.SetMaxIdleConns(connectionsMax)
	// Less than wait_timeout in the DSN, after which MySQL closes an idle connection.
	pool.SetConnMaxIdleTime(10 * time.Second)
	// After a planned failover, an old connection would stay on the former primary.
	pool.SetConnMaxLifetime(time.Minute)

	settings, err := config.LoadDefaultConfig(ctx)
	if err != nil {
		return nil, err
	}
	// Stores other than Amazon S3 often have no host name for each bucket.
	store := s3.NewFromConfig(settings, func(o *s3.Options) { o.UsePathStyle = o.BaseEndpoint != nil })

	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxIdleConnsPerHost = connectionsMax
	return &App{
		Pool:     pool,
		DB:       hfsql.New(pool, hfsql.MySQL),
		Uploads:  Uploads{Client: store, Bucket: os.Getenv("UPLOAD_BUCKET")},
		Platform: Platform{Client: &http.Client{Transport: transport}, URL: os.Getenv("REGION_URL")},
	}, nil
}
