/** Reads the in-flight calls of one handler that are failing or paused. */

import {
  hasUnstoredResult,
  openCommitQuestion,
  failureGroupId,
  findCurrentFailure,
  lastAttemptFailure,
  nextRetryTime,
  isUndoing,
  findPauseRules,
  type CallHistoryEvent,
  type Tables,
} from "@holdfast/engine";
import { MINUTE } from "@holdfast/protocol";
import { failingSince } from "@holdfast/storage";

import {
  failingIncidentKey,
  undoIncidentKey,
  formatHandler,
  shortenText,
  type Finding,
  type HandlerName,
} from "./finding.ts";
import {
  sameHandlerFilter,
  type IncidentCall,
  type ScannedCall,
  type InvocationScan,
} from "./invocation-scan.ts";
import { wouldPauseDropCall } from "./suggested-actions.ts";

/** If a call has been failing for less than this, the error may be transient. */
export const PERSISTENT_FAILURE_MS: number = MINUTE;
export const STUCK_STATUSES: readonly string[] = ["backing-off", "paused"];
/**
 * The number of consecutive lost connections that suggests a crash. A normal restart of the handler process causes fewer
 * than this.
 */
const CRASHES_MIN = 3;
/** The mean of the random factor that the engine applies to each retry delay. */
const SPREAD = 7 / 6;

export type FailingCall = ScannedCall & {
  readonly since: number;
  /** The ID of the call's failure group. */
  readonly group: string;
  readonly cause: string;
  readonly deployment: string;
  /** The deployment on which the call failed. After a rollback, it differs from `deployment` until the call has been retried. */
  readonly failedOn: string;
  /** `code` is the error's code, or "paused" if an operator paused the call. */
  readonly pause: { readonly at: number; readonly code: string } | undefined;
  readonly hasUnstoredResult: boolean;
  readonly hasCommitQuestion: boolean;
  readonly isBackingOff: boolean;
  readonly isUndoing: boolean;
  readonly isLostInPause: boolean;
  /** True if the call's attempts keep losing their connection, as they do if the call crashes the handlers' process. */
  readonly mayCrash: boolean;
  readonly end: RetriesEnd | undefined;
  /** The time of the next retry, or 0 unless the call is backing off. */
  readonly nextRetryAt: number;
};
type RetriesEnd = { readonly at: number; readonly how: "pause" | "kill" };
/** A call that an operator paused, and that has not failed. */
export type OperatorPausedCall = ScannedCall & { readonly since: number };

type StoppedCalls = {
  readonly failing: readonly FailingCall[];
  readonly held: readonly OperatorPausedCall[];
  /** The number of stopped calls that were not read because of the row limit. */
  readonly unread: number;
};

/** Returns the last check's findings about the handler's failing in-flight calls. */
export function priorFailureFindings({ known }: InvocationScan, handler: HandlerName): Finding[] {
  const identities = [
    failingIncidentKey(handler),
    `poisoned ${formatHandler(handler)}`,
    undoIncidentKey(handler),
  ];
  return identities.flatMap((identity) => known.get(identity)?.finding ?? []);
}

export async function readFailingOrPausedCalls(
  scan: InvocationScan,
  handler: HandlerName,
  limit: number,
  unreachable: ReadonlySet<string>,
): Promise<StoppedCalls> {
  const { tables } = scan.engine;
  const [failing, held] = [new Map<string, FailingCall>(), new Map<string, OperatorPausedCall>()];
  const stored = (status: readonly string[]): number =>
    scan.count(
      (group) =>
        sameHandlerFilter(handler)(group) &&
        status.includes(group.status) &&
        !unreachable.has(group.deployment),
    );
  const searches = [
    STUCK_STATUSES,
    ["running"],
    ...(scan.known.has(failingIncidentKey(handler)) ? [["ready"]] : []),
  ];
  const take = (row: IncidentCall): void => {
    if (row.status === "completed" || scan.explained.has(row.id) || unreachable.has(row.deployment ?? ""))
      return;
    const pause = row.status === "paused" ? row.events.findLast(({ kind }) => kind === "paused") : undefined;
    const stopped = stoppedOf(scan, tables, row, pause);
    if (stopped !== undefined) failing.set(row.id, stopped);
    else if (pause !== undefined) held.set(row.id, { ...scan.summarize(row), since: pause.at });
  };
  for (const status of searches.filter((each) => stored(each) > 0)) {
    const age = status === STUCK_STATUSES ? {} : { createdBefore: scan.now - PERSISTENT_FAILURE_MS / 2 };
    for await (const row of scan.rows({ ...handler, status, ...age }, limit)) take(row);
  }
  const unread = Math.max(0, stored(STUCK_STATUSES) - limit);
  // A call whose status changes during the check can be missed by every search, so also look up the calls from the previous
  // check by ID.
  const earlier =
    unread > 0 ? [] : priorFailureFindings(scan, handler).flatMap(({ callIds = [] }) => callIds);
  for await (const row of scan.rowsOf(earlier.filter((id) => !failing.has(id) && !held.has(id)))) {
    const isHeldByPause = row.status === "ready" && findPauseRules(tables, row.target).length > 0;
    if (sameHandlerFilter(handler)(row.target) && !isHeldByPause) take(row);
  }
  return {
    failing: [...failing.values()],
    held: [...held.values()],
    unread,
  };
}

