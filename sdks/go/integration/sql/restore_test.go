package sql_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	hf "holdfast"
	"holdfast/hfsql"
	"holdfast/ingress"
)

var restoreScenarios = map[string]func(*scenario){
	"callees":                   restoreCallees,
	"half of a fan-out":         restoreFanOut,
	"repeated request":          restoreRepeatedRequest,
	"other invoices":            func(s *scenario) { restoreOtherInvoices(s, false) },
	"other invoices in callees": func(s *scenario) { restoreOtherInvoices(s, true) },
	"other workflow keys":       restoreOtherKeys,
	"into a workflow":           func(s *scenario) { restoreOtherPath(s, false) },
	"out of a workflow":         func(s *scenario) { restoreOtherPath(s, true) },
	"own and linked commits":    restoreOwnAndLinked,
	"reverted state":            restoreRevertedState,
	"returned state":            restoreReturnedState(2, 1, 2),
	"long journal":              restoreLongJournal,
	"equal call":                restoreEqualCall,
	"random value":              restoreRandomValue,
	"short timeout":             restoreShortTimeout,
	"only the ticket":           func(s *scenario) { restoreTicket(s, false) },
	"erased result":             func(s *scenario) { restoreTicket(s, true) },
	"lost undo, failure":        func(s *scenario) { restoreUndo(s, false, true, false) },
	"lost undo, success":        func(s *scenario) { restoreUndo(s, false, false, false) },
	"lost commit, failure":      func(s *scenario) { restoreUndo(s, true, true, false) },
	"lost commit, success":      func(s *scenario) { restoreUndo(s, true, false, false) },
	"key, lost undo, failure":   func(s *scenario) { restoreUndo(s, false, true, true) },
	"key, lost undo, success":   func(s *scenario) { restoreUndo(s, false, false, true) },
	"undo of a reused commit":   restoreReusedUndo,
	"newer backup, failure":     func(s *scenario) { restoreNewerBackup(s, true) },
	"newer backup, success":     func(s *scenario) { restoreNewerBackup(s, false) },
	"key after other results":   restoreKey,
	"outbox":                    restoreOutbox,
	"expiry":                    restoreExpiry,
}

// callAll calls the job with each amount concurrently, and returns the results of the calls that succeed.
func (s *scenario) callAll(ctx hf.Context, bank func(int64) job, amounts ...int64) (results []int64) {
	var futures []*hf.Future[[]int64]
	for _, cents := range amounts {
		futures = append(futures, s.run.Future(ctx, bank(cents)))
	}
	for _, future := range futures {
		result, _ := future.Get(ctx)
		results = append(results, result...)
	}
	return results
}

func restoreCallees(s *scenario) {
	var stepKeys stringSet
	bank := s.define("bank", func(ctx hf.Context, cents int64) ([]int64, error) {
		check(stepKeys.charge(ctx))
		random := hf.Rand(ctx).Int64N(1 << 50)
		return append(must(s.pay(ctx, cents)), random), nil
	})
	id, first := s.lose(s.define("shop", func(ctx hf.Context, cents int64) ([]int64, error) {
		check(s.awaitBackup(ctx))
		results := slices.Concat(must(s.pay(ctx, cents)), must(s.pay(ctx, cents)), s.callAll(ctx, bank, 1, 2, 2))
		return append(results, must(s.pay(ctx, 8))...), nil
	})(7))
	s.wantResult(id, first...)
	s.restore()
	s.wantResult(id, first...)
	s.wantLedger(1, 2, 2, 7, 7, 8)
	if stepKeys.len() != 3 {
		s.t.Errorf("the steps had %d keys, want 3", stepKeys.len())
	}
}

