/**
 * Finds in-flight invocations that are waiting for a version that no deployment serves, and reports them as a health problem
 * and a metric.
 */

import { IN_PROCESS_SCHEME, newestFailure, type Invocation, type Tables } from "@holdfast/engine";
import {
  CheckTally,
  handlerGone,
  UNSERVED_CAUSES,
  unservedHeadline,
  type CheckReport,
  type Objection,
  type UnservedCause,
} from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { LEGACY_INCOMPATIBLE_MESSAGE } from "../../invoker/unfit-code.ts";
import { sample, type Sample } from "../../metrics/sample.ts";
import { checkedInvocation, openInvocations } from "../check/check.ts";
import type { ReadFilter } from "../invocations/invocation-search.ts";
import type { Problem } from "../problems.ts";

export type UnservedCounts = Readonly<Record<UnservedCause, number>>;

/**
 * An "incompatible" verdict from the invocation's own deployment. It remains valid until the invocation records a command or
 * is moved.
 */
export type Unfit = {
  readonly objection: Objection;
  readonly deployment: string;
  readonly commandCount: number;
};

/** The columns by which the store groups its invocation counts. `deployment` is "" before the first attempt. */
export type Place = { readonly service: string; readonly handler: string; readonly deployment: string };

const INCOMPATIBLE_CODES: ReadonlySet<string> = new Set([
  "journal-mismatch",
  "incompatible-code",
  "deployment-not-found",
]);

export const REPLACEMENT_CAUTION =
  "If you replace the code at this address again, invocations that started on the current code can also become incompatible. Run holdfast check first";

/**
 * Returns true if the last attempt failed because the code was incompatible or missing, and no operator has paused the
 * invocation since.
 */
export function hasStoppedAtCode(row: Readonly<Invocation>): boolean {
  if (isPausedByHand(row)) return false;
  const { code = "", message = "" } = newestFailure(row) ?? {};
  return INCOMPATIBLE_CODES.has(code) || LEGACY_INCOMPATIBLE_MESSAGE.test(message);
}

export function isPausedByHand({ status, events }: Readonly<Invocation>): boolean {
  return status === "paused" && events.findLast(({ kind }) => kind === "paused")?.code === "paused";
}

export function placeOf({ target: { service, handler }, deployment = "" }: Readonly<Invocation>): Place {
  return { service, handler, deployment };
}

function hasHandler(tables: Tables, deployment: string | undefined, { service, handler }: Place): boolean {
  const served = tables.deployments
    .get(deployment ?? "")
    ?.manifest.services.find(({ name }) => name === service);
  return served?.handlers.some(({ name }) => name === handler) === true;
}

/** Returns the deployment that receives new calls, if it differs from `place.deployment` and has the handler. */
export function moveTargetOf(tables: Tables, place: Place): string | undefined {
  const latest = tables.service(place.service)?.deployment;
  return latest !== place.deployment && hasHandler(tables, latest, place) ? latest : undefined;
}

/** Returns the reason why no attempt can start at `place`, or undefined if the handler is registered. */
function missingAt(tables: Tables, place: Place): Objection | undefined {
  const { service, handler, deployment } = place;
  if (deployment !== "" && tables.deployments.get(deployment) === undefined)
    return {
      kind: "stops",
      cause: "deployment-removed",
      reason: `deployment ${deployment} was removed`,
      edit: `Register compatible code. To move the invocations and resume paused ones, run: ${toLatest(deployment)} --resume`,
    };
  if (hasHandler(tables, deployment || tables.service(service)?.deployment, place)) return undefined;
  if (moveTargetOf(tables, place) === undefined)
    return {
      ...handlerGone(place),
      edit: "Deploy code that restores this handler. Invocations that have not executed any step then resume automatically",
    };
  return {
    kind: "stops",
    cause: "handler-gone",
    reason: `deployment ${deployment} has no handler ${service}/${handler}, but the latest deployment has it`,
    edit: `To move the compatible invocations there and resume paused ones, run: ${toLatest(deployment)} --service ${service} --handler ${handler} --resume`,
  };
}

function unreachableEdit(tables: Tables, place: Place, away: ReadonlySet<string>): string {
  const { deployment } = place;
  const target = moveTargetOf(tables, place);
  if (target !== undefined && !away.has(target))
    return `Restart its handlers, or move the compatible invocations to the latest deployment: ${toLatest(deployment)}`;
  if (tables.deployments.get(deployment)?.url.startsWith(IN_PROCESS_SCHEME) === true)
    return "Restart its handlers";
  return `Restart its handlers. If their address has changed, run: holdfast deployments move ${deployment} URL`;
}

/**
 * Returns the command that moves the invocations to the latest deployment. Unlike `resume --on`, a move replays each journal
 * first, and skips incompatible invocations.
 */
function toLatest(deployment: string): string {
  return `holdfast invocations move --deployment ${deployment}`;
}

