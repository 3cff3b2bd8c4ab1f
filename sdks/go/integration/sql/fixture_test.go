package sql_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/stdlib"

	hf "holdfast"
	"holdfast/hfsql"
	"holdfast/ingress"
)

// hangLimit only turns a hang into a failure.
const hangLimit = 3 * time.Minute

// A fixture is an empty database, a server that reads its outbox, and handlers in this process.
type fixture struct {
	dialect              hfsql.Dialect
	dsn                  string
	pool                 *sql.DB
	db                   *hfsql.DB
	client               *ingress.Client
	ingressURL, adminURL string
	handlers             sync.Map // from a test's name to its func(hf.Context) (int64, error)
}

var runTest = hf.NewHandler[string, int64]("tests", "run")

func TestMain(m *testing.M) {
	if os.Getenv(childDialectVariable) != "" {
		serveAsChild()
	}
	os.Exit(m.Run())
}

func TestMySQL(t *testing.T)    { runTests(t, hfsql.MySQL) }
func TestPostgres(t *testing.T) { runTests(t, hfsql.Postgres) }

// newFixture creates the database, and makes the test parallel.
func newFixture(t *testing.T, dialect hfsql.Dialect) (f *fixture, outboxURL string) {
	variable := "HOLDFAST_TEST_" + strings.ToUpper(string(dialect)) + "_DSN"
	if os.Getenv(variable) == "" {
		t.Skipf("set %s to test against this database", variable)
	}
	t.Parallel()
	f = &fixture{dialect: dialect}
	return f, f.createDatabase(t, os.Getenv(variable))
}

func runTests(t *testing.T, dialect hfsql.Dialect) {
	f, outboxURL := newFixture(t, dialect)
	f.startServer(t, t.TempDir(), "HOLDFAST_OUTBOX_URL="+outboxURL)
	f.serve(t)
	for _, tests := range []map[string]func(*testing.T, *fixture){transactionTests, gateTests, outboxTests, encryptionTests, deduplicateTests} {
		for name, test := range tests {
			t.Run(name, func(t *testing.T) { test(t, f) })
		}
	}
}

// createDatabase returns the URL for the server's outbox.
func (f *fixture) createDatabase(t *testing.T, adminDSN string) (outboxURL string) {
	admin, name := openPool(f.dialect, adminDSN), "hfsql_"+strings.ToLower(rand.Text())
	must(admin.Exec("CREATE DATABASE " + name))
	drop := "DROP DATABASE " + name
	if f.dialect == hfsql.MySQL {
		config := must(mysql.ParseDSN(adminDSN))
		config.DBName = name
		f.dsn = config.FormatDSN()
		outboxURL = (&url.URL{Scheme: "mysql", User: url.UserPassword(config.User, config.Passwd), Host: config.Addr, Path: name}).String()
	} else {
		address := must(url.Parse(adminDSN))
		address.Path = name
		f.dsn, drop = address.String(), drop+" WITH (FORCE)"
		address.RawQuery = ""
		outboxURL = address.String()
	}
	f.pool = openPool(f.dialect, f.dsn)
	f.db = hfsql.New(f.pool, f.dialect)
	t.Cleanup(func() {
		f.pool.Close()
		must(admin.Exec(drop))
		admin.Close()
	})
	must(f.pool.Exec("CREATE TABLE effects (test varchar(200) NOT NULL, label varchar(50) NOT NULL)"))
	for _, statement := range f.dialect.OutboxSchema() {
		must(f.pool.Exec(statement))
	}
	return outboxURL
}

func holdfastCommand(args ...string) *exec.Cmd {
	command := exec.Command(cmp.Or(os.Getenv("HOLDFAST_BIN"), "holdfast"), args...)
	command.Stderr = os.Stderr
	return command
}

func (f *fixture) startServer(t *testing.T, data string, variables ...string) (stop func()) {
	server := holdfastCommand("serve", "--data", data, "--ingress-port", "0", "--admin-port", "0", "--json")
	server.Env = append(os.Environ(), variables...)
	output := must(server.StdoutPipe())
	check(server.Start())
	stop = sync.OnceFunc(func() {
		server.Process.Signal(os.Interrupt)
		server.Wait()
	})
	t.Cleanup(stop)
	var ready struct{ IngressURL, AdminURL string }
	check(json.NewDecoder(output).Decode(&ready))
	go io.Copy(io.Discard, output)
	f.ingressURL, f.adminURL = ready.IngressURL, ready.AdminURL
	f.client = must(ingress.New(f.ingressURL, ingress.Admin(f.adminURL)))
	return stop
}

func (f *fixture) serve(t *testing.T) {
	f.serveDefinitions(t, append(f.outboxHandlers(), runTest.Handle(func(ctx hf.Context, test string) (int64, error) {
		handler, _ := f.handlers.Load(test)
		return handler.(func(hf.Context) (int64, error))(ctx)
	}))...)
}

