/**
 * Finds in-flight calls that are failing or paused: a handler that fails for many callers, a few poisoned calls, or a stuck
 * undo step.
 */

import {
  countNoun,
  DAY,
  formatIncidentTime,
  HOUR,
  type IncidentAction,
  type IncidentSeverity,
} from "@holdfast/protocol";

import { isRollingBack } from "../../admin/index.ts";
import { QUEUE_BLOCKED_MS } from "./blocked-queues.ts";
import {
  priorFailureFindings,
  type OperatorPausedCall,
  PERSISTENT_FAILURE_MS,
  readFailingOrPausedCalls,
  STUCK_STATUSES,
  type FailingCall,
} from "./failing-call-reader.ts";
import {
  type IncidentCause,
  consoleHref,
  failingIncidentKey,
  type Finding,
  formatHandler,
  type HandlerName,
  largestGroup,
  undoIncidentKey,
  worstSeverity,
} from "./finding.ts";
import { affectedTags, type FailingCallSample, type InvocationScan } from "./invocation-scan.ts";
import {
  findFailureOnset,
  releaseAsAlertCause,
  beganFailingAfterRollback,
  isHandlerFailing,
  isSafeToMoveCalls,
  lastRollbackOf,
  releaseSinceFailure,
  moveCallsWarning,
  lastHealthyRollback,
} from "./release-attribution.ts";
import {
  suggestBulkAction,
  type IncidentActionTarget,
  inspectCallLink,
  isHandlerPaused,
  callListLink,
  type IncidentMoveAdvice,
  suggestPage,
  suggestPauseAction,
  LIMIT_RULES_SUGGESTION,
  suggestMoveCalls,
} from "./suggested-actions.ts";

/**
 * Fewer than `FEW` failing calls are always classified as poisoned, whether or not the handler's other calls succeed. `MANY`
 * or more failing calls are never classified as poisoned.
 */
const FEW = 3;
const MANY = 10;
/** The number of a handler's newest calls that are sampled to see whether it fails for all callers. */
const NEWEST = 20;
/** The statuses that are sampled. Calls that are delayed or queued behind a failing call reveal nothing about the handler. */
const ATTEMPTED = ["ready", "running", "suspended", "backing-off", "paused", "completed"];
/** A poisoned call that is still being retried needs attention after this time. */
const RETRIED_MS = 6 * HOUR;
/** The maximum number of calls that an action selects by ID. */
const IDS_MAX = 5;
/** Resuming a call that was paused with one of these errors only repeats the error, or crashes the server again. */
const NOT_RESUMABLE = new Set(["journal-mismatch", "crash-loop"]);

/** Finds failing and paused calls. `unreachable` holds the unreachable deployments, whose calls are reported separately. */
export async function findFailingOrPausedCalls(
  scan: InvocationScan,
  unreachable: ReadonlySet<string>,
): Promise<Finding[]> {
  const findings: Finding[] = [];
  // Under a pause or a limit, a failed call has the status "ready" until its next attempt.
  const isKnown = (handler: HandlerName): boolean => priorFailureFindings(scan, handler).length > 0;
  const handlers = scan.handlers(
    (group) =>
      !unreachable.has(group.deployment) &&
      (STUCK_STATUSES.includes(group.status) ||
        group.status === "running" ||
        (group.status === "ready" && isKnown(group))),
  );
  for (const [handler, limit] of handlers) {
    const stopped = await readFailingOrPausedCalls(scan, handler, limit, unreachable);
    const { held, unread } = stopped;
    const { undoing = [], failing = [] } = Object.groupBy(stopped.failing, ({ isUndoing }) =>
      isUndoing ? "undoing" : "failing",
    );
    const { severity, isTotal } = await extentOf(scan, handler, stopped.failing);
    const began = Math.min(...largestGroup(failing, ({ group }) => group).map(({ since }) => since));
    const since = Math.min(began, scan.known.get(failingIncidentKey(handler))?.since ?? began);
    // Calls that started failing well before this incident have another cause, so they remain a separate incident.
    const { many = [], few = [] } = Object.groupBy(failing, (one) =>
      severity !== "note" && one.since >= since - PERSISTENT_FAILURE_MS ? "many" : "few",
    );
    // Attribute the unread calls to the largest group.
    const [largest] = [many, few, undoing, held].toSorted((a, b) => b.length - a.length);
    const unreadOf = (part: readonly unknown[]): number => (part === largest ? unread : 0);
    if (many.length > 0)
      findings.push(
        await manyFailingFinding(scan, handler, many, { severity, isTotal, since, unread: unreadOf(many) }),
      );
    if (few.length > 0) findings.push(await fewFailingFinding(scan, handler, few, unreadOf(few)));
    if (undoing.length > 0)
      findings.push(await failingUndoFinding(scan, handler, undoing, unreadOf(undoing), severity));
    const isOnlyPaused = unread === 0 && stopped.failing.every(({ pause }) => pause === undefined);
    if (held.length > 0) findings.push(await pausedRuns(scan, handler, held, unreadOf(held), isOnlyPaused));
  }
  await sampleWorking(scan);
  return findings;
}

