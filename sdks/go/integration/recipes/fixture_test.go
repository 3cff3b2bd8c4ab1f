package recipes

import (
	"bytes"
	"context"
	"crypto/rand"
	"database/sql"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"holdfast/hfsql"
)

// A database is a temporary database whose network can fail after a commit.
type database struct {
	pool    *sql.DB
	pgxPool *pgxpool.Pool // nil for MySQL
	db      *hfsql.DB

	// If failsAfterCommit is set, the next commit succeeds, but loses its response and sets isUnreachable.
	failsAfterCommit, isUnreachable atomic.Bool
}

func createDatabase(t *testing.T, driver, variable, dropOptions string) (dsn, name string) {
	if dsn = os.Getenv(variable); dsn == "" {
		t.Skipf("set %s to test against this database", variable)
	}
	admin, name := must(sql.Open(driver, dsn)), "recipes_"+strings.ToLower(rand.Text())
	must(admin.Exec("CREATE DATABASE " + name))
	t.Cleanup(func() {
		must(admin.Exec("DROP DATABASE " + name + dropOptions))
		admin.Close()
	})
	return dsn, name
}

func openMySQL(t *testing.T) *database {
	dsn, name := createDatabase(t, "mysql", "HOLDFAST_TEST_MYSQL_DSN", "")
	d, config := &database{}, must(mysql.ParseDSN(dsn))
	config.DBName, config.DialFunc = name, d.dial
	d.pool = sql.OpenDB(must(mysql.NewConnector(config)))
	t.Cleanup(func() { d.pool.Close() })
	d.db = hfsql.New(d.pool, hfsql.MySQL)
	d.createTables(hfsql.MySQL)
	return d
}

func openPostgres(t *testing.T) *database {
	dsn, name := createDatabase(t, "pgx", "HOLDFAST_TEST_POSTGRES_DSN", " WITH (FORCE)")
	d, config := &database{}, must(pgxpool.ParseConfig(dsn))
	config.ConnConfig.Database, config.ConnConfig.DialFunc = name, d.dial
	config.MaxConns = 1 // A leaked connection blocks the test.
	d.pgxPool = must(pgxpool.NewWithConfig(t.Context(), config))
	t.Cleanup(d.pgxPool.Close)
	d.pool, d.db = stdlib.OpenDBFromPool(d.pgxPool), NewDB(d.pgxPool)
	d.createTables(hfsql.Postgres)
	return d
}

func (d *database) createTables(dialect hfsql.Dialect) {
	for _, statement := range append(dialect.OutboxSchema(), string(must(os.ReadFile("queries/schema.sql")))) {
		must(d.pool.Exec(statement))
	}
}

func (d *database) wantRows(t *testing.T, from string, want int) {
	t.Helper()
	var got int
	check(d.pool.QueryRow("SELECT count(*) FROM " + from).Scan(&got))
	if got != want {
		t.Errorf("%s has %d rows, want %d", from, got, want)
	}
}

func (d *database) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &faultyConn{Conn: conn, database: d}, nil
}

type faultyConn struct {
	net.Conn
	database      *database
	losesResponse atomic.Bool
}

func (c *faultyConn) Write(data []byte) (int, error) {
	if c.database.isUnreachable.Load() {
		c.Close()
	}
	isCommit := bytes.HasSuffix(data, []byte("COMMIT")) || bytes.HasSuffix(data, []byte("commit\x00"))
	c.losesResponse.Store(isCommit && c.database.failsAfterCommit.Swap(false))
	return c.Conn.Write(data)
}

func (c *faultyConn) Read(data []byte) (int, error) {
	n, err := c.Conn.Read(data)
	if c.losesResponse.Swap(false) {
		c.database.isUnreachable.Store(true)
		c.Close()
		return 0, io.ErrUnexpectedEOF
	}
	return n, err
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
