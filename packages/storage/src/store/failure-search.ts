/**
 * Reads failed invocations in the search thread and caches the results. A completed invocation does not change, so a later
 * search reads only the invocations that have failed since.
 */

import type { DatabaseSync } from "node:sqlite";

import { journalChunkKey, mayHaveFailed } from "@holdfast/engine";

import type { FailureGroupQuery, FailureGroupScan } from "./checkpoint-store.ts";
import {
  FailureGrouper,
  readStoredFailure,
  type FailureGroupCause,
  type StoredFailure,
} from "./failure-groups.ts";
import { FAILURE_GROUP_SQL_FUNCTION } from "./invocation-search.ts";
import type { StoreRowReader } from "./store-rows.ts";
import type { InvocationGroupRow } from "./store-summary.ts";

/** The maximum number of cached rows, which take about 30 MB. */
const CACHED_ROWS_MAX = 300_000;
/**
 * The maximum number of cached causes, each with up to a few kB of text. The limit is higher than the number of rows that
 * one search reads.
 */
const CAUSES_MAX = 60_000;

/** The time budget for reading rows in one search, in milliseconds. The next search reads the remaining rows. */
const READING_MS_MAX = 1_000;
const STEP_ROWS = 100;

/** Selects retrying and paused invocations first, then completed ones, newest first. The rows are chosen from an index. */
const SELECT_NEWEST = `
  SELECT i.number, i.group_id, i.checksum, i.created_at + i.duration AS ended FROM (
    SELECT number FROM invocations INDEXED BY invocations_by_time WHERE group_id IN (SELECT value FROM json_each(?))
    ORDER BY duration IS NULL DESC, created_at + coalesce(duration, 0) DESC LIMIT ?
  ) AS newest JOIN invocations AS i ON i.number = newest.number
  ORDER BY duration IS NULL DESC, ended DESC`;

/** A cached failure. `checksum` is the row's checksum, which changes when the row does. */
type CachedFailure = { readonly checksum: number; readonly failure: StoredFailure | undefined };

export class FailureSearch {
  readonly #database: DatabaseSync;
  readonly #rows: StoreRowReader;
  readonly #cache = new Map<number, CachedFailure>();
  /** One shared cause object for all failures in a group. */
  readonly #causes = new Map<string, FailureGroupCause>();

  constructor(database: DatabaseSync, rows: StoreRowReader) {
    this.#database = database;
    this.#rows = rows;
    database.function(FAILURE_GROUP_SQL_FUNCTION, (number, checksum) => {
      return this.#read(Number(number), Number(checksum))?.cause.id ?? null;
    });
  }

  find(query: FailureGroupQuery, all: readonly InvocationGroupRow[]): FailureGroupScan {
    const { service, handler, limit } = query;
    const groups = all.filter(
      (group) =>
        mayHaveFailed(group) &&
        (service ?? group.service) === group.service &&
        (handler ?? group.handler) === group.handler,
    );
    const deployments = new Map(groups.map(({ id, deployment }) => [id, deployment]));
    const found = this.#database.prepare(SELECT_NEWEST).all(JSON.stringify([...deployments.keys()]), limit);
    const tally = new FailureGrouper(query);
    const until = performance.now() + READING_MS_MAX;
    let oldest = query.until;
    let looked = 0;
    for (const { number, checksum, group_id, ended } of found) {
      if (looked % STEP_ROWS === 0 && performance.now() > until) break;
      looked += 1;
      if (ended !== null) oldest = Math.min(oldest, Number(ended));
      const failure = this.#read(Number(number), Number(checksum));
      if (failure !== undefined) tally.add(failure, deployments.get(Number(group_id)) ?? "");
    }
    const total = groups.reduce((sum, { count }) => sum + count, 0);
    return {
      groups: tally.groups(),
      looked,
      total,
      completeFrom: looked < total ? oldest : 0,
    };
  }

  #read(number: number, checksum: number): StoredFailure | undefined {
    const known = this.#cache.get(number);
    if (known?.checksum === checksum) return known.failure;
    const value = this.#rows.invocationByNumber(number);
    const read =
      value === undefined
        ? undefined
        : readStoredFailure(value, (id, first) => this.#rows.get("journal", journalChunkKey(id, first)));
    const failure = read === undefined ? undefined : { ...read, cause: this.#shared(read.cause) };
    if (this.#cache.size >= CACHED_ROWS_MAX || this.#causes.size >= CAUSES_MAX) {
      this.#cache.clear();
      this.#causes.clear();
    }
    this.#cache.set(number, { checksum, failure });
    return failure;
  }

  #shared(cause: FailureGroupCause): FailureGroupCause {
    const known = this.#causes.get(cause.id);
    if (known === undefined) {
      this.#causes.set(cause.id, cause);
      return cause;
    }
    if (cause.at > known.at) Object.assign(known, { message: cause.message, at: cause.at });
    return known;
  }
}
