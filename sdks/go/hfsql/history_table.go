package hfsql

import (
	"context"
	"database/sql"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	hf "holdfast"
	"holdfast/internal/sqlbridge"
	"holdfast/internal/wire"
)

// While the server has a restore window, each transaction inserts a row into this table, under the ID of its ticket.
// The row commits with the transaction, so it stays true when a restore removes the result from the journal. The format
// is shared with the TypeScript SDK.
const historyTableName = "holdfast_history"

// The values of the column "state".
const (
	rowCommitted = "committed"
	rowDismissed = "dismissed" // a lost commit that causes no more questions, but can still be reused
	rowUndone    = "undone"
	rowMoved     = "moved" // the former ID of a reused commit, with the next ID in invocation_id
	rowLink      = "link"  // a commit's link after the first, with the commit's ID in invocation_id. It is also the fingerprint.
)

var manyLinksDigest = originDigest(wire.ManyLinks)

var errInvalidHistoryRow = hf.Pause(errors.New(`a row in ` + historyTableName + ` has an invalid value in its "id" or "result" column. ` +
	`Correct it, and resume the invocation`))

// HistorySchema returns the statement that creates the table holdfast_history, which [Run] uses while the server has
// the setting backup.restoreWindow. The advice for [Dialect.TransactionsSchema] applies.
func (d Dialect) HistorySchema() string {
	return "CREATE TABLE " + historyTableName + " " + d.historyColumns()
}

func (d Dialect) historyColumns() string {
	binary, text, engine := "bytea", "text", ""
	if d.mustBeValid(); d == MySQL {
		binary, text, engine = "mediumblob", "longtext", " ENGINE=InnoDB"
	}
	return fmt.Sprintf("(id varchar(36) PRIMARY KEY, origin varchar(32) NOT NULL, link varchar(32), "+
		"fingerprint varchar(32) NOT NULL, timeline bigint NOT NULL, "+
		"committed_ms bigint NOT NULL, expires_ms bigint NOT NULL, state varchar(10) NOT NULL, invocation_id varchar(40) NOT NULL, "+
		"step %[1]s, scope %[1]s, object_key %[1]s, evidence %[1]s, result %[2]s, "+
		"UNIQUE (origin, timeline, committed_ms, id), UNIQUE (link, timeline, committed_ms, id), "+
		"UNIQUE (fingerprint, timeline, committed_ms, id), UNIQUE (expires_ms, id))%[3]s", binary, text, engine)
}

// A historyTable is the table as one execution of a transaction uses it.
type historyTable struct {
	*sqlbridge.History
	db     *DB
	name   string
	origin string   // the digest
	links  []string // the digests
	writer sqlbridge.Invocation
}

type historyRow struct {
	id, invocationID, state string
	origin                  string // the digest of the origin that has written the row
	timeline, committedMs   int64
	step, evidence          []byte
	result                  []byte // as it is stored
	hasResult               bool   // false if it has been erased or undone
}

// openHistory returns nil without a restore window. Call it outside a transaction.
func (db *DB) openHistory(ctx context.Context, e sqlbridge.Execution) (*historyTable, error) {
	if e.History == nil {
		return nil, nil
	}
	var expiredBy int64 // No row expires while lost ones may still be needed.
	if !e.History.MayHaveLostCommits() {
		expiredBy = e.History.Now()
	}
	name, err := db.history.open(ctx, db, expiredBy)
	if err != nil {
		return nil, err
	}
	h := &historyTable{History: e.History, db: db, name: name, origin: originDigest(e.History.Origin), writer: e.Invocation}
	for _, link := range e.History.CurrentLinks {
		h.links = append(h.links, originDigest(link))
	}
	return h, nil
}

// stampColumns say who last changed a row, and when.
var stampColumns = []string{"timeline", "committed_ms", "expires_ms", "state", "invocation_id"}

func (h *historyTable) stamp(o *operands, state string) []string {
	return h.stampAs(o, state, h.writer.ID)
}

func (h *historyTable) stampAs(o *operands, state, invocationID string) []string {
	now := h.Now()
	return []string{o.number(h.Timeline), o.number(now), o.number(min(now+h.WindowMs, maxSafeInteger)), o.token(state), o.token(invocationID)}
}

// maxSafeInteger is the largest time that the TypeScript SDK can read.
const maxSafeInteger = 1<<53 - 1

func (h *historyTable) assignStamp(o *operands, state string) string {
	values := h.stamp(o, state)
	for i, column := range stampColumns {
		values[i] = column + " = " + values[i]
	}
	return strings.Join(values, ", ")
}

