package holdfast

import (
	"fmt"
	"slices"

	"holdfast/internal/wire"
)

// A late result is a value that a step's function returns after its abort. The attempt may have ended by then, so
// the process keeps the value until an attempt records it in a note, where every execution of the undo finds it.

const (
	lateResultNotePrefix = "late result of step "
	// An invocation that continues in another process never removes its results, so the oldest are evicted.
	maxLateInvocations = 1000
)

// lateResults is guarded by the lock of orphans.
type lateResults struct {
	values map[invocationKey]map[uint32][]byte
	order  []invocationKey // oldest first
}

// keep stores the execution's value once it is both aborted and successful, in either order.
func (l *lateResults) keep(e *execution) bool {
	if !e.isAborted || !e.hasUndoableResult {
		return false
	}
	if l.values == nil {
		l.values = map[invocationKey]map[uint32][]byte{}
	}
	if l.values[e.invocation] == nil {
		l.values[e.invocation], l.order = map[uint32][]byte{}, append(l.order, e.invocation)
	}
	l.values[e.invocation][e.completionID] = e.value
	if len(l.order) > maxLateInvocations {
		l.forget(l.order[0])
	}
	return true
}

func (l *lateResults) forget(invocation invocationKey) {
	if l.values[invocation] != nil {
		delete(l.values, invocation)
		l.order = slices.DeleteFunc(l.order, func(other invocationKey) bool { return other == invocation })
	}
}

// undoableSucceeded must precede the closing of e.returned, which lets the undo start. It holds no lock.
func (r *runner) undoableSucceeded(e *execution) {
	r.mu.Lock()
	e.hasUndoableResult = true
	isLate := r.late.keep(e)
	r.mu.Unlock()
	if !isLate {
		return
	}
	r.attemptsMu.Lock()
	s := r.attempts[e.invocation]
	r.attemptsMu.Unlock()
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, op := range s.undoable {
		if op.step != nil && e.isOf(op.step) {
			op.step.recordLateResult()
		}
	}
}

// forgetLateResults waits for the invocation's end, because a lost connection can lose a note.
func (s *session) forgetLateResults() {
	if len(s.undoable) > 0 {
		s.runner.mu.Lock()
		defer s.runner.mu.Unlock()
		s.runner.late.forget(s.invocationKey())
	}
}

// recordLateResult returns the step's late result, and records it if only this process knows it. The note has the
// step's key, because a restart can copy the note and run the step as new work.
func (st *step) recordLateResult() (result []byte, ok bool) {
	s := st.session
	if st.undo == nil || st.hasSucceeded() || s.check != nil {
		return nil, false
	}
	note := wire.Note{Subject: fmt.Sprint(lateResultNotePrefix, st.op.key.id), Schema: st.idempotencyKey()}
	if s.notes[note.Subject] == note.Schema {
		return s.noteValues[note.Subject], true
	}
	s.runner.mu.Lock()
	result, ok = s.runner.late.values[s.invocationKey()][st.op.key.id]
	s.runner.mu.Unlock()
	if ok {
		s.proposeNote(note, wire.ValueResult(result))
	}
	return result, ok
}

// resultForUndo returns the recorded result, or else a late one. It takes the lock.
func (st *step) resultForUndo() (result wire.Result, ok bool) {
	st.session.mu.Lock()
	defer st.session.mu.Unlock()
	if st.hasSucceeded() {
		return st.op.result.Result, true
	}
	if late, ok := st.recordLateResult(); ok {
		return wire.ValueResult(late), true
	}
	return result, false
}
