/** The store formats that this version can read. `store-upgrade.ts` migrates those with other tables. */

import { crc32 } from "node:zlib";

import { STORE_VERSION } from "@holdfast/engine/versions";

import type { InvocationGroupKey } from "./checkpoint-store.ts";
import { SELECT_INVOCATIONS } from "./invocation-rows.ts";
import { STORE_SCHEMA_SQL } from "./store-schema.ts";
import { SELECT_STORE_SUMMARY, parseStoreSummary, parseGroup } from "./store-summary.ts";
import { keyAsBlobSql, type SqlRow } from "./stored-key.ts";

/** The number of invocations per service, handler and status. Format 3 did not count by any other column. */
export type LegacyInvocationCount = Pick<InvocationGroupKey, "service" | "handler" | "status"> & {
  readonly count: number;
};

type Summary = { readonly appliedPosition: number; readonly completedBytes: number };

export type StoreFormat = {
  readonly version: number;
  readonly schema: string;
  /** This format's equivalent of `SELECT_INVOCATIONS`. */
  readonly selectInvocations: string;
  readonly selectState: string;
  /** Returns the store's summary, or undefined if the rows are damaged. */
  readonly summaryOf: (rows: readonly SqlRow[]) => Summary | undefined;
};

type OldSummary = Summary & { readonly counts: readonly LegacyInvocationCount[] };

/** A format that `store-upgrade.ts` reads. */
export type OldStoreFormat = Omit<StoreFormat, "summaryOf"> & {
  readonly summaryOf: (rows: readonly SqlRow[]) => OldSummary | undefined;
};

export const STORE_FORMAT_SPEC: StoreFormat = {
  version: STORE_VERSION,
  schema: STORE_SCHEMA_SQL,
  selectInvocations: SELECT_INVOCATIONS,
  selectState: SELECT_STORE_SUMMARY,
  summaryOf: parseStoreSummary,
};

const FIRST_SAME_SCHEMA_FORMAT = 5;

/** Older formats whose tables match the current format. Upgrading such a store only changes its format number. */
export const SAME_SCHEMA_FORMATS: readonly StoreFormat[] = Array.from(
  { length: STORE_VERSION - FIRST_SAME_SCHEMA_FORMAT },
  (_, index) => ({ ...STORE_FORMAT_SPEC, version: FIRST_SAME_SCHEMA_FORMAT + index }),
);

/**
 * In format 3, the group's text columns were stored in each invocation row, the result was only in the row's value, and
 * counts had their own table.
 */
export const STORE_FORMAT_3: OldStoreFormat = {
  version: 3,
  // The whitespace matters, because SQLite stores the text of each definition.
  schema: `
  CREATE TABLE store (
    id INTEGER PRIMARY KEY CHECK (id = 0),
    applied_position INTEGER NOT NULL,
    completed_bytes INTEGER NOT NULL,
    checksum INTEGER NOT NULL
  );
  CREATE TABLE invocations (
    number INTEGER PRIMARY KEY,
    id TEXT NOT NULL,
    status TEXT NOT NULL,
    service TEXT NOT NULL,
    handler TEXT NOT NULL,
    key TEXT NOT NULL,
    deployment TEXT NOT NULL,
    created_at INTEGER NOT NULL,
    modified_at INTEGER NOT NULL,
    completed_at INTEGER,
    expires_at INTEGER,
    size INTEGER NOT NULL,
    value BLOB NOT NULL,
    checksum INTEGER NOT NULL
  );
  CREATE TABLE journal (place INTEGER PRIMARY KEY, value BLOB NOT NULL, checksum INTEGER NOT NULL);
  CREATE UNIQUE INDEX invocations_by_id ON invocations (id);
  CREATE INDEX invocations_by_status ON invocations (status, created_at);
  CREATE INDEX invocations_by_service ON invocations (service, status, created_at);
  CREATE INDEX invocations_by_key ON invocations (service, key, created_at) WHERE key <> '';
  CREATE INDEX invocations_by_expiry ON invocations (expires_at) WHERE expires_at IS NOT NULL;
  CREATE TABLE invocation_counts (
    service TEXT NOT NULL,
    handler TEXT NOT NULL,
    status TEXT NOT NULL,
    count INTEGER NOT NULL,
    PRIMARY KEY (service, handler, status)
  ) WITHOUT ROWID;
  ${["objects", "inbox", "promises", "timers", "deployments", "meta"]
    .map(
      (name) =>
        `CREATE TABLE ${name} (key TEXT PRIMARY KEY, value BLOB NOT NULL, checksum INTEGER NOT NULL) WITHOUT ROWID;`,
    )
    .join("\n")}`,
  selectInvocations: `
    SELECT number, id, service, handler, status, deployment, '' AS result, '' AS reason, ${keyAsBlobSql()}, created_at, modified_at,
      completed_at - created_at AS duration, expires_at, size, value, checksum
    FROM main.invocations AS i`,
  selectState: `
    SELECT applied_position, completed_bytes, store.checksum, service, handler, status, count
    FROM store LEFT JOIN invocation_counts ON TRUE ORDER BY service, handler, status`,
  summaryOf: (rows) => verifiedSummary(rows, rows.filter(({ service }) => service !== null).map(parseCount)),
};

/** Like format 5, but groups have no `reason` column. */
const FORMAT_4: OldStoreFormat = {
  version: 4,
  schema: STORE_SCHEMA_SQL.replace(/ +reason TEXT NOT NULL,\n/, ""),
  selectInvocations: SELECT_INVOCATIONS.replace("reason,", "'' AS reason,"),
  selectState: SELECT_STORE_SUMMARY.replace("reason,", ""),
  summaryOf(rows) {
    const groups = rows.filter((row) => row["group_id"] !== null).map(parseGroup);
    const counts = groups.map(({ reason: _reason, ...group }) => group);
    return verifiedSummary(rows, counts);
  },
};

export const OLD_STORE_FORMATS: readonly OldStoreFormat[] = [STORE_FORMAT_3, FORMAT_4];

function parseCount({ service, handler, status, count }: SqlRow): LegacyInvocationCount {
  return { service: String(service), handler: String(handler), status: String(status), count: Number(count) };
}

/** The checksum covers the values of each count in the order of its properties. */
function verifiedSummary(
  [first]: readonly SqlRow[],
  counts: readonly LegacyInvocationCount[],
): OldSummary | undefined {
  if (first === undefined) return undefined;
  const appliedPosition = Number(first["applied_position"]);
  const completedBytes = Number(first["completed_bytes"]);
  const checksum = crc32(JSON.stringify([appliedPosition, completedBytes, counts.map(Object.values)])) | 0;
  return first["checksum"] === checksum ? { appliedPosition, completedBytes, counts } : undefined;
}