func (h *historyTable) exec(ctx context.Context, tx Tx, statement string, o *operands) error {
	if _, err := tx.ExecContext(ctx, statement, o.args...); err != nil {
		return fmt.Errorf("cannot write to %s: %w", h.name, err)
	}
	return nil
}

func (h *historyTable) insert(ctx context.Context, tx *sql.Tx, id string, storedResult []byte) error {
	o := &operands{dialect: h.db.dialect}
	values := append(h.stamp(o, rowCommitted), o.token(id), o.token(h.origin), o.token(h.Fingerprint), o.token(h.links[0]), o.binary(h.Step),
		o.binary(h.writer.Scope), o.binary(h.writer.Key), o.binary(h.Evidence), o.token(base64.StdEncoding.EncodeToString(storedResult)))
	tuples := append([]string{tuple(values)}, h.linkTuples(o, id, "NULL", "NULL", "NULL", "NULL", "NULL")...)
	return h.exec(ctx, tx, fmt.Sprintf("INSERT INTO %s (%s, id, origin, fingerprint, link, step, scope, object_key, evidence, result) VALUES %s",
		h.name, strings.Join(stampColumns, ", "), strings.Join(tuples, ", ")), o)
}

// linkTuples returns the rows for the links after the first: the stamp, id, origin, fingerprint and link, and then rest.
func (h *historyTable) linkTuples(o *operands, commitID string, rest ...string) (tuples []string) {
	for _, link := range h.links[1:] {
		values := append(h.stampAs(o, rowLink, commitID), o.token(newUUID()), "''", o.token(rowLink), o.token(link))
		tuples = append(tuples, tuple(append(values, rest...)))
	}
	return tuples
}

func tuple(values []string) string { return "(" + strings.Join(values, ", ") + ")" }

// markUndone inserts a row if that of the commit has expired.
func (h *historyTable) markUndone(ctx context.Context, tx *sql.Tx, id string) error {
	o := &operands{dialect: h.db.dialect}
	values := append(h.stamp(o, rowUndone), o.token(id), o.token(h.origin), "''")
	return h.exec(ctx, tx, fmt.Sprintf("INSERT INTO %s (%s, id, origin, fingerprint) VALUES (%s)%s%s, evidence = NULL, result = NULL",
		h.name, strings.Join(stampColumns, ", "), strings.Join(values, ", "), h.db.dialect.onDuplicateID(), h.assignStamp(o, rowUndone)), o)
}

// adopt makes a lost commit that of the ticket with this ID on the current timeline, so no other transaction reuses it.
// The row keeps its origin, to which its result is bound. Outside a transaction, the next execution repeats this after
// a crash, and surplus links are harmless.
func (h *historyTable) adopt(ctx context.Context, tx Tx, lostID, id string) error {
	o := &operands{dialect: h.db.dialect}
	err := h.exec(ctx, tx, fmt.Sprintf("UPDATE %s SET id = %s, fingerprint = %s, link = %s, %s WHERE id = %s AND state <> '%s'",
		h.name, o.token(id), o.token(h.Fingerprint), o.token(h.links[0]), h.assignStamp(o, rowCommitted), o.token(lostID), rowUndone), o)
	o = &operands{dialect: h.db.dialect}
	tuples := h.linkTuples(o, id)
	if lostID != id { // Another backup can have the former ticket in its journal.
		tuples = append(tuples, tuple(append(h.stampAs(o, rowMoved, id), o.token(lostID), o.token(h.origin), "''", "NULL")))
	}
	if err != nil || len(tuples) == 0 {
		return err
	}
	return h.exec(ctx, tx, fmt.Sprintf("INSERT INTO %s (%s, id, origin, fingerprint, link) VALUES %s",
		h.name, strings.Join(stampColumns, ", "), strings.Join(tuples, ", ")), o)
}

// readCommit returns the row of a ticket's commit, even if another ticket has since reused it.
func readCommit(id string, read func(id string) (*historyRow, error)) (*historyRow, error) {
	row, err := read(id)
	if row != nil && row.state == rowMoved && idPattern.MatchString(row.invocationID) {
		return readCommit(row.invocationID, read)
	}
	return row, err
}