/** Samples the handlers that fail only in other partitions, where they could otherwise appear to fail for all callers. */
async function sampleWorking(scan: InvocationScan): Promise<void> {
  const { sharing } = scan;
  if (sharing === undefined) return;
  const isRequested = (name: string): boolean =>
    !sharing.failing.has(name) &&
    sharing.elsewhere.some((samples) => samples.get(name)?.failing[0] !== undefined);
  for (const [handler] of scan.handlers((group) => isRequested(formatHandler(group))))
    sharing.failing.set(formatHandler(handler), { failing: [], newest: await newestOf(scan, handler, []) });
}

/** `isTotal` is true if the newest calls show no sign that the handler still works for some callers. */
type Extent = { readonly severity: IncidentSeverity; readonly isTotal: boolean };

async function extentOf(
  scan: InvocationScan,
  handler: HandlerName,
  failing: readonly FailingCall[],
): Promise<Extent> {
  const { now, sharing } = scan;
  // The thresholds apply to the calls of all partitions together.
  const others = sharing?.elsewhere.flatMap((samples) => samples.get(formatHandler(handler)) ?? []) ?? [];
  const own = failing.map(({ since, tags }) => ({ since, tags }));
  const all = [...own, ...others.flatMap((sample) => sample.failing)];
  const persistent = all.filter(({ since }) => now - since >= PERSISTENT_FAILURE_MS);
  const known = scan.known.get(failingIncidentKey(handler))?.since;
  const continues =
    known !== undefined && all.filter(({ since }) => since >= known - PERSISTENT_FAILURE_MS).length >= FEW;
  const isSampled = sharing === undefined ? persistent.length >= FEW : own.length > 0;
  const newest = isSampled ? await newestOf(scan, handler, failing) : [];
  if (isSampled)
    sharing?.failing.set(formatHandler(handler), {
      failing: own.toSorted((a, b) => a.since - b.since).slice(-NEWEST),
      newest,
    });
  if (persistent.length < FEW) return { severity: continues ? "ticket" : "note", isTotal: false };
  const fails = [...newest, ...others.flatMap((sample) => sample.newest)]
    .toSorted((a, b) => b.createdAt - a.createdAt)
    .slice(0, NEWEST)
    .map(({ isFailing }) => isFailing);
  const affectsAll =
    (fails.length >= FEW && fails.slice(0, FEW).every(Boolean)) ||
    fails.filter(Boolean).length >= Math.max(FEW + 2, fails.length / 2);
  // Long workflows can fail at a late step while their newest calls still look healthy.
  const isSudden = persistent.filter(({ since }) => now - since < HOUR).length >= MANY;
  const tags = affectedTags(persistent, {});
  const isOneCustomer =
    persistent.length < MANY && tags.length > 0 && tags.every(({ distinct }) => distinct === 1);
  // The list is newest first. Successes from before the first failure do not count.
  const isTotal =
    !fails.includes(false) || (fails.includes(true) && fails.indexOf(false) > fails.lastIndexOf(true));
  if (affectsAll || isSudden) return { severity: isOneCustomer ? "ticket" : "page", isTotal };
  return { severity: continues || persistent.length >= MANY ? "ticket" : "note", isTotal };
}

async function newestOf(
  { engine, now }: InvocationScan,
  handler: HandlerName,
  failing: readonly FailingCall[],
): Promise<FailingCallSample["newest"]> {
  const query = {
    ...handler,
    status: ATTEMPTED,
    createdBefore: now - PERSISTENT_FAILURE_MS,
    order: "newest",
    limit: NEWEST,
  } as const;
  const ids = new Set(failing.map(({ id }) => id));
  return (await engine.store.searchInvocations(query)).flatMap(
    ({ id, columns: { createdAt, reason, result } }) => {
      const isFailing = ids.has(id) || reason === "retry";
      return isFailing || result === "success" ? [{ createdAt, isFailing }] : [];
    },
  );
}

