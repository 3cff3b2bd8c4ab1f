package guides

import (
	"strings"
	"testing"
	"time"

	"holdfast/hftest"
	"holdfast/ingress"
)

var order = Order{ID: "o1", Item: "lamp", Cents: 4200}

func TestCheckoutCompletesAfterThreeDays(t *testing.T) {
	server := hftest.StartWithReplays(t, Checkout.Handle(checkout))
	run := hftest.SendService(server, Checkout, order)
	server.Advance(48 * time.Hour)
	if _, err := run.Output(t.Context()); ingress.ErrorCode(err) != ingress.CodeOutputNotReady {
		t.Fatalf("want no result after two days, got error %v", err)
	}
	server.Advance(24 * time.Hour)
	if receipt, err := run.Result(t.Context()); err != nil || !strings.HasPrefix(receipt, "o1") {
		t.Fatalf("got %q, %v", receipt, err)
	}
}

func TestDeterminism(t *testing.T) { hftest.Vet(t) }

func TestReleaseDoesNotRepeatCharge(t *testing.T) {
	bank = new(fakeBank)
	server := hftest.Start(t, Checkout.Handle(checkout))
	run := hftest.SendService(server, Checkout, order)
	server.Advance(24 * time.Hour)

	server.Replace(Checkout.Handle(checkout))
	server.Advance(48 * time.Hour)
	if _, err := run.Result(t.Context()); err != nil || bank.charges.Load() != 1 {
		t.Fatalf("got %d charges, %v", bank.charges.Load(), err)
	}
}