function stoppedOf(
  scan: InvocationScan,
  tables: Tables,
  row: IncidentCall,
  pause: CallHistoryEvent | undefined,
): FailingCall | undefined {
  const seen = findCurrentFailure(row, () => tables.journalFromEnd(row));
  // Ignore a call whose last failure was an unreachable deployment. Calls on deployments that are still unreachable were
  // filtered out earlier.
  if (seen === undefined || lastAttemptFailure(row)?.code === "deployment-unavailable") return undefined;
  const steps = [...row.open.values()].filter(({ failures }) => failures > 0);
  return {
    ...scan.summarize(row),
    since: steps.reduce(
      (first, { since }) => Math.min(first, since),
      Math.min(seen.at, failingSince(row), failureBeforeRetry(tables, row)),
    ),
    group: failureGroupId(row, seen),
    cause: shortenText(seen.where === "" ? seen.message : `${seen.where}: ${seen.message}`),
    deployment: row.deployment ?? "",
    failedOn: (STUCK_STATUSES.includes(row.status) ? row.deployment : row.recordedOn || row.deployment) ?? "",
    pause: pause && { at: pause.at, code: pause.code },
    hasUnstoredResult: hasUnstoredResult(row),
    hasCommitQuestion: openCommitQuestion(row) !== undefined,
    isBackingOff: row.status === "backing-off",
    isLostInPause: wouldPauseDropCall(row),
    isUndoing: isUndoing(row),
    mayCrash:
      lastAttemptFailure(row)?.code === "connection-lost" &&
      Math.max(row.retryCount, row.failuresSinceCommand) >= CRASHES_MIN,
    end: pause === undefined ? retriesEnd(tables, row, scan.now) : undefined,
    nextRetryAt: row.status === "backing-off" ? nextRetryTime(tables, row) : 0,
  };
}

/**
 * If a call was retried manually and has made no progress since, returns the time of its first failure. Otherwise returns
 * Infinity. The call's failure count cannot be used for this, because "Retry now" resets it.
 */
function failureBeforeRetry(tables: Tables, row: IncidentCall): number {
  if (!row.events.some(({ kind, afterEntry }) => kind === "resumed" && afterEntry === row.journalLength))
    return Infinity;
  const [last] = tables.journalFromEnd(row);
  return (
    row.breaks.find(({ why, from }) => why === "backing-off" && from >= (last?.at ?? 0))?.from ?? Infinity
  );
}

/**
 * Estimates when the call's retries run out. Returns undefined if a step's own retry policy or an error's `retryAfter`
 * applies instead of the handler's policy.
 */
function retriesEnd(tables: Tables, row: IncidentCall, now: number): RetriesEnd | undefined {
  const { deployment, target, retryCount, nextRetryAt } = row;
  // `retryCount` can be left over from an earlier failure, such as a restart of the handler process.
  const failedAt = lastAttemptFailure(row)?.at ?? 0;
  const isStepRetried = [...row.open.values()].some((step) => step.failures > 0 && step.nextTryAt > failedAt);
  if (retryCount === 0 || isStepRetried) return undefined;
  const policy = tables.handlerSettings(deployment, target.service, target.handler).retryPolicy;
  let at = Math.max(now, nextRetryAt);
  for (let failures = retryCount + 1, wait = 0; failures < policy.maxAttempts; failures++) {
    const next = Math.min(policy.maxIntervalMs, policy.initialIntervalMs * policy.factor ** (failures - 1));
    const isLast = next === wait || failures > retryCount + 100;
    wait = next;
    at += SPREAD * wait * (isLast ? policy.maxAttempts - failures : 1);
    if (isLast) break;
  }
  const attemptMs = attemptDuration(row);
  if (attemptMs > 0) {
    const runningMs = row.status === "running" ? now - (row.breaks.at(-1)?.to ?? now) : 0;
    at += attemptMs * Math.max(1, policy.maxAttempts - retryCount) - Math.min(attemptMs, runningMs);
  }
  return { at, how: policy.onMaxAttempts };
}

/**
 * Returns the median duration of the failed attempts since the last progress, in ms. A mean would be skewed by server
 * downtime.
 */
function attemptDuration({ breaks, startedAt, lastEntryAt }: IncidentCall): number {
  const durations = breaks.flatMap(({ why, from }, index) =>
    why === "backing-off" && from >= lastEntryAt
      ? [from - Math.max(lastEntryAt, breaks[index - 1]?.to ?? startedAt)]
      : [],
  );
  return durations.toSorted((a, b) => a - b)[Math.floor((durations.length - 1) / 2)] ?? 0;
}
