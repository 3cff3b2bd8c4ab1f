/** The thread for searches, counts and scrubs. It has its own connection, and each request sees the newest commit. */

import type { DatabaseSync, StatementSync } from "node:sqlite";
import { parentPort, workerData } from "node:worker_threads";

import { errorMessage } from "../error-message.ts";
import {
  StoreCorruptError,
  type IndexedCallFilter,
  type FailureGroupQuery,
  type FailureGroupScan,
  type TagAndKeyMatches,
  type CallSearchHit,
  type KeyPrefixQuery,
  type CallMatchCount,
  type SlowCallQuery,
  type StoreDamageReport,
  type TagCounts,
  type TagCountQuery,
} from "./checkpoint-store.ts";
import { FailureSearch } from "./failure-search.ts";
import { StoreInvocationReader, containsTextSql, indexScanRanges } from "./invocation-search.ts";
import { findKeysByPrefix, findTagsAndKeys } from "./prefix-search.ts";
import { openStoreForReading } from "./store-connection.ts";
import { toCorruptError, UnreadableValueError } from "./store-damage.ts";
import { statementCache } from "./store-file.ts";
import { StoreRowReader } from "./store-rows.ts";
import { scrubStore } from "./store-scrub.ts";
import {
  SELECT_STORE_SUMMARY,
  parseStoreSummary,
  type StoreSummary,
  type InvocationGroupRow,
} from "./store-summary.ts";
import { TagValueCounter, tagSearchStrings } from "./tag-counts.ts";

export type StoreSearchTypeMap = {
  find: { query: SlowCallQuery; result: readonly CallSearchHit[] };
  count: { query: IndexedCallFilter; result: readonly CallMatchCount[] };
  failures: { query: FailureGroupQuery; result: FailureGroupScan };
  tag: { query: TagCountQuery; result: TagCounts };
  keys: { query: KeyPrefixQuery; result: readonly string[] };
  labels: { query: string; result: TagAndKeyMatches };
  /** Runs the next slice of this thread's scrub. The result is true when the whole store has been checked. */
  scrub: { query: { file: number; sliceMs: number }; result: boolean };
};
export type StoreSearchKind = keyof StoreSearchTypeMap;
export type StoreSearchResult<Kind extends StoreSearchKind = StoreSearchKind> =
  StoreSearchTypeMap[Kind]["result"];
type Search = {
  [Kind in StoreSearchKind]: { kind: Kind; query: StoreSearchTypeMap[Kind]["query"] };
}[StoreSearchKind];
export type SearchWorkerRequest = Search | { readonly kind: "close" };

/** The thread sends one reply for each request except "close", in order. */
export type SearchWorkerReply =
  | { readonly kind: "result"; readonly result: StoreSearchResult }
  /** `damage` is set if the store is damaged. */
  | { readonly kind: "failed"; readonly message: string; readonly damage?: StoreDamageReport };

export type SearchWorkerOptions = { readonly path: string };

class Searcher {
  readonly #path: string;
  readonly #database: DatabaseSync;
  readonly #statement: (sql: string) => StatementSync;
  readonly #search: StoreInvocationReader;
  readonly #rows: StoreRowReader;
  readonly #failures: FailureSearch;
  #scrub: Iterator<void> | undefined;
  #state: StoreSummary | undefined;

