package transport

import (
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"sync"

	"holdfast/internal/wire"
)

// attempt is the transport's side of one session. It collects the journal, and limits the bytes in flight.
type attempt struct {
	conn         *connection
	number       uint32
	invocationID string // "" for a replay check, which executes nothing
	opening      sync.WaitGroup

	// Only the connection's reader uses these.
	start    *wire.Start // nil once the session is open
	journal  []wire.Message
	early    []wire.Message // other messages that arrived before the end of the journal
	received int            // body bytes for which no credit has been returned

	// The connection's mutex guards these.
	session Session     // nil until Runner.Open returns
	cause   *AbortError // set at most once
	credit  int         // body bytes that may still be sent; one message may take it below zero
	waiting []byte      // frames that wait for credit
	ended   bool        // no more messages are accepted
	held    bool        // the final Error may not be sent yet

	writable chan struct{} // see Writable; the connection's mutex guards it
}

// receive handles a frame of this session after its Start.
func (a *attempt) receive(f wire.Frame) {
	if f.Type >= wire.TypePing && f.Type != wire.TypeCloseSession && f.Type != wire.TypeCredit {
		return // Later versions may add such frames.
	}
	m, err := wire.Decode(f.Type, f.Body)
	if err != nil {
		a.close(err.Error())
		return
	}
	switch m := m.(type) {
	case *wire.CloseSession:
		a.drop(NewAbortError(m.Reason), false)
	case *wire.Credit:
		a.conn.mu.Lock()
		a.credit += int(m.Bytes)
		a.flush()
		a.conn.mu.Unlock()
	default:
		a.returnCredit(len(f.Body))
		switch {
		case a.start == nil:
			a.deliver(m)
		case f.Type.IsCommand() || f.Type.IsNotification():
			if a.journal = append(a.journal, m); len(a.journal) == int(a.start.KnownEntries) {
				a.open()
			}
		default:
			a.early = append(a.early, m)
		}
	}
}

// returnCredit waits until half of the credit is used, which avoids a frame for every message.
func (a *attempt) returnCredit(size int) {
	if a.received += size; a.received < wire.InitialCredit/2 {
		return
	}
	a.conn.mu.Lock()
	a.conn.queue(a.number, &wire.Credit{Bytes: uint32(a.received)})
	a.conn.mu.Unlock()
	a.received = 0
}

func (a *attempt) open() {
	c, start, journal, early := a.conn, a.start, a.journal, a.early
	a.start, a.journal, a.early = nil, nil, nil
	if journal[0].MessageType() != wire.TypeInput {
		a.close("the journal does not begin with the input")
		return
	}
	var session Session
	a.opening.Add(1)
	defer a.opening.Done()
	a.guard(func() { session = c.config.Runner.Open(start, journal, a) })
	// An abort or a shutdown that did not see the session is delivered here instead.
	c.mu.Lock()
	a.session = session
	cause, draining := a.cause, c.draining
	c.mu.Unlock()
	if cause != nil {
		a.abort(session, cause)
		return
	}
	if draining {
		a.deliver(&wire.SuspendRequest{Drains: true})
	}
	for _, m := range early {
		a.deliver(m)
	}
}

func (a *attempt) deliver(m wire.Message) {
	switch m.(type) {
	case *wire.Notification, *wire.RunAck, *wire.FetchedState, *wire.SuspendRequest, *wire.AwaitingRequest:
	default:
		a.close(fmt.Sprintf("the server sent an unexpected %v message", m.MessageType()))
		return
	}
	a.conn.mu.Lock()
	session, ended := a.session, a.ended
	a.conn.mu.Unlock()
	if !ended {
		a.guard(func() { session.Receive(m) })
	}
}

// guard confines a panic in the SDK to this attempt.
func (a *attempt) guard(call func()) {
	defer func() {
		if v := recover(); v != nil {
			a.conn.config.logger().Error("holdfast: an attempt ended because of an internal error",
				"invocation", a.invocationID, "panic", v, "stack", string(debug.Stack()))
			a.close(fmt.Sprint("internal error in the SDK: ", v))
		}
	}()
	call()
}

func (a *attempt) abort(session Session, cause *AbortError) {
	if session != nil {
		a.guard(func() { session.Abort(cause) })
	}
}

// close ends the session from this side without a final message. The server retries the attempt.
func (a *attempt) close(reason string) { a.drop(&AbortError{Reason: reason}, true) }

