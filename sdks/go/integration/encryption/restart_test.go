package encryption

import (
	"context"
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

// restartKeepingAll restarts from the failed step, and answers every question with "keep".
func restartKeepingAll(t *testing.T, s *hftest.Server, id string) string {
	t.Helper()
	_, data := admin(s, http.MethodPost, "/invocations/"+id+"/restart", map[string]any{"fromCommand": "failed"})
	var rejection struct {
		Details struct{ Questions []struct{ CommandIndex int } }
	}
	if check(json.Unmarshal(data, &rejection)); rejection.Details.Questions == nil {
		t.Fatalf("the restart did not ask: %s", data)
	}
	var keep []int
	for _, question := range rejection.Details.Questions {
		keep = append(keep, question.CommandIndex)
	}
	return act(t, s, id, "restart", map[string]any{"fromCommand": "failed", "keep": keep})
}

func TestRestartKeepsWorkThatItsPayloadIdentifies(t *testing.T) {
	pay := hf.NewHandler[string, hf.Void]("payments", "pay")
	paid, approval := hf.NewEvent[string]("paid", nil), hf.NewSignal[string]("approval")
	listen := hf.NewHandler[hf.Void, hf.Void]("payments", "listen")
	for name, work := range map[string]func(ctx hf.Context, who, listener string) error{
		"calls": func(ctx hf.Context, who, _ string) error {
			_, err := pay.Call(ctx, who)
			return err
		},
		"events":  func(ctx hf.Context, who, _ string) error { return paid.Emit(ctx, who) },
		"signals": func(ctx hf.Context, who, listener string) error { return approval.Send(ctx, listener, who) },
	} {
		t.Run(name, func(t *testing.T) {
			var j journal
			var isFixed atomic.Bool
			var listener atomic.Value
			withKeys := func(ids string) []hf.Definition {
				return []hf.Definition{
					hf.Encrypt(keyring(ids, hf.PlainInput)),
					pay.Handle(record[string](&j, nil), hf.On(paid)),
					listen.Handle(func(ctx hf.Context, _ hf.Void) (hf.Void, error) {
						for {
							j.add(ctx, "pay "+must(approval.Get(ctx)))
						}
					}),
					order.Handle(func(ctx hf.Context, _ string) (string, error) {
						shipped := hf.Go(ctx, "ship", func(context.Context) (string, error) {
							if !isFixed.Load() {
								return "", hf.NewError("no address")
							}
							return "shipped", nil
						})
						slow := hf.After(ctx, time.Hour)
						check(hf.Sleep(ctx, time.Minute))
						for _, who := range []string{"alice", "bob", "bob"} {
							check(work(ctx, who, listener.Load().(string)))
						}
						must(slow.Get(ctx))
						return shipped.Get(ctx)
					}),
				}
			}
			s := hftest.Start(t, withKeys("old")...)
			listener.Store(must(ingress.Service(plainClient(s), listen).Send(t.Context(), hf.Void{})).ID)
			id := must(ingress.Workflow(plainClient(s), order, "1").Submit(t.Context(), "")).ID
			s.Advance(2 * time.Hour)
			j.want(t, s, "pay alice", "pay bob", "pay bob")

			isFixed.Store(true)
			s.Replace(withKeys("new")...)
			id = restartKeepingAll(t, s, id)
			s.Advance(2 * time.Hour)
			wantPause(t, s, id, "the restart cannot tell whether")
			wantPause(t, s, id, "restore it and resume this invocation. Otherwise, kill this invocation and restart it without --from")
			s.Replace(withKeys("new old")...)
			resume(t, s, id)
			s.Advance(2 * time.Hour)
			wantResult(t, s, id, "shipped")
			j.want(t, s)
		})
	}
}

func TestNewCallDoesNotTakeCiphertextOfKeptCall(t *testing.T) {
	pay := hf.NewHandler[string, hf.Void]("payments", "pay")
	for name, payAgain := range map[string]func(ctx hf.Context){
		"another command type":    func(ctx hf.Context) { must(pay.Send(ctx, "alice")) },
		"another idempotency key": func(ctx hf.Context) { must(pay.Call(ctx, "alice", hf.WithIdempotencyKey("second"))) },
	} {
		t.Run(name, func(t *testing.T) {
			var j journal
			var isFixed atomic.Bool
			withKeys := func(ids string) []hf.Definition {
				return []hf.Definition{
					hf.Encrypt(keyring(ids, hf.PlainInput)),
					pay.Handle(record[string](&j, nil)),
					order.Handle(func(ctx hf.Context, _ string) (string, error) {
						shipped, err := hf.Go(ctx, "ship", func(context.Context) (string, error) {
							if !isFixed.Load() {
								return "", hf.NewError("no address")
							}
							return "shipped", nil
						}).Get(ctx)
						if err == nil {
							payAgain(ctx)
						}
						must(pay.Call(ctx, "alice"))
						return shipped, err
					}),
				}
			}
			s := hftest.Start(t, withKeys("old")...)
			id := must(ingress.Workflow(plainClient(s), order, "1").Submit(t.Context(), "")).ID
			j.want(t, s, "pay alice")

			isFixed.Store(true)
			s.Replace(withKeys("new old")...)
			wantResult(t, s, restartKeepingAll(t, s, id), "shipped")
			j.want(t, s, "pay alice")
		})
	}
}

func TestRestartDecryptsMessagesAddressedToItsOriginals(t *testing.T) {
	approval := hf.NewSignal[string]("approval")
	approve := hf.NewHandler[string, hf.Void]("clerk", "approve")
	confirm := hf.NewHandler[string, hf.Void]("clerk", "confirm")
	var isFixed atomic.Bool
	s := hftest.Start(t,
		hf.Encrypt(keyring("old", hf.PlainInput)),
		approve.Handle(func(ctx hf.Context, id string) (hf.Void, error) { return hf.Void{}, approval.Send(ctx, id, "approved") }),
		confirm.Handle(func(ctx hf.Context, id string) (hf.Void, error) {
			return hf.Void{}, hf.ResolveAwakeable(ctx, id, "paid")
		}),
		order.Handle(func(ctx hf.Context, _ string) (string, error) {
			awakeable, callback := hf.NewAwakeable[string](ctx)
			must(confirm.Send(ctx, must(hf.Go(ctx, "ask", func(context.Context) (string, error) { return awakeable, nil }).Get(ctx))))
			received := must(callback.Get(ctx)) + " " + must(approval.Get(ctx))
			return hf.Go(ctx, "ship", func(context.Context) (string, error) {
				if !isFixed.Load() {
					return "", hf.NewError("no address")
				}
				return received, nil
			}).Get(ctx)
		}),
	)
	id := must(ingress.Workflow(plainClient(s), order, "1").Submit(t.Context(), "")).ID
	must(ingress.Service(plainClient(s), approve).Send(t.Context(), id))
	s.Settle()
	id = act(t, s, id, "restart", map[string]any{"fromCommand": "failed"})
	s.Settle()
	isFixed.Store(true)
	wantResult(t, s, act(t, s, id, "restart", map[string]any{"fromCommand": "failed"}), "paid approved")
}