  constructor(path: string) {
    this.#path = path;
    this.#database = openStoreForReading(path);
    this.#statement = statementCache(this.#database);
    this.#search = new StoreInvocationReader({
      path,
      prepare: this.#statement,
      groups: () => this.#currentState().groups,
    });
    this.#rows = new StoreRowReader(this.#database, path);
    this.#failures = new FailureSearch(this.#database, this.#rows);
  }

  run({ kind, query }: Search): StoreSearchResult {
    // From its first read on, the transaction sees one consistent snapshot.
    this.#database.exec("BEGIN");
    this.#state = undefined;
    try {
      if (kind === "find") return this.#search.find(query);
      const { groups } = this.#currentState();
      if (kind === "count") return countMatching(this.#statement, groups, query);
      if (kind === "failures") return this.#failures.find(query, groups);
      if (kind === "tag") return countByTag(this.#statement, this.#rows, groups, query);
      if (kind === "keys") return findKeysByPrefix(this.#statement, groups, query);
      if (kind === "labels") return findTagsAndKeys(this.#statement, this.#rows, groups, query);
      this.#scrub ??= scrubStore({ ...query, database: this.#database, path: this.#path });
      return this.#scrub.next().done === true;
    } catch (error) {
      throw toCorruptError(error, this.#path, { table: "invocations" });
    } finally {
      this.#database.exec("COMMIT");
    }
  }

  close(): void {
    this.#database.close();
  }

  #currentState(): StoreSummary {
    this.#state ??= parseStoreSummary(this.#statement(SELECT_STORE_SUMMARY).all());
    if (this.#state === undefined) throw new UnreadableValueError("its counts do not match their checksum");
    return this.#state;
  }
}

function main({ path }: SearchWorkerOptions): void {
  const port = parentPort;
  if (port === null) throw new Error("Cannot run store searches: not in a worker thread");
  // Do not lower this thread's priority. A low-priority thread could be preempted while holding a SQLite or allocator lock,
  // which would block the engine.
  let searcher: Searcher | undefined;
  port.on("message", (request: SearchWorkerRequest) => {
    if (request.kind === "close") {
      searcher?.close();
      port.close();
      return;
    }
    let reply: SearchWorkerReply;
    try {
      searcher ??= new Searcher(path);
      reply = { kind: "result", result: searcher.run(request) };
    } catch (error) {
      const damage = error instanceof StoreCorruptError ? { damage: error.report } : {};
      reply = { kind: "failed", message: errorMessage(error), ...damage };
    }
    port.postMessage(reply);
  });
}

main(workerData as SearchWorkerOptions);

/** Counts the matches using an index, without reading rows. A million entries take about 100 ms. */
function countMatching(
  prepare: (sql: string) => StatementSync,
  groups: readonly InvocationGroupRow[],
  conditions: IndexedCallFilter,
): CallMatchCount[] {
  const isByDuration = conditions.longerThan !== undefined || conditions.shorterThan !== undefined;
  const order = isByDuration ? "shortest" : "oldest";
  return groups.flatMap((stored) => {
    const { id: _id, ...group } = stored;
    const [range] = indexScanRanges({ ...conditions, order, limit: 1 }, [stored]);
    if (range === undefined) return [];
    const where = range.conditions.map(({ sql }) => sql).join(" AND ");
    // If the group is the only condition, skip counting. The group's size is already known, and its first index entry is the
    // oldest.
    const isWhole = range.conditions.length === 1;
    const sql = `
      SELECT ${isWhole ? "0" : "count(*)"} AS count, min(created_at) AS oldest
      FROM invocations INDEXED BY ${range.index} WHERE ${where}`;
    const found = prepare(sql).get(...range.conditions.flatMap(({ parameters }) => parameters));
    const count = isWhole ? group.count : Number(found?.["count"]);
    return count === 0 ? [] : [{ ...group, count, oldest: Number(found?.["oldest"]) }];
  });
}

/** Counts invocations by tag value. Decodes only the rows that contain the tags' strings. */
function countByTag(
  prepare: (sql: string) => StatementSync,
  rows: StoreRowReader,
  groups: readonly InvocationGroupRow[],
  query: TagCountQuery,
): TagCounts {
  const tally = new TagValueCounter();
  const requested = tagSearchStrings(query.tags).map(containsTextSql);
  const named = containsTextSql(`${JSON.stringify(query.name)}:"`);
  for (const range of indexScanRanges({ ...query, order: "oldest", limit: 1 }, groups)) {
    const conditions = [...range.conditions, ...requested];
    const sql = `
      SELECT number, created_at, ${named.sql} AS is_named FROM invocations INDEXED BY ${range.index}
      WHERE ${conditions.map((each) => each.sql).join(" AND ")}`;
    const parameters = [named, ...conditions].flatMap((each) => each.parameters);
    for (const { number, created_at, is_named } of prepare(sql).iterate(...parameters)) {
      const stored =
        is_named === 0 && requested.length === 0 ? undefined : rows.invocationByNumber(Number(number));
      if (stored === undefined) tally.add(undefined, Number(created_at));
      else tally.addRow(query, stored);
    }
  }
  return tally.counts(query.valuesMax);
}
