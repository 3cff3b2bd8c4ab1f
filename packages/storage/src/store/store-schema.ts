import { STORE_VERSION } from "@holdfast/engine/versions";

import { KEY_VALUE_TABLES } from "./checkpoint-store.ts";
import { summaryChecksum } from "./store-summary.ts";

/** The SQLite application ID that identifies a Holdfast store: "HFST". */
export const SQLITE_APPLICATION_ID = 0x48465354;

/**
 * A group is a combination of service, handler, status, deployment, result and reason that occurs in the store, with the
 * exact count of its invocations. An invocation row stores its group's id instead of these columns.
 *
 * `duration` is the time from creation to completion, and is NULL until the invocation completes.
 */
export const INVOCATION_TABLES_SQL = `
  CREATE TABLE invocation_groups (
    id INTEGER PRIMARY KEY,
    service TEXT NOT NULL,
    handler TEXT NOT NULL,
    status TEXT NOT NULL,
    deployment TEXT NOT NULL,
    result TEXT NOT NULL,
    reason TEXT NOT NULL,
    count INTEGER NOT NULL
  );
  CREATE TABLE invocations (
    number INTEGER PRIMARY KEY,
    id TEXT NOT NULL,
    group_id INTEGER NOT NULL,
    key TEXT NOT NULL,
    created_at INTEGER NOT NULL,
    modified_at INTEGER NOT NULL,
    duration INTEGER,
    expires_at INTEGER,
    size INTEGER NOT NULL,
    value BLOB NOT NULL,
    checksum INTEGER NOT NULL
  );
  CREATE TABLE journal (place INTEGER PRIMARY KEY, value BLOB NOT NULL, checksum INTEGER NOT NULL);`;

/**
 * The indexes of `invocations`. Each index costs one more entry per written row, so there are only these:
 *
 * - id: for reading and replacing rows.
 * - (group, created_at, duration): for lists by time and counts within a time range. A list is merged from one range
 *   per group that the filter selects. The duration is included so that filtering by it reads no rows.
 * - (group, duration, created_at): the same, by duration. It contains only completed invocations.
 * - (key, group, created_at): for the history of one object or workflow. It contains only rows with a key.
 * - expires_at: for retention. It contains only completed invocations.
 *
 * Ids are not part of the other indexes, because few rows share a millisecond, and those are sorted after reading. Rows are
 * numbered in insertion order, so new rows are adjacent at the end of the table, regardless of their ids. The same holds for
 * journal chunks, which are ordered by their invocation's number. In a table ordered by random ids, each row would touch a
 * different page, and as the table grew, more of those pages would not be in memory.
 */
export const INVOCATION_INDEXES = `
  CREATE UNIQUE INDEX invocations_by_id ON invocations (id);
  CREATE INDEX invocations_by_time ON invocations (group_id, created_at, duration);
  CREATE INDEX invocations_by_duration ON invocations (group_id, duration, created_at) WHERE duration IS NOT NULL;
  CREATE INDEX invocations_by_key ON invocations (key, group_id, created_at) WHERE key <> '';
  CREATE INDEX invocations_by_expiry ON invocations (expires_at) WHERE expires_at IS NOT NULL;`;

const STATE_TABLE = `
  CREATE TABLE store (
    id INTEGER PRIMARY KEY CHECK (id = 0),
    applied_position INTEGER NOT NULL,
    completed_bytes INTEGER NOT NULL,
    checksum INTEGER NOT NULL
  );`;

function keyValueTable(name: string): string {
  return `CREATE TABLE ${name} (key TEXT PRIMARY KEY, value BLOB NOT NULL, checksum INTEGER NOT NULL) WITHOUT ROWID;`;
}

const EMPTY = { appliedPosition: 0, completedBytes: 0, groups: [] };

/** The schema without the indexes of `invocations`, which are faster to build after the rows have been inserted. */
export const STORE_TABLES_SQL = `
  ${STATE_TABLE}
  INSERT INTO store VALUES (0, 0, 0, ${summaryChecksum(EMPTY)});
  ${INVOCATION_TABLES_SQL}
  ${KEY_VALUE_TABLES.map(keyValueTable).join("\n  ")}
  PRAGMA application_id = ${SQLITE_APPLICATION_ID};
  PRAGMA user_version = ${STORE_VERSION};
`;

export const STORE_SCHEMA_SQL = `${STORE_TABLES_SQL} ${INVOCATION_INDEXES}`;
