/** The view that finds every retained copy of a value or key. */

import { payloadContains } from "../payload-search.ts";
import { findLocation, TABLE_LOCATIONS } from "../retained-data/locations.ts";
import {
  RETAINED_KINDS,
  type PartSource,
  type RetainedPart,
  type RetainedParts,
} from "../retained-data/row-parts.ts";
import { column, defineView, requireRow, type SnapshotRows, type ViewColumn } from "../view.ts";

/** A query reads the parts of one row consecutively, so only the last row is cached. */
type Scan = PartSource & {
  last?: { readonly table: string; readonly key: string; readonly parts: RetainedParts };
};

const scans = new WeakMap<SnapshotRows, Scan>();

export function retainedPartsOf(snapshot: SnapshotRows, table: string, key: string): RetainedParts {
  const scan: Scan = scans.get(snapshot) ?? {
    tables: snapshot.tables,
    store: snapshot.store,
    listReaders: new Map(),
  };
  scans.set(snapshot, scan);
  if (scan.last?.table !== table || scan.last.key !== key) {
    const location = findLocation(table, key);
    scan.last = { table, key, parts: typeof location === "function" ? location(scan, { table, key }) : [] };
  }
  return scan.last.parts;
}

export const STORED_ROWS: string = [
  ...Object.keys(TABLE_LOCATIONS).filter((table) => typeof TABLE_LOCATIONS[table] === "function"),
  "meta",
]
  .map(
    (table) =>
      `SELECT '${table}' AS source, CAST(${table === "invocations" ? "id" : "key"} AS BLOB) AS key FROM main.${table}`,
  )
  .join(" UNION ALL ");

/**
 * Returns the parts that contain a text, as a JSON array of `[table, hexadecimal key, indexes]`. `rows` is the result of
 * `STORED_ROWS`. SQLite cannot do this scan: `node:sqlite` retains the arguments and results of all function calls until the
 * statement returns a row, so a search with few matches would hold the whole store in memory.
 */
export function findMatchingParts(
  snapshot: SnapshotRows,
  rows: Iterable<Record<string, unknown>>,
  text: string,
): string {
  const matches: Array<[string, string, number[]]> = [];
  for (const row of rows) {
    const table = String(row["source"]);
    const key = Buffer.from(row["key"] as Uint8Array);
    const parts = retainedPartsOf(snapshot, table, key.toString());
    const indexes: number[] = [];
    for (let index = 0; index < parts.length; index++)
      if (payloadContains(requireRow(parts.at(index)).read(), text)) indexes.push(index);
    if (indexes.length > 0) matches.push([table, key.toString("hex"), indexes]);
  }
  return JSON.stringify(matches);
}

const MATCHING_ROWS =
  "SELECT value ->> 0 AS source, unhex(value ->> 1) AS key, value -> 2 AS indexes FROM json_each(holdfast_matches())";

/** An address counts as a payload, because it can contain keys that no other view shows to viewers. */
function addressColumn(name: "id" | "name" | "key" | "scope", meaning: string): ViewColumn<RetainedPart> {
  return { name, type: "text", meaning, isPayload: true, read: (part) => part[name] || undefined };
}

export const retainedDataView = defineView<RetainedPart>({
  name: "sys_retained_data",
  meaning:
    "All retained values and keys, for the search that [erases a customer](../guides/faq.md#how-do-i-erase-one-customers-data-gdpr-right-to-erasure). One item can have several rows.",
  columns: [
    column("kind", "text", `One of ${RETAINED_KINDS.join(", ")}`, ({ kind }) => kind),
    addressColumn("id", "ID of the invocation, event, webhook delivery or Kafka subscription"),
    addressColumn(
      "name",
      "Name of the service, stream, event, schedule or rule, or else the key of the stored row",
    ),
    addressColumn("key", "Key of the object, workflow or event"),
    addressColumn("scope", "Scope, if any"),
    {
      name: "raw",
      type: "binary",
      meaning: "Bytes for `payload_contains`, in an unspecified format",
      isPayload: true,
      read: (part) => part.read(),
    },
  ],
  branches: {
    whole: { from: `(${STORED_ROWS}) AS r, json_each(holdfast_parts(r.source, r.key)) AS e` },
    byText: { from: `(${MATCHING_ROWS}) AS r, json_each(r.indexes) AS e` },
  },
  row: ["r.source", "r.key", "e.value"],
  find: (snapshot, table, key, index) =>
    requireRow(retainedPartsOf(snapshot, String(table), String(key)).at(Number(index))),
});
