/** The tables of a store. */

import { stateChecksum } from "./store-state.ts";
import type { StoreTable } from "./store.ts";

/**
 * Raised with every change of the tables, of the encoding of rows or records, and of the fold's edition: it is the first thing that an older
 * program looks at in a directory. `docs/decisions/store-sqlite.md` has what each format is.
 */
export const STORE_VERSION = 7;

/** Marks the file as ours: "HFST". */
export const APPLICATION_ID = 0x48465354;

export const KEY_VALUE_TABLES: ReadonlyArray<Exclude<StoreTable, "invocations" | "journal">> = [
  "objects",
  "inbox",
  "promises",
  "timers",
  "deployments",
  "meta",
];

/**
 * A group is an existing combination of service, handler, status, deployment, result and reason, with the exact number of its
 * invocations. A row has the number of its group in place of these texts.
 *
 * `duration` is the time from creation to completion, and NULL before that.
 */
export const INVOCATION_TABLES = `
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
 * The indexes of `invocations`. Each costs one more entry per written row, so there are only these:
 *
 * - id: reading and replacing rows.
 * - (group, created_at, duration): lists by time, and counts within a time. A list is merged from one range for each group that
 *   the filter selects. The duration is there so that a filter by it reads no rows.
 * - (group, duration, created_at): the same by duration. Only rows of completed invocations are in it.
 * - (key, group, created_at): the history of one object or workflow. Only rows with a key are in it.
 * - expires_at: retention. Only rows of completed invocations are in it.
 *
 * Ids are not part of the other indexes: few rows are of the same millisecond, and those are sorted after reading. Rows are
 * numbered in the order of insertion, so new ones lie together at the end of the table, whatever their ids. So do the chunks of
 * journals, which are ordered by the number of their invocation. In a table ordered by random ids, each row would touch a page of
 * its own, and the larger the table, the more of these pages are not in memory.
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

/** Without the indexes of `invocations`, which are made faster once the rows are there. */
export const TABLES = `
  ${STATE_TABLE}
  INSERT INTO store VALUES (0, 0, 0, ${stateChecksum(EMPTY)});
  ${INVOCATION_TABLES}
  ${KEY_VALUE_TABLES.map(keyValueTable).join("\n  ")}
  PRAGMA application_id = ${APPLICATION_ID};
  PRAGMA user_version = ${STORE_VERSION};
`;

export const SCHEMA = `${TABLES} ${INVOCATION_INDEXES}`;
