/**
 * Finds in-flight invocations that are waiting for a version that no deployment serves, and reports them as a health problem
 * and a metric.
 */

import {
  IN_PROCESS_SCHEME,
  lastAttemptFailure,
  neverReachedHandler,
  otherHandlerNames,
  type Invocation,
  type Tables,
  wasStoppedByPauseRequest,
} from "@holdfast/engine";
import {
  VerdictAggregator,
  missingHandlerFinding,
  UNSERVED_CAUSES,
  unservedHeadline,
  type CompatibilityReport,
  type ReplayFinding,
  type UnservedCause,
} from "@holdfast/protocol";

import type { ServerProblem } from "../../../base/index.ts";
import { type EngineAccess, LEGACY_INCOMPATIBLE_MESSAGE } from "../../../runtime/index.ts";
import { eachOpenInvocation } from "../check/compatibility-check.ts";
import { toReplayCheckCallRef } from "../check/replay-cases.ts";
import type { ParsedFilter } from "../invocations/invocation-search.ts";
import { servesHandler } from "../registry/deployment-lookup.ts";

export type UnservedCounts = Readonly<Record<UnservedCause, number>>;

/**
 * An "incompatible" verdict from the invocation's own deployment. It remains valid until the invocation records a command or
 * is moved.
 */
export type IncompatibleVerdict = {
  readonly finding: ReplayFinding;
  readonly deployment: string;
  readonly commandCount: number;
};

/** The columns by which the store groups its invocation counts. `deployment` is "" before the first attempt. */
export type HandlerGroupKey = {
  readonly service: string;
  readonly handler: string;
  readonly deployment: string;
};

const INCOMPATIBLE_CODES: ReadonlySet<string> = new Set([
  "journal-mismatch",
  "incompatible-code",
  "deployment-not-found",
]);

export const CODE_REPLACEMENT_WARNING =
  "If you replace the code at this address, invocations that started on the current code can also become incompatible. Run holdfast check first";

/**
 * Returns true if the last attempt failed because the code was incompatible or missing, and no operator has stopped the
 * retries since.
 */
export function lacksCompatibleCode(row: Readonly<Invocation>): boolean {
  if (wasStoppedByPauseRequest(row)) return false;
  const { code = "", message = "" } = lastAttemptFailure(row) ?? {};
  return INCOMPATIBLE_CODES.has(code) || LEGACY_INCOMPATIBLE_MESSAGE.test(message);
}

/** Returns true if a restart or a move has put the invocation on a deployment that cannot replay another one's commands. */
export function isMismatchedWithOtherDeployment(row: Readonly<Invocation>): boolean {
  const { recordedOn, deployment } = row;
  return (
    lastAttemptFailure(row)?.code === "journal-mismatch" && recordedOn !== "" && recordedOn !== deployment
  );
}

/** The server uses the same code for a call that it has held back, which a replay alone must not release. */
export function isUndecodable(row: Readonly<Invocation>): boolean {
  return (
    lastAttemptFailure(row)?.code === "incompatible-code" &&
    !neverReachedHandler(row) &&
    !wasStoppedByPauseRequest(row)
  );
}

/**
 * Returns true if the invocation has recorded a command besides its input, or has suspended. A suspension counts because
 * waiting for a signal or an awakeable records no command.
 */
export function hasProgressed({ commandCount, breaks }: Readonly<Invocation>): boolean {
  return commandCount > 1 || breaks.some(({ why }) => why === "suspended");
}

export function handlerDeploymentRef({ target, deployment = "" }: Readonly<Invocation>): HandlerGroupKey {
  return { service: target.service, handler: target.handler, deployment };
}

/** Returns the deployment that receives new calls, if it differs from `pinned.deployment` and has the handler. */
export function latestDeploymentToMoveTo(tables: Tables, pinned: HandlerGroupKey): string | undefined {
  const latest = tables.service(pinned.service)?.deployment;
  return latest !== pinned.deployment && servesHandler(tables, latest, pinned) ? latest : undefined;
}

