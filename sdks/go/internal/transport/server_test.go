package transport

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"sync"
	"testing"

	"holdfast/internal/wire"
)

// This file holds the test doubles for both sides of a Handler: a Runner, and a Holdfast server.

type fakeSession struct {
	Sender
	start    *wire.Start
	journal  []wire.Message
	received chan wire.Message
	aborted  chan *AbortError
}

func (s *fakeSession) Receive(m wire.Message) {
	if s.start.Handler == "panic-in-receive" {
		panic("in Receive")
	}
	s.received <- m
}

func (s *fakeSession) Abort(cause *AbortError) { s.aborted <- cause }

type fixture struct {
	*Handler
	t      *testing.T
	addr   string
	opened chan *fakeSession

	mu      sync.Mutex
	atWork  []string
	stopped chan struct{}
}

func (f *fixture) Open(start *wire.Start, journal []wire.Message, out Sender) Session {
	if start.Handler == "panic-in-open" {
		panic("in Open")
	}
	s := &fakeSession{out, start, journal, make(chan wire.Message, 100), make(chan *AbortError, 2)}
	if start.Handler == "echo" {
		go out.Send(output(journal[0].(*wire.Command).Value), &wire.End{})
	} else {
		f.opened <- s
	}
	return s
}

func (f *fixture) AtWork() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.atWork
}

func (f *fixture) IsAtWork(id string) bool { return slices.Contains(f.AtWork(), id) }

func (f *fixture) StepsStopped(string) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.stopped
}

func (f *fixture) leaveSteps(stopped chan struct{}, ids ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.atWork, f.stopped = ids, stopped
}

func newFixture(t *testing.T, config Config) *fixture {
	f := &fixture{t: t, opened: make(chan *fakeSession, 100)}
	config.Runner, config.Manifest, config.Logger = f, []byte(`{"services":[]}`), slog.New(slog.DiscardHandler)
	var err error
	if f.Handler, err = NewHandler(config); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(f.Handler)
	f.addr = server.Listener.Addr().String()
	t.Cleanup(func() {
		f.Shutdown(t.Context()) // The context has already ended.
		server.Close()
	})
	return f
}

// shutdown starts a shutdown and returns its result.
func (f *fixture) shutdown(ctx context.Context) <-chan error {
	result := make(chan error, 1)
	go func() { result <- f.Shutdown(ctx) }()
	return result
}

// peer is the server's side of a connection.
type peer struct {
	*fixture
	socket   net.Conn
	reader   *bufio.Reader
	response *http.Response
	seal     func([]byte) []byte
}

// request sends a GET request with the given header names and values.
func (f *fixture) request(path string, headers ...string) *peer {
	f.t.Helper()
	socket, err := net.Dial("tcp", f.addr)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { socket.Close() })
	text := fmt.Sprintf("GET %s HTTP/1.1\r\nHost: %s\r\n", path, f.addr)
	for pair := range slices.Chunk(headers, 2) {
		text += pair[0] + ": " + pair[1] + "\r\n"
	}
	io.WriteString(socket, text+"\r\n")
	p := &peer{fixture: f, socket: socket, reader: bufio.NewReader(socket), seal: func(b []byte) []byte { return b }}
	if p.response, err = http.ReadResponse(p.reader, nil); err != nil {
		f.t.Fatal(err)
	}
	return p
}

func (f *fixture) upgrade(headers ...string) *peer {
	f.t.Helper()
	return f.request(nativePath, append(headers, "Connection", "Upgrade", "Upgrade", upgradeToken)...)
}

func (f *fixture) connect(headers ...string) *peer {
	f.t.Helper()
	return f.upgrade(headers...).expectStatus(http.StatusSwitchingProtocols)
}

func (p *peer) expectStatus(want int) *peer {
	p.t.Helper()
	if p.response.StatusCode != want {
		p.t.Fatalf("status %d, want %d", p.response.StatusCode, want)
	}
	return p
}

func rawID(n uint32) []byte        { return bytes.Repeat([]byte{byte(n)}, 24) }
func invocationID(n uint32) string { return wire.FormatInvocationID(rawID(n)) }

func startMessage(n uint32, handler string) *wire.Start {
	return &wire.Start{RawID: rawID(n), KnownEntries: 1, Handler: handler, Deployment: "dp_1"}
}

func input(value []byte) *wire.Command { return &wire.Command{Type: wire.TypeInput, Value: value} }

func output(value []byte) *wire.Command {
	return &wire.Command{Type: wire.TypeOutput, Result: wire.ValueResult(value)}
}

func (p *peer) sendFrame(f wire.Frame) { p.socket.Write(p.seal(f.Append(nil))) }

func (p *peer) send(session uint32, messages ...wire.Message) {
	for _, m := range messages {
		p.sendFrame(wire.Frame{Type: m.MessageType(), Session: session, Body: wire.Append(nil, m)})
	}
}

// open starts an attempt and waits until the transport has registered its session.
func (p *peer) open(n uint32) *fakeSession {
	p.t.Helper()
	p.send(n, startMessage(n, "run"), input(nil))
	p.expectNothing()
	return <-p.opened
}

func (p *peer) read() wire.Frame {
	p.t.Helper()
	f, err := wire.ReadFrame(p.reader, wire.DefaultMaxBody)
	if err != nil {
		p.t.Fatal(err)
	}
	return f
}

func (p *peer) expectType(session uint32, want wire.Type) wire.Message {
	p.t.Helper()
	f := p.read()
	m, _ := wire.Decode(f.Type, f.Body)
	if f.Session != session || f.Type != want {
		p.t.Fatalf("received %v in session %d, want %v in session %d", f.Type, f.Session, want, session)
	}
	return m
}

func (p *peer) expect(session uint32, messages ...wire.Message) {
	p.t.Helper()
	for _, want := range messages {
		equal(p.t, p.expectType(session, want.MessageType()), want)
	}
}

// expectNothing proves that the frames sent so far have been handled, and that nothing else has been queued.
func (p *peer) expectNothing() {
	p.t.Helper()
	p.sendFrame(wire.Frame{Type: wire.TypePing, Body: []byte("ping")})
	equal(p.t, p.read(), wire.Frame{Type: wire.TypePong, Body: []byte("ping")})
}

func (p *peer) expectClosed() {
	p.t.Helper()
	if f, err := wire.ReadFrame(p.reader, wire.DefaultMaxBody); err == nil {
		p.t.Fatalf("received %v, want the end of the connection", f.Type)
	}
	p.socket.Close()
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %.300s, want %.300s", fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want))
	}
}
