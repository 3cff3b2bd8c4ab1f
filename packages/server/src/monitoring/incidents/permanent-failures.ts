/**
 * Finds handlers whose calls fail permanently far more often than normal. Business rejections at their normal rate are not
 * an incident.
 */

import {
  failureGroupId,
  findCurrentFailure,
  isNamedUndoStep,
  isUnreceivedFailure,
  handlingCallerOf,
  invocationTags,
  type Tables,
} from "@holdfast/engine";
import {
  HOUR,
  MINUTE,
  countNoun,
  formatIncidentTime,
  type MetricSeries,
  type IncidentAction,
  type IncidentSeverity,
} from "@holdfast/protocol";

import { serviceReleases, totalOutcomes } from "../../admin/index.ts";
import { hasExpiredInQueue, toIso } from "../../base/index.ts";
import {
  SURGE_FAILURES_MIN,
  formatSurgeRate,
  sumIntervals,
  detectFailureSurge,
  type IntervalFailureCounts,
  type FailureSurge,
} from "./failure-surges.ts";
import {
  failingIncidentKey,
  largestGroup,
  formatHandler,
  consoleHref,
  shortenText,
  undoIncidentKey,
  worstSeverity,
  type Finding,
  type HandlerName,
} from "./finding.ts";
import { affectedTags, tenantPhrase, type IncidentCall, type InvocationScan } from "./invocation-scan.ts";
import { RECENT_BASELINE_MS, findSeries, type MetricBaselines } from "./metric-baselines.ts";
import {
  findFailureOnset,
  releaseAsAlertCause,
  isHandlerFailing,
  lastHealthyRollback,
} from "./release-attribution.ts";
import {
  wouldPauseDropCall,
  isHandlerPaused,
  suggestPage,
  suggestPauseAction,
  LIMIT_RULES_SUGGESTION,
  wouldPauseBlockKey,
} from "./suggested-actions.ts";

/** Below this failure rate, a pause would stop too many calls that succeed. */
const PAUSE_SHARE_MIN = 0.9;
/** The maximum number of handlers whose failures one check reads, and the number of failures read for each. */
const HANDLERS_MAX = 20;
const ROWS = 200;
/** The advice for killed calls. It is phrased as a condition, because the server does not know which steps have an undo. */
const KILLED_ADVICE =
  ". Calls were killed when their retries ran out, as their retry policy specifies, so no undo step ran. If their completed steps have an undo, reverse them manually";
/**
 * The advice for a failure rate that may be overstated. The history counts a failure only after its undo steps have
 * finished, so failures that a failing undo step delayed are all counted together when that step recovers.
 */
const DELAYED_ADVICE =
  ". An undo step was failing, so some of these calls may have failed earlier, and the rate may be overstated";

/** `where` is the command at which most calls failed, such as "call bank/charge". */
type Cause = { readonly finding: Finding; readonly where: string };

/**
 * Finds surges of permanent failures. Each finding has the same identity as the finding for the handler's failing in-flight
 * calls, and the ledger merges the two.
 */
export async function findPermanentFailures(
  scan: InvocationScan,
  baselines: MetricBaselines,
): Promise<Finding[]> {
  const { engine, now } = scan;
  const isKnown = [...scan.known.values()].some(({ finding }) => finding.kind === "failing");
  if (!isKnown && [...engine.meters.all()].every(({ ended }) => ended.failed === 0)) return [];
  const recent = await baselines.recent(now);
  const surges: Array<readonly [HandlerName, FailureSurge]> = [];
  for (const { kind, service = "", handler = "" } of recent) {
    if (kind !== "failed" || engine.tables.service(service) === undefined) continue;
    await engine.pause();
    const of = { service, handler };
    const known = scan.known.get(failingIncidentKey(of))?.since;
    const before = Math.min(now - RECENT_BASELINE_MS, known ?? Infinity) - HOUR;
    const older = intervalCounts(await baselines.week(now), of).filter(({ at }) => at <= before);
    // A handler that rejects most calls may be working as designed, but expiring calls always indicate a problem.
    const isExpiring = engine.meters.of(of).expired >= SURGE_FAILURES_MIN;
    const surge =
      detectFailureSurge(intervalCounts(recent, of), older, isExpiring, known) ?? surgeOnRelease(scan, of);
    if (surge !== undefined) surges.push([of, surge]);
  }
  const worst = surges.toSorted(([, a], [, b]) => b.share - a.share).slice(0, HANDLERS_MAX);
  const causes = new Map<string, Cause>();
  for (const [of, surge] of worst) {
    const cause = await causeOf(scan, of, surge);
    if (cause !== undefined) causes.set(`call ${formatHandler(of)}`, cause);
  }
  for (const { finding, where } of causes.values()) scan.sharing?.failedAt.set(finding.identity, where);
  const findings = withoutPropagated(causes);
  return [...findings, ...unresolved(scan, recent, findings)].map((finding) => {
    const { service = "", handler = "", actions } = finding;
    if (!isHandlerPaused(engine.tables, { service, handler })) return finding;
    return { ...finding, actions: actions.filter(({ kind }) => kind !== "pause") };
  });
}

