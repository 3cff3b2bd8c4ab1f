package transport

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"holdfast/internal/wire"
)

func TestRoutes(t *testing.T) {
	f := newFixture(t, Config{BasePath: "api/"})
	f.request("/api/health").expectStatus(200)
	f.request("/health").expectStatus(404)
	f.request("/api"+nativePath, "Upgrade", "holdfast/2").expectStatus(426)
	f.request("/api"+nativePath, "Upgrade", "Holdfast/1").expectStatus(101)
	response := f.request("/api/discover?a=1").expectStatus(200).response
	body, _ := io.ReadAll(response.Body)
	equal(t, string(body), `{"services":[]}`)
	equal(t, response.Header.Get("Content-Type"), manifestMediaType)

	post := httptest.NewRecorder()
	f.ServeHTTP(post, httptest.NewRequest(http.MethodPost, "/api/greeter/greet", nil))
	equal(t, post.Code, 405)

	unhijackable, upgrade := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/api"+nativePath, nil)
	upgrade.Header.Set("Upgrade", upgradeToken)
	f.ServeHTTP(unhijackable, upgrade)
	equal(t, unhijackable.Code, 500)
}

func TestDiscoveryRejectsOldServers(t *testing.T) {
	newFixture(t, Config{}).request("/discover", "Accept", manifestMediaType).expectStatus(426)
	f := newFixture(t, Config{NegotiatedFields: []string{"onFailure"}})
	f.request("/discover", "Accept", manifestMediaType, headerAcceptsOptions, "timeoutMs").expectStatus(426)
	f.request("/discover", "Accept", manifestMediaType, headerAcceptsOptions, "timeoutMs, onFailure").expectStatus(200)
}

func TestDiscoverySendsOlderServersTheirManifest(t *testing.T) {
	f := newFixture(t, Config{OlderManifest: []byte("{}")})
	for accepted, want := range map[string]string{"state": "{}", "state,takesNewSeeds": `{"services":[]}`} {
		body, _ := io.ReadAll(f.request("/discover", headerAcceptsOptions, accepted).expectStatus(200).response.Body)
		equal(t, string(body), want)
	}
}

func TestAttemptOpensWithItsWholeJournal(t *testing.T) {
	p := newFixture(t, Config{}).connect()
	start, run := startMessage(1, "run"), &wire.Command{Type: wire.TypeRun, CompletionID: 1}
	start.KnownEntries = 2
	p.send(1, start, input(nil), &wire.SuspendRequest{})
	p.expectNothing()
	equal(t, len(p.opened), 0)

	p.send(1, run, startMessage(1, "repeated"), &wire.RunAck{CompletionID: 1})
	p.sendFrame(wire.Frame{Type: 0xfcff, Session: 1})
	s := <-p.opened
	equal(t, s.journal, []wire.Message{input(nil), run})
	equal[wire.Message](t, <-s.received, &wire.SuspendRequest{})
	equal[wire.Message](t, <-s.received, &wire.RunAck{CompletionID: 1})
	p.expectNothing()

	equal(t, s.Send(output([]byte("1")), &wire.End{}), true)
	equal(t, s.Send(run), false)
	p.expect(1, output([]byte("1")), &wire.End{})
	p.send(1, &wire.RunAck{CompletionID: 2}, &wire.CloseSession{})
	p.expectNothing()
	equal(t, len(s.received)+len(s.aborted)+len(p.opened), 0)
}

func TestConcurrentAttempts(t *testing.T) {
	p := newFixture(t, Config{}).connect()
	const count = 500
	for n := uint32(1); n <= count; n++ {
		p.send(n, startMessage(n, "echo"), input(fmt.Append(nil, n)))
	}
	seen := make(map[uint32]bool)
	for range count {
		f := p.read()
		equal(t, f.Body, wire.Append(nil, output(fmt.Append(nil, f.Session))))
		p.expect(f.Session, &wire.End{})
		seen[f.Session] = true
	}
	equal(t, len(seen), count)
}

func TestStepOutputIsSentWithoutOtherMessages(t *testing.T) {
	p := newFixture(t, Config{}).connect()
	s, items := p.open(1), &wire.StepOutput{CompletionID: 1}
	for range 2 {
		s.Send(items)
		p.expect(1, items)
	}
}

func TestIncompleteFrameDoesNotHoldWrites(t *testing.T) {
	p := newFixture(t, Config{}).connect()
	ping := wire.Frame{Type: wire.TypePing, Body: []byte("ping")}
	frames := ping.Append(ping.Append(nil))
	p.socket.Write(frames[:len(frames)-1])
	equal(t, p.read().Type, wire.TypePong)
}

func TestAborts(t *testing.T) {
	p := newFixture(t, Config{}).connect()
	killed, closed, lost := p.open(1), p.open(2), p.open(3)
	p.send(1, &wire.CloseSession{Reason: "killed"})
	equal(t, (<-killed.aborted).Code, AbortKilled)
	equal(t, killed.Send(&wire.End{}), false)
	closed.Send(&wire.CloseSession{Reason: "handed over"})
	p.expect(2, &wire.CloseSession{Reason: "handed over"})
	p.socket.Close()
	equal(t, (<-lost.aborted).Code, AbortConnectionLost)
	equal(t, len(killed.aborted)+len(closed.aborted), 0)
}

