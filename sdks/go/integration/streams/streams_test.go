// Package streams tests streams, events and webhooks with a real server.
package streams

import (
	"bufio"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
	"holdfast/webhook"
)

type payment struct {
	Order string `json:"order"`
	Cents int    `json:"cents"`
}

var (
	buildLogs = hf.NewStream[string]("build")
	build     = hf.NewWorkflow[string, hf.Void]("build")
	remote    = hf.NewWorkflow[hf.Void, hf.Void]("remote")
	paid      = hf.NewEvent("order/paid", func(p payment) string { return p.Order })
	pay       = hf.NewHandler[payment, hf.Void]("shop", "pay")
	receipt   = hf.NewHandler[payment, string]("shop", "receipt")
	book      = hf.NewHandler[[]payment, hf.Void]("shop", "book")
	fulfill   = hf.NewWorkflow[hf.Void, int]("fulfill")
	remind    = hf.NewWorkflow[hf.Void, hf.Void]("remind")
	hook      = hf.NewHandler[hf.Raw, string]("hooks", "github")
	form      = hf.NewHandler[hf.Raw, string]("hooks", "form")
	forward   = hf.NewHandler[hf.Void, string]("hooks", "forward")
)

const (
	roleVariable = "STREAMS_TEST_ROLE"
	// lineCount makes the output several times as large as a session's credit.
	lineCount = 100_000
)

func line(i int) string { return fmt.Sprintf("%d €€€€€€€€€€\n", i) }