/** Returns the reason why no attempt can start at `pinned`, or undefined if the handler is registered. */
function missingCodeReason(tables: Tables, pinned: HandlerGroupKey): ReplayFinding | undefined {
  const { service, handler, deployment } = pinned;
  if (deployment !== "" && tables.deployments.get(deployment) === undefined)
    return {
      kind: "stops",
      cause: "deployment-removed",
      reason: `deployment ${deployment} was removed`,
      edit: `Register compatible code. To move the invocations and resume paused ones, run: ${toLatest(deployment)} --resume`,
    };
  if (servesHandler(tables, deployment || tables.service(service)?.deployment, pinned)) return undefined;
  if (latestDeploymentToMoveTo(tables, pinned) === undefined)
    return {
      ...missingHandlerFinding(pinned),
      edit: `${restorationEdit(tables, pinned)}. Invocations that have not executed any step then resume automatically`,
    };
  return {
    kind: "stops",
    cause: "handler-gone",
    reason: `deployment ${deployment} has no handler ${service}/${handler}, but the latest deployment has it`,
    edit: `To move the compatible invocations there and resume paused ones, run: ${toLatest(deployment)} --service ${service} --handler ${handler} --resume`,
  };
}

/** After the rollback of a rename, the code still has the handler under its other name. */
function restorationEdit(tables: Tables, missing: HandlerGroupKey): string {
  for (const name of otherHandlerNames(
    tables.routingFacts.renames,
    `${missing.service}/${missing.handler}`,
  )) {
    const [service = "", handler = ""] = name.split("/");
    if (tables.service(service)?.handlers.has(handler) !== true) continue;
    const options = [
      service !== missing.service && `renamedFrom: "${missing.service}" on the service ${service}`,
      handler !== missing.handler && `renamedFrom: "${missing.handler}" on the handler ${name}`,
    ];
    return `Deploy code with ${options.filter(Boolean).join(" and ")}`;
  }
  return "Deploy code that restores this handler";
}

