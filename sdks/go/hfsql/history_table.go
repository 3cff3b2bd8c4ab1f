package hfsql

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/base64"
	"errors"
	"fmt"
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
)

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
	return fmt.Sprintf("(id varchar(36) PRIMARY KEY, origin varchar(32) NOT NULL, cause varchar(32), state_of varchar(32), "+
		"fingerprint varchar(32) NOT NULL, timeline bigint NOT NULL, "+
		"committed_ms bigint NOT NULL, expires_ms bigint NOT NULL, state varchar(10) NOT NULL, invocation_id varchar(40) NOT NULL, "+
		"step %[1]s, scope %[1]s, object_key %[1]s, evidence %[1]s, result %[2]s, "+
		"UNIQUE (origin, timeline, committed_ms, id), UNIQUE (cause, timeline, committed_ms, id), "+
		"UNIQUE (state_of, timeline, committed_ms, id), UNIQUE (fingerprint, id), UNIQUE (expires_ms, id))%[3]s", binary, text, engine)
}

// A historyTable is the table as one execution of a transaction uses it.
type historyTable struct {
	*sqlbridge.History
	db     *DB
	name   string
	origin string // the digest
	links  []link
	writer sqlbridge.Invocation
}

// A link is a column through which commits of other origins can be the same work.
type link struct{ column, digest string }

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
	// The outermost origin is its own cause, because its work can move into or out of a callee with a key.
	h.links = []link{{"cause", originDigest(cmp.Or(e.History.Cause, e.History.Origin))}}
	if e.History.ReadObject != "" {
		h.links = append(h.links, link{"state_of", originDigest(e.History.ReadObject)})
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
	values := append(h.stamp(o, rowCommitted), o.token(id), o.token(h.origin), o.token(h.Fingerprint), o.binary(h.Step),
		o.binary(h.writer.Scope), o.binary(h.writer.Key), o.binary(h.Evidence), o.token(base64.StdEncoding.EncodeToString(storedResult)))
	columns := strings.Join(stampColumns, ", ") + ", id, origin, fingerprint, step, scope, object_key, evidence, result"
	for _, l := range h.links {
		columns, values = columns+", "+l.column, append(values, o.token(l.digest))
	}
	return h.exec(ctx, tx, fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s)", h.name, columns, strings.Join(values, ", ")), o)
}

// markUndone inserts a row if that of the commit has expired.
func (h *historyTable) markUndone(ctx context.Context, tx *sql.Tx, id string) error {
	o := &operands{dialect: h.db.dialect}
	values := append(h.stamp(o, rowUndone), o.token(id), o.token(h.origin), "''")
	return h.exec(ctx, tx, fmt.Sprintf("INSERT INTO %s (%s, id, origin, fingerprint) VALUES (%s)%s%s, evidence = NULL, result = NULL",
		h.name, strings.Join(stampColumns, ", "), strings.Join(values, ", "), h.db.dialect.onDuplicateID(), h.assignStamp(o, rowUndone)), o)
}

// adopt makes a lost commit that of the ticket with this ID on the current timeline, so no other transaction reuses it.
// The row keeps its origin, to which its result is bound.
func (h *historyTable) adopt(ctx context.Context, tx Tx, lostID, id string) error {
	o := &operands{dialect: h.db.dialect}
	err := h.exec(ctx, tx, fmt.Sprintf("UPDATE %s SET id = %s, fingerprint = %s, %s WHERE id = %s AND state <> '%s'",
		h.name, o.token(id), o.token(h.Fingerprint), h.assignStamp(o, rowCommitted), o.token(lostID), rowUndone), o)
	if err != nil || lostID == id {
		return err
	}
	// Another backup can have the former ticket in its journal.
	o = &operands{dialect: h.db.dialect}
	values := append(h.stampAs(o, rowMoved, id), o.token(lostID), o.token(h.origin), "''")
	return h.exec(ctx, tx, fmt.Sprintf("INSERT INTO %s (%s, id, origin, fingerprint) VALUES (%s)",
		h.name, strings.Join(stampColumns, ", "), strings.Join(values, ", ")), o)
}

// readCommit returns the row of a ticket's commit, even if another ticket has since reused it.
func readCommit(id string, read func(id string) (*historyRow, error)) (*historyRow, error) {
	row, err := read(id)
	if row != nil && row.state == rowMoved && idPattern.MatchString(row.invocationID) {
		return readCommit(row.invocationID, read)
	}
	return row, err
}

