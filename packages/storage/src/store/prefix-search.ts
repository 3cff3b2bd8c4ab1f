/**
 * Finds keys, tags and idempotency keys by prefix, in the search thread. These searches run on every keystroke, so the number
 * of rows that they read does not depend on the size of the store.
 */

import type { StatementSync } from "node:sqlite";

import { decodeInvocation } from "@holdfast/engine";

import type { TagAndKeyMatches, KeyPrefixQuery } from "./checkpoint-store.ts";
import { prefixUpperBound } from "./invocation-search.ts";
import type { StoreRowReader } from "./store-rows.ts";
import type { InvocationGroupRow } from "./store-summary.ts";
import { readStoreRowKey, keyAsBlobSql } from "./stored-key.ts";
import { TagAndKeyMatcher } from "./tag-and-key-matcher.ts";
import { IS_VALUE_COMPRESSED_SQL } from "./value-compression.ts";

type Prepare = (sql: string) => StatementSync;

const KEY_LOOKUPS_MAX = 2_000;
/** The number of rows that a search for labels examines. Rows above `ROW_BYTES_MAX` are skipped without being read. */
const LABEL_ROWS_MAX = 5_000;
const ROW_BYTES_MAX = 16 * 1024;
/** The maximum number of rows to decode for tags, and again for idempotency keys. */
const DECODED_ROWS_MAX = 500;
/** The maximum size of all decoded rows. A compressed row can be much larger than `ROW_BYTES_MAX`. */
const DECODED_BYTES_MAX = 8 * 1024 * 1024;

/** Each lookup skips all other invocations with the same key and group, however many there are. */
export const SELECT_NEXT_OBJECT_KEY: string = `
  SELECT id, group_id, ${keyAsBlobSql()} FROM invocations INDEXED BY invocations_by_key
  WHERE key <> '' AND (key, group_id) >= (?, ?) AND key < ? ORDER BY key, group_id LIMIT 1`;

/** The parameters are the group and its row limit, two strings for tags, and a string for the idempotency key. */
export const SELECT_BY_TAG_OR_KEY: string = `
  SELECT number, (instr(value, ?3) > 0 OR instr(value, ?4) > 0 OR ${IS_VALUE_COMPRESSED_SQL}) AS is_tagged
  FROM (
    SELECT number AS recent FROM invocations INDEXED BY invocations_by_time
    WHERE group_id = ?1 ORDER BY created_at DESC LIMIT ?2
  ) CROSS JOIN invocations ON number = recent
  WHERE CASE WHEN length(value) <= ${ROW_BYTES_MAX} THEN is_tagged OR instr(value, ?5) > 0 END`;

export function findKeysByPrefix(
  prepare: Prepare,
  groups: readonly InvocationGroupRow[],
  query: KeyPrefixQuery,
): string[] {
  const services = new Map(groups.map(({ id, service }) => [id, service]));
  const found = new Map<string, string>();
  let [key, group] = [query.prefix, 0];
  for (let lookups = 0; lookups < KEY_LOOKUPS_MAX && found.size < query.limit; lookups++) {
    const row = prepare(SELECT_NEXT_OBJECT_KEY).get(key, group, prefixUpperBound(query.prefix));
    if (row === undefined) break;
    const service = services.get(Number(row["group_id"]));
    [key, group] = [readStoreRowKey(row), Number(row["group_id"]) + 1];
    if (service === (query.service ?? service)) found.set(`${service}/${key}`, String(row["id"]));
  }
  return [...found.values()];
}

/**
 * Examines the newest rows of each group. The groups share the limits equally, so a busy handler does not hide the others.
 * Small groups come first, and leave the rest of their share to the larger ones.
 */
export function findTagsAndKeys(
  prepare: Prepare,
  rows: StoreRowReader,
  groups: readonly InvocationGroupRow[],
  text: string,
): TagAndKeyMatches {
  const matches = new TagAndKeyMatcher(text);
  const [ofValue = "", ofName = ofValue] = matches.tagTexts;
  const texts = [ofValue, ofName, text].map((each) => Buffer.from(each));
  const left = {
    rows: LABEL_ROWS_MAX,
    tagged: DECODED_ROWS_MAX,
    other: DECODED_ROWS_MAX,
    bytes: DECODED_BYTES_MAX,
  };
  for (const [index, { id, count }] of groups.toSorted((a, b) => a.count - b.count).entries()) {
    const shareOf = (total: number): number => Math.ceil(total / (groups.length - index));
    const examined = Math.min(count, shareOf(left.rows));
    const share = { tagged: shareOf(left.tagged), other: shareOf(left.other) };
    left.rows -= examined;
    for (const { number, is_tagged } of prepare(SELECT_BY_TAG_OR_KEY).iterate(id, examined, ...texts)) {
      const kind = is_tagged === 1 ? "tagged" : "other";
      if (left.bytes <= 0 || share.tagged + share.other === 0) break;
      const stored = share[kind] > 0 ? rows.invocationByNumber(Number(number)) : undefined;
      if (stored === undefined) continue;
      share[kind] -= 1;
      left[kind] -= 1;
      left.bytes -= stored.length;
      matches.add(decodeInvocation(stored));
    }
  }
  return matches.found();
}