function listOf(handler: HandlerName): Readonly<Record<string, string>> {
  return { ...handler, status: "backing-off,paused,running,ready" };
}

async function manyFailingFinding(
  scan: InvocationScan,
  handler: HandlerName,
  calls: readonly FailingCall[],
  { severity, isTotal, since, unread }: Extent & { readonly since: number; readonly unread: number },
): Promise<Finding> {
  const { engine } = scan;
  const { who, behind, queued, ...hit } = await scan.impactOf(calls, listOf(handler), unread);
  const typical = largestGroup(calls, ({ group }) => group);
  const { words, rollBack } = await findFailureOnset(
    scan,
    handler,
    typical.map(({ failedOn }) => failedOn),
    since,
    queued > 0,
  );
  const areLeftBehind = areOnEarlierCode(scan, handler, calls);
  const others = calls.length - typical.length;
  const stranded = strandedOf(scan, handler, calls);
  // A pause stops every caller, so it is suggested only if the handler fails for all of them.
  const mayPause =
    severity === "page" &&
    isTotal &&
    !isHandlerPaused(engine.tables, handler) &&
    !areLeftBehind &&
    isHandlerFailing(engine, handler) &&
    !calls.some((one) => one.isLostInPause);
  const moves = stranded === undefined ? movesToCurrent(scan, handler, calls, unread) : undefined;
  const later = isHandlerPaused(engine.tables, handler)
    ? releaseSinceFailure(engine, handler, since)
    : undefined;
  const outlook =
    describeForecast(scan, handler, calls) + (later === undefined ? "" : `. New calls now go to ${later}`);
  return {
    identity: failingIncidentKey(handler),
    kind: "failing",
    severity,
    ...handler,
    since,
    title: `${formatHandler(handler)} has been failing ${words}`,
    impact: `${who} ${calls.length + unread === 1 ? "is" : "are"} failing${areLeftBehind ? " on code that new calls no longer use" : ""}${behind}`,
    cause: `${typical.at(-1)?.cause}${others === 0 ? "" : ` (and ${countNoun(others, "call")} with other errors)`}`,
    outlook: outlook + ((stranded ?? moves)?.advice ?? ""),
    ...hit,
    causes: [releaseAsAlertCause(engine, handler) ?? [], errorsOf(calls, FEW)].flat(),
    actions: [
      ...(rollBack === undefined ? [] : [rollBack]),
      ...(stranded === undefined ? [] : [stranded.review]),
      ...(moves?.actions ?? []),
      ...(later === undefined ? [] : [LIMIT_RULES_SUGGESTION]),
      ...(mayPause ? [suggestPauseAction(engine.tables, handler)] : []),
      ...retryActions(scan, handler, stranded?.others ?? calls, unread),
    ],
  };
}

function areOnEarlierCode(
  { engine }: InvocationScan,
  { service }: HandlerName,
  calls: readonly FailingCall[],
): boolean {
  const current = engine.tables.service(service)?.deployment;
  return calls.every(({ deployment }) => deployment !== current);
}

/** Suggests a move to the current release, if all calls are on earlier code and the current release is not failing. */
function movesToCurrent(
  scan: InvocationScan,
  handler: HandlerName,
  calls: readonly FailingCall[],
  unread: number,
): IncidentMoveAdvice | undefined {
  const { engine } = scan;
  const hasHandler = engine.tables.service(handler.service)?.handlers.has(handler.handler) === true;
  if (
    !hasHandler ||
    !areOnEarlierCode(scan, handler, calls) ||
    !isSafeToMoveCalls(engine, handler.service, handler.handler)
  )
    return undefined;
  return suggestMoveCalls(
    calls,
    (some) => selectionOf(handler, some, unread),
    moveCallsWarning(engine, handler),
  );
}

