/** Finds the first release on which a handler was broken, and suggests a rollback if one is possible and would help. */

import {
  cliCommandText,
  DAY,
  formatDuration,
  formatIncidentTime,
  HoldfastError,
  type IncidentAction,
  MINUTE,
  type ReleaseInfo,
} from "@holdfast/protocol";

import {
  BASELINE_CALLS_MIN,
  findBreakingChange,
  type HandlerHealth,
  lastHealthyRelease,
  mayBeUnhealthy,
  type RatedRelease,
  handlerInRelease,
  serviceReleases,
  type ServiceReleases,
  planServiceRollback,
  totalOutcomes,
  verifyReleaseServed,
} from "../../admin/index.ts";
import { checkInput, type RejectedBody } from "../../base/index.ts";
import type { Engine } from "../../runtime/index.ts";
import { consoleHref, type HandlerName, type IncidentCause } from "./finding.ts";
import type { InvocationScan } from "./invocation-scan.ts";
import { suggestPage } from "./suggested-actions.ts";

/** If failures start within this time after a release, the incident mentions that release even if its first calls succeeded. */
const SOON_MS = 15 * MINUTE;
/**
 * A release is not blamed for failures that start more than this long after it. The first call to a rarely used handler may
 * simply coincide with an outage.
 */
const BLAMED_MS = DAY;
/** How long the result of probing a target's address is cached, and how long an incident check waits for the probe. */
const PROBE_CACHE_MS = 30_000;
const PROBE_WAIT_MS = 2_000;

export type FailureAttribution = {
  /** A phrase such as "since release v2 of …" or "since …". */
  readonly words: string;
  /**
   * The suggested action. A rollback is suggested if new calls still go to broken code, and an earlier release is reachable
   * and not known to be broken. If the failures started with a rollback, the action is a dry run of undoing that rollback.
   */
  readonly rollBack?: IncidentAction;
  /**
   * Present if a release is blamed: the number of permanent failures on it and on later releases, and the failure rate of
   * the last healthy release.
   */
  readonly blamed?: { readonly failed: number; readonly usualShare: number | undefined };
};

/**
 * Describes when a handler started failing, and which release is to blame. `deployments` lists the deployments of the
 * failing calls, and `since` is the time at which they started failing. `blocksKeys` is true if the failing calls hold keys
 * for which other calls are queued. In that case a later release may be unproven only because no call can reach it.
 */
export async function findFailureOnset(
  scan: Pick<InvocationScan, "engine">,
  { service, handler }: HandlerName,
  deployments: readonly string[],
  since: number,
  blocksKeys = false,
): Promise<FailureAttribution> {
  const { engine } = scan;
  const plain = { words: `since ${formatIncidentTime(since)}` };
  const history = serviceReleases(engine, service);
  if (history === undefined) return plain;
  const { current, releases } = history;
  const failingOn = deployments.includes(current.info.deployment)
    ? current
    : releases.findLast(({ info }) => deployments.includes(info.deployment));
  if (failingOn === undefined) return plain;
  const first = firstBroken(history, failingOn, { handler, deployments, since });
  const suspects = first === undefined ? [] : releases.slice(releases.indexOf(first));
  const isWorse = suspects.some((release) => healthOn(release, handler)?.verdict === "failing");
  if (first === undefined || !isWorse || since - first.stored.registeredAt > BLAMED_MS) {
    const afterRollback = failingOn === current ? onsetAtRollback(history, handler, since) : undefined;
    if (afterRollback !== undefined) return afterRollback;
    const afterMs = since - failingOn.stored.registeredAt;
    if (failingOn === releases[0] || afterMs < MINUTE || afterMs > SOON_MS) return plain;
    const after = formatDuration(afterMs - (afterMs % MINUTE));
    return { words: `${plain.words}, ${after} after release ${failingOn.info.name}` };
  }
  const { label, reported, registeredAt } = first.stored;
  const name = label ?? reported;
  const words = `since ${name === undefined ? "the release" : `release ${name}`} at ${formatIncidentTime(registeredAt)}`;
  // If a hotfix works, the calls that remain on the broken release should be moved to it. No rollback is needed.
  const isUntested = blocksKeys && !history.isRolledBack && healthOn(current, handler)?.verdict !== "healthy";
  const needsRollback = current === failingOn || !isSafeToMoveCalls(engine, service, handler) || isUntested;
  const target = needsRollback ? await targetOf(engine, history, first, handler) : undefined;
  return {
    words,
    // Use the release's counts only if the failures started soon after the release. Otherwise the counts may include an
    // earlier incident.
    ...(since - registeredAt <= SOON_MS && { blamed: countsOf(suspects, handler) }),
    ...(target && { rollBack: rollbackAction(history, target, `${handler} is failing`) }),
  };
}