// dismissLost lets the linked commits keep their origin and their other links, through which they can still cause a question.
// [wire.ManyLinks] stands for links of which the operator knows nothing, so it neither is removed nor removes others.
func (h *historyTable) dismissLost(ctx context.Context) error {
	o := &operands{dialect: h.db.dialect}
	err := h.exec(ctx, h.db.pool, fmt.Sprintf("UPDATE %s SET state = '%s' WHERE %s AND state = '%s'", h.name, rowDismissed, h.isLostOfOrigin(o), rowCommitted), o)
	for _, link := range h.links {
		for _, format := range []string{"DELETE FROM %s WHERE %s AND state = '" + rowLink + "'", "UPDATE %s SET link = NULL WHERE %s"} {
			if err == nil && link != manyLinksDigest {
				o = &operands{dialect: h.db.dialect}
				err = h.exec(ctx, h.db.pool, fmt.Sprintf(format, h.name, h.isLost(o, "link", link)), o)
			}
		}
	}
	return err
}

// read returns nil if there is no row.
func (h *historyTable) read(ctx context.Context, id string) (*historyRow, error) {
	o := &operands{dialect: h.db.dialect}
	return firstRow(h.query(ctx, h.db.pool, "id = "+o.token(id), o))
}

// lock is read in a transaction. It also sees changes that were committed after the transaction began.
func (h *historyTable) lock(ctx context.Context, tx *sql.Tx, id string) (*historyRow, error) {
	o := &operands{dialect: h.db.dialect}
	return firstRow(h.query(ctx, tx, "id = "+o.token(id)+" FOR UPDATE", o))
}

// findLost returns a lost commit that has a result, and this value in the column, or nil. Only an ID, which an operator
// chooses, finds another origin's.
func (h *historyTable) findLost(ctx context.Context, column, value string) (*historyRow, error) {
	if !hexPattern.MatchString(value) {
		return nil, nil
	}
	o := &operands{dialect: h.db.dialect}
	isRelated := "origin = " + o.token(h.origin)
	if column == "id" {
		var terms []string
		for _, m := range h.linkMatches() {
			terms = append(terms, h.isLost(o, m.column, m.value))
		}
		isRelated += fmt.Sprintf(" OR %s OR id IN (SELECT invocation_id FROM %s WHERE %[1]s)", strings.Join(terms, " OR "), h.name)
	}
	return firstRow(h.query(ctx, h.db.pool, fmt.Sprintf("(%s) AND %s AND state <> '%s' AND result IS NOT NULL LIMIT 1",
		isRelated, h.isLost(o, column, value), rowUndone), o))
}

