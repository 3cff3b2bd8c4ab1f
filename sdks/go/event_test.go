package holdfast

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/internal/wire"
)

var acceptAll = Verifier{Verify: func(context.Context, *WebhookRequest) (string, error) { return "", nil }}

func TestEndpointReportsEventAndWebhookProblems(t *testing.T) {
	paid, workflow := NewEvent[int]("paid", nil), NewWorkflow[[]int, Void]("w")
	text := NewHandler[string, Void]("s", "h")
	secret := Verifier{Verify: acceptAll.Verify, SecretHeaders: []string{"X-Token"}}
	for want, definition := range map[string]Definition{
		"On has no event":           voidHandler("s", "h", On()),
		"CancelOn is nil":           voidHandler("s", "h", CancelOn((*Event[int])(nil))),
		"not a valid event name":    voidHandler("s", "h", On(NewEvent[int]("a b", nil))),
		"without InScope":           voidHandler("s", "h", On(paid.InScope("a"))),
		"use one type for both":     text.Handle(returnZero, On(paid)),
		"is []int":                  text.Handle(returnZero, On(paid), Batch(2, time.Second)),
		"a size from 1":             text.Handle(returnZero, Batch(0, time.Second)),
		"Batch requires On":         text.Handle(returnZero, Batch(2, time.Second)),
		"cannot take batches":       workflow.Handle(returnZero, On(paid), Batch(2, time.Second)),
		"both On and CancelOn":      NewWorkflow[int, Void]("w").Handle(returnZero, On(paid), CancelOn(paid)),
		"On cannot be combined":     voidHandler("s", "h", On(paid), Verify(acceptAll)),
		"has no Verify function":    voidHandler("s", "h", Verify(Verifier{})),
		"Verify is given twice":     voidHandler("s", "h", Verify(acceptAll), Verify(acceptAll)),
		"ResponseType requires":     voidHandler("s", "h", ResponseType("text/xml")),
		"names a secret header":     voidHandler("s", "h", Verify(secret), IdempotencyHeader("x-token")),
		"calls are not signed":      voidHandler("s", "h", Verify(acceptAll), Schedule{Every: time.Hour}),
		"IdempotencyHeader require": workflow.Handle(returnZero, IdempotencyHeader("x-id")),
	} {
		if _, err := NewEndpoint(definition); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got: %v", want, err)
		}
	}
}

func TestBatchInput(t *testing.T) {
	e, _ := validEndpoint(t, NewHandler[[]int, Void]("s", "h").Handle(returnZero, On(NewEvent[int]("paid", nil)), Batch(5, time.Second)))
	h := e.lookup("s", "h")
	for _, c := range []struct{ input, header, want string }{
		{`[1,null,23]`, `[["paid","","a",1],["paid","","b",0],["paid","","c",2]]`, "invalid 1"},
		{`[1,0,23]`, `[["paid","","a",1],["paid","","b",1],["paid","","c",2]]`, "[1 0 23]"},
		{`[100, 2]`, `[["paid","","a",1],["paid","","b",1]]`, "[100 2]"},
		{`7`, `[["paid","","a"]]`, "[7]"},
		{`[1,2,3,"x"]`, `[["paid","","a",1],["paid","","b",3],["paid","","c",3]]`, "invalid 1 2"},
	} {
		input, err := h.decodeInput(handlerInput{value: []byte(c.input), eventsHeader: c.header, acceptedBy: h.fingerprint})
		got := fmt.Sprint(input)
		if err != nil {
			got = "invalid"
			for _, event := range describeError(err).attemptError().InvalidEvents {
				got += fmt.Sprint(" ", event.Index)
			}
		}
		if got != c.want {
			t.Errorf("%s: got %s (%v), want %s", c.input, got, err, c.want)
		}
	}
}

func TestUnverifiedCallPauses(t *testing.T) {
	e, m := validEndpoint(t, voidHandler("s", "h", Verify(acceptAll)))
	if _, err := e.lookup("s", "h").decodeInput(handlerInput{}); !errors.Is(err, errUnverified) {
		t.Errorf("got %v", err)
	}
	if got := m.Services[0].Handlers[0].IdempotencyRetentionMs; got == nil || *got != 7*24*3600*1000 {
		t.Errorf("delivery IDs are retained for %v", got)
	}
}

func TestFailedVerifierGivesNoVerdict(t *testing.T) {
	for _, verify := range []func() (string, error){
		func() (string, error) { return "", errors.New("secret") },
		func() (string, error) { panic("secret") },
		func() (string, error) { return "a\xff", nil },
	} {
		verifier := Verifier{Verify: func(context.Context, *WebhookRequest) (string, error) { return verify() }}
		out := make(outbox, 1)
		start := &wire.Start{Service: "s", Handler: "h.verify", IsReplayCheck: true}
		newTestRunner(t, voidHandler("s", "h", Verify(verifier))).Open(start, []wire.Message{&wire.Command{Type: wire.TypeInput}}, out)
		if got := receiveFrom(t, out).(*wire.Error); got.Code != wire.CodeWebhookVerdict || got.Message != "{}" {
			text, _ := json.Marshal(got)
			t.Errorf("got %s", text)
		}
	}
}
