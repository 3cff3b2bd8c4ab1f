package encryption

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

var (
	order    = hf.NewWorkflow[string, string]("order")
	approval = hf.NewPromise[string]("approval")
	receipt  = hf.NewState[string]("receipt")
)

// An orderBook counts the effects of a workflow that waits after a step. Any error makes it undo the step.
type orderBook struct{ charges, refunds atomic.Int32 }

func (b *orderBook) definition() hf.Definition {
	return order.Handle(func(ctx hf.Context, card string) (string, error) {
		charged, err := hf.Run(ctx, "charge", func(context.Context) (string, error) { b.charges.Add(1); return "charged " + card, nil },
			hf.Undo(func(context.Context, *string) error { b.refunds.Add(1); return nil }))
		if err == nil {
			err = errors.Join(receipt.Set(ctx, charged), hf.Sleep(ctx, time.Hour))
		}
		_, clockErr := hf.Now(ctx)
		answer, answerErr := approval.Get(ctx)
		stored, stateErr := receipt.Get(ctx)
		if err = errors.Join(err, clockErr, answerErr, stateErr); err != nil {
			return "", hf.Terminal(err)
		}
		return stored + ", " + answer, nil
	}, hf.Promises(approval))
}

func (b *orderBook) wantOneCharge(t *testing.T) {
	t.Helper()
	if b.charges.Load() != 1 || b.refunds.Load() != 0 {
		t.Errorf("got %d charges and %d refunds", b.charges.Load(), b.refunds.Load())
	}
}

func TestMissingAndWrongKeysPause(t *testing.T) {
	var book orderBook
	s := hftest.Start(t, hf.Encrypt(keyring("old")), book.definition())
	run := hftest.Send(s, order, "1", secret)
	check(ingress.Promise(s.Client, order, "1", approval).Resolve(t.Context(), "yes"))

	s.Replace(hf.Encrypt(keyring("new")), book.definition())
	s.Advance(time.Hour)
	wantPause(t, s, run.ID, `the key "old", which this keyring does not have`)
	s.Replace(hf.Encrypt(keyring("new old/other")), book.definition())
	resume(t, s, run.ID)
	wantPause(t, s, run.ID, `cannot be decrypted with the key "old"`)
	s.Replace(book.definition())
	resume(t, s, run.ID)
	wantPause(t, s, run.ID, "this process has no keys")

	s.Replace(hf.Encrypt(keyring("new old")), book.definition())
	resume(t, s, run.ID)
	wantResult(t, s, run.ID, "charged "+secret+", yes")
	book.wantOneCharge(t)

	for code, client := range map[string]*ingress.Client{
		ingress.CodeDecryptionFailed:   must(ingress.New(s.IngressURL, ingress.Encrypt(keyring("old")))),
		ingress.CodeUnexpectedResponse: plainClient(s),
	} {
		if _, err := ingress.Workflow(client, order, "1").Output(t.Context()); codeOf(err) != code {
			t.Errorf("got %v, want the code %s", err, code)
		}
	}
	if _, err := ingress.New(s.IngressURL, ingress.Encrypt(nil)); codeOf(err) != ingress.CodeRequestInvalid {
		t.Errorf("a nil keyring gave %v", err)
	}
}

// An unreadable value from a client must not count as an invalid one, which would fail the wait and undo the step.
func TestUnreadablePromisePauses(t *testing.T) {
	var book orderBook
	s := hftest.Start(t, hf.Encrypt(keyring("old")), book.definition())
	run := hftest.Send(s, order, "1", secret)
	early := must(ingress.New(s.IngressURL, ingress.Encrypt(keyring("new old"))))
	check(ingress.Promise(early, order, "1", approval).Resolve(t.Context(), "yes"))
	s.Advance(time.Hour)
	wantPause(t, s, run.ID, `the promise "approval" is encrypted with the key "new"`)
	s.Replace(hf.Encrypt(keyring("old new")), book.definition())
	resume(t, s, run.ID)
	wantResult(t, s, run.ID, "charged "+secret+", yes")
	book.wantOneCharge(t)
}

func TestValuesFromBeforeEncryption(t *testing.T) {
	var book orderBook
	s := hftest.Start(t, book.definition())
	run := hftest.Send(s, order, "1", secret)
	check(ingress.Promise(s.Client, order, "1", approval).Resolve(t.Context(), "yes"))
	s.Replace(hf.Encrypt(keyring("a")), book.definition())
	s.Advance(time.Hour)
	var accepted []hf.PlainKind
	for _, name := range []string{"Input", "Step", "Promise", "State"} {
		wantPause(t, s, run.ID, "create the keyring with Plain"+name)
		accepted = append(accepted, hf.PlainKind(strings.ToLower(name)))
		s.Replace(hf.Encrypt(keyring("a", accepted...)), book.definition())
		resume(t, s, run.ID)
	}
	wantResult(t, s, run.ID, "charged "+secret+", yes")
	book.wantOneCharge(t)
}