// listLost returns the oldest lost commits that are unaccounted for, enough to overfill a question. The linked
// ones follow those of the origin, because the same work may have had another key, or another origin may have used
// the same state.
func (h *historyTable) listLost(ctx context.Context) ([]historyRow, error) {
	own, err := h.listUnknown(ctx, &h.Known.Skipped, func(o *operands) string {
		return fmt.Sprintf("%s AND state = '%s'", h.isLostOfOrigin(o), rowCommitted)
	})
	if err != nil || len(own) > wire.MaxQuestionCommits {
		return own, err
	}
	var lists [][]historyRow
	for _, m := range h.linkMatches() {
		list, err := h.listUnknown(ctx, new(sync.Map), func(o *operands) string {
			return fmt.Sprintf("%s AND origin <> %s AND state IN ('%s', '%s')", h.isLost(o, m.column, m.value), o.token(h.origin), rowCommitted, rowLink)
		})
		if err != nil {
			return nil, err
		}
		lists = append(lists, list)
	}
	// A link that much work shares must not push the commits of a rare one out of the question.
	slices.SortStableFunc(lists, func(a, b []historyRow) int { return len(a) - len(b) })
	rows := own
	for _, row := range slices.Concat(lists...) {
		if !slices.ContainsFunc(rows, func(listed historyRow) bool { return listed.id == row.id }) {
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// listUnknown continues at the database's position in skipped, and advances it past known commits. It deletes the links
// of commits that have been reused or undone, so that each is read only once.
func (h *historyTable) listUnknown(ctx context.Context, skipped *sync.Map, isCandidate func(*operands) string) ([]historyRow, error) {
	position, _ := skipped.Load(h.db)
	after, _ := position.(candidate)
	var ids []string
	for isEnd := false; !isEnd && len(ids) <= wire.MaxQuestionCommits; {
		page, err := h.listCandidates(ctx, isCandidate, after)
		var outdated []string
		for _, after = range page {
			switch _, isKnown := h.Known.IDs.Load(after.commitID.String); {
			case !after.commitID.Valid:
				outdated = append(outdated, after.id)
			case isKnown && len(ids) == 0:
				skipped.Store(h.db, after)
			case !isKnown && len(ids) <= wire.MaxQuestionCommits && !slices.Contains(ids, after.commitID.String):
				ids = append(ids, after.commitID.String)
			}
		}
		if err == nil && len(outdated) > 0 {
			err = h.exec(ctx, h.db.pool, h.db.deleteStatement(h.name, outdated), new(operands))
		}
		if err != nil {
			return nil, err
		}
		isEnd = len(page) < idsPerStatement
	}
	if len(ids) == 0 {
		return nil, nil
	}
	return h.query(ctx, h.db.pool, "id IN ('"+strings.Join(ids, "', '")+"') ORDER BY committed_ms, id", new(operands))
}

// A candidate is the row of a commit or of a link. Candidates are ordered by age, and the zero value precedes all of them.
type candidate struct {
	committedMs int64
	id          string
	commitID    sql.NullString // not valid if the commit of a link is accounted for
}

// listCandidates returns the next page of the rows that appear to be lost.
func (h *historyTable) listCandidates(ctx context.Context, isCandidate func(*operands) string, after candidate) (page []candidate, err error) {
	o := &operands{dialect: h.db.dialect}
	commitID := fmt.Sprintf("CASE state WHEN '%s' THEN (SELECT target.id FROM %s target WHERE target.id = candidate.invocation_id AND "+
		"target.timeline = candidate.timeline AND target.state = '%s') ELSE id END", rowLink, h.name, rowCommitted)
	statement := fmt.Sprintf("SELECT committed_ms, id, %s AS commit_id FROM %s candidate WHERE %s AND committed_ms >= %s AND (committed_ms > %[4]s OR id > %s) "+
		"ORDER BY committed_ms, id LIMIT %d", commitID, h.name, isCandidate(o), o.number(after.committedMs), o.token(after.id), idsPerStatement)
	rows, err := h.db.pool.QueryContext(ctx, statement, o.args...)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", h.name, err)
	}
	defer rows.Close()
	for rows.Next() {
		var row candidate
		if err := rows.Scan(&row.committedMs, &row.id, &row.commitID); err != nil {
			return nil, err
		}
		if !idPattern.MatchString(row.id) || row.commitID.Valid && !idPattern.MatchString(row.commitID.String) {
			return nil, errInvalidHistoryRow
		}
		page = append(page, row)
	}
	return page, rows.Err()
}

func (h *historyTable) isLostOfOrigin(o *operands) string { return h.isLost(o, "origin", h.origin) }

// A match is a value of a column through which a row is linked.
type match struct{ column, value string }

func (h *historyTable) linkMatches() (matches []match) {
	for _, link := range h.links {
		matches = append(matches, match{"link", link})
	}
	if slices.Contains(h.links, manyLinksDigest) {
		return append(matches, match{"fingerprint", rowLink})
	} else if len(h.links) > 1 {
		return append(matches, match{"link", manyLinksDigest})
	}
	return matches
}

// isLost returns a condition in which each term is one range of the index on the column, timeline and time.
func (h *historyTable) isLost(o *operands, column, digest string) string {
	var terms []string
	add := func(format string, values ...any) {
		terms = append(terms, "("+column+" = "+o.token(digest)+" AND "+fmt.Sprintf(format, values...)+")")
	}
	for i, period := range h.Lost {
		next := h.Timeline
		if i+1 < len(h.Lost) {
			next = h.Lost[i+1].Timeline
		}
		add("timeline = %d AND committed_ms >= %s AND (committed_ms >= %d OR invocation_id = %s)",
			period.Timeline, o.number(period.OwnFrom), period.From, o.token(h.writer.ID))
		add("timeline > %d AND timeline < %d", period.Timeline, next)
	}
	add("timeline > %d", h.Timeline)
	return "(" + strings.Join(terms, " OR ") + ")"
}

func (h *historyTable) query(ctx context.Context, tx Tx, condition string, o *operands) (found []historyRow, err error) {
	rows, err := tx.QueryContext(ctx,
		"SELECT id, origin, invocation_id, state, timeline, committed_ms, step, evidence, result FROM "+h.name+" WHERE "+condition, o.args...)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", h.name, err)
	}
	defer rows.Close()
	for rows.Next() {
		var row historyRow
		var result sql.NullString
		if err := rows.Scan(&row.id, &row.origin, &row.invocationID, &row.state, &row.timeline, &row.committedMs, &row.step, &row.evidence, &result); err != nil {
			return nil, err
		}
		if row.result, err = base64.StdEncoding.DecodeString(result.String); err != nil || !idPattern.MatchString(row.id) {
			return nil, errInvalidHistoryRow
		}
		row.hasResult = result.Valid
		found = append(found, row)
	}
	return found, rows.Err()
}

func firstRow(rows []historyRow, err error) (*historyRow, error) {
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return &rows[0], nil
}
