package main

import (
	"context"
	"errors"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

var errNoDomain = hf.NewError("no-domain")

type unroutablePlatform struct{ testPlatform }

func (unroutablePlatform) Route(context.Context, string, string) error { return errNoDomain }

func TestFailedDeployments(t *testing.T) {
	deleted := make(chan string, 10)
	app := &App{Platform: unroutablePlatform{testPlatform{deleted: deleted}}}
	server := hftest.Start(t, app.Definitions()...)
	expired := hftest.Send(server, Deploy, "shop-v1", Release{App: "shop"})
	unrouted := hftest.Send(server, Deploy, "shop-v2", Release{App: "shop"})
	if err := ingress.Promise(server.Client, Deploy, "shop-v2", Upload).Resolve(t.Context(), "app.tar"); err != nil {
		t.Fatal(err)
	}
	server.Advance(2 * time.Hour)

	if _, err := expired.Result(t.Context()); !errors.Is(err, ErrNoUpload) {
		t.Errorf("without an upload, got %v, want %v", err, ErrNoUpload)
	}
	if _, err := unrouted.Result(t.Context()); !errors.Is(err, errNoDomain) {
		t.Errorf("after a failed switch, got %v, want %v", err, errNoDomain)
	}
	if len(deleted) != 1 || <-deleted != "shop-v2" {
		t.Error("want the undo of the build of shop-v2 only")
	}
}
