/**
 * Finds the invocations that failed permanently on the releases being rolled back, and that need a restart. A failure's callers
 * and their callees can be in any partition, so each round continues the searches that stopped at the border of a partition.
 */

import {
  type Invocation,
  isAbortedRestart,
  latestRestartId,
  type Tables,
  type PausableWork,
  firstOfRestarts,
} from "@holdfast/engine";
import { maskMessageValues, type RollBack, TagCounter, type Tags, truncateText } from "@holdfast/protocol";

import {
  type EngineAccess,
  type PartitionJob,
  runJobInPartition,
  broadcastJob,
} from "../../../runtime/index.ts";
import { toReplayCheckCallRef } from "../check/replay-cases.ts";
import { matchingCalls, FILTER_IDS_MAX } from "../invocations/invocation-search.ts";
import { callFailureOf } from "../journal/command-history.ts";
import { runYielding } from "../journal/cooperative-work.ts";
import { OneWaySendIndex, findRestartExclusion } from "../restart/bulk-exclusions.ts";
import { outdatedRestartOf } from "../restart/outdated-restart.ts";
import type { ServiceRollback } from "./service-rollbacks.ts";

const MESSAGE_LENGTH_MAX = 200;
/** The maximum number of distinct errors that are counted, and that are reported. */
const ERRORS_COUNTED = 1_000;
const ERRORS_REPORTED = 5;

type FailurePeriod = { readonly service: string; readonly deployment: string; readonly since: number };

async function* failedRows(
  engine: EngineAccess,
  periods: readonly FailurePeriod[],
): AsyncGenerator<Readonly<Invocation>, void, void> {
  for (const { service, deployment, since } of periods) {
    for await (const matches of matchingCalls(engine, { service, deployment, result: "failure" })) {
      for (const { id } of matches) {
        await engine.pause();
        const row = engine.tables.invocations.get(id);
        if (row !== undefined && row.completedAt >= since) yield row;
      }
    }
  }
}

/** Returns, for each source deployment, the time since which it has run code that is newer than the target. */
function periodsOf({ history, target, sources }: ServiceRollback): FailurePeriod[] {
  const { service, releases, changes } = history;
  return sources.map(({ stored: { deployment } }) => {
    const later = releases.find(
      ({ stored }) => stored.deployment === deployment && stored.number > target.stored.number,
    );
    // If there is no later release, this undoes a rollback, and only the failures since that rollback count.
    return { service, deployment, since: later?.stored.registeredAt ?? changes.at(-1)?.at ?? 0 };
  });
}

/**
 * Returns the outermost caller that the invocation's failure propagated to. Restarting only the callee could, for example,
 * charge a customer for an order that remains failed. Returns undefined if a caller handled the failure, is no longer
 * retained, or has already been restarted. If the next caller is in another partition, it calls `onRemote` and returns
 * the outermost caller so far.
 */
function* toRunAgain(
  tables: Tables,
  failed: Readonly<Invocation>,
  sends: OneWaySendIndex,
  onRemote: (caller: { readonly id: string; readonly callee: string }) => void,
): PausableWork<Readonly<Invocation> | undefined> {
  for (let row: Readonly<Invocation> | undefined = failed; row !== undefined;) {
    const isRestarted = latestRestartId(row) !== undefined && outdatedRestartOf(row) === undefined;
    if (callFailureOf(row) === undefined || isRestarted || isAbortedRestart(row)) return undefined;
    const first = firstOfRestarts(tables, row);
    if (first.source.kind !== "invocation" || (yield* sends.has(first.source.id, first.id))) return row;
    if (tables.partitions.remoteOwnerOf(first.source.id) !== undefined) {
      onRemote({ id: first.source.id, callee: first.id });
      return row;
    }
    row = tables.invocations.get(first.source.id);
  }
  return undefined;
}

/** The maximum number of searches in one request to a partition. */
const BATCH_MAX = 500;

/** The search for a failure's outermost caller, which is `id` so far. `caller` is set if the search continues elsewhere. */
type CallerSearch = {
  /** The failure at which the search began. Absent in searches from older servers. */
  readonly origin?: string;
  readonly message: string;
  readonly tags: Tags;
  readonly id: string;
  readonly ownTags?: Tags | undefined;
  /** If `id` is a failure handler, the invocation that failed. */
  readonly failed?: string | undefined;
  readonly caller?: { readonly id: string; readonly callee: string } | undefined;
};
/** The search for a reason not to restart `top`, which continues at `id`. */
type CalleeSearch = { readonly top: string; readonly id: string; readonly isCalledOff?: true };

async function searchCallers(
  engine: EngineAccess,
  from: CallerSearch,
  id: string,
  sends: OneWaySendIndex,
): Promise<CallerSearch[]> {
  const { tables } = engine;
  let caller: CallerSearch["caller"];
  const row = tables.invocations.get(id);
  const top =
    row && (await runYielding(engine, () => toRunAgain(tables, row, sends, (next) => (caller = next))));
  if (top === undefined) return [];
  const { source } = firstOfRestarts(tables, top);
  const failed = source.kind === "failure" ? source.id : undefined;
  return [{ ...from, id: top.id, failed, ownTags: toReplayCheckCallRef(top).tags, caller }];
}

