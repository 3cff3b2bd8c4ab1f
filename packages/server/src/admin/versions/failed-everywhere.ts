/**
 * Implements `failedSinceRelease` for several partitions. A failure's callers and their callees can be in any partition, so
 * each round continues the searches that the previous round left at the border of a partition.
 */

import type { RollBack } from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { runEverywhere, runJob, serveJob, type Job } from "../../engine/partition-jobs.ts";
import { checkedInvocation } from "../check/check.ts";
import { newestOf } from "../restart/history.ts";
import { Sends, whyCalledOff } from "../restart/left-out.ts";
import { withPauses } from "../restart/pausing.ts";
import {
  failedRows,
  FailedTally,
  messageOf,
  toRunAgain,
  type FailurePeriod,
} from "./failed-since-release.ts";

/** The maximum number of searches in one request to a partition. */
const BATCH_MAX = 500;

type Tags = Readonly<Record<string, string>>;
/** The search for a failure's outermost caller, which is `id` so far. `caller` is set if the search continues elsewhere. */
type Ascent = {
  readonly message: string;
  readonly tags: Tags;
  readonly id: string;
  readonly ownTags?: Tags | undefined;
  readonly caller?: { readonly id: string; readonly callee: string } | undefined;
};
/** The search for a cancelled invocation below `top`, which continues at `id`. */
type Descent = { readonly top: string; readonly id: string; readonly isCalledOff?: true };

const FAILURES: Job<readonly FailurePeriod[], readonly Ascent[]> = { job: "release-failures" };
const ASCEND: Job<readonly Ascent[], readonly Ascent[]> = { job: "failure-callers" };
const DESCEND: Job<readonly Descent[], readonly Descent[]> = { job: "failure-callees" };

export function serveFailures(engine: EngineAccess, closing: AbortSignal | undefined): void {
  const { tables } = engine;
  const ascend = async (from: Ascent, id: string, sends: Sends): Promise<Ascent[]> => {
    let caller: Ascent["caller"];
    const row = tables.invocations.get(id);
    const top =
      row && (await withPauses(engine, () => toRunAgain(tables, row, sends, (next) => (caller = next))));
    return top === undefined ? [] : [{ ...from, id: top.id, ownTags: checkedInvocation(top).tags, caller }];
  };
  serveJob(engine, closing, FAILURES, async (periods) => {
    const [sends, found] = [new Sends(tables), [] as Ascent[]];
    for await (const row of failedRows(engine, periods)) {
      const { id, tags = {} } = checkedInvocation(row);
      found.push(...(await ascend({ id, tags, message: messageOf(row) }, id, sends)));
    }
    return found;
  });
  serveJob(engine, closing, ASCEND, async (searches) => {
    const [sends, found] = [new Sends(tables), [] as Ascent[]];
    for (const { caller: { id = "", callee = "" } = {}, ...search } of searches) {
      await engine.pause();
      const isSent = await withPauses(engine, () => sends.has(id, callee));
      found.push(...(isSent ? [search] : await ascend(search, id, sends)));
    }
    return found;
  });
  serveJob(engine, closing, DESCEND, async (searches) => {
    const next: Descent[] = [];
    for (const { top, id } of searches) {
      await engine.pause();
      const row = tables.invocations.get(id);
      if (row === undefined) continue;
      const [start, remote] = [newestOf(tables, row).id, [] as string[]];
      const why = await withPauses(engine, () => whyCalledOff(tables, top, start, remote));
      for (const callee of remote) next.push({ top, id: callee });
      if (why !== undefined) next.push({ top, id, isCalledOff: true });
    }
    return next;
  });
}

export async function failedEverywhere(
  engine: EngineAccess,
  periods: readonly FailurePeriod[],
): Promise<RollBack["failed"]> {
  const tops = new Map<string, Ascent>();
  for (let searches = (await runEverywhere(engine, FAILURES, periods)).flat(); searches.length > 0;) {
    const open: Ascent[] = [];
    for (const search of searches) {
      await engine.pause();
      if (search.caller !== undefined) open.push(search);
      else if (!tops.has(search.id)) tops.set(search.id, search);
    }
    searches = await runAtOwners(engine, ASCEND, open, ({ caller }) => caller?.id ?? "");
  }
  const seen = new Set<string>();
  for (let searches = Array.from(tops.keys(), (id): Descent => ({ top: id, id })); searches.length > 0;) {
    const found = await runAtOwners(engine, DESCEND, searches, ({ id }) => id);
    for (const { top, isCalledOff } of found) if (isCalledOff === true) tops.delete(top);
    searches = found.filter(({ top, id }) => tops.has(top) && !seen.has(top + id) && seen.add(top + id));
  }
  const tally = new FailedTally();
  for (const { id, tags, ownTags, message } of tops.values()) {
    await engine.pause();
    tally.add(id, { ...tags, ...ownTags }, message);
  }
  return tally.result();
}

async function runAtOwners<Search>(
  engine: EngineAccess,
  job: Job<readonly Search[], readonly Search[]>,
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
    found.push(...(await Promise.all(Array.from(byOwner, ([to, own]) => runJob(engine, to, job, own)))));
  }
  return found.flat();
}