func TestProblemsEndOnlyTheirAttempt(t *testing.T) {
	for name, provoke := range map[string]func(*peer){
		"a panic in Open":    func(p *peer) { p.send(2, startMessage(2, "panic-in-open"), input(nil)) },
		"a panic in Receive": func(p *peer) { p.send(2, startMessage(2, "panic-in-receive"), input(nil), &wire.SuspendRequest{}) },
		"an invalid Start":   func(p *peer) { p.send(2, &wire.Start{}) },
		"no input":           func(p *peer) { p.send(2, startMessage(2, "run"), output(nil)) },
		"an invalid message": func(p *peer) { p.open(2); p.send(2, &wire.RunAck{}) },
		"a late command":     func(p *peer) { p.open(2); p.send(2, input(nil)) },
	} {
		t.Run(name, func(t *testing.T) {
			p := newFixture(t, Config{}).connect()
			other := p.open(1)
			provoke(p)
			p.expectType(2, wire.TypeCloseSession)
			other.Send(&wire.End{})
			p.expect(1, &wire.End{})
		})
	}
}

func TestInvalidFramesCloseTheConnection(t *testing.T) {
	oversized := wire.Frame{Type: wire.TypeInput, Session: 1, Body: make([]byte, 1001)}.Append(nil)
	for _, data := range [][]byte{make([]byte, wire.HeaderSize), oversized[:wire.HeaderSize]} {
		p := newFixture(t, Config{MaxFrameBytes: 1000}).connect()
		s := p.open(1)
		p.socket.Write(data)
		p.expectClosed()
		<-s.aborted
	}
}

func TestUnsendableMessagePausesTheInvocation(t *testing.T) {
	for _, m := range []wire.Message{output(make([]byte, 1000)), &wire.Command{Type: wire.TypeClearState, Key: "\xff"}} {
		p := newFixture(t, Config{MaxFrameBytes: 1000}).connect()
		s := p.open(1)
		equal(t, s.Send(m, &wire.End{}), false)
		equal(t, p.expectType(1, wire.TypeError).(*wire.Error).Behavior, wire.BehaviorPause)
		equal(t, len(s.aborted), 1)
		p.expectNothing()
	}
}

func TestOversizedResultNamesItsStep(t *testing.T) {
	p := newFixture(t, Config{MaxFrameBytes: 1000}).connect()
	p.open(1).Send(&StepResult{wire.ProposeRunCompletion{CompletionID: 1, Result: wire.ValueResult(make([]byte, 1000))}, "build"})
	failure := p.expectType(1, wire.TypeError).(*wire.Error)
	equal(t, failure.Code, wire.CodeUnstoredResult)
	equal(t, failure.Message,
		`MessageTooLargeError: the result of step "build" cannot be stored: a message of 1005 bytes exceeds the limit of 1000 bytes`)
}

func TestMaxSessions(t *testing.T) {
	p := newFixture(t, Config{MaxSessions: 1}).connect()
	s := p.open(1)
	p.send(2, startMessage(2, "run"), input(nil))
	p.expectType(2, wire.TypeCloseSession)
	s.Send(&wire.End{})
	p.expect(1, &wire.End{})
	p.open(3)
}

func TestCreditStallsOnlyItsSession(t *testing.T) {
	p := newFixture(t, Config{}).connect()
	stalled, other := p.open(1), p.open(2)
	large, small := output(make([]byte, wire.InitialCredit)), output([]byte("1"))
	stalled.Send(large, small, &wire.End{})
	other.Send(&wire.End{})
	p.expect(1, large)
	p.expect(2, &wire.End{})
	p.send(1, &wire.Credit{Bytes: uint32(len(wire.Append(nil, large)) - wire.InitialCredit)})
	p.expectNothing()
	p.send(1, &wire.Credit{Bytes: 1})
	p.expect(1, small)
	p.expectNothing()
	p.send(1, &wire.Credit{Bytes: 100})
	p.expect(1, &wire.End{})
}

func TestWritableFollowsCredit(t *testing.T) {
	for _, release := range []wire.Message{&wire.Credit{Bytes: wire.InitialCredit}, &wire.CloseSession{Reason: "killed"}} {
		p := newFixture(t, Config{}).connect()
		s := p.open(1)
		flow := s.Sender.(FlowController)
		equal(t, flow.Writable() == nil, true)
		s.Send(output(make([]byte, wire.InitialCredit)), output([]byte("1")))
		writable := flow.Writable()
		equal(t, writable != nil, true)
		p.send(1, release)
		<-writable
		equal(t, flow.Writable() == nil, true)
	}
}

func TestCreditIsReturnedBeforeTheJournalIsComplete(t *testing.T) {
	p := newFixture(t, Config{}).connect()
	start, large := startMessage(1, "run"), input(make([]byte, wire.InitialCredit))
	start.KnownEntries = 2
	p.send(1, start, large)
	p.expect(1, &wire.Credit{Bytes: uint32(len(wire.Append(wire.Append(nil, start), large)))})
}

