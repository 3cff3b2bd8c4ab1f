package hfsql

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// maxOpenAge is the age at which an open ticket is deleted. A step that still needs it takes a new one.
	maxOpenAge = 30 * 24 * time.Hour
	// IDs with this prefix (1 in 256) trigger the deletion of old open tickets.
	sweepPrefix     = "00"
	idsPerStatement = 500
	// maxPending bounds the tickets that are kept after a failed deletion, which is permanent without the privilege.
	maxPending = 20 * idsPerStatement
	// backgroundTimeout limits a deletion. Its errors are ignored, because a leftover row is harmless.
	backgroundTimeout = time.Minute
)

func inBackground(fn func(context.Context)) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.Background(), backgroundTimeout)
		defer cancel()
		fn(ctx)
	}()
	return done
}

// release deletes a ticket whose step has ended. After a cancellation, the transaction may have committed without a
// recorded result. That row stays for the undo or a restart.
func (db *DB) release(recorded string, hasResult bool) <-chan struct{} {
	if !hasResult {
		return inBackground(func(ctx context.Context) { _ = db.ticket(recorded).close(ctx, db.pool) })
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	db.recorded[recorded] = struct{}{}
	if db.nextRound == nil {
		db.nextRound = inBackground(db.deleteRecorded)
	}
	return db.nextRound
}

// deleteRecorded deletes the tickets that are pending when the previous round has ended. After a failure, they stay
// pending for the next round, unless there are too many.
func (db *DB) deleteRecorded(ctx context.Context) {
	db.roundMu.Lock()
	defer db.roundMu.Unlock()
	db.mu.Lock()
	pending := slices.Collect(maps.Keys(db.recorded))
	db.nextRound = nil
	db.mu.Unlock()

	byTable := map[string][]string{}
	for _, recorded := range pending {
		table := db.ticket(recorded).table
		byTable[table] = append(byTable[table], recorded)
	}
	for table, tickets := range byTable {
		for batch := range slices.Chunk(tickets, idsPerStatement) {
			if _, err := db.pool.ExecContext(ctx, db.deleteStatement(table, batch)); err != nil && len(pending) <= maxPending {
				break
			}
			db.mu.Lock()
			for _, recorded := range batch {
				delete(db.recorded, recorded)
			}
			db.mu.Unlock()
		}
	}
}

// sweep deletes expired open tickets.
func (db *DB) sweep(ctx context.Context, table string) {
	db.deleteWhere(ctx, table, fmt.Sprint("result IS NULL AND created_ms < ", time.Now().Add(-maxOpenAge).UnixMilli()), "result IS NULL")
}

// deleteWhere deletes some of the rows that match a condition, if they then still match recheck. It selects them first,
// because in MySQL a DELETE with the condition would lock other rows and the gaps between them.
func (db *DB) deleteWhere(ctx context.Context, table, condition, recheck string) {
	rows, err := db.pool.QueryContext(ctx, fmt.Sprintf("SELECT id FROM %s WHERE %s LIMIT %d", table, condition, idsPerStatement))
	if err != nil {
		return
	}
	defer rows.Close()
	var ids []string
	for rows.Next() {
		var id string
		if rows.Scan(&id) == nil && hexPattern.MatchString(id) {
			ids = append(ids, id)
		}
	}
	if len(ids) > 0 {
		_, _ = db.pool.ExecContext(ctx, db.deleteStatement(table, ids)+" AND "+recheck)
	}
}

// deleteStatement forces MySQL to use the primary key. Given a list of IDs, it may scan a small table, which would
// wait for every open transaction and block new ones.
func (db *DB) deleteStatement(table string, tickets []string) string {
	ids := make([]string, len(tickets))
	for i, recorded := range tickets {
		ids[i], _, _ = strings.Cut(recorded, "@")
	}
	if db.dialect == Postgres || len(ids) == 1 {
		return fmt.Sprintf("DELETE FROM %s WHERE id IN ('%s')", table, strings.Join(ids, "', '"))
	}
	return fmt.Sprintf("DELETE %[1]s FROM (SELECT _binary'%[2]s' AS id) w STRAIGHT_JOIN %[1]s FORCE INDEX (PRIMARY) WHERE %[1]s.id = w.id",
		table, strings.Join(ids, "' AS id UNION ALL SELECT _binary'"))
}