function countsOf(
  blamed: readonly RatedRelease[],
  handler: string,
): NonNullable<FailureAttribution["blamed"]> {
  const healths = blamed.map((release) => healthOn(release, handler)).filter(mayBeUnhealthy);
  const typical = healths[0]?.baseline;
  return {
    failed: healths.reduce((sum, health) => sum + (health?.outcomes.failed ?? 0), 0),
    usualShare:
      typical && totalOutcomes(typical) >= BASELINE_CALLS_MIN
        ? typical.failed / totalOutcomes(typical)
        : undefined,
  };
}

/** Returns the name of the current release, if it became current after `since` and no call has failed since that change. */
export function releaseSinceFailure(engine: Engine, of: HandlerName, since: number): string | undefined {
  const history = serviceReleases(engine, of.service);
  const isLater = (history?.changes.at(-1)?.at ?? 0) > since;
  return isLater && failureSinceChange(engine, of) === undefined ? history?.current.info.name : undefined;
}

export type LastRollback = { readonly at: number; readonly from: RatedRelease; readonly to: ReleaseInfo };

/** Returns the service's latest change if it was a rollback, or undefined otherwise. */
export function lastRollbackOf(engine: Engine, service: string): LastRollback | undefined {
  const { current, previous, changes, isRolledBack } = serviceReleases(engine, service) ?? {};
  if (isRolledBack !== true || current === undefined || previous === undefined) return undefined;
  return { at: changes?.at(-1)?.at ?? 0, from: previous, to: current.info };
}

/**
 * Returns true if a call started failing on the rollback's target soon after the rollback. The call has been failing on
 * `deployment` since the time `since`.
 */
export function beganFailingAfterRollback(
  { at, to }: LastRollback,
  deployment: string,
  since: number,
): boolean {
  return deployment === to.deployment && since >= at && since - at <= SOON_MS;
}

/**
 * Describes failures around a rollback. Returns undefined unless the latest change was a rollback, the handler has failed
 * since then, and its failures started before the rollback or soon after it.
 */
function onsetAtRollback(
  history: ServiceReleases,
  handler: string,
  since: number,
): FailureAttribution | undefined {
  const { service, current, previous, changes, isRolledBack } = history;
  const at = changes.at(-1)?.at ?? 0;
  const lastFailureAt = healthOn(current, handler)?.outcomes.lastFailureAt ?? 0;
  if (!isRolledBack || lastFailureAt < at || since - at > SOON_MS) return undefined;
  const words = `since ${formatIncidentTime(since)}, ${since < at ? "both before and " : ""}after the rollback to ${current.info.name}`;
  const isServing = previous?.info.status === "standby" && previous.info.url !== undefined;
  if (since < at || !isServing || healthOn(previous, handler)?.verdict !== "healthy") return { words };
  return { words, rollBack: dryRunAction("Preview undoing the rollback", service, previous) };
}

/**
 * Describes the latest release or rollback, if it happened within a day before `since` and changed which requests the
 * handler accepts.
 */