/**
 * Merges the finding of a handler that only propagates the failure of a callee into the finding of that callee. The merged
 * finding gets the higher severity.
 */
function withoutPropagated(causes: ReadonlyMap<string, Cause>): Finding[] {
  const severities = new Map<Cause, IncidentSeverity>();
  for (const cause of causes.values()) {
    const chain = [cause];
    let callee = causes.get(cause.where);
    for (; callee !== undefined && !chain.includes(callee); callee = causes.get(callee.where))
      chain.push(callee);
    const origin = chain.at(-1) ?? cause;
    severities.set(origin, worstSeverity(severities.get(origin) ?? "note", cause.finding.severity));
  }
  return Array.from(severities, ([{ finding }, severity]) => ({ ...finding, severity }));
}

/**
 * Keeps incidents open after their failures have aged out of the recent history. Such an incident stays open until a call
 * succeeds or an operator acknowledges the incident.
 */
function unresolved(
  scan: InvocationScan,
  recent: readonly MetricSeries[],
  found: readonly Finding[],
): Finding[] {
  return [...scan.known.values()].flatMap(({ finding, acknowledgedAt }) => {
    const { identity, service = "", handler = "", state } = finding;
    if (state?.isFinal !== true || acknowledgedAt !== undefined) return [];
    if (found.some((one) => one.identity === identity)) return [];
    const isServed = scan.engine.tables.service(service)?.handlers.has(handler) === true;
    const { ended, failed } = sumIntervals(intervalCounts(recent, { service, handler }));
    // Keep only the read-only actions. A rollback or pause that was suggested hours ago could now disrupt a release that
    // fixed the problem.
    const actions = finding.actions.filter(({ kind }) => kind === "open");
    return isServed && ended === failed ? [{ ...finding, actions }] : [];
  });
}

function intervalCounts(series: readonly MetricSeries[], of: HandlerName): IntervalFailureCounts[] {
  const failed = new Map(findSeries(series, "failed", of).map(([at, count]) => [at, count]));
  return findSeries(series, "duration", of).map(([at, ended]) => ({
    at,
    ended,
    failed: failed.get(at) ?? 0,
  }));
}

/**
 * Detects a surge from the current release's outcome counts. These counts exclude calls made shortly before the release,
 * which a history interval may include.
 */
function surgeOnRelease(
  { engine, now }: InvocationScan,
  { service, handler }: HandlerName,
): FailureSurge | undefined {
  const health = serviceReleases(engine, service)?.current.handlers.find(
    (one) => one.outcomes.handler === handler,
  );
  if (health?.verdict !== "failing" || now - health.outcomes.lastFailureAt > RECENT_BASELINE_MS)
    return undefined;
  const failed = Math.min(health.failingStreak, health.outcomes.failed);
  if (failed < SURGE_FAILURES_MIN || health.baseline === undefined) return undefined;
  const usualShare = health.baseline.failed / totalOutcomes(health.baseline);
  return { at: health.outcomes.streakSince, ended: failed, failed, share: 1, usualShare };
}