async function fewFailingFinding(
  scan: InvocationScan,
  handler: HandlerName,
  calls: readonly FailingCall[],
  unread: number,
): Promise<Finding> {
  const { who, behind, queued, ...hit } = await scan.impactOf(calls, listOf(handler), unread);
  // "Retry now" resets a call's failure history, so the previous finding may have an earlier start time.
  const known = priorFailureFindings(scan, handler).find(
    ({ kind, callIds }) => kind !== "failing" && calls.some(({ id }) => id === callIds?.[0]),
  );
  const since = Math.min(known?.since ?? Infinity, ...calls.map((one) => one.since));
  const count = calls.length + unread;
  const first = calls.find((one) => one.mayCrash) ?? calls.find(isAbandoned) ?? calls[0];
  const mayCrash = first?.mayCrash === true;
  const rollback = lastRollbackOf(scan.engine, handler.service);
  const afterRollback = calls.filter(
    (one) => rollback !== undefined && beganFailingAfterRollback(rollback, one.failedOn, one.since),
  );
  const suffix =
    afterRollback.length === 0
      ? ""
      : `, ${afterRollback.length < calls.length ? "some " : ""}after the rollback to ${rollback?.to.name}`;
  const isLate = scan.now - since >= (queued > 0 ? QUEUE_BLOCKED_MS : RETRIED_MS);
  const needsPerson = (one: FailingCall): boolean =>
    isAbandoned(one) ||
    one.mayCrash ||
    scan.now - one.since >=
      (one.queued + one.dropped > 0 || afterRollback.includes(one) ? QUEUE_BLOCKED_MS : RETRIED_MS);
  const pausedAt = Math.min(...calls.map(({ pause }) => pause?.at ?? Infinity));
  const state = calls.every(isAbandoned)
    ? `paused by an error since ${formatIncidentTime(pausedAt)}`
    : `failing since ${formatIncidentTime(since)}`;
  const stranded = strandedOf(scan, handler, calls);
  // Do not suggest moving a call that may crash its process, because it could also crash the process that serves new calls.
  const moves =
    stranded === undefined && !mayCrash ? movesToCurrent(scan, handler, calls, unread) : undefined;
  return {
    identity: `poisoned ${formatHandler(handler)}`,
    kind: "poisoned",
    severity: isLate || calls.some(needsPerson) ? "ticket" : "note",
    ...handler,
    since,
    title: `${countNoun(count, "call")} to ${formatHandler(handler)} ${count === 1 ? "has" : "have"} been ${state}${suffix}`,
    ...(scan.sharing && { state: { stopped: { count, ...(calls.every(isAbandoned) && { pausedAt }) } } }),
    impact: who + behind,
    cause: mayCrash
      ? `${first.id} lost its connection in several consecutive attempts. The call may be crashing the handler process, which also interrupts other calls`
      : (largestGroup(calls, ({ group }) => group)[0]?.cause ?? ""),
    outlook: describeForecast(scan, handler, calls) + ((stranded ?? moves)?.advice ?? ""),
    ...hit,
    causes: errorsOf(calls.filter(needsPerson), 1),
    ...(count === 1 && first !== undefined ? { page: consoleHref(["invocations", first.id]) } : {}),
    actions: [
      ...(first === undefined
        ? []
        : [inspectCallLink(count === 1 ? "Inspect the call" : "Inspect one of the calls", first.id)]),
      ...(stranded === undefined ? [] : [stranded.review]),
      ...(moves?.actions ?? []),
      ...(mayCrash ? crashActions(first) : retryActions(scan, handler, stranded?.others ?? calls, unread)),
    ],
  };
}

/** Returns the errors that are shared by at least `callsMin` calls. */
function errorsOf(calls: readonly FailingCall[], callsMin: number): IncidentCause[] {
  return [...Map.groupBy(calls, ({ group }) => group)]
    .filter(([, same]) => same.length >= callsMin)
    .map(([id, same]) => ({
      id,
      text: `New error in ${countNoun(same.length, "call")}: ${same.at(-1)?.cause}`,
    }));
}

/** `advice` is appended to the outlook. `others` holds the calls that are not stranded. */
type Stranded = {
  readonly advice: string;
  readonly review: IncidentAction;
  readonly others: readonly FailingCall[];
};

/**
 * Describes the calls that a rollback could not move. Moving them to the rollback target would fail again, and retrying them
 * would run the broken code.
 */
function strandedOf(
  { engine, now }: InvocationScan,
  handler: HandlerName,
  calls: readonly FailingCall[],
): Stranded | undefined {
  const past = lastHealthyRollback(engine, handler);
  if (past?.movedAt === undefined) return undefined;
  const others = calls.filter(({ deployment }) => !past.deployments.has(deployment));
  if (others.length === calls.length) return undefined;
  const count = countNoun(calls.length - others.length, "call");
  // The calls may have been read before the rollback moved them.
  const isMoving = now - past.movedAt < PERSISTENT_FAILURE_MS || isRollingBack(engine.tables);
  return {
    advice: isMoving
      ? ""
      : `. The rollback to ${past.to} did not move ${count}. Move incompatible calls to a fixed release, or cancel them`,
    review: past.review(
      isMoving
        ? "Show the calls that have not been moved yet"
        : "Show why the rollback did not move these calls",
    ),
    others,
  };
}