export function describeContractChange(
  engine: Engine,
  { service, handler }: HandlerName,
  since: number,
  samples: readonly RejectedBody[],
): { readonly words: string; readonly review?: IncidentAction } | undefined {
  const { current, previous, changes, isRolledBack } = serviceReleases(engine, service) ?? {};
  const afterMs = since - (changes?.at(-1)?.at ?? 0);
  if (current === undefined || previous === undefined || afterMs < 0 || afterMs > BLAMED_MS) return undefined;
  const words = `${isRolledBack === true ? "the rollback to" : "release"} ${current.info.name}`;
  // The manifest of overwritten or removed code is gone, so only the timing links the release to the rejections.
  if (previous.info.status !== "standby") return afterMs <= SOON_MS ? { words } : undefined;
  const before = handlerInRelease(engine.tables, previous, { service, handler });
  const change = findBreakingChange(engine.tables, previous, current, { service, handler });
  if (before?.isPublic !== true || change === undefined || change === "output") return undefined;
  const wasAccepted = ({ body, contentType }: RejectedBody): boolean => {
    try {
      checkInput(body, contentType, { what: { service, handler }, certain: before.certain?.input }, Infinity);
      return true;
    } catch (error) {
      if (error instanceof HoldfastError) return false;
      throw error;
    }
  };
  if (before.inputRule === undefined && samples.length > 0 && !samples.some(wasAccepted)) return undefined;
  return {
    words,
    review: dryRunAction(`Preview switching back to ${previous.info.name}`, service, previous),
  };
}

function dryRunAction(label: string, service: string, target: RatedRelease): IncidentAction {
  const args = ["services", "rollback", service, "--to", target.reference, "--dry-run"];
  return suggestPage(label, consoleHref(["services", service]), ...args);
}

/** Returns false if the current release may be failing, because a moved call could fail permanently there. */
export function isSafeToMoveCalls(engine: Engine, service: string, handler?: string): boolean {
  const current = serviceReleases(engine, service)?.current;
  if (current === undefined || current.info.health === "failing") return false;
  return handler === undefined || !mayBeUnhealthy(healthOn(current, handler));
}

/** Returns the caution for a move, or undefined if the handler has proven healthy on the current release. */
export function moveCallsWarning(engine: Engine, { service, handler }: HandlerName): string | undefined {
  const current = serviceReleases(engine, service)?.current;
  if (current !== undefined && healthOn(current, handler)?.verdict === "healthy") return undefined;
  return "The handler has not proven healthy on the newest code. If that code ends with a terminal error, a moved call fails permanently.";
}

/**
 * Returns the release history, the handler's health and the time of the latest release or rollback. Returns undefined if no
 * call to the handler has failed since then.
 */
function failureSinceChange(engine: Engine, { service, handler }: HandlerName) {
  const history = serviceReleases(engine, service);
  const at = history?.changes.at(-1)?.at;
  if (history === undefined || at === undefined) return undefined;
  const health = healthOn(history.current, handler);
  return health !== undefined && health.outcomes.lastFailureAt >= at ? { history, health, at } : undefined;
}

/**
 * Returns true if the handler's latest outcome on the current release is a failure. If it returns false, pausing the handler
 * could stop code that works.
 */
export function isHandlerFailing(engine: Engine, of: HandlerName): boolean {
  return (failureSinceChange(engine, of)?.health.outcomes.streak ?? 0) > 0;
}

/** Returns the latest release or rollback as an alert cause, if the handler keeps failing after it. */
export function releaseAsAlertCause(engine: Engine, of: HandlerName): IncidentCause | undefined {
  const found = failureSinceChange(engine, of);
  if (found === undefined) return undefined;
  const { history, health, at } = found;
  if (health.failingStreak === 0 && health.verdict !== "failing") return undefined;
  const where = history.isRolledBack ? "after the rollback to" : "on release";
  return { id: `change ${at}`, text: `Calls also fail ${where} ${history.current.info.name}`, at };
}

