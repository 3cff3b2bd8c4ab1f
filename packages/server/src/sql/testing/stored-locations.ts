/** Reads a store's raw rows, so that a test can verify the erasure search. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";

import { decompressBlob } from "@holdfast/storage/internals";

import { findLocation } from "../retained-data/locations.ts";

export { RETAINED_KINDS } from "../retained-data/row-parts.ts";

/** Returns the tables and key prefixes whose rows contain the customer's ID, also in Base64. It does not use the view. */
export function storedLocations(data: string, customer: string): string[] {
  using store = new DatabaseSync(join(data, "checkpoint.db"), { readOnly: true, timeout: 60_000 });
  const forms = [customer, ...[0, 1, 2].map((skip) => btoa(customer.slice(skip, skip + 9)))];
  const found = new Set<string>();
  for (const { name, sql } of store
    .prepare("SELECT name, sql FROM sqlite_schema WHERE type = 'table'")
    .all()) {
    const keyBytes = sql.includes("key TEXT") ? "CAST(key AS BLOB)" : "''";
    for (const { value, ...row } of store.prepare(`SELECT *, ${keyBytes} AS bytes FROM ${name}`).all()) {
      const key = Buffer.from(row.bytes).toString();
      assert.ok(findLocation(name, key), `${name} ${key} is neither searched nor exempt`);
      const content = key + JSON.stringify(row) + Buffer.from(value ? decompressBlob(value) : "").toString();
      if (forms.some((form) => content.includes(form)))
        found.add(name === "meta" ? key.replace("documents/", "").split("/")[0] : name);
    }
  }
  return [...found].toSorted();
}