// The commits in the journal appear to be lost, because they directly precede the backup.
func restoreLongJournal(s *scenario) {
	const count = 1050
	waiting := make(chan struct{})
	wait := sync.OnceFunc(func() { close(waiting) })
	id := s.send(s.define("shop", func(ctx hf.Context, _ int64) ([]int64, error) {
		for range count {
			check(hfsql.Do(ctx, s.db, "visit", func(context.Context, hfsql.Tx) error { return nil }))
		}
		wait()
		check(s.awaitBackup(ctx))
		for _, cents := range must(hf.Run(ctx, "list", func(context.Context) ([]int64, error) {
			return map[bool][]int64{false: {2}, true: {2, 3, 4}}[s.isRestored()], nil
		})) {
			must(s.pay(ctx, cents))
		}
		return nil, nil
	})(0))
	<-waiting
	s.backUp()
	s.succeed(id)
	s.restore()
	_, question := s.nextQuestion()
	if len(question.Lost) != 1 {
		s.t.Fatalf("the question has %d lost commits, want 1", len(question.Lost))
	}
	s.answer(id, question.Lost[0].ID)
	s.succeed(id)
	s.wantLedger(2, 3, 4)
}

func restoreFanOut(s *scenario) {
	bank := s.define("bank", func(ctx hf.Context, cents int64) ([]int64, error) {
		if cents%2 == 0 && !s.isRestored() {
			return nil, errDeclined
		}
		return s.pay(ctx, cents)
	})
	id, _ := s.lose(s.define("shop", func(ctx hf.Context, _ int64) ([]int64, error) {
		check(s.awaitBackup(ctx))
		return s.callAll(ctx, bank, 2, 1, 4, 3), nil
	})(0))
	s.succeed(id)
	s.wantLedger(1, 2, 3, 4)
}

// A request that is sent again is recognized, but a key that is reused is new work.
func restoreRepeatedRequest(s *scenario) {
	bank := s.defineBank()
	shop := s.define("shop", func(ctx hf.Context, cents int64) ([]int64, error) { return s.run.Call(ctx, bank(cents)) })
	request := func(cents int64) {
		id := s.send(shop(cents), ingress.IdempotencyKey(fmt.Sprint("key-", cents)))
		s.succeed(id)
		s.act(id, "purge", map[string]any{})
	}
	request(1)
	request(1)
	s.backUp()
	request(2)
	first := s.succeed(s.submit(bank(3)))
	s.restore()
	request(2)
	s.wantResult(s.submit(bank(3)), first...)
	s.wantLedger(1, 1, 2, 3)
	request(1)
	request(2)
	s.wantLedger(1, 1, 1, 2, 2, 3)
}

func restoreOtherInvoices(s *scenario, inCallee bool) {
	bank := s.defineBank()
	id, _ := s.lose(s.define("shop", func(ctx hf.Context, _ int64) (results []int64, _ error) {
		check(s.awaitBackup(ctx))
		for _, cents := range must(hf.Run(ctx, "list", func(context.Context) ([]int64, error) {
			if s.isRestored() {
				return []int64{3, 2, 4, 5}, nil
			}
			return []int64{1, 2}, nil
		})) {
			if inCallee {
				results = append(results, must(s.run.Call(ctx, bank(cents)))...)
			} else {
				results = append(results, must(s.pay(ctx, cents))...)
			}
		}
		return results, nil
	})(0))

	payer, question := s.nextQuestion()
	if len(question.Lost) != 2 {
		s.t.Fatalf("got %+v, want two lost commits", question)
	}
	now, before, result := `run "list": [3,2,4,5]`, `run "list": [1,2]`, "[1]"
	if s.keys != nil {
		now, before, result = "input: (hidden by the codec)", "input: (hidden by the codec)", "(hidden by the codec)"
	} else if inCallee {
		now, before = `"Cents":3`, `"Cents":1`
	}
	if lost := question.Lost[0]; !strings.Contains(question.Evidence, now) || !strings.Contains(lost.Evidence, before) || lost.Result != result {
		s.t.Errorf("got the question %+v", question)
	}
	s.answer(payer, "new")
	payer, question = s.nextQuestion()
	s.answer(payer, question.Lost[1].ID)
	if payer, question = s.nextQuestion(); len(question.Lost) != 1 {
		s.t.Errorf("got %+v, want one lost commit", question)
	}
	s.answer(payer, "all-new")
	s.wantResult(id, 3, 2, 4, 5)
	s.wantLedger(1, 2, 3, 4, 5)
}