export type SuccessfulRollback = {
  /** The name of the release that receives new calls. */
  readonly to: string;
  /** The deployments of the releases that were rolled back. */
  readonly deployments: ReadonlySet<string>;
  /**
   * The time at which the rollback started moving invocations, in epoch milliseconds. Undefined after an activation, which
   * moves none.
   */
  readonly movedAt: number | undefined;
  /**
   * Builds an action for a dry run of the same rollback. The dry run lists the incompatible calls, and the calls that can be
   * restarted.
   */
  readonly review: (label: string) => IncidentAction;
};

/** Describes the service's latest change, if it was a rollback and the handler is not failing on its target. */
export function lastHealthyRollback(
  engine: Engine,
  { service, handler }: HandlerName,
): SuccessfulRollback | undefined {
  const history = serviceReleases(engine, service);
  if (history?.isRolledBack !== true) return undefined;
  const { current, changes } = history;
  const health = healthOn(current, handler);
  const isOutageSince =
    health !== undefined &&
    health.failingStreak > 0 &&
    health.outcomes.lastFailureAt > (changes.at(-1)?.at ?? 0);
  if (mayBeUnhealthy(health) || isOutageSince) return undefined;
  const left = planServiceRollback(history, current).sources;
  return {
    to: current.info.name,
    deployments: new Set(left.map(({ info }) => info.deployment)),
    movedAt: changes.at(-1)?.cause === "rollback" ? changes.at(-1)?.at : undefined,
    review: (label) => dryRunAction(label, service, current),
  };
}

/**
 * Suggests a rollback for a service whose current deployment is unreachable, if that deployment is a new release that has
 * not proven healthy.
 */
export async function suggestUnreachableRollback(
  engine: Engine,
  service: string,
): Promise<IncidentAction | undefined> {
  const history = serviceReleases(engine, service);
  if (history === undefined || history.isRolledBack) return undefined;
  const { current } = history;
  const isNew = engine.now() - current.stored.registeredAt <= BLAMED_MS;
  if (!isNew || current.info.health === "healthy") return undefined;
  const target = targetBefore(history, current);
  if (target === undefined || !(await isServed(engine, history, target))) return undefined;
  return rollbackAction(history, target, `${current.info.name} is unreachable`);
}

/**
 * Builds a rollback action. Operators are shown the dry run, because the server cannot know whether the target still works
 * with the current data and dependencies.
 */
function rollbackAction(
  { service, current }: ServiceReleases,
  target: RatedRelease,
  reason: string,
): IncidentAction {
  const { id, name, deployment } = target.info;
  const args = ["services", "rollback", service, "--to", target.reference];
  return {
    kind: "roll-back",
    label: name === id ? "Review a rollback" : `Review a rollback to ${name}`,
    page: consoleHref(["services", service]),
    command: cliCommandText(...args, "--reason", reason),
    dryRunCommand: cliCommandText(...args, "--dry-run"),
    service,
    from: current.info.deployment,
    to: deployment,
    caution:
      "A rollback can break calls that currently succeed. Read the warnings in the plan before you apply it.",
  };
}

function targetBefore(history: ServiceReleases, broken: RatedRelease): RatedRelease | undefined {
  try {
    return lastHealthyRelease(history, broken).target;
  } catch (error) {
    if (error instanceof HoldfastError) return undefined;
    throw error;
  }
}

function healthOn({ handlers }: RatedRelease, handler: string): HandlerHealth | undefined {
  return handlers.find(({ outcomes }) => outcomes.handler === handler);
}

/** The calls of an incident that have its most common error. */
type Failures = { readonly handler: string; readonly deployments: readonly string[]; readonly since: number };

/**
 * Returns true if the failures are an outage and not the fault of the release `suspect`. That is the case if they also
 * affected `worked`, an earlier release on which the handler used to work.
 */
