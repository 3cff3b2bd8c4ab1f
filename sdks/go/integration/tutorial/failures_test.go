package main

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
)

var errNoDomain = hf.NewError("no-domain")

type unroutablePlatform struct{ testPlatform }

func (unroutablePlatform) Route(context.Context, string, string) error { return errNoDomain }

var errBuild = hf.NewError("build-failed")

type brokenPlatform struct{ demoPlatform }

func (brokenPlatform) Build(_ context.Context, _, _ string, output io.Writer) error {
	if _, err := io.WriteString(output, "syntax error"); err != nil {
		return err
	}
	return errBuild
}

func TestFailedBuildKeepsLog(t *testing.T) {
	app := &App{Platform: brokenPlatform{}}
	server := hftest.StartWithReplays(t, app.Definitions()...)
	run := hftest.Send(server, Deploy, "shop-v1", Release{App: "shop"})
	if err := ingress.Promise(server.Client, Deploy, "shop-v1", Upload).Resolve(t.Context(), "app.tar"); err != nil {
		t.Fatal(err)
	}
	if _, err := run.Result(t.Context()); !errors.Is(err, errBuild) {
		t.Fatalf("got %v, want %v", err, errBuild)
	}
	var log ingress.StreamItems[string]
	for event, err := range ingress.Stream(server.Client, BuildLog.Sub("shop-v1")).Read(t.Context(), ingress.ReadOptions{InvocationID: run.ID}) {
		if err != nil {
			t.Fatal(err)
		}
		log.Apply(event)
	}
	if got := strings.Join(log.Values(), ""); got != "syntax error" {
		t.Errorf("the log is %q, want the output of the failed build", got)
	}
}

func TestFailedDeployments(t *testing.T) {
	deleted := make(chan string, 10)
	app := &App{Platform: unroutablePlatform{testPlatform{deleted: deleted}}}
	server := hftest.StartWithReplays(t, app.Definitions()...)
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