/** Suggests pausing a call that may crash its process, because a retry could crash it again. */
function crashActions({ id, pause }: FailingCall): IncidentAction[] {
  if (pause !== undefined) return [];
  return [suggestPage("Pause the call", consoleHref(["invocations", id]), "invocations", "pause", id)];
}

/** Returns true if the engine paused the call. Such a call stays paused until an operator intervenes. */
function isAbandoned({ pause }: FailingCall): boolean {
  return pause !== undefined && pause.code !== "paused";
}

/** Builds the finding for failing undo steps. `ofHandler` is the combined severity of all of the handler's failing calls. */
async function failingUndoFinding(
  scan: InvocationScan,
  handler: HandlerName,
  calls: readonly FailingCall[],
  unread: number,
  ofHandler: IncidentSeverity,
): Promise<Finding> {
  const finding = await fewFailingFinding(scan, handler, calls, unread);
  // Keep the known start time, because the oldest calls are the first to recover.
  const since = Math.min(finding.since, scan.known.get(undoIncidentKey(handler))?.since ?? Infinity);
  const isPersistent = scan.now - finding.since >= PERSISTENT_FAILURE_MS;
  const deployments = calls.map(({ failedOn }) => failedOn);
  // One failing undo does not implicate a release.
  const { words, rollBack } = await findFailureOnset(
    scan,
    handler,
    calls.length < FEW ? [] : deployments,
    since,
  );
  return {
    ...finding,
    identity: undoIncidentKey(handler),
    kind: "undo",
    severity: worstSeverity(
      finding.severity,
      isPersistent ? "ticket" : "note",
      calls.length >= FEW ? ofHandler : "note",
    ),
    title: `An undo step of ${formatHandler(handler)} has been failing ${words}`,
    actions: [...(rollBack === undefined ? [] : [rollBack]), ...finding.actions],
    outlook: `The step is not undone until its undo succeeds. ${finding.outlook}`,
  };
}

/**
 * Builds the finding for calls that an operator paused. The pause is treated as intentional until it has lasted so long that
 * the operator may have forgotten it. `isOnlyPaused` is true if the handler has no other paused calls.
 */
async function pausedRuns(
  scan: InvocationScan,
  handler: HandlerName,
  calls: readonly OperatorPausedCall[],
  unread: number,
  isOnlyPaused: boolean,
): Promise<Finding> {
  const list = { ...handler, status: "paused" };
  const { who, behind, queued, ...hit } = await scan.impactOf(calls, list, unread);
  const since = Math.min(...calls.map((one) => one.since));
  const count = calls.length + unread;
  const selection =
    count <= IDS_MAX ? { ids: calls.map(({ id }) => id) } : isOnlyPaused ? handler : undefined;
  return {
    identity: `paused-runs ${formatHandler(handler)}`,
    kind: "paused-runs",
    severity: scan.now - since >= (queued > 0 ? QUEUE_BLOCKED_MS : DAY) ? "ticket" : "note",
    ...handler,
    since,
    title: `${countNoun(count, "call")} to ${formatHandler(handler)} ${count === 1 ? "has" : "have"} been paused since ${formatIncidentTime(since)}`,
    ...(scan.sharing && { state: { stopped: { count, pausedAt: since } } }),
    impact: who + behind,
    outlook: "A paused call waits until you resume or cancel it",
    ...hit,
    actions: [
      selection === undefined
        ? callListLink("List the paused calls", list)
        : {
            ...suggestBulkAction("resume", "Resume", selection),
            caution: "An operator paused these calls. Check the audit log for the reason first.",
          },
    ],
  };
}

/**
 * Selects the calls by ID if there are only a few, and otherwise by their most common error. Selecting by handler alone
 * would include calls that belong to other incidents.
 */
function selectionOf(
  handler: HandlerName,
  calls: readonly FailingCall[],
  unread: number,
): IncidentActionTarget {
  if (calls.length + unread <= IDS_MAX) return { ids: calls.map(({ id }) => id) };
  return { ...handler, failureGroup: largestGroup(calls, ({ group }) => group)[0]?.group ?? "" };
}

