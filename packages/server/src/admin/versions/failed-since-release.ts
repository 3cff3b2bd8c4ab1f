/** Finds the invocations that failed permanently on the releases being rolled back, and that need a restart. */

import { type Invocation, isAbortedRestart, restartOf, type Tables, type Work } from "@holdfast/engine";
import { shortText, TagTally, withoutValues, type RollBack } from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { checkedInvocation } from "../check/check.ts";
import { eachMatch } from "../invocations/invocation-search.ts";
import { outdatedRestartOf } from "../restart/aborted-restart.ts";
import { failureOf } from "../restart/history.ts";
import { Sends, whyCalledOff } from "../restart/left-out.ts";
import { withPauses } from "../restart/pausing.ts";
import type { Leg } from "./roll-back-legs.ts";

/** The maximum number of ids that one filter accepts. */
const IDS_MAX = 1_000;
const MESSAGE_LENGTH_MAX = 200;
/** The maximum number of distinct errors that are counted, and that are reported. */
const ERRORS_COUNTED = 1_000;
const ERRORS_REPORTED = 5;

export type FailurePeriod = { readonly service: string; readonly deployment: string; readonly since: number };

export async function failedSinceRelease(
  engine: EngineAccess,
  legs: readonly Leg[],
): Promise<RollBack["failed"]> {
  const { tables } = engine;
  const sends = new Sends(tables);
  const checked = new Set<string>();
  const tally = new FailedTally();
  for await (const row of failedRows(engine, legs.flatMap(periodsOf))) {
    const top = await withPauses(engine, () => toRunAgain(tables, row, sends));
    if (top === undefined || checked.has(top.id)) continue;
    checked.add(top.id);
    if ((await withPauses(engine, () => whyCalledOff(tables, top.id))) !== undefined) continue;
    tally.add(top.id, { ...checkedInvocation(row).tags, ...checkedInvocation(top).tags }, messageOf(row));
  }
  return tally.result();
}

export async function* failedRows(
  engine: EngineAccess,
  periods: readonly FailurePeriod[],
): AsyncGenerator<Readonly<Invocation>, void, void> {
  for (const { service, deployment, since } of periods) {
    for await (const matches of eachMatch(engine, { service, deployment, result: "failure" })) {
      for (const { id } of matches) {
        await engine.pause();
        const row = engine.tables.invocations.get(id);
        if (row !== undefined && row.completedAt >= since) yield row;
      }
    }
  }
}

export function messageOf(row: Readonly<Invocation>): string {
  return shortText(failureOf(row)?.message ?? "", MESSAGE_LENGTH_MAX);
}

export class FailedTally {
  readonly #ids: string[] = [];
  readonly #tags = new TagTally();
  readonly #errors = new Map<string, { readonly message: string; count: number }>();

  add(id: string, tags: Readonly<Record<string, string>>, message: string): void {
    this.#ids.push(id);
    this.#tags.add(tags);
    const key = withoutValues(message);
    const error = this.#errors.get(key);
    if (error !== undefined) error.count += 1;
    else if (this.#errors.size < ERRORS_COUNTED) this.#errors.set(key, { message, count: 1 });
  }

  result(): RollBack["failed"] {
    const common = [...this.#errors.values()].toSorted((a, b) => b.count - a.count).slice(0, ERRORS_REPORTED);
    const example = common[0]?.message;
    return {
      count: this.#ids.length,
      ids: this.#ids.slice(0, IDS_MAX),
      tags: this.#tags.counts(),
      ...(example && { example }),
      ...(common.length > 0 && { errors: common }),
    };
  }
}

/** Returns, for each source deployment, the time since which it has run code that is newer than the target. */
export function periodsOf({ history, target, sources }: Leg): FailurePeriod[] {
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
export function* toRunAgain(
  tables: Tables,
  failed: Readonly<Invocation>,
  sends: Sends,
  onRemote?: (caller: { readonly id: string; readonly callee: string }) => void,
): Work<Readonly<Invocation> | undefined> {
  for (let row: Readonly<Invocation> | undefined = failed; row !== undefined;) {
    const isRestarted = restartOf(row) !== undefined && outdatedRestartOf(row) === undefined;
    if (failureOf(row) === undefined || isRestarted || isAbortedRestart(row)) return undefined;
    let first: Readonly<Invocation> | undefined = row;
    while (first?.source.kind === "restart") first = tables.invocations.get(first.source.id);
    if (first?.source.kind !== "invocation" || (yield* sends.has(first.source.id, first.id))) return row;
    if (tables.partitions.remoteOwnerOf(first.source.id) !== undefined) {
      onRemote?.({ id: first.source.id, callee: first.id });
      return row;
    }
    row = tables.invocations.get(first.source.id);
  }
  return undefined;
}