// The first workflow keeps its key, and the others get new ones.
func restoreOtherKeys(s *scenario) {
	bank := s.defineBank()
	id, _ := s.lose(s.define("shop", func(ctx hf.Context, _ int64) (results []int64, _ error) {
		check(s.awaitBackup(ctx))
		restores := must(hf.Run(ctx, "prefix", func(context.Context) (int64, error) { return int64(s.restores.Load()), nil }))
		for i := range 3 + 2*restores {
			key := fmt.Sprint(s.t.Name(), " ", i, " ", i*restores)
			results = append(results, must(s.order.Call(ctx, key, bank(i+1)))...)
		}
		return results, nil
	})(0))
	payer, question := s.nextQuestion()
	if len(question.Lost) != 2 {
		s.t.Fatalf("got %+v, want two lost commits", question)
	}
	s.answer(payer, question.Lost[0].ID)
	payer, _ = s.nextQuestion()
	s.answer(payer, "all-new")
	s.wantResult(id, 1, 2, 4, 5, 6)
	s.wantLedger(1, 2, 3, 3, 4, 5)
}

// A step decides whether the handler pays or a workflow does, and decides differently after the restore.
func restoreOtherPath(s *scenario, isKeyLost bool) {
	bank := s.defineBank()
	id, _ := s.lose(s.define("shop", func(ctx hf.Context, cents int64) ([]int64, error) {
		check(s.awaitBackup(ctx))
		if must(hf.Run(ctx, "assess", func(context.Context) (bool, error) { return s.isRestored() != isKeyLost, nil })) {
			return s.order.Call(ctx, s.t.Name(), bank(cents))
		}
		return s.pay(ctx, cents)
	})(5))
	payer, question := s.nextQuestion()
	s.answer(payer, question.Lost[0].ID)
	s.wantResult(id, 1)
	s.wantLedger(5)
}

// A request that is sent again has a lost commit, and another request has used the same state.
func restoreOwnAndLinked(s *scenario) {
	total := hf.NewState[int64]("total")
	charge := s.define("charge", func(ctx hf.Context, cents int64) ([]int64, error) {
		before := must(total.Get(ctx))
		return must(s.pay(ctx, cents)), total.Set(ctx, before+cents)
	})
	request := s.define("shop", func(ctx hf.Context, cents int64) ([]int64, error) {
		return s.account.Call(ctx, s.t.Name(), charge(cents))
	})
	key := ingress.IdempotencyKey(s.t.Name())
	s.backUp()
	s.succeed(s.send(request(100)))
	s.succeed(s.send(request(1), key))
	s.payers.Clear()
	s.restore()
	id := s.send(request(1), key)
	payer, question := s.nextQuestion()
	if len(question.Lost) != 2 {
		s.t.Fatalf("got %+v, want two lost commits", question)
	}
	s.answer(payer, question.Lost[0].ID)
	s.wantResult(id, 2)
	s.wantLedger(1, 100)
}

// A request without a key pays what the state owes. After the restore, another request finds the same state.
func restoreRevertedState(s *scenario) {
	owed := hf.NewState[int64]("owed")
	inAccount := func(role string, fn jobFunc) job {
		j := s.define(role, fn)(0)
		return s.define(role+" caller", func(ctx hf.Context, _ int64) ([]int64, error) { return s.account.Call(ctx, s.t.Name(), j) })(0)
	}
	credit := inAccount("credit", func(ctx hf.Context, _ int64) ([]int64, error) { return nil, owed.Set(ctx, 100) })
	payOut := inAccount("pay out", func(ctx hf.Context, _ int64) ([]int64, error) { return s.pay(ctx, must(owed.Get(ctx))) })
	s.succeed(s.send(credit))
	s.backUp()
	s.succeed(s.send(payOut))
	s.payers.Clear()
	s.restore()
	id := s.send(payOut)
	payer, question := s.nextQuestion()
	s.answer(payer, question.Lost[0].ID)
	s.wantResult(id, 1)
	s.wantLedger(100)
}

