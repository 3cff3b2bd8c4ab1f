package sql_test

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	hf "holdfast"
	"holdfast/hfsql"
	"holdfast/ingress"
)

func TestMySQLRestore(t *testing.T)    { runScenarios(t, hfsql.MySQL, restoreScenarios) }
func TestPostgresRestore(t *testing.T) { runScenarios(t, hfsql.Postgres, restoreScenarios) }

// Work with many links would ask about the commits of other scenarios, so it runs alone.
var manyLinks = map[string]func(*scenario){"many links": restoreReturnedState(12, 1, 12)}

func TestMySQLRestoreWithManyLinks(t *testing.T)    { runScenarios(t, hfsql.MySQL, manyLinks) }
func TestPostgresRestoreWithManyLinks(t *testing.T) { runScenarios(t, hfsql.Postgres, manyLinks) }

// A job selects a function of a scenario.
type job struct {
	Test, Role string
	Cents      int64
}

// services are the handlers of one endpoint. Each one runs the function of its job.
type services struct {
	keys    *hf.Keyring
	run     *hf.Handler[job, []int64]
	account *hf.KeyedHandler[job, []int64]
	order   *hf.Workflow[job, []int64]
	paid    *hf.Event[job]
}

type jobFunc func(ctx hf.Context, cents int64) ([]int64, error)

func (f *fixture) serveJobs(t *testing.T, name string, keys *hf.Keyring) *services {
	s := &services{
		keys, hf.NewHandler[job, []int64](name, "run"), hf.NewObjectHandler[job, []int64](name+"Account", "run"),
		hf.NewWorkflow[job, []int64](name + "Order"), hf.NewEvent[job](name+".paid", nil),
	}
	run := func(ctx hf.Context, j job) ([]int64, error) {
		fn, _ := f.handlers.Load(j.Test + " " + j.Role)
		return fn.(jobFunc)(ctx, j.Cents)
	}
	definitions := []hf.Definition{s.run.Handle(run, hf.On(s.paid)), s.account.Handle(run), s.order.Handle(run)}
	if keys != nil {
		definitions = append(definitions, hf.Encrypt(keys))
	}
	f.serveDefinitions(t, definitions...)
	return s
}

// A scenario is a test that spans a backup and its restores. All scenarios share the server and run concurrently,
// because starting a server takes much longer than they do.
type scenario struct {
	*fixture
	*services
	t *testing.T

	isWaiting, mayContinue chan struct{} // isWaiting is closed when the scenario ends
	phase                  int
	backedUp               chan struct{} // closed after the older backup
	restores               *atomic.Int32
	commits                atomic.Int64
	payers                 sync.Map // has the ID of each invocation that has called pay
}

func runScenarios(t *testing.T, dialect hfsql.Dialect, tests map[string]func(*scenario)) {
	f, outboxURL := newFixture(t, dialect)
	variables := []string{"HOLDFAST_OUTBOX_URL=" + outboxURL, "HOLDFAST_BACKUP_RESTORE_WINDOW=8d"}
	stop := f.startServer(t, t.TempDir(), variables...)
	// The outbox history must have begun before the backup.
	until(t, "the server has started the outbox history", func() bool {
		var count int
		return f.pool.QueryRow("SELECT count(*) FROM holdfast_outbox_history").Scan(&count) == nil && count > 0
	})

	var scenarios []*scenario
	var restores atomic.Int32
	backedUp := make(chan struct{})
	variants := map[string]*services{"plain": f.serveJobs(t, "plain", nil), "encrypted": f.serveJobs(t, "encrypted", keys)}
	for variant, services := range variants {
		for name, test := range tests {
			if variant == "encrypted" && (name == "long journal" || name == "many links") {
				continue // The first is slow, the second must run alone, and encryption changes nothing in them.
			}
			s := &scenario{
				fixture: f, services: services, backedUp: backedUp, restores: &restores,
				isWaiting: make(chan struct{}), mayContinue: make(chan struct{}),
			}
			scenarios = append(scenarios, s)
			go func() {
				defer close(s.isWaiting)
				t.Run(variant+" "+name, func(t *testing.T) {
					s.t = t
					test(s)
				})
			}()
		}
	}
	older, newer := filepath.Join(t.TempDir(), "older.tar"), filepath.Join(t.TempDir(), "newer.tar")
	backUp := func(file string) { check(holdfastCommand("backup", file, "--admin-url", f.adminURL).Run()) }
	restore := func(file string) {
		stop()
		data := filepath.Join(t.TempDir(), "restored")
		check(holdfastCommand("restore", file, data, "--activate").Run())
		restores.Add(1)
		stop = f.startServer(t, data, variables...)
	}
	for _, enterPhase := range []func(){
		func() { backUp(older); close(backedUp) },
		func() { backUp(newer) },
		func() { restore(older) },
		func() { restore(older) },
		func() { restore(newer) },
		func() { panic("a scenario has too many restores") },
	} {
		scenarios = slices.DeleteFunc(scenarios, func(s *scenario) bool {
			_, isRunning := <-s.isWaiting
			return !isRunning
		})
		if len(scenarios) == 0 {
			return
		}
		enterPhase()
		for _, s := range scenarios {
			s.mayContinue <- struct{}{}
		}
	}
}

// nextPhase waits until every scenario has called it or has ended, and the server is ready for the next phase.
func (s *scenario) nextPhase() {
	s.phase++
	s.isWaiting <- struct{}{}
	<-s.mayContinue
}

// backUp makes the older backup. A second call makes the newer one.
func (s *scenario) backUp() { s.nextPhase() }

// restore replaces the server. The first two calls restore the older backup, and the third one restores the newer.
func (s *scenario) restore() {
	if s.phase == 1 {
		s.backUp()
	}
	s.nextPhase()
}