/**
 * Returns each `Place` that has in-flight invocations but no registered handler. This function uses the store's counts
 * instead of reading its rows, so the result may include places that no longer have any invocations.
 */
export async function placesWithoutCode(engine: EngineAccess): Promise<readonly Place[]> {
  const { tables, store } = engine;
  const places = new Map<string, Place>();
  const see = ({ service, handler, deployment }: Place): void =>
    void places.set(`${service}/${handler} ${deployment}`, { service, handler, deployment });
  for (const [, row] of tables.invocations.loaded()) {
    if (row !== undefined && row.status !== "completed") see(placeOf(row));
    const pause = engine.pause();
    if (pause !== undefined) await pause;
  }
  // Read the store last, because a checkpoint moves rows from memory to the store.
  for (const group of store.countInvocations())
    if (group.status !== "completed" && group.count > 0) see(group);
  return [...places.values()].filter((place) => missingAt(tables, place) !== undefined);
}

export type Suspects = {
  readonly places: readonly Place[];
  readonly unfit: ReadonlyMap<string, Unfit>;
  /** The deployments that do not respond. */
  readonly away: ReadonlySet<string>;
  /** If false, omits the invocations on the `away` deployments. Their number is known without reading them. */
  readonly listsAway: boolean;
};

export async function findUnserved(engine: EngineAccess, suspects: Suspects): Promise<CheckReport> {
  const { places, unfit, away, listsAway } = suspects;
  const filters: ReadFilter[] = [
    ...places.map(({ deployment, ...target }) => (deployment === "" ? target : { ...target, deployment })),
    ...(listsAway ? Array.from(away, (deployment) => ({ deployment })) : []),
    ...(unfit.size > 0 ? [{ ids: [...unfit.keys()] }] : []),
    ...(engine.health().stopped === 0 ? [] : [{ status: ["paused", "backing-off"] } as const]),
  ];
  const tally = new CheckTally();
  const found = new Set<string>();
  for (const filter of filters) {
    for await (const row of openInvocations(engine, filter)) {
      const objection = found.has(row.id) ? undefined : objectionTo(engine.tables, row, suspects);
      if (objection === undefined || (objection.cause === "unreachable" && !listsAway)) continue;
      found.add(row.id);
      tally.add(row.target, checkedInvocation(row), objection);
    }
  }
  return tally.report();
}

function objectionTo(
  tables: Tables,
  row: Readonly<Invocation>,
  { unfit, away }: Suspects,
): Objection | undefined {
  const { deployment = "" } = row;
  if (away.has(deployment))
    return {
      kind: "stops",
      cause: "unreachable",
      reason: `deployment ${deployment} is unreachable`,
      edit: unreachableEdit(tables, placeOf(row), away),
    };
  const judged = unfit.get(row.id);
  const isCurrent = judged?.deployment === deployment && judged.commandCount === row.commandCount;
  const known = missingAt(tables, placeOf(row)) ?? (isCurrent ? judged.objection : undefined);
  if (known !== undefined || !hasStoppedAtCode(row)) return known;
  return {
    kind: "stops",
    cause: "replaced",
    reason: "the code is incompatible with the journal",
    edit: `Restore the code that recorded the journal, or guard the change with ctx.since. ${REPLACEMENT_CAUTION}`,
    detail: newestFailure(row)?.message ?? "",
  };
}

/** Counts unserved invocations by cause. `away` is the number of invocations on unreachable deployments. */
export function countsOf(report: CheckReport | undefined, away: number): UnservedCounts {
  const counts = { removed: 0, unreachable: away, "handler-gone": 0, mismatch: 0 };
  for (const { cause, count } of report?.groups ?? [])
    counts[cause === "deployment-removed" ? "removed" : cause === "handler-gone" ? cause : "mismatch"] +=
      count;
  return counts;
}

const WORDS: Readonly<Record<UnservedCause, string>> = {
  removed: "deployment removed",
  unreachable: "deployment unreachable",
  "handler-gone": "handler removed",
  mismatch: "incompatible code",
};

export function totalOf(counts: UnservedCounts): number {
  return UNSERVED_CAUSES.reduce((sum, cause) => sum + counts[cause], 0);
}

export function unservedProblem(counts: UnservedCounts, listedBy: string): Problem {
  const causes = UNSERVED_CAUSES.filter((cause) => counts[cause] > 0);
  const parts = causes.map((cause) =>
    causes.length === 1 ? WORDS[cause] : `${WORDS[cause]}: ${counts[cause]}`,
  );
  return {
    code: "version-unserved",
    message: `${unservedHeadline(totalOf(counts))} (${parts.join(", ")}). To list them, run ${listedBy}`,
  };
}

export function measureUnserved(counts: UnservedCounts): Sample[] {
  return UNSERVED_CAUSES.map((cause) => sample("holdfast_unserved_invocations", counts[cause], cause));
}