/** Returns the newest failures of the surge, or undefined if nearly all of the calls were cancelled or killed. */
async function readFailures(scan: InvocationScan, of: HandlerName, surge: FailureSurge) {
  const { tables } = scan.engine;
  const read = [];
  let cancelled = 0;
  for await (const row of scan.rows({ ...of, result: "failure" }, ROWS, "newest")) {
    const seen =
      row.completedAt < surge.at ? undefined : findCurrentFailure(row, () => tables.journalFromEnd(row));
    if (seen?.byRequest === true) cancelled += 1;
    if (seen === undefined || seen.byRequest === true) continue;
    const { deployment = "", createdAt } = row;
    read.push({
      ...seen,
      group: failureGroupId(row, seen),
      deployment,
      tags: invocationTags(row),
      createdAt,
      isExpired: hasExpiredInQueue(row),
      isSubscriber: row.source.kind === "event",
      isHandled: handlingCallerOf(row) !== undefined,
      isUnreceived: isUnreceivedFailure(row),
      // If the handler were paused, a calling invocation would wait instead of failing. That could be worse: the caller may
      // have a fallback, or may hold a key or a slot that other calls need.
      forbidsPause: wouldPauseDropCall(row) || row.source.kind === "invocation",
      isKilled: wasKilledByPolicy(tables, row),
      isDelayedByUndo:
        row.completedAt - row.startedAt >= MINUTE &&
        row.events.some(({ relatedCommandName }) => isNamedUndoStep(row, relatedCommandName)),
    });
  }
  return cancelled > read.length && read.length < SURGE_FAILURES_MIN ? undefined : read;
}

/** Returns a sentence to append, or "" if the recorded facts do not show who received the errors. */
function errorRecipientsText(
  failures: ReadonlyArray<Readonly<Record<"isSubscriber" | "isHandled" | "isUnreceived", boolean>>>,
): string {
  if (failures.length === 0) return "";
  if (failures.every((one) => one.isSubscriber)) return ". The senders of their events received no error";
  if (failures.every((one) => one.isHandled)) return ". Their callers have received the error";
  if (failures.every((one) => one.isUnreceived)) return ". No caller received the error";
  return failures.some((one) => one.isUnreceived) ? ". Some of the errors reached no caller" : "";
}

function wasKilledByPolicy(tables: Tables, row: IncidentCall): boolean {
  const { deployment, target, retryCount, result } = row;
  if (retryCount === 0 || result?.kind !== "failure") return false;
  const { onMaxAttempts, maxAttempts } = tables.handlerSettings(
    deployment,
    target.service,
    target.handler,
  ).retryPolicy;
  return onMaxAttempts === "kill" && retryCount >= maxAttempts;
}

