package hfsql

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	hf "holdfast"
	"holdfast/internal/encryption"
	"holdfast/internal/sqlbridge"
	"holdfast/internal/wire"
)

// This file decides after a restore whether a transaction has already been committed. A lost commit is reused only if
// its fingerprint is equal, or if an operator says so. Without such a commit, the transaction is new work only if no
// other lost commit of its origin or links is unaccounted for, because any of them could be the same work.

// Concurrent invocations may be about to reuse the lost commits, so a question waits until the list stops changing.
const (
	pollInterval   = 500 * time.Millisecond
	unchangedPolls = 4
)

// An earlierRecord is what a table says about a transaction. The zero value means that it has no row.
type earlierRecord struct {
	isCommitted, isUndone bool
	result                []byte // decrypted
}

func mayBeLost(e sqlbridge.Execution) bool { return e.History != nil && e.History.MayHaveLostCommits() }

// reuseLostCommit returns the zero record for new work. A row is adopted together with the ticket's commit, so after a
// crash, the next execution finds the result under its own ticket.
func (t *transaction) reuseLostCommit(ctx context.Context, e sqlbridge.Execution) (none earlierRecord, _ error) {
	h, err := t.db.openHistory(ctx, e)
	if err != nil {
		return none, err
	}
	ticket := t.db.ticket(e.Ticket)
	for {
		// The backup can have a ticket without its result. The ticket's own row may have been deleted since.
		own, err := h.read(ctx, ticket.id)
		if err != nil {
			return none, err
		}
		isOwn := own != nil && own.invocationID == e.Invocation.ID && own.state != rowUndone
		// The list of lost commits omits an erased one, because its ticket is known.
		if answer := h.Answers[h.Fingerprint]; isOwn && !own.hasResult && answer != wire.AnswerNew && answer != wire.AnswerAllNew {
			return none, h.question([]historyRow{*own}, e.Keys)
		}
		if isOwn && own.hasResult {
			commit, err := t.historyRecord(h, own, e.Keys)
			if err != nil {
				return none, err
			}
			return commit, h.adopt(ctx, t.db.pool, own.id, own.id)
		}
		lost, err := h.chooseLost(ctx, e.Keys)
		if lost == nil {
			return none, err
		}
		if err := t.adopt(ctx, e, h, lost); err != nil {
			return none, err
		}
		// Another execution may have committed the ticket, or another transaction may have taken the row.
		state, err := ticket.read(ctx, t.db.pool)
		if err != nil {
			return none, err
		}
		if state.isCommitted() {
			result, err := t.committedResult(state, e.Keys, e.Ticket)
			return earlierRecord{isCommitted: true, result: result}, err
		}
	}
}

// adopt commits the ticket with the result of a lost commit. It does nothing if either is no longer available.
func (t *transaction) adopt(ctx context.Context, e sqlbridge.Execution, h *historyTable, lost *historyRow) error {
	commit, err := t.historyRecord(h, lost, e.Keys)
	if err != nil {
		return err
	}
	return t.inTransaction(ctx, nil, func(_ *sql.Conn, tx *sql.Tx) (bool, error) {
		ticket, mark := t.db.ticket(e.Ticket), takenPrefix+newUUID()
		state, err := t.take(ctx, tx, ticket, mark)
		if err != nil || state.isCommitted() {
			return false, err
		}
		if !strings.HasPrefix(string(state), mark) {
			_, err = t.committedResult(state, e.Keys, e.Ticket)
			return false, err
		}
		if row, err := h.lock(ctx, tx, lost.id); row == nil || row.timeline == h.Timeline || !row.hasResult {
			return false, err
		}
		if err := h.adopt(ctx, tx, lost.id, ticket.id); err != nil {
			return false, err
		}
		return ticket.store(ctx, tx, state, e.Keys.Seal(commit.result, encryption.TicketPlace(e.Ticket)))
	})
}

// chooseLost returns the commit to reuse, or nil for new work. If the facts do not decide, its error is a question.
func (h *historyTable) chooseLost(ctx context.Context, keys *encryption.Keyring) (*historyRow, error) {
	if same, err := h.findLost(ctx, "fingerprint", h.Fingerprint); same != nil || err != nil {
		return same, err
	}
	answer := h.Answers[h.Fingerprint]
	switch answer {
	case wire.AnswerNew:
		return nil, nil
	case wire.AnswerAllNew:
		return nil, h.dismissLost(ctx)
	}
	if chosen, err := h.findLost(ctx, "id", answer); chosen != nil || err != nil {
		return chosen, err
	}
	lost, err := h.settledLostCommits(ctx)
	// An answer that remains here names a commit that has since expired, or that another transaction has reused.
	if err != nil || len(lost) == 0 && answer == "" && h.Unanswered != h.Fingerprint {
		return nil, err
	}
	return nil, h.question(lost, keys)
}