func (s *scenario) isRestored() bool { return s.restores.Load() > 0 }

// define returns a function that creates jobs for fn.
func (s *scenario) define(role string, fn jobFunc) func(cents int64) job {
	test := s.t.Name()
	s.handlers.Store(test+" "+role, fn)
	return func(cents int64) job { return job{test, role, cents} }
}

// defineBank defines a job that pays its amount.
func (s *scenario) defineBank() func(cents int64) job {
	return s.define("bank", func(ctx hf.Context, cents int64) ([]int64, error) { return s.pay(ctx, cents) })
}

// pay books an amount, and returns the number of the commit.
func (s *scenario) pay(ctx hf.Context, cents int64, options ...hf.StepOption) ([]int64, error) {
	s.payers.Store(ctx.Invocation().ID, true)
	return hfsql.Run(ctx, s.db, "book", func(ctx context.Context, tx hfsql.Tx) ([]int64, error) {
		err := s.book(ctx, tx, cents)
		return []int64{s.commits.Add(1)}, err
	}, options...)
}

func (s *scenario) book(ctx context.Context, tx hfsql.Tx, cents int64) error {
	_, err := tx.ExecContext(ctx, effect(s.t.Name(), fmt.Sprint(cents)))
	return err
}

// wantLedger compares the amounts, in ascending order.
func (s *scenario) wantLedger(want ...int64) {
	s.t.Helper()
	rows := must(s.pool.Query("SELECT label FROM effects WHERE test = '" + s.t.Name() + "'"))
	defer rows.Close()
	var got []int64
	for rows.Next() {
		got = append(got, 0)
		check(rows.Scan(&got[len(got)-1]))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		s.t.Errorf("got the ledger %v, want %v", got, want)
	}
}

// awaitBackup is a step that the backup has without its result.
func (s *scenario) awaitBackup(ctx hf.Context) error {
	return hf.Do(ctx, "wait", func(context.Context) error {
		<-s.backedUp
		return nil
	})
}

// newClient returns a client of the current server.
func (s *scenario) newClient() *ingress.Client {
	options := []ingress.ClientOption{ingress.Admin(s.adminURL)}
	if s.keys != nil {
		options = append(options, ingress.Encrypt(s.keys))
	}
	return must(ingress.New(s.ingressURL, options...))
}

func (s *scenario) send(j job, options ...ingress.SendOption) (id string) {
	return must(ingress.Service(s.newClient(), s.run).Send(s.t.Context(), j, options...)).ID
}

// submit starts the scenario's workflow.
func (s *scenario) submit(j job) (id string) {
	return must(ingress.Workflow(s.newClient(), s.order, s.t.Name()).Submit(s.t.Context(), j)).ID
}

type commitQuestion struct {
	Evidence string
	Lost     []struct {
		ID, Evidence, Result string
		IsErased             bool
	}
}

type description struct {
	Status         string
	CommitQuestion *commitQuestion
}

func (s *scenario) describe(id string) (d description) {
	s.admin(http.MethodGet, "/invocations/"+id, nil, &d)
	return d
}

func (s *scenario) act(id, action string, body map[string]any) {
	s.admin(http.MethodPost, "/invocations/"+id+"/"+action, body, nil)
}

// settle returns "completed" or "paused".
func (s *scenario) settle(id string) (status string) {
	s.t.Helper()
	until(s.t, "the invocation completes or pauses", func() bool {
		status = s.describe(id).Status
		return status == "completed" || status == "paused"
	})
	return status
}

// outcome waits until the invocation has completed.
func (s *scenario) outcome(id string) ([]int64, error) {
	s.t.Helper()
	if s.settle(id) == "paused" {
		s.t.Fatalf("the invocation has paused: %+v", s.describe(id).CommitQuestion)
	}
	return result(s.t, ingress.Attach[[]int64](s.newClient(), id))
}

func (s *scenario) succeed(id string) []int64 {
	s.t.Helper()
	values, err := s.outcome(id)
	if err != nil {
		s.t.Fatal(err)
	}
	return values
}

func (s *scenario) wantResult(id string, want ...int64) {
	s.t.Helper()
	if got := s.succeed(id); !slices.Equal(got, want) {
		s.t.Errorf("got the result %v, want %v", got, want)
	}
}

// lose starts a job before the backup, lets it succeed on the original server, and restores the backup.
func (s *scenario) lose(j job) (id string, result []int64) {
	s.t.Helper()
	id = s.send(j)
	s.backUp()
	result = s.succeed(id)
	s.payers.Clear()
	s.restore()
	return id, result
}

// nextQuestion waits until an invocation that has called pay asks a question.
func (s *scenario) nextQuestion() (id string, question *commitQuestion) {
	s.t.Helper()
	until(s.t, "a transaction asks a question", func() bool {
		s.payers.Range(func(payer, _ any) bool {
			id = payer.(string)
			question = s.describe(id).CommitQuestion
			return question == nil
		})
		return question != nil
	})
	return id, question
}

func (s *scenario) answer(id, answer string) {
	s.act(id, "resolve-commit", map[string]any{"answer": answer})
}

// A stringSet is safe for concurrent use.
type stringSet struct{ sync.Map }

func (s *stringSet) add(item string) { s.Store(item, true) }

func (s *stringSet) len() (count int) {
	for range s.Range {
		count++
	}
	return count
}

// charge is a step that collects its idempotency key.
func (s *stringSet) charge(ctx hf.Context) error {
	return hf.Do(ctx, "charge", func(ctx context.Context) error {
		s.add(hf.IdempotencyKey(ctx))
		return nil
	})
}
