package transport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"runtime"
	"slices"
	"sync"
	"time"

	"holdfast/internal/wire"
)

const (
	// idleTimeout is how long a read or write may make no progress. The server pings every ten seconds.
	idleTimeout = time.Minute
	// closeTimeout is how long the server has to read the last frames and close its side.
	closeTimeout = time.Second
	// outputDelay is how long the output of steps waits for other messages, so that many streams share one write
	// and one log append.
	outputDelay = 5 * time.Millisecond

	readBufferSize = 64 << 10
	// maxWriteSize is the most that one write sends, and the largest buffer that is reused.
	maxWriteSize = 1 << 20
	// maxBacklog is the unsent output above which no session starts. Credit limits the bytes of each session, but
	// not the number of sessions that a server opens without reading the responses.
	maxBacklog = 4 << 20
	// maxAtWorkIDs keeps an AtWork frame below 1 KiB, which is less than any practical frame size limit.
	maxAtWorkIDs = 32

	reasonShutdown = "this process is shutting down"
	reasonLost     = "the connection to the server was lost"
)

// connection carries all attempts of one server. One goroutine reads and dispatches frames. Another one writes
// everything that has been queued since its last write.
type connection struct {
	config     *Config
	socket     net.Conn
	engine     string // the server's instance ID, or "" if it does not want AtWork frames
	term       term
	deployment string // the only deployment that the signature permits, if isSigned
	isSigned   bool

	wake    chan struct{} // there may be something to write
	drained chan struct{} // closed when no attempt remains after drain
	done    chan struct{} // closed when the socket is closed

	mu            sync.Mutex
	backlogTaken  sync.Cond
	attempts      map[uint32]*attempt
	out           []byte
	pong          wire.Opt[[]byte] // only the newest ping is kept, so that a flood uses no memory
	outputDelayed bool
	dispatching   bool // the reader is handling the frames of its last read
	writeHeld     bool // the writer must wake when dispatching ends
	draining      bool
	closed        bool // no frames are handled any longer
}

func newConnection(config *Config) *connection {
	c := &connection{
		config:   config,
		wake:     make(chan struct{}, 1),
		drained:  make(chan struct{}),
		done:     make(chan struct{}),
		attempts: make(map[uint32]*attempt),
	}
	c.backlogTaken.L = &c.mu
	return c
}

// serve handles the frames in input until the connection ends.
func (c *connection) serve(input io.Reader) {
	defer close(c.done)
	go c.writeLoop()
	reader := bufio.NewReaderSize(batchReader{c, input}, readBufferSize)
	for {
		f, err := wire.ReadFrame(reader, c.config.MaxFrameBytes)
		if err != nil {
			reason := reasonLost
			if invalid := (*wire.ProtocolError)(nil); errors.As(err, &invalid) || errors.Is(err, errRecordInvalid) {
				c.config.logger().Warn("holdfast: closed a connection", "peer", c.socket.RemoteAddr().String(), "error", err)
				reason = err.Error()
			}
			c.destroy(reason)
			return
		}
		c.handle(f)
	}
}

func (c *connection) handle(f wire.Frame) {
	c.mu.Lock()
	a := c.attempts[f.Session]
	if f.Session == 0 && f.Type == wire.TypePing {
		c.pong = wire.Some(f.Body)
		c.scheduleWrite(false)
	}
	c.mu.Unlock()
	// Any other frame is a repeated Start, or was in flight when its session ended.
	if a != nil && f.Type != wire.TypeStart {
		a.receive(f)
	} else if a == nil && f.Type == wire.TypeStart && f.Session != 0 {
		c.begin(f)
	}
}

func (c *connection) begin(f wire.Frame) {
	m, err := wire.Decode(f.Type, f.Body)
	start, _ := m.(*wire.Start)
	c.mu.Lock()
	for len(c.out) > maxBacklog && !c.closed {
		c.scheduleWrite(false)
		c.backlogTaken.Wait()
	}
	var rejection string
	switch {
	case c.draining || c.closed:
		rejection = reasonShutdown
	case len(c.attempts) >= c.config.MaxSessions:
		rejection = fmt.Sprintf("this process is running %d attempts and has reached MaxSessions", len(c.attempts))
	case err != nil:
		rejection = err.Error()
	case c.isSigned && start.Deployment != c.deployment:
		rejection = fmt.Sprintf("this connection is for deployment %s, not %s", c.deployment, start.Deployment)
	}
	if rejection != "" {
		c.queue(f.Session, &wire.CloseSession{Reason: rejection})
		c.mu.Unlock()
		return
	}
	a := &attempt{conn: c, number: f.Session, start: start, credit: wire.InitialCredit}
	if !start.IsReplayCheck {
		a.invocationID = start.InvocationID
	}
	c.attempts[a.number] = a
	c.mu.Unlock()
	a.journal = make([]wire.Message, 0, min(start.KnownEntries, 1024))
	a.returnCredit(len(f.Body))
}

// remove requires c.mu.
func (c *connection) remove(a *attempt) {
	if c.attempts[a.number] != a {
		return
	}
	delete(c.attempts, a.number)
	if c.draining && len(c.attempts) == 0 {
		close(c.drained)
	}
}