function isOutage(
  worked: RatedRelease,
  { failingStreak, outcomes }: HandlerHealth,
  suspect: RatedRelease,
  { deployments, since }: Failures,
): boolean {
  if (outcomes.lastFailureAt < since - MINUTE) return false;
  if (failingStreak > 0) return true;
  // A stall is never a business outcome, so a single stall indicates an outage. The stall must be recent and have the same
  // error.
  const { registeredAt } = suspect.stored;
  const hasSameError =
    since < registeredAt ||
    (worked.info.status !== "overwritten" && deployments.includes(worked.info.deployment));
  const isRecent = outcomes.streak > 0 || outcomes.lastFailureAt >= registeredAt - SOON_MS;
  return outcomes.stalled > 0 && hasSameError && isRecent;
}

/**
 * Finds the first broken release. The search walks back from `failingOn` over the releases on which the handler was broken
 * or was not called.
 *
 * Returns undefined if no release is to blame:
 * - The handler has worked on `failingOn`.
 * - The handler has never worked.
 * - The failures also affect an earlier release on which the handler used to work.
 */
function firstBroken(
  { releases, changes }: ServiceReleases,
  failingOn: RatedRelease,
  failures: Failures,
): RatedRelease | undefined {
  const { handler, since } = failures;
  if (!mayBeUnhealthy(healthOn(failingOn, handler))) return undefined;
  // A reconstructed release may have had successes that are no longer known.
  if (failingOn.stored.reconstructed && since - failingOn.stored.registeredAt > SOON_MS) return undefined;
  let first = failingOn;
  for (const release of releases.slice(0, releases.indexOf(failingOn)).toReversed()) {
    // The failures of a release that was rolled back before `failingOn` existed belong to an earlier incident.
    const { number, registeredAt } = release.stored;
    const leftIt = ({ at, release: to }: (typeof changes)[number]): boolean =>
      to < number && at >= registeredAt && at <= failingOn.stored.registeredAt;
    if (release.info.health === "rolled-back" && changes.some(leftIt)) continue;
    const health = healthOn(release, handler);
    if (health === undefined) continue;
    if (mayBeUnhealthy(health)) first = release;
    else if (isOutage(release, health, first, failures)) return undefined;
    else if (health.verdict === "healthy") return first;
  }
  return first === releases[0] ? undefined : first;
}

async function targetOf(
  engine: Engine,
  history: ServiceReleases,
  first: RatedRelease,
  handler: string,
): Promise<RatedRelease | undefined> {
  const target = targetBefore(history, first);
  if (target === undefined) return undefined;
  const hasHandler =
    handlerInRelease(engine.tables, target, { service: history.service, handler }) !== undefined;
  const wouldHelp = target !== history.current && hasHandler && !mayBeUnhealthy(healthOn(target, handler));
  return wouldHelp && (await isServed(engine, history, target)) ? target : undefined;
}

type Probe = { readonly release: string; readonly until: number; result: Promise<boolean> };

/** The latest probe of each service. */
const probes = new WeakMap<Engine, Map<string, Probe>>();

/**
 * Probes a rollback target. A drained deployment receives no attempts, so only a probe can detect that it was shut down. A
 * target that responds too slowly is treated as unavailable in this check.
 */
function isServed(engine: Engine, history: ServiceReleases, target: RatedRelease): Promise<boolean> {
  const known = probes.get(engine) ?? new Map<string, Probe>();
  probes.set(engine, known);
  const release = `${target.info.id} ${target.info.url}`;
  const last = known.get(history.service);
  if (last?.release === release && engine.now() < last.until) return last.result;
  const { promise: result, resolve } = Promise.withResolvers<boolean>();
  const probe = { release, until: engine.now() + PROBE_CACHE_MS, result };
  known.set(history.service, probe);
  const timer = setTimeout(() => resolve(false), PROBE_WAIT_MS).unref();
  const settle = (isThere: boolean): void => {
    clearTimeout(timer);
    resolve(isThere);
    // Cache a response that arrives after the timeout, so that the next check can use it.
    probe.result = Promise.resolve(isThere);
  };
  verifyReleaseServed(engine, history, target).then(
    () => settle(true),
    () => settle(false),
  );
  return result;
}
