/** The view that finds every retained copy of a value or key. */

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

const STORED_ROWS = [
  ...Object.keys(TABLE_LOCATIONS).filter((table) => typeof TABLE_LOCATIONS[table] === "function"),
  "meta",
]
  .map(
    (table) =>
      `SELECT '${table}' AS source, CAST(${table === "invocations" ? "id" : "key"} AS BLOB) AS key FROM main.${table}`,
  )
  .join(" UNION ALL ");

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
  branches: { whole: { from: `(${STORED_ROWS}) AS r, json_each(holdfast_parts(r.source, r.key)) AS e` } },
  row: ["r.source", "r.key", "e.key"],
  find: (snapshot, table, key, index) =>
    requireRow(retainedPartsOf(snapshot, String(table), String(key)).at(Number(index))),
});