// drop removes the session, and aborts it unless it has already ended.
func (a *attempt) drop(cause *AbortError, notifyServer bool) {
	c := a.conn
	c.mu.Lock()
	if c.attempts[a.number] != a {
		c.mu.Unlock()
		return
	}
	if notifyServer {
		c.queue(a.number, &wire.CloseSession{Reason: cause.Reason})
	}
	var session Session
	if !a.ended {
		session, a.cause = a.session, cause
	}
	a.ended, a.waiting = true, nil
	a.notifyWritable()
	c.remove(a)
	c.mu.Unlock()
	a.abort(session, cause)
}

// Send implements [Sender].
func (a *attempt) Send(messages ...wire.Message) bool {
	queued, failed, draining := a.enqueue(messages)
	if failed {
		var stopped <-chan struct{}
		if draining {
			stopped = a.conn.config.Runner.StepsStopped(a.invocationID)
		}
		if stopped == nil {
			a.releaseError()
		} else {
			go func() {
				select {
				case <-stopped:
					a.releaseError()
				case <-a.conn.done:
				}
			}()
		}
	}
	return queued
}

// Writable implements [FlowController].
func (a *attempt) Writable() <-chan struct{} {
	a.conn.mu.Lock()
	defer a.conn.mu.Unlock()
	if a.writable == nil && len(a.waiting) > 0 && !a.ended {
		a.writable = make(chan struct{})
	}
	return a.writable
}

// notifyWritable requires the connection's mutex.
func (a *attempt) notifyWritable() {
	if a.writable != nil && (len(a.waiting) == 0 || a.ended) {
		close(a.writable)
		a.writable = nil
	}
}

// enqueue reports whether it has queued all messages, and whether it has held an Error for releaseError.
func (a *attempt) enqueue(messages []wire.Message) (queued, failed, draining bool) {
	c := a.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range messages {
		if a.ended {
			return false, failed, c.draining
		}
		t := m.MessageType()
		direct := len(a.waiting) == 0 && a.credit > 0 && t != wire.TypeError
		buf := &a.waiting
		if direct {
			buf = &c.out
		}
		before := len(*buf)
		var err error
		if *buf, err = wire.AppendFrame(*buf, a.number, m, c.config.MaxFrameBytes); err != nil {
			code := uint32(wire.CodeHandlerError)
			if proposal, ok := m.(*StepResult); ok {
				code = wire.CodeUnstoredResult
				err = fmt.Errorf("the result of step %.200q cannot be stored: %w", proposal.StepName, err)
			}
			a.pause(code, err)
			return false, false, c.draining
		}
		if direct {
			a.credit -= len(c.out) - before - wire.HeaderSize
			c.scheduleWrite(t == wire.TypeStepOutput)
		}
		if a.ended = t.IsFinal() || t == wire.TypeCloseSession; a.ended {
			failed = t == wire.TypeError
			a.held = failed
			a.flush()
		}
	}
	return true, failed, c.draining
}

// pause ends an attempt whose message cannot be encoded. A retry would produce the same message. The caller holds
// the connection's mutex.
func (a *attempt) pause(code uint32, err error) {
	name := "InvalidMessageError"
	if invalid := (*wire.ProtocolError)(nil); errors.As(err, &invalid) && invalid.Reason == wire.ReasonFrameTooLarge {
		name = "MessageTooLargeError"
	}
	failure := &wire.Error{Code: code, Message: name + ": " + err.Error(), Behavior: wire.BehaviorPause}
	a.waiting, _ = wire.AppendFrame(a.waiting, a.number, failure, math.MaxInt)
	cause, session := &AbortError{Reason: err.Error()}, a.session
	a.ended, a.held, a.cause = true, true, cause
	go func() {
		a.abort(session, cause)
		a.opening.Wait()
		a.releaseError()
	}()
}

// releaseError sends the held Error. A report of running steps must precede it, because the error starts the next
// attempt.
func (a *attempt) releaseError() {
	c := a.conn
	atWork := c.engine != "" && c.config.Runner.IsAtWork(a.invocationID)
	c.mu.Lock()
	defer c.mu.Unlock()
	if atWork {
		c.queueAtWork([]string{a.invocationID}, 0)
	}
	a.held = false
	a.flush()
}

// flush sends the waiting frames that the credit permits, and removes the session after its last frame. The caller
// holds the connection's mutex.
func (a *attempt) flush() {
	defer a.notifyWritable()
	c := a.conn
	for len(a.waiting) > 0 && a.credit > 0 {
		size := wire.FrameSize(a.waiting)
		if a.held && size == len(a.waiting) {
			return
		}
		c.out = append(c.out, a.waiting[:size]...)
		a.waiting = a.waiting[size:]
		a.credit -= size - wire.HeaderSize
		c.scheduleWrite(false)
	}
	if len(a.waiting) == 0 {
		a.waiting = nil
		if a.ended {
			c.remove(a)
		}
	}
}