export const RELEASE_FAILURES_JOB: PartitionJob<readonly FailurePeriod[], readonly CallerSearch[]> = {
  job: "release-failures",
  async run(engine, periods) {
    const [sends, found] = [new OneWaySendIndex(engine.tables), [] as CallerSearch[]];
    for await (const row of failedRows(engine, periods)) {
      const { id, tags = {} } = toReplayCheckCallRef(row);
      const message = truncateText(callFailureOf(row)?.message ?? "", MESSAGE_LENGTH_MAX);
      found.push(...(await searchCallers(engine, { id, origin: id, tags, message }, id, sends)));
    }
    return found;
  },
};

export const FIND_FAILED_CALLERS_JOB: PartitionJob<readonly CallerSearch[], readonly CallerSearch[]> = {
  job: "failure-callers",
  async run(engine, searches) {
    const [sends, found] = [new OneWaySendIndex(engine.tables), [] as CallerSearch[]];
    for (const { caller: { id = "", callee = "" } = {}, ...search } of searches) {
      await engine.pause();
      const isSent = await runYielding(engine, () => sends.has(id, callee));
      found.push(...(isSent ? [search] : await searchCallers(engine, search, id, sends)));
    }
    return found;
  },
};

export const FIND_FAILED_CALLEES_JOB: PartitionJob<readonly CalleeSearch[], readonly CalleeSearch[]> = {
  job: "failure-callees",
  async run(engine, searches) {
    const { tables } = engine;
    const next: CalleeSearch[] = [];
    for (const { top, id } of searches) {
      await engine.pause();
      const search = { id: top, from: id, keepsEarlierFailures: true };
      const { reason, remote } = await runYielding(engine, () => findRestartExclusion(tables, search));
      for (const callee of remote) next.push({ top, id: callee });
      if (reason !== undefined) next.push({ top, id, isCalledOff: true });
    }
    return next;
  },
};

export async function findFailuresSinceRelease(
  engine: EngineAccess,
  rollbacks: readonly ServiceRollback[],
): Promise<RollBack["failed"]> {
  const periods = rollbacks.flatMap(periodsOf);
  const tops = new Map<string, CallerSearch>();
  const topOf = new Map<string | undefined, string>();
  let callers = (await broadcastJob(engine, RELEASE_FAILURES_JOB, periods)).flat();
  while (callers.length > 0) {
    const open: CallerSearch[] = [];
    for (const search of callers) {
      await engine.pause();
      topOf.set(search.origin, search.id);
      if (search.caller !== undefined) open.push(search);
      else if (!tops.has(search.id)) tops.set(search.id, search);
    }
    callers = await runAtOwners(engine, FIND_FAILED_CALLERS_JOB, open, ({ caller }) => caller?.id ?? "");
  }
  const seen = new Set<string>();
  let searches = Array.from(tops.keys(), (id): CalleeSearch => ({ top: id, id }));
  while (searches.length > 0) {
    const found = await runAtOwners(engine, FIND_FAILED_CALLEES_JOB, searches, ({ id }) => id);
    for (const { top, isCalledOff } of found) if (isCalledOff === true) tops.delete(top);
    searches = found.filter(({ top, id }) => tops.has(top) && !seen.has(top + id) && seen.add(top + id));
  }
  const counter = new TagCounter();
  const errors = new Map<string, { readonly message: string; count: number }>();
  for (const { id, failed, tags, ownTags, message } of tops.values()) {
    await engine.pause();
    if (failed !== undefined && tops.has(topOf.get(failed) ?? failed)) {
      tops.delete(id);
      continue;
    }
    counter.add({ ...tags, ...ownTags });
    const key = maskMessageValues(message);
    const error = errors.get(key);
    if (error !== undefined) error.count += 1;
    else if (errors.size < ERRORS_COUNTED) errors.set(key, { message, count: 1 });
  }
  const common = [...errors.values()].toSorted((a, b) => b.count - a.count).slice(0, ERRORS_REPORTED);
  const example = common[0]?.message;
  return {
    count: tops.size,
    ids: [...tops.keys()].slice(0, FILTER_IDS_MAX),
    tags: counter.counts(),
    ...(example && { example }),
    ...(common.length > 0 && { errors: common }),
  };
}

async function runAtOwners<Search>(
  engine: EngineAccess,
  job: PartitionJob<readonly Search[], readonly Search[]>,
  searches: readonly Search[],
  idOf: (search: Search) => string,
): Promise<Search[]> {
  const { partitions } = engine.tables;
  const found: Array<readonly Search[]> = [];
  for (let at = 0; at < searches.length; at += BATCH_MAX) {
    const byOwner = Map.groupBy(
      searches.slice(at, at + BATCH_MAX),
      (search) => partitions.remoteOwnerOf(idOf(search)) ?? partitions.placement?.partition ?? 0,
    );
    found.push(
      ...(await Promise.all(Array.from(byOwner, ([to, own]) => runJobInPartition(engine, to, job, own)))),
    );
  }
  return found.flat();
}