func (f *fixture) serveDefinitions(t *testing.T, definitions ...hf.Definition) {
	endpoint := must(hf.NewEndpoint(definitions...))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	stopped := make(chan error)
	go func() { stopped <- hf.Serve(t.Context(), endpoint, hf.ServeConfig{Listener: listener}) }()
	t.Cleanup(func() { check(<-stopped) })
	f.admin(http.MethodPost, "/deployments", map[string]any{"uri": "http://" + listener.Addr().String()}, nil)
}

func (f *fixture) admin(method, path string, body, result any) {
	var content io.Reader
	if body != nil {
		content = bytes.NewReader(must(json.Marshal(body)))
	}
	request := must(http.NewRequest(method, f.adminURL+path, content))
	request.Header.Set("Content-Type", "application/json")
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	data := must(io.ReadAll(response.Body))
	if response.StatusCode >= 300 {
		panic(fmt.Sprintf("%s %s: %s", method, path, data))
	}
	if result != nil {
		check(json.Unmarshal(data, result))
	}
}

func (f *fixture) start(t *testing.T, handler func(hf.Context) (int64, error)) *ingress.Invocation[int64] {
	f.handlers.Store(t.Name(), handler)
	return must(ingress.Service(f.client, runTest).Send(t.Context(), t.Name()))
}

func result[O any](t *testing.T, invocation *ingress.Invocation[O]) (O, error) {
	ctx, cancel := context.WithTimeout(t.Context(), hangLimit)
	defer cancel()
	return invocation.Result(ctx)
}

func wantResult(t *testing.T, invocation *ingress.Invocation[int64], want int64) {
	t.Helper()
	if got, err := result(t, invocation); got != want || err != nil {
		t.Fatalf("got %d, %v; want %d", got, err, want)
	}
}

func (f *fixture) awaitPause(t *testing.T, invocation *ingress.Invocation[int64]) {
	t.Helper()
	until(t, "the invocation pauses", func() bool {
		var described struct{ Status string }
		f.admin(http.MethodGet, "/invocations/"+invocation.ID, nil, &described)
		if described.Status == "completed" {
			t.Fatal("the invocation has completed instead of pausing")
		}
		return described.Status == "paused"
	})
}

// effect returns a statement that adds a row for the test.
func effect(test, label string) string {
	return fmt.Sprintf("INSERT INTO effects VALUES ('%s', '%s')", test, label)
}

// write returns a transaction's function that adds a row and returns result.
func write(test, label string, result int64) func(context.Context, hfsql.Tx) (int64, error) {
	return func(ctx context.Context, tx hfsql.Tx) (int64, error) {
		_, err := tx.ExecContext(ctx, effect(test, label))
		return result, err
	}
}

// wantEffects compares the labels of the test's rows, in alphabetical order.
func (f *fixture) wantEffects(t *testing.T, want string) {
	t.Helper()
	rows := must(f.pool.Query("SELECT label FROM effects WHERE test = '" + t.Name() + "' ORDER BY label"))
	defer rows.Close()
	var labels []string
	for rows.Next() {
		var label string
		check(rows.Scan(&label))
		labels = append(labels, label)
	}
	if got := strings.Join(labels, ", "); got != want {
		t.Errorf("got the effects %q, want %q", got, want)
	}
}

func (f *fixture) count(from string) (count int) {
	check(f.pool.QueryRow("SELECT count(*) FROM " + from).Scan(&count))
	return count
}

func until(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(hangLimit); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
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

// A commitHook replaces the commits of the transactions whose context has it.
type commitHook func(commit func() error) error

type commitHookKey struct{}

func withCommitHook(ctx hf.Context, hook commitHook) hf.Context {
	return hf.WithValue(ctx, commitHookKey{}, hook)
}

// openPool opens the real driver, and adds support for commit hooks.
func openPool(dialect hfsql.Dialect, dsn string) *sql.DB {
	var opener driver.DriverContext = mysql.MySQLDriver{}
	if dialect == hfsql.Postgres {
		opener = stdlib.GetDefaultDriver().(driver.DriverContext)
	}
	return sql.OpenDB(hookedConnector{must(opener.OpenConnector(dsn))})
}

type hookedConnector struct{ driver.Connector }

func (c hookedConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return hookedConn{conn.(realConn)}, nil
}

type realConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
	driver.NamedValueChecker
	driver.SessionResetter
}

type hookedConn struct{ realConn }

func (c hookedConn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	hook, ok := ctx.Value(commitHookKey{}).(commitHook)
	if !ok {
		return c.realConn.BeginTx(ctx, options)
	}
	// A commit that is on its way ignores a later cancellation.
	tx, err := c.realConn.BeginTx(context.WithoutCancel(ctx), options)
	return hookedTx{tx, hook}, err
}

type hookedTx struct {
	driver.Tx
	hook commitHook
}

func (tx hookedTx) Commit() error { return tx.hook(tx.Tx.Commit) }