// A request pays what its callees have read from the state of several accounts. After each restore, another request
// reads the given number of accounts, and always the first.
func restoreReturnedState(lostAccounts int64, newAccounts ...int64) func(*scenario) {
	return func(s *scenario) {
		owed := hf.NewState[int64]("owed")
		read := s.define("read", func(ctx hf.Context, _ int64) ([]int64, error) { return []int64{must(owed.Get(ctx))}, nil })
		payOut := s.define("pay out", func(ctx hf.Context, accounts int64) ([]int64, error) {
			for i := range accounts {
				must(s.account.Call(ctx, fmt.Sprint(s.t.Name(), i), read(0)))
			}
			return s.pay(ctx, 100)
		})
		s.backUp()
		s.succeed(s.send(payOut(lostAccounts)))
		for _, accounts := range newAccounts {
			s.payers.Clear()
			s.restore()
			id := s.send(payOut(accounts))
			payer, question := s.nextQuestion()
			s.answer(payer, question.Lost[0].ID)
			s.wantResult(id, 1)
		}
		s.wantLedger(100)
	}
}

// readRestores is a step whose result differs after a restore.
func (s *scenario) readRestores(ctx hf.Context) {
	must(hf.Run(ctx, "next", func(context.Context) (int32, error) { return s.restores.Load(), nil }))
}

// The call is equal, but follows another result. Only an answer ends the question.
func restoreEqualCall(s *scenario) {
	bank := s.defineBank()
	id, _ := s.lose(s.define("shop", func(ctx hf.Context, cents int64) ([]int64, error) {
		check(s.awaitBackup(ctx))
		s.readRestores(ctx)
		return s.run.Call(ctx, bank(cents))
	})(10))
	payer, _ := s.nextQuestion()
	s.act(payer, "resume", map[string]any{})
	s.nextQuestion()
	s.wantLedger(10)
	s.answer(payer, "new")
	s.succeed(id)
	s.wantLedger(10, 10)
}

// A workflow that is started again has another random seed.
func restoreRandomValue(s *scenario) {
	order := s.define("order", func(ctx hf.Context, cents int64) ([]int64, error) {
		hf.UUID(ctx)
		return s.pay(ctx, cents)
	})
	s.backUp()
	s.succeed(s.submit(order(1)))
	s.payers.Clear()
	s.restore()
	s.submit(order(1))
	if _, question := s.nextQuestion(); len(question.Lost) != 1 {
		s.t.Errorf("got %+v, want one lost commit", question)
	}
	s.wantLedger(1)
}

// The timeout is shorter than the usual wait for concurrent transactions.
func restoreShortTimeout(s *scenario) {
	s.lose(s.define("shop", func(ctx hf.Context, cents int64) ([]int64, error) {
		check(s.awaitBackup(ctx))
		s.readRestores(ctx)
		return s.pay(ctx, cents, hf.Timeout(1900*time.Millisecond))
	})(1))
	s.nextQuestion()
	s.wantLedger(1)
}

