/** Reads the release history of a service, and derives the status and health of each release. */

import {
  IN_PROCESS_SCHEME,
  releaseHistory,
  deployedRelease,
  type HandlerOutcomeCounts,
  type ReleaseOutcomeCounts,
  type ReleaseHistoryRow,
  type StoredRelease,
  type Tables,
} from "@holdfast/engine";
import { countNoun, formatNumber, toReleaseId, type ReleaseInfo } from "@holdfast/protocol";

import { toIso } from "../../../base/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";
import { BASELINE_CALLS_MIN } from "./failure-rate.ts";
import { isHealthUnclear, rateHandlerHealth, totalOutcomes, type HandlerHealth } from "./handler-health.ts";

export type ReleaseDataSource = Pick<EngineAccess, "tables"> & {
  readonly store: Pick<EngineAccess["store"], "countInvocations">;
  /** Returns the releases of a service as the other partitions store them, each with that partition's outcomes. */
  releasesElsewhere?(service: string): readonly StoredRelease[];
};

export type RatedRelease = {
  readonly stored: StoredRelease;
  readonly info: ReleaseInfo;
  readonly handlers: readonly HandlerHealth[];
  /** The identifier to use in a command: the release's name if it is unique, otherwise its ID. */
  readonly reference: string;
  /**
   * True if the release was reconstructed from data that predates the release history, and the service then moved to an
   * older deployment. That move may have been a rollback.
   */
  readonly mayBeRolledBack: boolean;
};

export type ServiceReleases = {
  readonly service: string;
  /** The releases, oldest first. */
  readonly releases: readonly RatedRelease[];
  readonly changes: ReleaseHistoryRow["changes"];
  readonly current: RatedRelease;
  /** The release that received new calls before the current one. */
  readonly previous: RatedRelease | undefined;
  /** True if the latest change returned to an earlier release. */
  readonly isRolledBack: boolean;
};

export function nameOfRelease({ number, label, reported }: StoredRelease): string {
  return label ?? reported ?? toReleaseId(number);
}

/** Returns the releases of a service, or undefined if no deployment serves it. */
export function serviceReleases(engine: ReleaseDataSource, service: string): ServiceReleases | undefined {
  const history = releaseHistory(engine.tables, service);
  if (history === undefined) return undefined;
  // Copy the changes, because a rollback still reads this snapshot after its own record has appended to the row.
  const changes = [...history.changes];
  const { rolledBack, isRolledBack } = findRollbacks(history);
  const baselines = new Map<string, ReleaseOutcomeCounts>();
  const names = history.releases.map(nameOfRelease);
  const elsewhere = Map.groupBy(engine.releasesElsewhere?.(service) ?? [], ({ number }) => number);
  const releases = history.releases.map((stored, index): RatedRelease => {
    const own = sumOutcomes(stored, elsewhere.get(stored.number));
    const handlers = rateHandlerHealth(outcomesOf(engine, service, history, stored, own), baselines);
    const next = history.releases[index + 1];
    const mayBeRolledBack =
      stored.reconstructed === true &&
      next?.reconstructed === true &&
      next.registeredAt < stored.registeredAt;
    const rating = healthOf(stored, handlers, rolledBack.has(stored.number), mayBeRolledBack);
    if (rating.health === "healthy")
      for (const { outcomes, baseline, nextBaseline } of handlers)
        if (nextBaseline && (baseline === undefined || totalOutcomes(nextBaseline) >= BASELINE_CALLS_MIN))
          baselines.set(outcomes.handler, nextBaseline);
    const [id, name] = [toReleaseId(stored.number), nameOfRelease(stored)];
    const info: ReleaseInfo = {
      id,
      name,
      ...deploymentFields(engine, service, history, stored),
      registeredAt: toIso(stored.registeredAt),
      ...rating,
      calls: sumOf(handlers.map(({ outcomes }) => outcomes)),
      ...(stored.reconstructed && { reconstructed: true }),
    };
    const reference = names.indexOf(name) === names.lastIndexOf(name) ? name : id;
    return { stored, info, handlers, reference, mayBeRolledBack };
  });
  const [current, previous] = [-1, -2].map((index) =>
    releases.find(({ stored }) => stored.number === changes.at(index)?.release),
  );
  return current && { service, releases, changes, current, previous, isRolledBack };
}

export function isDeploymentRolledBack(tables: Tables, service: string, deployment: string): boolean {
  const history = releaseHistory(tables, service);
  const release = deployedRelease(history, deployment);
  return (
    history !== undefined && release !== undefined && findRollbacks(history).rolledBack.has(release.number)
  );
}

/**
 * Finds the rolled-back releases. Returning to an earlier release marks all later releases as rolled back, until one of them
 * is activated again.
 */
function findRollbacks({ changes }: Readonly<ReleaseHistoryRow>): {
  readonly rolledBack: ReadonlySet<number>;
  readonly isRolledBack: boolean;
} {
  const [served, rolledBack] = [new Set<number>(), new Set<number>()];
  let [previous, isRolledBack] = [0, false];
  for (const { release, cause } of changes) {
    isRolledBack = release < previous || cause === "rollback";
    if (isRolledBack)
      for (const number of served) if (number > release || number === previous) rolledBack.add(number);
    rolledBack.delete(release);
    served.add(release);
    previous = release;
  }
  return { rolledBack, isRolledBack };
}