func (h *historyTable) settledLostCommits(ctx context.Context) ([]historyRow, error) {
	interval := pollInterval
	if deadline, ok := ctx.Deadline(); ok {
		interval = min(interval, time.Until(deadline)/(4*unchangedPolls)) // The question must precede the step's timeout.
	}
	var before []historyRow
	for unchanged := 0; ; unchanged++ {
		lost, err := h.listLost(ctx)
		if !slices.EqualFunc(lost, before, func(a, b historyRow) bool { return a.id == b.id }) {
			before, unchanged = lost, 0
		}
		if err != nil || len(lost) == 0 || unchanged == unchangedPolls {
			return lost, err
		}
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (h *historyTable) question(lost []historyRow, keys *encryption.Keyring) error {
	question := wire.CommitQuestion{Fingerprint: h.Fingerprint, Step: h.Step, Evidence: h.Evidence, HasMore: len(lost) > wire.MaxQuestionCommits}
	for _, row := range lost[:min(len(lost), wire.MaxQuestionCommits)] {
		result := wire.ErasedResult
		if row.hasResult {
			result = sqlbridge.ValueExcerpt(keys, row.result)
		}
		question.Lost = append(question.Lost, wire.LostCommit{
			ID: row.id, InvocationID: row.invocationID, Step: string(row.step), CommittedAt: row.committedMs,
			Evidence: string(row.evidence), Result: result,
		})
	}
	return sqlbridge.AskOperator(fmt.Errorf("this transaction may already have been committed in the period that the restore lost, but "+
		"no lost commit is certainly the same work. To compare them and decide, run: holdfast invocations describe %s", h.writer.ID), question)
}

// recordUndo returns what a restore may have kept from the journal: the commit of the undone ticket, or its undo.
func (t *transaction) recordUndo(ctx context.Context, e sqlbridge.Execution, h *historyTable, tx *sql.Tx) (earlier earlierRecord, err error) {
	id := t.db.ticket(e.UndoneTicket).id
	if mayBeLost(e) {
		row, err := readCommit(id, func(id string) (*historyRow, error) { return h.lock(ctx, tx, id) })
		if row != nil {
			id = row.id
		}
		if err == nil {
			earlier, err = t.historyRecord(h, row, e.Keys)
		}
		if err != nil {
			return earlier, err
		}
	}
	return earlier, h.markUndone(ctx, tx, id)
}

// requireNoLostUndo pauses the invocation if a restore has lost the undo of a commit in its journal.
func (t *transaction) requireNoLostUndo(ctx context.Context, e sqlbridge.Execution) error {
	if !mayBeLost(e) {
		return nil
	}
	h, err := t.db.openHistory(ctx, e)
	if err != nil {
		return err
	}
	row, err := readCommit(t.db.ticket(e.Ticket).id, func(id string) (*historyRow, error) { return h.read(ctx, id) })
	if !h.isLostUndo(row) {
		return err
	}
	return hf.Pause(fmt.Errorf("the handler succeeded, but transaction %q was undone before a restore. Cancel the invocation, "+
		"or apply the change yourself and resume it after you run: DELETE FROM %s WHERE id = '%s'", t.name, h.name, row.id))
}

// isLostUndo excludes the undo of another invocation since the restore, because an operator can make a restart undo a
// commit again.
func (h *historyTable) isLostUndo(row *historyRow) bool {
	return row != nil && row.state == rowUndone && (row.invocationID == h.writer.ID || row.timeline != h.Timeline)
}

// resultPlace binds a result to its origin, which stays the same when another transaction adopts the row.
func (h *historyTable) resultPlace() encryption.Place { return encryption.TicketPlace(h.origin) }

func (t *transaction) historyRecord(h *historyTable, row *historyRow, keys *encryption.Keyring) (earlierRecord, error) {
	if isUndone := h.isLostUndo(row); isUndone || row == nil || !row.hasResult {
		return earlierRecord{isUndone: isUndone}, nil
	}
	result, err := t.decrypt(keys, row.result, encryption.TicketPlace(row.origin))
	return earlierRecord{isCommitted: err == nil, result: result}, err
}
