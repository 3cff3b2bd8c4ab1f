/** Finds the invocations that failed permanently on the releases being rolled back, and that need a restart. */

import { restartOf, type Invocation, type Tables, type Work } from "@holdfast/engine";
import { shortText, TagTally, withoutValues, type RollBack } from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { checkedInvocation } from "../check/check.ts";
import { eachMatch } from "../invocations/invocation-search.ts";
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

export async function failedSinceRelease(
  engine: EngineAccess,
  legs: readonly Leg[],
): Promise<RollBack["failed"]> {
  const { tables } = engine;
  const sends = new Sends(tables);
  const ids = new Set<string>();
  const checked = new Set<string>();
  const tags = new TagTally();
  const errors = new Map<string, { readonly message: string; count: number }>();
  for (const { service, deployment, since } of legs.flatMap(periodsOf)) {
    for await (const matches of eachMatch(engine, { service, deployment, result: "failure" })) {
      for (const { id } of matches) {
        await engine.pause();
        const row = tables.invocations.get(id);
        if (row === undefined || row.completedAt < since) continue;
        const top = await withPauses(engine, () => toRunAgain(tables, row, sends));
        if (top === undefined || checked.has(top.id)) continue;
        checked.add(top.id);
        if ((await withPauses(engine, () => whyCalledOff(tables, top.id))) !== undefined) continue;
        ids.add(top.id);
        tags.add({ ...checkedInvocation(row).tags, ...checkedInvocation(top).tags });
        const message = shortText(failureOf(row)?.message ?? "", MESSAGE_LENGTH_MAX);
        const key = withoutValues(message);
        const error = errors.get(key);
        if (error !== undefined) error.count += 1;
        else if (errors.size < ERRORS_COUNTED) errors.set(key, { message, count: 1 });
      }
    }
  }
  const common = [...errors.values()].toSorted((a, b) => b.count - a.count).slice(0, ERRORS_REPORTED);
  const example = common[0]?.message;
  return {
    count: ids.size,
    ids: [...ids].slice(0, IDS_MAX),
    tags: tags.counts(),
    ...(example && { example }),
    ...(common.length > 0 && { errors: common }),
  };
}

/** Returns, for each source deployment, the time since which it has run code that is newer than the target. */
function periodsOf({
  history,
  target,
  sources,
}: Leg): Array<{ service: string; deployment: string; since: number }> {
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
 * retained, or has already been restarted.
 */
function* toRunAgain(
  tables: Tables,
  failed: Readonly<Invocation>,
  sends: Sends,
): Work<Readonly<Invocation> | undefined> {
  for (let row: Readonly<Invocation> | undefined = failed; row !== undefined;) {
    if (failureOf(row) === undefined || restartOf(row) !== undefined) return undefined;
    let first: Readonly<Invocation> | undefined = row;
    while (first?.source.kind === "restart") first = tables.invocations.get(first.source.id);
    if (first?.source.kind !== "invocation" || (yield* sends.has(first.source.id, first.id))) return row;
    row = tables.invocations.get(first.source.id);
  }
  return undefined;
}