function unreachableEdit(tables: Tables, pinned: HandlerGroupKey, unreachable: ReadonlySet<string>): string {
  const { deployment } = pinned;
  const target = latestDeploymentToMoveTo(tables, pinned);
  if (target !== undefined && !unreachable.has(target))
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
 * Returns each `HandlerGroupKey` that has in-flight invocations but no registered handler. This function uses the store's counts
 * instead of reading its rows, so the result may include handlers that no longer have any invocations.
 */
export async function unregisteredHandlers(engine: EngineAccess): Promise<readonly HandlerGroupKey[]> {
  const { tables, store } = engine;
  const missing = new Map<string, HandlerGroupKey>();
  const see = ({ service, handler, deployment }: HandlerGroupKey): void =>
    void missing.set(`${service}/${handler} ${deployment}`, { service, handler, deployment });
  for (const [, row] of tables.invocations.loaded()) {
    if (row !== undefined && row.status !== "completed") see(handlerDeploymentRef(row));
    const pause = engine.pause();
    if (pause !== undefined) await pause;
  }
  // Read the store last, because a checkpoint moves rows from memory to the store.
  for (const group of store.countInvocations())
    if (group.status !== "completed" && group.count > 0) see(group);
  return [...missing.values()].filter((pinned) => missingCodeReason(tables, pinned) !== undefined);
}

export type UnservedCriteria = {
  readonly missing: readonly HandlerGroupKey[];
  readonly incompatible: ReadonlyMap<string, IncompatibleVerdict>;
  /** The deployments that do not respond. */
  readonly away: ReadonlySet<string>;
  /** If false, omits the invocations on those deployments. Their number is known without reading them. */
  readonly listsUnreachable: boolean;
};

export async function findUnservedCalls(
  engine: EngineAccess,
  suspects: UnservedCriteria,
): Promise<CompatibilityReport> {
  const { missing, incompatible, away, listsUnreachable } = suspects;
  const filters: ParsedFilter[] = [
    ...missing.map(({ deployment, ...target }) => (deployment === "" ? target : { ...target, deployment })),
    ...(listsUnreachable ? Array.from(away, (deployment) => ({ deployment })) : []),
    ...(incompatible.size > 0 ? [{ ids: [...incompatible.keys()] }] : []),
    ...(engine.health().stopped === 0 ? [] : [{ status: ["paused", "backing-off"] } as const]),
  ];
  const tally = new VerdictAggregator();
  const found = new Set<string>();
  for (const filter of filters) {
    for await (const row of eachOpenInvocation(engine, filter)) {
      const finding = found.has(row.id) ? undefined : unservedReason(engine.tables, row, suspects);
      if (finding === undefined || (finding.cause === "unreachable" && !listsUnreachable)) continue;
      found.add(row.id);
      tally.add(row.target, toReplayCheckCallRef(row), finding);
    }
  }
  return tally.report();
}

function unservedReason(
  tables: Tables,
  row: Readonly<Invocation>,
  { incompatible, away }: UnservedCriteria,
): ReplayFinding | undefined {
  const { deployment = "" } = row;
  if (away.has(deployment))
    return {
      kind: "stops",
      cause: "unreachable",
      reason: `deployment ${deployment} is unreachable`,
      edit: unreachableEdit(tables, handlerDeploymentRef(row), away),
    };
  const cached = incompatible.get(row.id);
  const isCurrent = cached?.deployment === deployment && cached.commandCount === row.commandCount;
  const known =
    missingCodeReason(tables, handlerDeploymentRef(row)) ?? (isCurrent ? cached.finding : undefined);
  if (known !== undefined || !lacksCompatibleCode(row)) return known;
  const detail = lastAttemptFailure(row)?.message ?? "";
  // The SDK's message names the value and the remedy. Only a paused invocation is safe from its retry policy.
  if (isUndecodable(row) && tables.deployments.get(deployment)?.manifest.evolvesStructs === true)
    return {
      kind: "stops",
      cause: row.status === "paused" ? "schema" : "replaced",
      reason: "the code cannot run the invocation",
      detail,
    };
  if (isMismatchedWithOtherDeployment(row))
    return {
      kind: "stops",
      cause: "replaced",
      reason: `deployment ${deployment} cannot replay a journal that was recorded on deployment ${row.recordedOn}`,
      edit: servesHandler(tables, row.recordedOn, row.target)
        ? `To continue an invocation on its original deployment, run: holdfast invocations resume ID --on ${row.recordedOn}`
        : "Register compatible code. To continue an invocation on it, run: holdfast invocations resume ID --on latest",
      detail,
    };
  return {
    kind: "stops",
    cause: "replaced",
    reason: "the code is incompatible with the journal",
    edit: `Restore the code that recorded the journal, or put the change in a since guard. ${CODE_REPLACEMENT_WARNING}`,
    detail,
  };
}

/** Counts unserved invocations by cause. `unreachable` is the number of invocations on unreachable deployments. */
export function countUnserved(report: CompatibilityReport | undefined, unreachable: number): UnservedCounts {
  const counts = { removed: 0, unreachable, "handler-gone": 0, mismatch: 0 };
  for (const { cause, count } of report?.groups ?? [])
    counts[cause === "deployment-removed" ? "removed" : cause === "handler-gone" ? cause : "mismatch"] +=
      count;
  return counts;
}

const CAUSE_TEXTS: Readonly<Record<UnservedCause, string>> = {
  removed: "deployment removed",
  unreachable: "deployment unreachable",
  "handler-gone": "handler removed",
  mismatch: "incompatible code",
};

export function totalUnserved(counts: UnservedCounts): number {
  return UNSERVED_CAUSES.reduce((sum, cause) => sum + counts[cause], 0);
}

export function unservedCallsProblem(counts: UnservedCounts, listedBy: string): ServerProblem {
  const causes = UNSERVED_CAUSES.filter((cause) => counts[cause] > 0);
  const parts = causes.map((cause) =>
    causes.length === 1 ? CAUSE_TEXTS[cause] : `${CAUSE_TEXTS[cause]}: ${counts[cause]}`,
  );
  return {
    code: "version-unserved",
    message: `${unservedHeadline(totalUnserved(counts))} (${parts.join(", ")}). To list them, run ${listedBy}`,
  };
}