// dismissLost lets the linked origins still ask about their own commits.
func (h *historyTable) dismissLost(ctx context.Context) error {
	o := &operands{dialect: h.db.dialect}
	err := h.exec(ctx, h.db.pool, fmt.Sprintf("UPDATE %s SET state = '%s' WHERE %s AND state = '%s'", h.name, rowDismissed, h.isLostOfOrigin(o), rowCommitted), o)
	for _, l := range h.links {
		if err == nil {
			o = &operands{dialect: h.db.dialect}
			err = h.exec(ctx, h.db.pool, fmt.Sprintf("UPDATE %s SET %s = NULL WHERE %s", h.name, l.column, h.isLost(o, l.column, l.digest)), o)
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
	isLost := h.isLostOfOrigin(o)
	if column == "id" {
		isLost += " OR " + h.isLostAndLinked(o)
	}
	return firstRow(h.query(ctx, h.db.pool, fmt.Sprintf("(%s) AND %s = %s AND state <> '%s' AND result IS NOT NULL LIMIT 1",
		isLost, column, o.token(value), rowUndone), o))
}

// listLost returns the oldest lost commits that are unaccounted for, enough to overfill a question. The linked
// ones follow those of the origin, because the same work may have had another key, or another origin may have used
// the same state.
func (h *historyTable) listLost(ctx context.Context) ([]historyRow, error) {
	own, err := h.listUnknown(ctx, h.isLostOfOrigin, &h.Known.Skipped)
	if err != nil || len(own) > wire.MaxQuestionCommits {
		return own, err
	}
	linked, err := h.listUnknown(ctx, h.isLostAndLinked, new(sync.Map))
	return append(own, linked...), err
}

// listUnknown continues at the database's position in skipped, and advances it past known commits.
func (h *historyTable) listUnknown(ctx context.Context, isLost func(*operands) string, skipped *sync.Map) ([]historyRow, error) {
	position, _ := skipped.Load(h.db)
	after, _ := position.(rowPosition)
	o := &operands{dialect: h.db.dialect}
	var ids []string
	for isEnd := false; !isEnd && len(ids) <= wire.MaxQuestionCommits; {
		page, err := h.listCandidates(ctx, isLost, after)
		if err != nil {
			return nil, err
		}
		for _, after = range page {
			if _, isKnown := h.Known.IDs.Load(after.id); isKnown && len(ids) == 0 {
				skipped.Store(h.db, after)
			} else if !isKnown && len(ids) <= wire.MaxQuestionCommits {
				ids = append(ids, o.token(after.id))
			}
		}
		isEnd = len(page) < idsPerStatement
	}
	if len(ids) == 0 {
		return nil, nil
	}
	return h.query(ctx, h.db.pool, "id IN ("+strings.Join(ids, ", ")+") ORDER BY committed_ms, id", o)
}

// A rowPosition orders the rows by age. The zero value precedes all of them.
type rowPosition struct {
	committedMs int64
	id          string
}

// listCandidates returns the next page of the commits that appear to be lost.
func (h *historyTable) listCandidates(ctx context.Context, isLost func(*operands) string, after rowPosition) (page []rowPosition, err error) {
	o := &operands{dialect: h.db.dialect}
	statement := fmt.Sprintf("SELECT committed_ms, id FROM %s WHERE %s AND state = '%s' AND committed_ms >= %s AND (committed_ms > %[4]s OR id > %s) "+
		"ORDER BY committed_ms, id LIMIT %d", h.name, isLost(o), rowCommitted, o.number(after.committedMs), o.token(after.id), idsPerStatement)
	rows, err := h.db.pool.QueryContext(ctx, statement, o.args...)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", h.name, err)
	}
	defer rows.Close()
	for rows.Next() {
		var row rowPosition
		if err := rows.Scan(&row.committedMs, &row.id); err != nil {
			return nil, err
		}
		if !idPattern.MatchString(row.id) {
			return nil, errInvalidHistoryRow
		}
		page = append(page, row)
	}
	return page, rows.Err()
}

func (h *historyTable) isLostOfOrigin(o *operands) string { return h.isLost(o, "origin", h.origin) }

func (h *historyTable) isLostAndLinked(o *operands) string {
	var terms []string
	for _, l := range h.links {
		terms = append(terms, h.isLost(o, l.column, l.digest))
	}
	return "((" + strings.Join(terms, " OR ") + ") AND origin <> " + o.token(h.origin) + ")"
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
