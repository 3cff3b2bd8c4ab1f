package holdfast

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"holdfast/internal/transport"
	"holdfast/internal/wire"
)

const (
	batchInterval = 20 * time.Millisecond // between two batches that are smaller than batchBytes
	batchBytes    = 64 << 10
	itemOverhead  = 100 // counted for each item, so that the limits also bound the number of items
	// maxKeptBytes limits the items that are kept for a later attempt. It is the same in the TypeScript SDK.
	maxKeptBytes = 4 << 20
)

var (
	errOutputClosed    = errors.New("holdfast: cannot write to a stream after the step has ended")
	errOutputWithdrawn = errors.New("the output of this execution was withdrawn")
)

// stepOutput holds the stream items of one execution.
//
// The server withdraws an execution's items when its attempt ends, but the execution can continue in the next attempt.
// Sent items are therefore kept, so that they can be sent again. Once any have been discarded, no attempt adopts the
// execution. Unsent items are never discarded: their writer waits instead.
//
// The lock order is the session's lock, the lock of orphans, then mu.
type stepOutput struct {
	mu        sync.Mutex
	batches   []outputBatch
	sent      int // the number of batches that the current attempt has
	bytes     int // of batches
	unchecked int // the bytes written since a writer last found that the server keeps up
	sentAt    time.Time
	timer     *time.Timer
	taken     chan struct{} // closed when the batches are next sent
	tails     map[*textWriter][]byte

	hasDiscarded bool
	isClosed     bool
	failure      error // of an invalid write; it replaces the result of the function
}

type outputBatch struct {
	target streamTarget
	items  [][]byte
	bytes  int
}

// closedOutput stands for the output of an execution that has returned without writing.
var closedOutput = &stepOutput{isClosed: true}

func (e *execution) openOutput() *stepOutput {
	if e.output.Load() == nil {
		e.output.CompareAndSwap(nil, &stepOutput{})
	}
	return e.output.Load()
}

// writtenOutput returns nil unless the execution has used a stream.
func (e *execution) writtenOutput() *stepOutput {
	if o := e.output.Load(); o != closedOutput {
		return o
	}
	return nil
}

// closeOutput must be called when the function has returned. It returns the error of an invalid write.
func (e *execution) closeOutput() error {
	if e.output.CompareAndSwap(nil, closedOutput) {
		return nil
	}
	o := e.output.Load()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.close()
	return o.failure
}

// close requires mu.
func (o *stepOutput) close() {
	for w, tail := range o.tails {
		o.add(w.target, w.encode(tail))
	}
	o.isClosed, o.tails = true, nil
}

func (o *stepOutput) fail(err error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.isClosed && o.failure == nil {
		o.failure = err
	}
	return err
}

// writeError returns the reason why the execution can no longer write. It requires o.mu.
func (e *execution) writeError(o *stepOutput) error {
	switch {
	case e.Err() != nil:
		return context.Cause(e.Context)
	case o.isClosed:
		return errOutputClosed
	}
	return o.failure
}

// holdBack records the incomplete character of a writer, which becomes an item if nothing follows it.
func (e *execution) holdBack(w *textWriter, tail []byte) error {
	o := e.openOutput()
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(tail) == 0 {
		delete(o.tails, w)
		return nil
	}
	if err := e.writeError(o); err != nil {
		return err
	}
	if o.tails == nil {
		o.tails = map[*textWriter][]byte{}
	}
	o.tails[w] = slices.Clone(tail)
	return nil
}

// add requires mu. It keeps the order within each stream.
func (o *stepOutput) add(target streamTarget, item []byte) {
	i := len(o.batches) - 1
	for i >= o.sent && (o.batches[i].target.name != target.name || o.batches[i].target.scope != target.scope) {
		i--
	}
	if i < o.sent || o.batches[i].target != target || o.batches[i].bytes >= batchBytes {
		i, o.batches = len(o.batches), append(o.batches, outputBatch{target: target})
	}
	batch, size := &o.batches[i], len(item)+itemOverhead
	batch.items, batch.bytes = append(batch.items, item), batch.bytes+size
	o.bytes, o.unchecked = o.bytes+size, o.unchecked+size
}

// write adds an item, and then waits while too many are unsent. The caller holds no lock of the session.
func (e *execution) write(target streamTarget, item []byte) error {
	o := e.openOutput()
	o.mu.Lock()
	if err := e.writeError(o); err != nil {
		o.mu.Unlock()
		return err
	}
	o.add(target, item)
	wait := batchInterval - time.Since(o.sentAt)
	isDue := wait <= 0 || o.unchecked >= batchBytes
	if !isDue && o.timer == nil {
		o.timer = time.AfterFunc(wait, func() { e.flush(o) })
	}
	o.mu.Unlock()
	if !isDue {
		return nil
	}
	for ready := e.flush(o); ready != nil; ready = e.flush(o) {
		select {
		case <-ready:
		case <-e.Done():
			return context.Cause(e.Context)
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.unchecked = 0
	return nil
}

// flush sends the unsent items if a step owns the execution. If writers must wait, it returns a channel for that.
func (e *execution) flush(o *stepOutput) <-chan struct{} {
	st := e.owner.Load()
	if st != nil {
		s := st.session
		s.mu.Lock()
		defer s.mu.Unlock()
		if st.execution == e {
			st.sendOutput(false)
			if flow, ok := s.out.(transport.FlowController); ok {
				return flow.Writable()
			}
			return nil
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	// A new owner may already have taken the items, and would then never close the channel.
	if o.bytes <= maxKeptBytes || o.sent == len(o.batches) {
		return nil
	}
	if o.taken == nil {
		o.taken = make(chan struct{})
	}
	return o.taken
}

// sendOutput sends the unsent items of the step's execution, and reports whether that has used a stream. With isLast,
// no items can follow, so none can be mistaken for those of the next execution.
func (st *step) sendOutput(isLast bool) bool {
	if st.execution == nil {
		return false
	}
	o := st.execution.writtenOutput()
	if o == nil {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if isLast {
		o.close()
	}
	for _, batch := range o.batches[o.sent:] {
		st.session.send(&wire.StepOutput{StreamWrite: *batch.target.write(batch.items...), CompletionID: st.op.key.id})
		o.sentAt = time.Now()
	}
	if o.hasDiscarded = o.hasDiscarded || o.bytes > maxKeptBytes; o.hasDiscarded {
		o.batches, o.bytes = nil, 0
	}
	stopTimer(o.timer)
	if o.taken != nil {
		close(o.taken)
	}
	o.sent, o.timer, o.taken = len(o.batches), nil, nil
	return true
}

// rewindOutput marks all items as unsent for a new attempt. It returns false if some are no longer kept.
func (e *execution) rewindOutput() bool {
	o := e.writtenOutput()
	if o == nil {
		return true
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sent = 0
	return !o.hasDiscarded
}