function retryActions(
  { engine }: InvocationScan,
  handler: HandlerName,
  calls: readonly FailingCall[],
  unread: number,
): IncidentAction[] {
  // A retry is suggested only if the call cannot fail permanently by running out of attempts, and cannot crash its process.
  const isSafe = ({ end, mayCrash }: FailingCall): boolean => end?.how === "pause" && !mayCrash;
  const safe = isHandlerPaused(engine.tables, handler) ? [] : calls.filter(isSafe);
  // Selecting by error would also retry the unsafe calls that have the same error.
  const mixed = new Set(calls.filter((one) => one.isBackingOff && !isSafe(one)).map(({ group }) => group));
  const retried = safe.length + unread <= IDS_MAX ? safe : safe.filter(({ group }) => !mixed.has(group));
  const resumed = calls.filter(
    ({ pause, hasUnstoredResult, hasCommitQuestion }) =>
      pause !== undefined && !NOT_RESUMABLE.has(pause.code) && !hasUnstoredResult && !hasCommitQuestion,
  );
  const unstored = calls.find(({ hasUnstoredResult }) => hasUnstoredResult);
  const asking = calls.find(({ hasCommitQuestion }) => hasCommitQuestion);
  return [
    ...(asking === undefined
      ? []
      : [inspectCallLink("Compare the transaction with the lost commits", asking.id)]),
    ...(unstored === undefined
      ? []
      : [inspectCallLink("Supply the result of the step that has run", unstored.id)]),
    ...(retried.length === 0
      ? []
      : [suggestBulkAction("retry", "Retry now", selectionOf(handler, retried, unread))]),
    ...(resumed.length === 0
      ? []
      : [
          suggestBulkAction("resume", "Resume after fixing the cause", selectionOf(handler, resumed, unread)),
        ]),
  ];
}

// Describes what will happen to failing calls if no operator intervenes.

function describeForecast(
  { engine, now }: InvocationScan,
  handler: HandlerName,
  calls: readonly FailingCall[],
): string {
  const retries = isHandlerPaused(engine.tables, handler) ? pauseForecast(calls) : retryForecast(calls, now);
  const isDropping = calls.some(({ dropped }) => dropped > 0);
  return isDropping ? `${retries}. New calls are dropped until the active singleton call completes` : retries;
}

function pauseForecast(calls: readonly FailingCall[]): string {
  const paused = calls.filter(({ pause }) => pause !== undefined).length;
  if (paused === 0) return "The handler is paused. Retries continue when the pause ends";
  const separately = `${countNoun(paused, "call is", "calls are")} also paused individually, and must be resumed separately`;
  return `The handler is paused. ${separately}${paused < calls.length ? ". The others are retried when the pause ends" : ""}`;
}

function retryForecast(calls: readonly FailingCall[], now: number): string {
  const paused = calls.filter(({ pause }) => pause !== undefined).length;
  if (paused > 0 && calls.every(({ hasUnstoredResult }) => hasUnstoredResult))
    return "A step has run, but its result was not stored. Supply it with complete-step, because resuming would run the step again";
  if (paused > 0 && calls.every(({ hasCommitQuestion }) => hasCommitQuestion))
    return "A transaction may have been committed before the restore. Its call waits until you answer with resolve-commit";
  if (paused === calls.length) return "A paused call is not retried until you resume it";
  const already = paused === 0 ? "" : `. ${countNoun(paused, "call is", "calls are")} already paused`;
  const ends = calls.flatMap(({ end }) => end ?? []).toSorted((a, b) => a.at - b.at);
  const [first, last] = [ends[0], ends.at(-1)];
  if (first === undefined || last === undefined)
    return `Retries continue according to the step's retry policy or the error's retryAfter${nextRetryOf(calls, now)}${already}`;
  if (last.at - now > 365 * DAY) return `Retries continue indefinitely${already}`;
  const [from, to] = [formatIncidentTime(first.at), formatIncidentTime(last.at)];
  const when = from === to ? `at about ${from}` : `between ${from} and ${to}`;
  const then =
    first.how === "pause"
      ? `is then paused${calls.some((one) => one.isLostInPause) ? "" : ", so no work is lost"}`
      : "then fails permanently, without running its undo steps";
  return `Retries run out ${when}. ${calls.length === 1 ? "The" : "Each"} call ${then}${already}`;
}

function nextRetryOf(calls: readonly FailingCall[], now: number): string {
  const next = Math.min(...calls.map(({ nextRetryAt }) => (nextRetryAt > now ? nextRetryAt : Infinity)));
  return next === Infinity ? "" : `. The next attempt is at ${formatIncidentTime(next)}`;
}
