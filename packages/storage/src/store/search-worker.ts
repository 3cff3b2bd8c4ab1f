/** The thread for searches, counts and scrubs. It has its own connection, and each request sees the newest commit. */

import type { DatabaseSync, StatementSync } from "node:sqlite";
import { parentPort, workerData } from "node:worker_threads";

import { errorMessage } from "../error-message.ts";
import {
  StoreCorruptError,
  type CountedConditions,
  type FailureQuery,
  type FoundFailures,
  type FoundLabels,
  type InvocationHit,
  type KeyQuery,
  type MatchingCount,
  type SearchQuery,
  type StoreDamageReport,
  type TagCounts,
  type TagQuery,
} from "./checkpoint-store.ts";
import { FailureSearch } from "./failure-search.ts";
import { countByTag, countMatching } from "./invocation-count.ts";
import { InvocationSearch } from "./invocation-search.ts";
import { findKeys, findLabels } from "./prefix-search.ts";
import { openForReading } from "./store-connection.ts";
import { toCorruptError, UnreadableValueError } from "./store-damage.ts";
import { statementCache } from "./store-file.ts";
import { StoreRows } from "./store-rows.ts";
import { scrubStore } from "./store-scrub.ts";
import { SELECT_STATE, parseStoreState, type StoreState } from "./store-state.ts";

export type SearchRequest =
  | { readonly kind: "find"; readonly query: SearchQuery }
  | { readonly kind: "count"; readonly conditions: CountedConditions }
  | { readonly kind: "failures"; readonly query: FailureQuery }
  | { readonly kind: "tag"; readonly query: TagQuery }
  | { readonly kind: "keys"; readonly query: KeyQuery }
  | { readonly kind: "labels"; readonly text: string }
  | { readonly kind: "scrub"; readonly file: number; readonly sliceMs: number }
  | { readonly kind: "close" };

/** The thread sends one reply for each request except "close", in order. */
export type SearchReply =
  | { readonly kind: "found"; readonly hits: readonly InvocationHit[] }
  | { readonly kind: "counted"; readonly counts: readonly MatchingCount[] }
  | { readonly kind: "failures"; readonly found: FoundFailures }
  | { readonly kind: "tag"; readonly counts: TagCounts }
  | { readonly kind: "keys"; readonly ids: readonly string[] }
  | { readonly kind: "labels"; readonly found: FoundLabels }
  | { readonly kind: "scrubbed"; readonly isComplete: boolean }
  /** `damage` is set if the store is damaged. */
  | { readonly kind: "failed"; readonly message: string; readonly damage?: StoreDamageReport };

export type SearchWorkerOptions = { readonly path: string };

class Searcher {
  readonly #path: string;
  readonly #database: DatabaseSync;
  readonly #statement: (sql: string) => StatementSync;
  readonly #search: InvocationSearch;
  readonly #rows: StoreRows;
  readonly #failures: FailureSearch;
  #scrub: Iterator<void> | undefined;
  #state: StoreState | undefined;

  constructor(path: string) {
    this.#path = path;
    this.#database = openForReading(path);
    this.#statement = statementCache(this.#database);
    this.#search = new InvocationSearch({
      path,
      prepare: this.#statement,
      groups: () => this.#currentState().groups,
    });
    this.#rows = new StoreRows(this.#database, path);
    this.#failures = new FailureSearch(this.#database, this.#rows);
  }

  answer(request: Exclude<SearchRequest, { kind: "close" }>): SearchReply {
    // From its first read on, the transaction sees one consistent snapshot.
    this.#database.exec("BEGIN");
    this.#state = undefined;
    try {
      if (request.kind === "find") return { kind: "found", hits: this.#search.find(request.query) };
      const { groups } = this.#currentState();
      if (request.kind === "scrub") {
        this.#scrub ??= scrubStore({ ...request, database: this.#database, path: this.#path });
        return { kind: "scrubbed", isComplete: this.#scrub.next().done === true };
      }
      if (request.kind === "failures")
        return { kind: "failures", found: this.#failures.find(request.query, groups) };
      if (request.kind === "tag")
        return { kind: "tag", counts: countByTag(this.#statement, this.#rows, groups, request.query) };
      if (request.kind === "keys")
        return { kind: "keys", ids: findKeys(this.#statement, groups, request.query) };
      if (request.kind === "labels")
        return { kind: "labels", found: findLabels(this.#statement, this.#rows, groups, request.text) };
      return { kind: "counted", counts: countMatching(this.#statement, groups, request.conditions) };
    } catch (error) {
      throw toCorruptError(error, this.#path, { table: "invocations" });
    } finally {
      this.#database.exec("COMMIT");
    }
  }

  close(): void {
    this.#database.close();
  }

  #currentState(): StoreState {
    this.#state ??= parseStoreState(this.#statement(SELECT_STATE).all());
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
  port.on("message", (request: SearchRequest) => {
    if (request.kind === "close") {
      searcher?.close();
      port.close();
      return;
    }
    let reply: SearchReply;
    try {
      searcher ??= new Searcher(path);
      reply = searcher.answer(request);
    } catch (error) {
      const damage = error instanceof StoreCorruptError ? { damage: error.report } : {};
      reply = { kind: "failed", message: errorMessage(error), ...damage };
    }
    port.postMessage(reply);
  });
}

main(workerData as SearchWorkerOptions);