func TestAtWork(t *testing.T) {
	f := newFixture(t, Config{MaxSessions: 7})
	anonymous := f.connect()
	equal(t, anonymous.response.Header.Get(headerInstance), "")
	anonymous.expectNothing()

	first := f.connect(headerInstance, "a")
	first.expect(0, &wire.AtWork{MaxSessions: 7, FetchesState: true, KeepsResults: true})
	s := first.open(100)
	f.connect(headerInstance, "a").expect(0, &wire.AtWork{MaxSessions: 7, FetchesState: true, KeepsResults: true})

	var ids []string
	raw := [][]byte{rawID(100)}
	for n := range uint32(maxAtWorkIDs) {
		ids, raw = append(ids, invocationID(n)), append(raw, rawID(n))
	}
	f.leaveSteps(nil, ids...)
	second := f.connect(headerInstance, "b")
	second.expect(0,
		&wire.AtWork{InvocationIDs: raw[:maxAtWorkIDs], Continues: true, MaxSessions: 7, FetchesState: true, KeepsResults: true},
		&wire.AtWork{InvocationIDs: raw[maxAtWorkIDs:], MaxSessions: 7, FetchesState: true, KeepsResults: true})
	equal(t, second.response.Header.Get(headerInstance), first.response.Header.Get(headerInstance))
	equal(t, second.response.Header.Get(headerInstance) != "", true)

	f.leaveSteps(nil, invocationID(100))
	s.Send(&wire.Error{Code: 500})
	first.expect(0, &wire.AtWork{InvocationIDs: raw[:1]})
	first.expect(100, &wire.Error{Code: 500})
}

func TestLeaderTerms(t *testing.T) {
	f := newFixture(t, Config{})
	former, otherLog, standalone := f.connect(headerTerm, "log 9"), f.connect(headerTerm, "other 1"), f.connect()
	s := former.open(1)
	f.connect(headerTerm, "log 9")
	former.expectNothing()

	f.connect(headerTerm, "log 10")
	equal(t, len(s.aborted), 1)
	former.expectClosed()
	f.upgrade(headerTerm, "log 9").expectStatus(409)
	otherLog.expectNothing()
	standalone.expectNothing()
}

func TestTermsForgetTheOldestLog(t *testing.T) {
	var ts terms
	for n := range maxLogs + 1 {
		ts.begin(term{strings.Repeat("x", n+1), 2})
	}
	equal(t, ts.isOver(term{"x", 1}), false)
	equal(t, ts.isOver(term{"xx", 1}), true)
}

func TestShutdownWaitsForAttempts(t *testing.T) {
	p := newFixture(t, Config{}).connect()
	running, replaying := p.open(1), startMessage(2, "run")
	p.send(2, replaying)
	p.expectNothing()
	result := p.shutdown(t.Context())
	p.expectType(0, wire.TypeGoAway)
	equal[wire.Message](t, <-running.received, &wire.SuspendRequest{Drains: true})
	p.request("/health").expectStatus(503)
	p.upgrade().expectStatus(503)
	p.send(3, startMessage(3, "run"), input(nil))
	p.expectType(3, wire.TypeCloseSession)

	p.send(2, input(nil))
	late := <-p.opened
	equal[wire.Message](t, <-late.received, &wire.SuspendRequest{Drains: true})
	late.Send(&wire.End{})
	p.expect(2, &wire.End{})
	p.expectNothing()
	running.Send(&wire.End{})
	p.expect(1, &wire.End{})
	p.expectClosed()
	equal(t, <-result, nil)
	equal(t, len(running.aborted), 0)
}

func TestShutdownAbortsAttemptsWhenItsContextEnds(t *testing.T) {
	p := newFixture(t, Config{}).connect()
	s := p.open(1)
	ctx, cancel := context.WithCancel(t.Context())
	result := p.shutdown(ctx)
	p.expectType(0, wire.TypeGoAway)
	cancel()
	p.expectType(1, wire.TypeCloseSession)
	equal(t, <-result, context.Canceled) // although the server does not close its side
	equal(t, len(s.aborted), 1)
}

func TestShutdownDelaysAnErrorUntilStepsHaveStopped(t *testing.T) {
	p := newFixture(t, Config{}).connect()
	before, during, stopped := p.open(1), p.open(2), make(chan struct{})
	p.leaveSteps(stopped)
	before.Send(&wire.Error{Code: 500})
	p.expectType(1, wire.TypeError)

	result := p.shutdown(t.Context())
	p.expectType(0, wire.TypeGoAway)
	during.Send(&wire.StepStopped{CompletionID: 1}, &wire.Error{Code: 500})
	p.expectType(2, wire.TypeStepStopped)
	p.send(2, &wire.Credit{Bytes: 1})
	p.expectNothing()
	close(stopped)
	p.expectType(2, wire.TypeError)
	p.expectClosed()
	equal(t, <-result, nil)
}