// queue adds a frame that uses no credit. It requires c.mu.
func (c *connection) queue(session uint32, m wire.Message) {
	if !c.closed {
		c.out, _ = wire.AppendFrame(c.out, session, m, math.MaxInt) // such frames have no names, so this cannot fail
		c.scheduleWrite(false)
	}
}

// queueAtWork adds a list of invocations in at least one frame. It requires c.mu.
func (c *connection) queueAtWork(invocationIDs []string, maxSessions int) {
	m := wire.AtWork{Continues: true, MaxSessions: uint32(min(uint64(maxSessions), math.MaxUint32))}
	// Only the first list describes the process.
	m.FetchesState, m.KeepsResults = maxSessions > 0, maxSessions > 0
	for _, id := range invocationIDs {
		if len(m.InvocationIDs) == maxAtWorkIDs {
			c.queue(0, &m)
			m.InvocationIDs = m.InvocationIDs[:0]
		}
		if raw, ok := wire.ParseInvocationID(id); ok {
			m.InvocationIDs = append(m.InvocationIDs, raw)
		}
	}
	m.Continues = false
	c.queue(0, &m)
}

// scheduleWrite requires c.mu. It never holds a write that the reader may not release: the reader waits for a
// large backlog to be taken, and may have returned if the connection is closed.
func (c *connection) scheduleWrite(delayed bool) {
	if !delayed && c.dispatching && !c.closed && len(c.out) < maxWriteSize {
		c.writeHeld = true
	} else if !delayed {
		select {
		case c.wake <- struct{}{}:
		default:
		}
	} else if !c.outputDelayed {
		c.outputDelayed = true
		time.AfterFunc(outputDelay, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.outputDelayed = false
			c.scheduleWrite(false)
		})
	}
}

func (c *connection) writeLoop() {
	var buf []byte
	for range c.wake {
		// Let runnable attempts add their messages first. One write costs more than many messages.
		runtime.Gosched()
		c.mu.Lock()
		buf, c.out = c.out, buf[:0]
		if c.pong.Set {
			buf = wire.Frame{Type: wire.TypePong, Body: c.pong.Value}.Append(buf)
			c.pong = wire.Opt[[]byte]{}
		}
		closed := c.closed
		c.backlogTaken.Broadcast()
		c.mu.Unlock()
		for chunk := range slices.Chunk(buf, maxWriteSize) {
			c.socket.SetWriteDeadline(time.Now().Add(idleTimeout))
			if _, err := c.socket.Write(chunk); err != nil {
				c.destroy(reasonLost)
				return
			}
		}
		if closed {
			// Closing a socket with unread input resets it, and the server could lose the last frames.
			if half, ok := c.socket.(interface{ CloseWrite() error }); !ok || half.CloseWrite() != nil {
				c.socket.Close()
			}
			return
		}
		if cap(buf) > maxWriteSize {
			buf = nil
		}
	}
}

// openInvocations returns the invocations that have an attempt on this connection.
func (c *connection) openInvocations() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var ids []string
	for _, a := range c.attempts {
		if a.invocationID != "" {
			ids = append(ids, a.invocationID)
		}
	}
	return ids
}

// drain rejects new attempts, and asks the open ones to finish their running steps and suspend.
func (c *connection) drain() {
	c.mu.Lock()
	var open []*attempt
	if !c.draining {
		c.draining = true
		c.queue(0, &wire.GoAway{Reason: reasonShutdown})
		if len(c.attempts) == 0 {
			close(c.drained)
		}
		for _, a := range c.attempts {
			if a.session != nil {
				open = append(open, a)
			}
		}
	}
	c.mu.Unlock()
	for _, a := range open {
		a.deliver(&wire.SuspendRequest{Drains: true})
	}
}

// end aborts all attempts, and lets the writer send what is queued and stop. It returns the number of attempts.
func (c *connection) end(reason string) int {
	c.mu.Lock()
	attempts := slices.Collect(maps.Values(c.attempts))
	for _, a := range attempts {
		c.queue(a.number, &wire.CloseSession{Reason: reason})
	}
	c.closed = true
	c.scheduleWrite(false)
	c.backlogTaken.Broadcast()
	c.mu.Unlock()
	for _, a := range attempts {
		a.drop(NewAbortError(reason), false)
	}
	return len(attempts)
}

// destroy closes the socket immediately and aborts all attempts. The server starts new ones.
func (c *connection) destroy(reason string) {
	c.socket.Close()
	c.end(reason)
}

// batchReader holds writes from the end of one read to the start of the next, so that the responses to frames that
// arrived together share a write. No write is held while the reader waits for input.
type batchReader struct {
	conn  *connection
	input io.Reader
}

func (r batchReader) Read(p []byte) (int, error) {
	r.conn.setDispatching(false)
	defer r.conn.setDispatching(true)
	return r.input.Read(p)
}

func (c *connection) setDispatching(dispatching bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dispatching = dispatching; c.writeHeld {
		c.writeHeld = false
		c.scheduleWrite(false)
	}
}

// idleReader fails a read that receives nothing within idleTimeout.
type idleReader struct{ socket net.Conn }

func (r idleReader) Read(p []byte) (int, error) {
	r.socket.SetReadDeadline(time.Now().Add(idleTimeout))
	return r.socket.Read(p)
}