func TestReplayCheck(t *testing.T) {
	var book orderBook
	s := hftest.Start(t, hf.Encrypt(keyring("old")), book.definition())
	hftest.Send(s, order, "1", secret)
	s.Advance(time.Minute)
	for name, test := range map[string]struct {
		encryption []hf.Definition
		cause      string
	}{
		"rotated": {[]hf.Definition{hf.Encrypt(keyring("new old"))}, ""},
		"removed": {[]hf.Definition{hf.Encrypt(keyring("new"))}, "unreadable"},
		"off":     {nil, "unreadable"},
	} {
		handler := must(hf.NewHTTPHandler(must(hf.NewEndpoint(append(test.encryption, book.definition())...)), hf.ServeConfig{}))
		server := httptest.NewServer(handler)
		t.Cleanup(func() {
			handler.Shutdown(context.Background())
			server.Close()
		})
		var report struct {
			Compatible, Incompatible int
			Groups                   []struct{ Cause string }
		}
		holdfast(t, s, &report, "check", server.URL)
		if test.cause == "" && report.Compatible != 1 || test.cause != "" && (report.Incompatible != 1 || report.Groups[0].Cause != test.cause) {
			t.Errorf("%s: got %+v", name, report)
		}
	}
	book.wantOneCharge(t)
}

func TestRestartAfterRotation(t *testing.T) {
	var isFixed atomic.Bool
	var labels atomic.Int32
	var undone atomic.Value
	printLabel := hf.NewHandler[string, string]("printer", "print")
	printer := printLabel.Handle(func(ctx hf.Context, text string) (string, error) {
		return hf.Run(ctx, "print", func(context.Context) (string, error) { labels.Add(1); return text, nil })
	})
	ship := order.Handle(func(ctx hf.Context, card string) (string, error) {
		_, err := hf.Run(ctx, "reserve", func(context.Context) (string, error) { return "reserved " + card, nil },
			hf.Undo(func(_ context.Context, result *string) error { undone.Store(*result); return nil }))
		check(err)
		// These steps follow an undone one, so the restart keeps their results outside its copied journal.
		label := must(hf.Run(ctx, "label", func(context.Context) (string, error) { labels.Add(1); return "label " + card, nil }))
		check(hf.Do(ctx, "notify", func(context.Context) error { labels.Add(1); return nil }))
		label = must(printLabel.Call(ctx, label))
		return label, hf.Do(ctx, "ship", func(context.Context) error {
			if !isFixed.Load() {
				return hf.NewError("no-courier")
			}
			return nil
		})
	})
	s := hftest.Start(t, hf.Encrypt(keyring("old")), ship, printer)
	run := hftest.Send(s, order, "1", secret)
	if _, err := result[string](t, s, run.ID); !errors.Is(err, hf.NewError("no-courier")) || undone.Load() != "reserved "+secret {
		t.Fatalf("got %v, and undid %v", err, undone.Load())
	}
	isFixed.Store(true)
	s.Replace(hf.Encrypt(keyring("new old")), ship, printer)
	wantResult(t, s, act(t, s, run.ID, "restart", map[string]any{"fromCommand": "failed", "others": "keep"}), "label "+secret)
	if labels.Load() != 3 {
		t.Errorf("the kept steps and the call ran %d times in total", labels.Load())
	}
}

func TestRepairWithEncryptedValues(t *testing.T) {
	keys := keyring("a")
	s := hftest.Start(t, hf.Encrypt(keys), order.Handle(func(ctx hf.Context, card string) (string, error) {
		return hf.Run(ctx, "charge", func(context.Context) (string, error) {
			switch card {
			case "stuck":
				return "", hf.Pause(errors.New("ask the bank"))
			case "expired":
				return "", hf.NewError("expired")
			}
			return "charged " + card, nil
		})
	}))
	stuck := hftest.Send(s, order, "1", "stuck")
	wantPause(t, s, stuck.ID, "ask the bank")
	_, rejection := admin(s, http.MethodPost, "/invocations/"+stuck.ID+"/complete-step", map[string]any{"value": "by phone"})
	var problem struct {
		Details struct{ Place json.RawMessage }
	}
	if check(json.Unmarshal(rejection, &problem)); problem.Details.Place == nil {
		t.Fatalf("got %s", rejection)
	}
	stored := must(keys.EncryptValue("by phone", string(problem.Details.Place)))
	act(t, s, stuck.ID, "complete-step", map[string]any{"value": json.RawMessage(stored)})
	wantResult(t, s, stuck.ID, "by phone")

	failed := hftest.Send(s, order, "2", "expired")
	s.Settle()
	input := must(keys.EncryptValue(secret, `{"kind":"input","service":"order","handler":"run","key":"2"}`))
	wantResult(t, s, act(t, s, failed.ID, "restart", map[string]any{"input": json.RawMessage(input)}), "charged "+secret)
}
