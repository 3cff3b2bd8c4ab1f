package hfsql

import (
	"context"
	"fmt"
	"regexp"
	"sync/atomic"
)

// A use inserts one row for each of its links, and a sweep of idsPerStatement rows deletes more than these uses insert.
const usesPerSweep = 40

var hexPattern = regexp.MustCompile(`^[0-9a-f-]+$`)

// An expiringTable creates and sweeps a table whose rows have the columns "id" and "expires_ms".
type expiringTable struct {
	name    string
	columns string
	uses    atomic.Uint64 // 0 until the table is known to exist
}

// open returns the qualified name, and may start to delete the rows that have expired by nowMs. Call it outside a
// transaction.
func (t *expiringTable) open(ctx context.Context, db *DB, nowMs int64) (table string, err error) {
	var home string
	if known := db.home.Load(); known != nil {
		home = *known
	} else if home, err = db.readHome(ctx); err != nil {
		return "", err
	}
	table = db.dialect.quote(home) + "." + t.name
	if t.uses.Load() == 0 {
		if err := t.ensure(ctx, db, table); err != nil {
			return "", err
		}
	}
	if t.uses.Add(1)%usesPerSweep == 1 {
		isExpired := fmt.Sprint("expires_ms <= ", nowMs)
		inBackground(func(ctx context.Context) { db.deleteWhere(ctx, table, isExpired, isExpired) })
	}
	return table, nil
}

// ensure creates the table only if it cannot be read, because the user may lack the privilege.
func (t *expiringTable) ensure(ctx context.Context, db *DB, table string) error {
	probe := "SELECT id FROM " + table + " WHERE 1 = 0"
	if _, err := db.pool.ExecContext(ctx, probe); err == nil {
		return nil
	}
	// In PostgreSQL, only one of several concurrent statements succeeds, so the probe decides.
	_, notCreated := db.pool.ExecContext(ctx, "CREATE TABLE IF NOT EXISTS "+table+" "+t.columns)
	_, err := db.pool.ExecContext(ctx, probe)
	switch {
	case err == nil:
		return nil
	case notCreated == nil:
		return fmt.Errorf("cannot read %s: %w", table, err)
	}
	return fmt.Errorf("cannot read %s: %w; creating the table also failed: %w. Create it with: CREATE TABLE %s %s",
		table, err, notCreated, t.name, t.columns)
}