// TestMain also runs this program as a build command, and as a handler process that can be killed.
func TestMain(m *testing.M) {
	switch role := os.Getenv(roleVariable); role {
	case "":
		os.Exit(m.Run())
	case "command":
		out := bufio.NewWriterSize(os.Stdout, 4099)
		for i := range lineCount {
			out.WriteString(line(i))
		}
		out.Flush()
		os.Stderr.WriteString("warning\xff")
	default:
		endpoint, err := hf.NewEndpoint(remote.Handle(func(ctx hf.Context, _ hf.Void) (hf.Void, error) {
			buildLog := buildLogs.Sub("remote")
			buildLog.Write(ctx, "start ")
			return hf.Void{}, hf.Do(ctx, "compile", func(ctx context.Context) error {
				if err := buildLog.Write(ctx, role); err != nil || role == "second" {
					return err
				}
				<-ctx.Done()
				return ctx.Err()
			})
		}))
		if err == nil {
			err = hf.Serve(context.Background(), endpoint, hf.ServeConfig{Addr: os.Args[1], OnListen: func(url string) { fmt.Println(url) }})
		}
		panic(err)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func startProcess(t *testing.T, role, address string) (url string, kill func()) {
	command := exec.Command(os.Args[0], address)
	command.Env = append(os.Environ(), roleVariable+"="+role)
	out := must(command.StdoutPipe())
	must(0, command.Start())
	kill = func() { command.Process.Kill(); command.Wait() }
	t.Cleanup(kill)
	return strings.TrimSpace(must(bufio.NewReader(out).ReadString('\n'))), kill
}

// readLog calls onItem for each item, and returns the kept text and the types of the other events.
func readLog(ctx context.Context, server *hftest.Server, key, id string, onItem func(string)) (text, others string) {
	var items ingress.StreamItems[string]
	for event, err := range ingress.Stream(server.Client, buildLogs.Sub(key)).Read(ctx, ingress.ReadOptions{InvocationID: id}) {
		if items.Apply(must(event, err)); event.Type == ingress.StreamItem {
			onItem(event.Value)
		} else {
			others += " " + string(event.Type) + event.Outcome
		}
	}
	return strings.Join(items.Values(), ""), others
}

func TestStreams(t *testing.T) {
	seen := make(chan struct{})
	server := hftest.Start(t, build.Handle(func(ctx hf.Context, _ string) (hf.Void, error) {
		key := ctx.Invocation().Key
		return hf.Void{}, hf.Do(ctx, "compile", func(ctx context.Context) error {
			w := hf.StreamWriter(ctx, buildLogs.Sub(key))
			if hf.StepAttempt(ctx) == 1 {
				io.WriteString(w, "first")
				select {
				case <-seen:
				case <-ctx.Done():
				}
				return hf.RetryAfter(errors.New("the builder is unavailable"), 0)
			}
			command := exec.CommandContext(ctx, os.Args[0])
			command.Env, command.Stdout, command.Stderr = append(os.Environ(), roleVariable+"=command"), w, w
			return command.Run()
		}, hf.RetryPolicy{MaxAttempts: 2})
	}))
	t.Run("a retry replaces the output", func(t *testing.T) {
		run := must(ingress.Workflow(server.Client, build, "retry").Submit(t.Context(), ""))
		text, others := readLog(t.Context(), server, "retry", run.ID, func(item string) {
			if item == "first" {
				seen <- struct{}{}
			}
		})
		var want strings.Builder
		for i := range lineCount {
			want.WriteString(line(i))
		}
		if text != want.String()+"warning\uFFFD" || others != " withdrawn recorded endsucceeded" {
			t.Errorf("got %d bytes, %.40q, and%s", len(text), text, others)
		}
	})
	t.Run("a cancellation keeps the output", func(t *testing.T) {
		run := must(ingress.Workflow(server.Client, build, "cancel").Submit(t.Context(), ""))
		text, others := readLog(t.Context(), server, "cancel", run.ID, func(string) { must(0, run.Cancel(t.Context())) })
		if text != "first" || others != " stopped endcancelled" {
			t.Errorf("got %q and%s", text, others)
		}
		token := must(ingress.Stream(server.Client, buildLogs.Sub("cancel")).Token(t.Context(), ingress.TokenOptions{ExpiresIn: time.Minute}))
		reader := &hftest.Server{Client: must(ingress.New(server.IngressURL, ingress.Token(token)))}
		if text, _ := readLog(t.Context(), reader, "cancel", run.ID, func(string) {}); token == "" || text != "first" {
			t.Errorf("got %q with the token %q", text, token)
		}
	})
	t.Run("a killed process leaves no output", func(t *testing.T) {
		url, kill := startProcess(t, "first", "127.0.0.1:0")
		must(http.Post(server.AdminURL+"/deployments", "application/json", strings.NewReader(`{"url":"`+url+`"}`))).Body.Close()
		run := must(ingress.Workflow(server.Client, remote, "k").Submit(t.Context(), hf.Void{}))
		text, others := readLog(t.Context(), server, "remote", run.ID, func(item string) {
			if item == "first" {
				kill()
				startProcess(t, "second", strings.TrimPrefix(url, "http://"))
				server.Advance(time.Minute)
			}
		})
		if text != "start second" || others != " withdrawn recorded endsucceeded" {
			t.Errorf("got %q and%s", text, others)
		}
	})
}

func TestEventsAndWebhooks(t *testing.T) {
	batches := make(chan []payment, 10)
	describe := func(ctx hf.Context, body hf.Raw) (string, error) {
		return fmt.Sprintf("%x %s", []byte(body), ctx.Invocation().Headers["x-token"]), nil
	}
	verifier := webhook.GitHub(webhook.Config{Secrets: []string{"new", "old"}})
	verifier.SecretHeaders = []string{"X-Token"}
	server := hftest.Start(t,
		pay.Handle(func(ctx hf.Context, p payment) (hf.Void, error) { return hf.Void{}, paid.Emit(ctx, p) }),
		receipt.Handle(func(ctx hf.Context, p payment) (string, error) {
			return fmt.Sprint(p.Cents, ctx.Invocation().Events), nil
		}, hf.On(paid)),
		book.Handle(func(_ hf.Context, all []payment) (hf.Void, error) {
			batches <- all
			return hf.Void{}, nil
		}, hf.On(paid), hf.Batch(3, time.Minute), hf.RenamedFrom("post")),
		fulfill.Handle(func(ctx hf.Context, _ hf.Void) (sum int, err error) {
			for {
				p, err := paid.Get(ctx, ctx.Invocation().Key)
				if errors.Is(err, hf.ErrPayloadInvalid) {
					sum += 100
				} else if sum += p.Cents; err != nil || p.Cents == 2 {
					return sum, err
				}
			}
		}),
		remind.Handle(func(ctx hf.Context, _ hf.Void) (hf.Void, error) { return hf.Void{}, hf.Sleep(ctx, time.Hour) }, hf.CancelOn(paid)),
		hook.Handle(describe, hf.Verify(verifier)),
		form.Handle(describe),
		forward.Handle(func(ctx hf.Context, _ hf.Void) (string, error) { return form.Call(ctx, hf.Raw("\xff")) }),
	)
	ctx, client := t.Context(), server.Client
	t.Run("events", func(t *testing.T) {
		const order = "a b+é"
		waiting, reminder := hftest.Send(server, fulfill, order, hf.Void{}), hftest.Send(server, remind, order, hf.Void{})
		server.Settle()
		receiptOf := func(emitted ingress.Emitted) (string, error) {
			i := slices.IndexFunc(emitted.Started, func(s ingress.Subscriber) bool { return s.Handler == "receipt" })
			return ingress.Attach[string](client, emitted.Started[i].InvocationID).Result(ctx)
		}
		emit := func() ingress.Emitted {
			return must(ingress.Event(client, paid).Emit(ctx, payment{order, 1}, ingress.EventID("e1")))
		}
		if got := must(receiptOf(emit())); got != "1 [{order/paid a b+é e1}]" || !emit().Duplicate {
			t.Errorf("got %q, or the event was repeated", got)
		}
		invalid := must(ingress.Event(client, hf.NewEvent[string]("order/paid", nil)).Emit(ctx, "x", ingress.EventKey(order)))
		if _, err := receiptOf(invalid); !errors.Is(err, hf.ErrInputInvalid) {
			t.Errorf("an invalid payload: %v", err)
		}
		must(ingress.Service(client, pay).Call(ctx, payment{order, 2}))
		server.Advance(2 * time.Minute)
		if sum, err := waiting.Output(ctx); sum != 103 || err != nil {
			t.Errorf("the waits: %d, %v", sum, err)
		}
		if _, err := reminder.Output(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("CancelOn: %v", err)
		}
		if len(batches) != 1 || !slices.Equal(<-batches, []payment{{order, 1}, {order, 2}}) {
			t.Error("the valid events did not arrive in one batch")
		}
	})
	t.Run("webhooks", func(t *testing.T) {
		body := hf.Raw("\x00\xff")
		signed := func(secret string) []ingress.CallOption {
			mac := hmac.New(sha256.New, []byte(secret))
			mac.Write(body)
			return []ingress.CallOption{ingress.Header("X-Hub-Signature-256", fmt.Sprintf("sha256=%x", mac.Sum(nil))), ingress.Header("X-Token", "t")}
		}
		if got, err := ingress.Service(client, hook).Call(ctx, body, signed("old")...); got != "00ff " || err != nil {
			t.Errorf("a genuine request: %q, %v", got, err)
		}
		options := signed("new")
		if again := must(ingress.Service(client, hook).Send(ctx, body, options[0])); !again.Duplicate {
			t.Error("a redelivery started another invocation")
		}
		if _, err := ingress.Service(client, hook).Call(ctx, body, signed("wrong")...); ingress.ErrorCode(err) != ingress.CodeSignatureInvalid {
			t.Errorf("a wrong signature: %v", err)
		}
		empty, forwarded := must(ingress.Service(client, form).Call(ctx, nil)), must(ingress.Service(client, forward).Call(ctx, hf.Void{}))
		if empty != " " || forwarded != "ff " {
			t.Errorf("raw input: %q and %q", empty, forwarded)
		}
	})
}
