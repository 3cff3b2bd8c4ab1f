package holdfast

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/internal/wire"
)

// PointOfNoReturn runs work that cannot be reversed, and returns its error.
//
//   - If the handler is already cancelled, PointOfNoReturn fails without calling fn, and the undos run.
//   - No cancellation interrupts the operations that fn starts, whichever Context it uses. The handler's own Context is
//     still done after a cancellation, so do not pass it to a request.
//   - If fn succeeds, its own steps and calls are not undone, and neither are those that had finished before it began.
//   - A cancellation that arrives while fn runs is too late if fn succeeds, and the handler then returns without any
//     operation having been rejected or interrupted. The invocation succeeds.
//   - If fn fails, the undos are kept. They run if the handler returns the error, or has been cancelled.
func PointOfNoReturn(ctx Context, fn func(Context) error) error {
	c, err := enter(ctx, "PointOfNoReturn")
	if err != nil {
		return err
	}
	s := c.session
	if err := c.recordUnlessCancelled(pointOfNoReturnNotePrefix, "pointOfNoReturn", nil); err != nil {
		s.discards++ // A replay would take a later discard's note for this point's own.
		return err
	}
	s.mu.Lock()
	unfinished, lastIDBefore := s.unfinishedWork(), s.lastCompletionID
	s.mu.Unlock()
	s.points++
	defer func() { s.points-- }()
	err = s.runUninterrupted(ctx, func(ctx Context) error {
		if err := fn(ctx); err != nil {
			return err
		}
		return discardUndos(ctx, unfinished)
	})

	problem, isTerminal := fmt.Sprint("point of no return: ", err), IsTerminal(err)
	s.mu.Lock()
	defer s.mu.Unlock()
	isOwnUnknown := func(op *operation) bool { return op.key.id > lastIDBefore && isOutcomeUnknown(op) }
	switch {
	case s.stopErr == nil:
	case err == nil:
		s.wasCancelledInPoint = s.wasCancelledInPoint || !c.isCleanup
	case !isTerminal || s.rejections > 0 || slices.ContainsFunc(s.withoutUndo, isOwnUnknown):
		// The work may have taken effect, and no undo covers it.
		s.notUndone = appendUnique(s.notUndone, problem)
	}
	return err
}

// unfinishedWork returns the IDs of the steps and calls whose results follow all that the handler has received.
func (s *session) unfinishedWork() (ids []uint32) {
	for _, op := range slices.Concat(s.undoable, s.withoutUndo, s.mustAwait) {
		if op.result.position == 0 || op.result.position > s.cursor {
			ids = append(ids, op.key.id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// isCancelTooLate reports whether a stopped handler that has returned a result succeeds. A replay follows the journal,
// because it may be stopped at another moment.
func (s *session) isCancelTooLate() bool {
	if next := s.peek(); next != nil {
		return next.Type == wire.TypeOutput && next.Result.Kind != wire.ResultFailure
	}
	wasInterrupted := func(op *operation) bool {
		return op.isInterrupted() && (op.result.position == 0 || op.result.position > s.cancelPosition)
	}
	return s.wasCancelledInPoint && s.rejections == 0 && s.findUnawaited() == nil &&
		!slices.ContainsFunc(slices.Concat(s.undoable, s.withoutUndo), wasInterrupted)
}

// DiscardUndos ensures that the steps and calls that have started are not undone, however the invocation ends. Later
// ones are. After a cancellation it fails like any operation, and the undos still run. If work must follow, use
// [PointOfNoReturn] instead.
func DiscardUndos(ctx Context) error { return discardUndos(ctx, nil) }

func discardUndos(ctx Context, kept []uint32) error {
	c, err := enter(ctx, "DiscardUndos")
	if err != nil {
		return err
	}
	err = c.recordUnlessCancelled(discardNotePrefix, "discardUndos", kept)
	c.session.discards++
	return err
}

// recordUnlessCancelled records a note with the number of the next discard, unless a cancellation precedes it.
func (c *handlerContext) recordUnlessCancelled(prefix, operation string, kept []uint32) error {
	s := c.session
	s.mu.Lock()
	defer s.mu.Unlock()
	number := strconv.Itoa(s.discards + 1)
	// The commands do not show whether this point preceded a cancellation, so a replay follows the note. Earlier code
	// may have called DiscardUndos where PointOfNoReturn is now.
	recordedID := max(s.parseDiscard(prefix+number).lastID, s.parseDiscard(discardNotePrefix+number).lastID)
	if recordedID >= int64(s.lastCompletionID) {
		return nil
	}
	// After a pause, a replay can arrive here on results that precede an old cancellation.
	if !c.isCleanup && s.isCancelDue() {
		s.stop()
	}
	if err := c.rejection(); err != nil {
		s.reportRejected(operation)
		return err
	}
	note := fmt.Sprint(s.start.InvocationID, " ", s.lastCompletionID)
	if len(kept) > 0 {
		note += " concurrent " + strings.Trim(fmt.Sprint(kept), "[]")
	}
	// If a crash loses the note, the undos can still run, so steps wait until it is durable.
	s.addNote(prefix+number, note, true)
	return nil
}

const (
	discardNotePrefix         = "undo discard "
	pointOfNoReturnNotePrefix = "point of no return "
)

// A discard is the content of a note. See docs/reference/protocol.md.
type discard struct {
	lastID       int64
	isConcurrent bool     // other work was in flight
	kept         []string // the completion IDs whose undos stay
}

// parseDiscard returns the lastID -1 unless this invocation recorded the note. A restart copies those of its original.
func (s *session) parseDiscard(subject string) discard {
	if fields := strings.Fields(s.notes[subject]); len(fields) >= 2 && fields[0] == s.start.InvocationID {
		if id, err := strconv.ParseInt(fields[1], 10, 64); err == nil {
			return discard{id, len(fields) > 2, fields[min(3, len(fields)):]}
		}
	}
	return discard{lastID: -1}
}

// discardList holds the recorded discards, oldest first.
type discardList []discard

func (s *session) recordedDiscards() (list discardList) {
	var numbers []int
	for subject := range s.notes {
		if text, ok := strings.CutPrefix(subject, discardNotePrefix); ok {
			number, _ := strconv.Atoi(text)
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	for _, number := range numbers {
		if d := s.parseDiscard(discardNotePrefix + strconv.Itoa(number)); d.lastID >= 0 {
			list = append(list, d)
		}
	}
	return list
}

// find returns the first discard that covers op, or nil.
func (list discardList) find(op *operation) *discard {
	for i, d := range list {
		if int64(op.key.id) <= d.lastID && !slices.Contains(d.kept, fmt.Sprint(op.key.id)) {
			return &list[i]
		}
	}
	return nil
}

// reportConcurrentDiscards names the discarded undos that may belong to work which never reached a point of no return.
func (s *session) reportConcurrentDiscards(list discardList) {
	var names []string
	for _, op := range s.undoable {
		switch d := list.find(op); {
		case d == nil || !d.isConcurrent:
		case op.step != nil:
			names = appendName(names, op.step.name)
		default:
			names = appendName(names, op.command.Target.Service+"/"+op.command.Target.Handler)
		}
	}
	for _, name := range names {
		s.notUndone = append(s.notUndone, name+": a point of no return discarded its undo while other work was in flight")
	}
}