function deploymentFields(
  { tables }: ReleaseDataSource,
  service: string,
  history: Readonly<ReleaseHistoryRow>,
  release: StoredRelease,
): Pick<ReleaseInfo, "deployment" | "url" | "status"> {
  const { deployment } = release;
  const row = tables.deployments.get(deployment);
  if (row === undefined) return { deployment, status: "removed" };
  const isServed = deployedRelease(history, deployment) === release && Object.hasOwn(row.revisions, service);
  const isCurrent = tables.service(service)?.deployment === deployment;
  return {
    deployment,
    ...(!row.url.startsWith(IN_PROCESS_SCHEME) && { url: row.url }),
    status: !isServed ? "overwritten" : isCurrent ? "current" : "standby",
  };
}

/**
 * Returns a release's outcome counts. A reconstructed release ran before outcomes were counted, so the stored invocations
 * are used instead if they provide more evidence.
 */
function outcomesOf(
  { store }: ReleaseDataSource,
  service: string,
  history: Readonly<ReleaseHistoryRow>,
  release: StoredRelease,
  recorded: ReadonlyArray<Readonly<HandlerOutcomeCounts>>,
): ReadonlyArray<Readonly<HandlerOutcomeCounts>> {
  if (release.reconstructed !== true || deployedRelease(history, release.deployment) !== release)
    return recorded;
  const stored = new Map<string, HandlerOutcomeCounts>();
  for (const group of store.countInvocations()) {
    if (group.service !== service || group.deployment !== release.deployment) continue;
    const { handler, status, result, count } = group;
    const none = { succeeded: 0, failed: 0, stalled: 0 };
    const unknown = { opening: none, streak: 0, streakSince: 0, lastFailureAt: 0 };
    const outcomes = stored.get(handler) ?? { handler, ...none, suspended: 0, ...unknown };
    stored.set(handler, outcomes);
    if (status === "completed") outcomes[result === "failure" ? "failed" : "succeeded"] += count;
    else if (status === "backing-off" || status === "paused") outcomes.stalled += count;
    else if (status === "suspended") outcomes.suspended += count;
  }
  for (const own of recorded) {
    const other = stored.get(own.handler);
    const { opening, streak, streakSince, lastFailureAt } = own;
    const isEnough = other === undefined || totalOutcomes(own) >= totalOutcomes(other);
    stored.set(own.handler, isEnough ? own : { ...other, opening, streak, streakSince, lastFailureAt });
  }
  return [...stored.values()];
}

/** Adds the outcomes of other partitions. The streak is the sum of each partition's failures since its own last success. */
function sumOutcomes(
  release: StoredRelease,
  others: readonly StoredRelease[] | undefined,
): ReadonlyArray<Readonly<HandlerOutcomeCounts>> {
  if (others === undefined) return release.handlers;
  const all = [release, ...others].flatMap(({ handlers }) => handlers);
  return Array.from(Map.groupBy(all, ({ handler }) => handler).values(), (parts) =>
    parts.reduce((a, b) => ({
      handler: a.handler,
      ...sumOf([a, b]),
      suspended: a.suspended + b.suspended,
      opening: sumOf([a.opening, b.opening]),
      streak: a.streak + b.streak,
      streakSince:
        b.streak > 0 && (a.streak === 0 || b.streakSince < a.streakSince) ? b.streakSince : a.streakSince,
      lastFailureAt: Math.max(a.lastFailureAt, b.lastFailureAt),
    })),
  );
}

function sumOf(all: readonly ReleaseOutcomeCounts[]): ReleaseOutcomeCounts {
  const sum = (field: keyof ReleaseOutcomeCounts): number =>
    all.reduce((total, counts) => total + counts[field], 0);
  return { succeeded: sum("succeeded"), failed: sum("failed"), stalled: sum("stalled") };
}

function healthOf(
  release: StoredRelease,
  handlers: readonly HandlerHealth[],
  isRolledBack: boolean,
  mayBeRolledBack: boolean,
): Pick<ReleaseInfo, "health" | "healthReason"> {
  const failing = handlers.find(({ verdict }) => verdict === "failing");
  const evidence =
    failing === undefined
      ? evidenceOf(release, handlers)
      : `${formatNumber(failing.outcomes.failed + failing.outcomes.stalled)} of ${countNoun(totalOutcomes(failing.outcomes), "call")} failed in handler ${failing.outcomes.handler}`;
  if (isRolledBack) return { health: "rolled-back", healthReason: `it was rolled back; ${evidence}` };
  if (failing !== undefined) return { health: "failing", healthReason: evidence };
  if (mayBeRolledBack)
    return {
      health: "unproven",
      healthReason: "it may have been rolled back before release history was recorded",
    };
  const isHealthy = handlers.some(({ verdict }) => verdict === "healthy") && !handlers.some(isHealthUnclear);
  return { health: isHealthy ? "healthy" : "unproven", healthReason: evidence };
}

function evidenceOf({ reconstructed }: StoredRelease, handlers: readonly HandlerHealth[]): string {
  const calls = sumOf(handlers.map(({ outcomes }) => outcomes));
  const waiting = handlers.reduce((sum, { outcomes }) => sum + outcomes.suspended, 0);
  if (calls.succeeded > 0)
    return `${formatNumber(calls.succeeded)} of ${countNoun(totalOutcomes(calls), "call")} succeeded`;
  const parts = [
    ...(waiting > 0 ? [`${countNoun(waiting, "call")} ran until a wait`] : []),
    ...(totalOutcomes(calls) > 0 ? [`${countNoun(totalOutcomes(calls), "call")} failed`] : []),
  ];
  if (parts.length > 0) return `${parts.join(", ")}, and none has succeeded yet`;
  return reconstructed
    ? "its calls predate the release history and are no longer stored"
    : "no call has completed on it";
}