// The backup has a ticket without its result. The transaction takes no new ticket, so later steps keep their keys.
func restoreTicket(s *scenario, isErased bool) {
	var stepKeys stringSet
	began := make(chan struct{})
	begin := sync.OnceFunc(func() { close(began) })
	id := s.send(s.define("shop", func(ctx hf.Context, cents int64) ([]int64, error) {
		s.payers.Store(ctx.Invocation().ID, true)
		check(hfsql.Do(ctx, s.db, "book", func(ctx context.Context, tx hfsql.Tx) error {
			begin()
			<-s.backedUp
			return s.book(ctx, tx, cents)
		}))
		return nil, stepKeys.charge(ctx)
	})(1))
	<-began
	s.backUp()
	s.succeed(id)
	if isErased {
		must(s.pool.Exec("UPDATE holdfast_history SET evidence = NULL, result = NULL WHERE id = '" + s.historyID(id) + "'"))
	}
	s.restore()
	if !isErased {
		s.succeed(id)
	} else if _, question := s.nextQuestion(); len(question.Lost) != 1 || !question.Lost[0].IsErased {
		s.t.Errorf("got %+v, want an erased commit", question)
	}
	if s.wantLedger(1); stepKeys.len() != 1 {
		s.t.Errorf("the step had %d keys, want 1", stepKeys.len())
	}
}

func (s *scenario) refund(cents int64) hf.StepOption {
	return hfsql.Undo(func(ctx context.Context, tx hfsql.Tx, _ []int64) error { return s.book(ctx, tx, -cents) })
}

// The original server undoes the transaction after the backup.
func restoreUndo(s *scenario, isCommitLost, failsAgain, hasKey bool) {
	options := []hf.StepOption{s.refund(5)}
	if hasKey {
		options = append(options, hfsql.Deduplicate(s.t.Name(), 30*24*time.Hour))
	}
	waiting := make(chan struct{})
	wait := sync.OnceFunc(func() { close(waiting) })
	id := s.send(s.define("shop", func(ctx hf.Context, cents int64) ([]int64, error) {
		if isCommitLost {
			wait()
			check(s.awaitBackup(ctx))
		}
		if _, err := s.pay(ctx, cents, options...); err != nil {
			return nil, err
		}
		wait()
		return nil, hf.Do(ctx, "ship", func(context.Context) error {
			if <-s.backedUp; failsAgain || !s.isRestored() {
				return errDeclined
			}
			return nil
		})
	})(5))
	<-waiting
	s.backUp()
	s.settle(id)
	s.wantLedger(-5, 5)
	s.restore()
	switch status := s.settle(id); {
	case (status == "paused") != (!isCommitLost && !failsAgain):
		s.t.Fatalf("the invocation is %s", status)
	case status == "paused":
		check(ingress.Attach[[]int64](s.newClient(), id).Cancel(s.t.Context()))
		if _, err := result(s.t, ingress.Attach[[]int64](s.newClient(), id)); !errors.Is(err, context.Canceled) {
			s.t.Errorf("got %v, want a cancellation", err)
		}
		s.wantLedger(-5, 5)
	case !isCommitLost:
		s.wantLedger(-5, 5)
	case failsAgain:
		s.wantLedger(-5, -5, 5, 5)
	default:
		s.wantLedger(-5, 5, 5)
	}
}

func restoreReusedUndo(s *scenario) {
	id, _ := s.lose(s.define("shop", func(ctx hf.Context, cents int64) ([]int64, error) {
		check(s.awaitBackup(ctx))
		if must(s.pay(ctx, cents, s.refund(cents))); s.isRestored() {
			return nil, errDeclined
		}
		return nil, nil
	})(5))
	if _, err := s.outcome(id); !errors.Is(err, errDeclined) {
		s.t.Errorf("got %v", err)
	}
	s.wantLedger(-5, 5)
}