async function causeOf(
  scan: InvocationScan,
  of: HandlerName,
  surge: FailureSurge,
): Promise<Cause | undefined> {
  const { tables } = scan.engine;
  const read = await readFailures(scan, of, surge);
  if (read === undefined) return undefined;
  const typical = largestGroup(read, ({ group }) => group);
  // If calls keep failing after a release or a rollback, report the error of those later calls instead of the earlier error.
  const change = releaseAsAlertCause(scan.engine, of);
  const later = read.filter(({ at }) => at >= (change?.at ?? Infinity));
  const [newest] = later.length > 0 ? largestGroup(later, ({ group }) => group) : typical;
  const first = Math.min(scan.now, ...typical.map(({ at }) => at));
  const isComplete = read.length > 0 && read.length < ROWS;
  const began = isComplete ? first : surge.at;
  const deployments = typical.map(({ deployment }) => deployment);
  const isAfterUndo = mayBeDelayed(scan, of, read);
  // If undo steps delayed the failures, their completion times cannot be used to blame a release. The failure rate measured
  // during the delay was also too low.
  const { words, rollBack, blamed } = await findFailureOnset(scan, of, isAfterUndo ? [] : deployments, began);
  // A history interval can mix the calls of two releases, so the per-release counts are more accurate.
  const failed = Math.max(surge.failed, blamed?.failed ?? 0);
  const usualShare = isAfterUndo ? undefined : (blamed?.usualShare ?? surge.usualShare);
  const createdAfter = toIso(Math.min(surge.at, ...read.map(({ createdAt }) => createdAt - 1)));
  const list = { ...of, result: "failure", createdAfter };
  const tags = affectedTags(read, list);
  // A failure that an undo step delayed says nothing about the current failure rate. That undo step had its own incident.
  const severity = (isAfterUndo ? undelayedShare(surge.share, read) : surge.share) >= 0.5 ? "page" : "ticket";
  const isExpiring = newest?.isExpired === true;
  const paused = isExpiring && isHandlerPaused(tables, of) ? "The handler is paused. " : "";
  const failures = consoleHref(["failures"], { service: of.service });
  const mayPause =
    !isAfterUndo &&
    surge.share >= PAUSE_SHARE_MIN &&
    isHandlerFailing(scan.engine, of) &&
    !wouldPauseBlockKey(tables, of) &&
    !read.some((one) => one.forbidsPause);
  const remedies = isExpiring
    ? [LIMIT_RULES_SUGGESTION]
    : [...(rollBack === undefined ? [] : [rollBack]), ...(mayPause ? [suggestPauseAction(tables, of)] : [])];
  const after = afterRollback(scan, of, deployments);
  const cause =
    newest && shortenText(`${paused}${newest.where === "" ? "" : `${newest.where}: `}${newest.message}`);
  const error = newest && { id: `final ${newest.group}`, text: `Calls now fail permanently: ${cause}` };
  const finding: Finding = {
    identity: failingIncidentKey(of),
    kind: "failing",
    severity,
    ...of,
    since: surge.at,
    ...(isComplete && { firstFailureAt: first }),
    title: isExpiring
      ? `Calls to ${formatHandler(of)} have been expiring in the queue since ${formatIncidentTime(began)}`
      : `${formatHandler(of)} has been failing ${words}${after?.title ?? ""}`,
    impact: `${countNoun(failed, "call")}${tenantPhrase(tags, read.length < failed)} failed permanently (recent failure rate ${formatSurgeRate({ ...surge, usualShare })})${isAfterUndo ? DELAYED_ADVICE : ""}`,
    ...(cause && { cause }),
    causes: [change ?? [], error ?? []].flat(),
    outlook: `The failed calls are not retried${errorRecipientsText(read)}${read.some((one) => one.isKilled) ? KILLED_ADVICE : ""}${after?.advice ?? ""}`,
    calls: failed,
    tags,
    page: consoleHref(["invocations"], list),
    actions: [
      ...(after?.remedies ?? remedies),
      suggestPage("List the failures", failures, "invocations", "failures", formatHandler(of)),
    ],
    state: { isFinal: true },
  };
  return { finding, where: newest?.where ?? "" };
}

/**
 * Returns true if failing undo steps delayed at least a third of these failures. `read` can be empty, because the store
 * lists a call only a few seconds after it completes.
 */
function mayBeDelayed(
  { known }: InvocationScan,
  of: HandlerName,
  read: ReadonlyArray<{ readonly isDelayedByUndo: boolean }>,
): boolean {
  if (read.length === 0) return known.has(undoIncidentKey(of));
  return read.filter((one) => one.isDelayedByUndo).length >= read.length / 3;
}

/** Returns the failure rate without the calls that an undo step delayed. `read` is a sample of the failed calls. */
function undelayedShare(share: number, read: ReadonlyArray<{ readonly isDelayedByUndo: boolean }>): number {
  const undelayed = read.filter((one) => !one.isDelayedByUndo).length;
  if (undelayed === 0) return 0;
  const failed = (share * undelayed) / read.length;
  return failed / (failed + 1 - share);
}

/** `title` and `advice` are appended to the finding's title and outlook. */
type AfterRollback = {
  readonly title: string;
  readonly advice: string;
  readonly remedies: readonly IncidentAction[];
};

/**
 * Returns advice if the calls failed only on releases that have since been rolled back, and undefined otherwise. After such
 * a rollback, a pause would only stop the working release.
 */
function afterRollback(
  { engine }: InvocationScan,
  of: HandlerName,
  deployments: readonly string[],
): AfterRollback | undefined {
  const past = lastHealthyRollback(engine, of);
  if (
    past === undefined ||
    deployments.length === 0 ||
    !deployments.every((one) => past.deployments.has(one))
  )
    return undefined;
  return {
    title: `, and was rolled back to ${past.to}`,
    advice:
      ". To restart the calls from their failed step, repeat the rollback with --restart-failed. The incident is resolved when calls succeed again",
    remedies: [past.review("Show the calls that --restart-failed would restart")],
  };
}
