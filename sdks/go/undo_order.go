package holdfast

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"holdfast/internal/wire"
)

// ConcurrentUndos undoes steps, transactions and calls concurrently if they ran concurrently, so an undo that keeps
// retrying does not block theirs. Work that had finished before other work started is still undone after it. By
// default, undos run one at a time. The option is recorded with each step and call, so adding or removing it affects
// only work that starts later.
func ConcurrentUndos() ServiceOption {
	return serviceOption(func(o *handlerOptions) { o.hasConcurrentUndos = true })
}

// followsKey is the position that names the newest result of work with an undo that the handler had received when
// this work started, or 0. Work without the key follows all work that started before it.
const followsKey = "follows"

// undoOrder determines the value of followsKey.
type undoOrder struct {
	unfinished []*operation // work with an undo
	newest     *operation
	cursor     uint32 // when unfinished was last filtered
	isRecorded bool   // a command has the key
}

// followsPosition returns the positions to record for work that starts now. Cleanup that starts after the handler was
// stopped also follows the aborted work, which has no result.
func (s *session) followsPosition() []wire.Pair {
	if !s.handler.hasConcurrentUndos || s.stopErr != nil {
		return nil
	}
	o := &s.undoOrder
	if o.cursor != s.cursor {
		o.cursor = s.cursor
		o.unfinished = slices.DeleteFunc(o.unfinished, func(op *operation) bool {
			position := op.result.position
			if position == 0 || position > s.cursor {
				return false
			}
			if o.newest == nil || position > o.newest.result.position {
				o.newest = op
			}
			return true
		})
	}
	var id uint32
	if o.newest != nil {
		id = o.newest.key.id
	}
	return []wire.Pair{{Key: followsKey, Value: strconv.FormatUint(uint64(id), 10)}}
}

func (s *session) addUndoable(op *operation) {
	s.undoable = append(s.undoable, op)
	if s.handler.hasConcurrentUndos {
		s.undoOrder.unfinished = append(s.undoOrder.unfinished, op)
	}
	s.noteUndoOrder(op)
}

func (s *session) noteUndoOrder(op *operation) {
	if _, ok := recordedFollows(op); ok {
		s.undoOrder.isRecorded = true
	}
}

func recordedFollows(op *operation) (id uint32, ok bool) {
	for _, position := range op.command.Positions {
		if position.Key == followsKey {
			parsed, err := strconv.ParseUint(position.Value, 10, 32)
			return uint32(parsed), err == nil
		}
	}
	return 0, false
}

const unbounded = math.MaxUint32

// An undoTask reverses one step or call. For a call without an undo, it only waits until the callee has ended.
type undoTask struct {
	work *operation
	// These are journal positions: the newest result that the work followed, its own result, and the newest result
	// of this and all earlier work.
	follows, end, latestEnd uint32

	next    func()     // issues at most one command; nil once the task is done
	awaited *operation // must have a result before next is called

	failure   string // "NAME: MESSAGE" if the undo has failed
	isUnknown bool
}

// after continues the task once op has a result. op is nil if the attempt has ended.
func (t *undoTask) after(op *operation, next func(wire.Result)) {
	t.awaited, t.next = op, func() { next(op.result.Result) }
}

// newUndoTasks returns the tasks for the work that is not discarded, newest first. calls is the EndCalls command, if any.
func (s *session) newUndoTasks(discards discardList, calls *operation) (tasks []*undoTask, byID map[uint32]*undoTask) {
	work := slices.Clone(s.undoable)
	if calls != nil && calls.result.position == 0 {
		for _, op := range s.withoutUndo {
			if op.step == nil && op.result.position == 0 {
				work = append(work, op)
			}
		}
		slices.SortFunc(work, func(a, b *operation) int { return cmp.Compare(a.key.id, b.key.id) })
	}
	byID = make(map[uint32]*undoTask, len(work))
	var latestEnd uint32
	for _, op := range work {
		t := &undoTask{work: op, follows: unbounded, end: cmp.Or(op.result.position, unbounded)}
		if id, ok := recordedFollows(op); ok && id == 0 {
			t.follows = 0
		} else if ok && byID[id] != nil {
			t.follows = byID[id].end
		}
		if byID[op.key.id] = t; discards.find(op) != nil {
			continue
		}
		latestEnd = max(latestEnd, t.end)
		t.latestEnd, tasks = latestEnd, append(tasks, t)
		switch {
		case op.step != nil:
			t.next = func() { s.undoStep(t) }
		case op.undo != nil:
			t.next = func() { s.undoCall(t, calls) }
		default:
			t.awaited, t.next = op, func() {}
		}
	}
	slices.Reverse(tasks)
	return tasks, byID
}

// runUndoTasks starts each task once the tasks of all work that followed its work are done. It returns false if the
// attempt ends first.
func (s *session) runUndoTasks(tasks []*undoTask, byID map[uint32]*undoTask, calls *operation) bool {
	// The order of concurrent commands depends on when their results arrived, so a replay follows the journal.
	for s.undoOrder.isRecorded && s.peek() != nil {
		t := byID[s.peek().Undoes]
		if t == nil || t.next == nil {
			break
		}
		if !s.continueUndo(t) {
			return false
		}
	}
	for {
		for len(tasks) > 0 && tasks[0].next == nil {
			tasks = tasks[1:]
		}
		var awaited []*operation
		if calls != nil && calls.result.position == 0 {
			awaited = append(awaited, calls)
		}
		var blockedUpTo uint32
		for _, t := range tasks {
			if t.latestEnd <= blockedUpTo {
				break
			}
			// An operator can end the wait for the callees, whose calls then have no result.
			if t.awaited == t.work && calls != nil && calls.result.position != 0 {
				t.awaited = nil
			}
			for t.next != nil && t.end > blockedUpTo && (t.awaited == nil || t.awaited.result.position != 0) {
				if !s.continueUndo(t) {
					return false
				}
			}
			if t.next == nil {
				continue
			}
			if t.awaited != nil && t.awaited.result.position == 0 {
				awaited = append(awaited, t.awaited)
			}
			blockedUpTo = max(blockedUpTo, t.follows)
		}
		if len(awaited) == 0 {
			return true
		}
		if !s.awaitUninterrupted(awaited...) {
			return false
		}
	}
}

func (s *session) continueUndo(t *undoTask) bool {
	if t.awaited != nil && !s.awaitUninterrupted(t.awaited) {
		return false
	}
	next := t.next
	t.awaited, t.next = nil, nil
	next()
	return !s.isOver
}

// awaitUninterrupted also waits for calls that the cancellation has interrupted. It returns false if the attempt ends.
func (s *session) awaitUninterrupted(ops ...*operation) bool {
	for _, op := range ops {
		if !op.isExempt {
			op.isExempt = true
			defer func() { op.isExempt = false }()
		}
	}
	_, ok := s.await(ops)
	return ok
}