// The older backup reuses the commit under other tickets, and then undoes it. The newer one has the original ticket.
func restoreNewerBackup(s *scenario, failsAgain bool) {
	paid, mayShip := make(chan struct{}), make(chan struct{})
	reportPaid := sync.OnceFunc(func() { close(paid) })
	id := s.send(s.define("shop", func(ctx hf.Context, cents int64) ([]int64, error) {
		check(s.awaitBackup(ctx))
		must(s.pay(ctx, cents, s.refund(cents)))
		reportPaid()
		return nil, hf.Do(ctx, "ship", func(context.Context) error {
			<-mayShip
			if restores := s.restores.Load(); restores == 2 || restores == 3 && failsAgain {
				return errDeclined
			}
			return nil
		})
	})(5))
	s.backUp()
	<-paid
	s.backUp()
	close(mayShip)
	for range 3 {
		s.settle(id)
		s.restore()
	}
	if status := s.settle(id); (status == "completed") != failsAgain {
		s.t.Errorf("the invocation is %s", status)
	}
	s.wantLedger(-5, 5)
}

// A key that outlives the window needs no fingerprint, so nothing asks.
func restoreKey(s *scenario) {
	id, first := s.lose(s.define("shop", func(ctx hf.Context, cents int64) ([]int64, error) {
		check(s.awaitBackup(ctx))
		s.readRestores(ctx)
		return s.pay(ctx, cents, hfsql.Deduplicate(s.t.Name(), 8*24*time.Hour))
	})(5))
	s.wantResult(id, first...)
	s.wantLedger(5)
}

func restoreOutbox(s *scenario) {
	var stepKeys, finished stringSet
	charge := s.define("charge", func(ctx hf.Context, cents int64) ([]int64, error) {
		check(stepKeys.charge(ctx))
		must(s.pay(ctx, cents))
		finished.add(fmt.Sprint(s.restores.Load(), ctx.Invocation().ID))
		return nil, nil
	})
	shop := s.define("shop", func(ctx hf.Context, cents int64) ([]int64, error) {
		must(s.account.Call(ctx, "ada", charge(cents)))
		return nil, s.paid.Emit(ctx, charge(10*cents))
	})
	outbox := s.db.Outbox(s.pool)
	if s.keys != nil {
		outbox = outbox.Encrypt(s.keys)
	}
	s.backUp()
	check(hfsql.Send(s.t.Context(), outbox, s.run, shop(1)))
	check(hfsql.Send(s.t.Context(), outbox, s.run, shop(1)))
	check(hfsql.SendEvent(s.t.Context(), outbox, s.paid, charge(7)))
	until(s.t, "every row has been paid", func() bool { return finished.len() >= 5 && s.count("holdfast_outbox") == 0 })
	s.restore()
	until(s.t, "every row has been paid again", func() bool { return finished.len() >= 10 })
	if s.wantLedger(1, 1, 7, 10, 10); stepKeys.len() != 5 {
		s.t.Errorf("the steps had %d keys, want 5", stepKeys.len())
	}
}

// Expired rows are deleted, but not while a restore may need them.
func restoreExpiry(s *scenario) {
	// The first transaction of a DB starts a sweep.
	sweep := s.define("sweep", func(ctx hf.Context, _ int64) ([]int64, error) {
		return nil, hfsql.Do(ctx, hfsql.New(s.pool, s.dialect), "sweep", func(context.Context, hfsql.Tx) error { return nil })
	})
	expire := func() (exists func() bool) {
		id := s.send(sweep(0))
		s.succeed(id)
		must(s.pool.Exec("UPDATE holdfast_history SET expires_ms = 1 WHERE id = '" + s.historyID(id) + "'"))
		s.succeed(s.send(sweep(0)))
		return func() bool { return s.count("holdfast_history WHERE invocation_id = '"+id+"'") == 1 }
	}
	exists := expire()
	until(s.t, "the expired row is deleted", func() bool { return !exists() })
	s.backUp()
	s.restore()
	exists = expire()
	if s.succeed(s.send(sweep(0))); !exists() {
		s.t.Error("a row was deleted after the restore")
	}
}

// historyID lets a statement use the primary key, because a scan would wait for the transactions of other scenarios.
func (s *scenario) historyID(invocationID string) (id string) {
	check(s.pool.QueryRow("SELECT id FROM holdfast_history WHERE invocation_id = '" + invocationID + "'").Scan(&id))
	return id
}
