/**
 * Models the lifecycle of an invocation, from its start to its outcome. Rules:
 *
 * - There is one attempt at a time, and attempts are numbered consecutively.
 * - An object's lock goes to the first invocation in its queue, which holds it from its first attempt until it completes.
 *   The record that completes the holder also grants the lock to the next invocation.
 * - A notification wakes a suspended invocation that is waiting for it, and is delivered to a running one.
 * - Every waiter receives the recorded outcome.
 * - Cancel and kill propagate to awaited callees, but not to sends. Killing a Restate SDK handler propagates to both.
 * - If the call tree spans partitions, a cancel or kill stops only the root immediately. Tasks stop the callees (`tasks.ts`).
 */

import { isInputRejection, type InvocationStatus } from "@holdfast/engine";
import {
  CANCEL_SIGNAL_INDEX,
  getCompletionId,
  DAY,
  isCommandType,
  MessageType,
  type CancelReason,
  type Notification,
  type NotificationResult,
  type Result,
  type Failure,
  type InvocationEnding,
} from "@holdfast/protocol";

import { objectName } from "../object-name.ts";
import {
  cancelled,
  cancelsOf,
  isSpared,
  openCalls,
  reasonOf,
  setEndingTimer,
  type Call,
} from "./call-state.ts";
import { endHandlerWait, HANDLER_WAIT, hasIdempotencyKey, resumeNextHeld } from "./continuations.ts";
import { isDeadlineOf, setDeadline, withTimeoutReason } from "./deadlines.ts";
import { endingOfCancel, recordEnding } from "./endings.ts";
import { createFailureHandler, takePosition } from "./failure-handlers.ts";
import { isNeededForRestart, keepOriginals } from "./failure-retention.ts";
import { failure, messageText, resultText } from "./formatting.ts";
import { countIfStarted, neededSlot, takeFreeSlot } from "./in-flight-limits.ts";
import { completionType, entryOf, pendingCommands, signalsNamed } from "./journal.ts";
import { allowsStart, areOpen, bucketsOf, countStart, setTimers, takesSlot } from "./limit-buckets.ts";
import { handlerBucketFor } from "./limit-rules.ts";
import { isOverdue, joinInFlightQueue, joinQueue, leaveQueue, nextToStart } from "./limit-scheduling.ts";
import { remoteOwnerOf, send } from "./links.ts";
import { clampDueTime, findGroupMember, type ModelInvocation, type ModelState } from "./model-state.ts";
import { effectiveOrigin, link, linksOfResult, storedOrigin } from "./origins.ts";
import { updateMembership } from "./replacements.ts";
import { endRun } from "./schedule-state.ts";
import {
  durationFor,
  followReplacement,
  isSet,
  usesRestateSdk,
  restateVersionFor,
  serviceOf,
  manifestOf,
} from "./services.ts";
import { startText } from "./start-text.ts";
import { checkOutdated } from "./state-validation.ts";
import { retireVersion } from "./state-versions.ts";
import { closeExecutions, endStreams } from "./streams.ts";
import { inputFieldsOf } from "./struct-inputs.ts";
import {
  cancelsOwnCallees,
  defer,
  forward,
  leavesOf,
  pendingStop,
  push,
  runLater,
  stopsOf,
  withdraw,
  type Stack,
  type Task,
} from "./tasks.ts";
import { limitUnclaimed } from "./unclaimed-promises.ts";

/** The delay of an attempt whose invocation is about to be cancelled or killed. */
const POSTPONED_MS = 1_000;

// -- Starting --

/** Starts an invocation that is due, or queues it for its object's lock. */
export function start(state: ModelState, invocation: ModelInvocation): void {
  if (invocation.target.kind === "exclusive") {
    const object = state.object(invocation.target);
    if (object.holder !== undefined) {
      object.queue.push(invocation.id);
      invocation.status = "queued";
      return;
    }
    object.holder = invocation.id;
  }
  startAttempt(state, invocation);
}

export function startAttempt(state: ModelState, invocation: ModelInvocation): void {
  if (typeof invocation.ending?.next === "object") return suspendFailed(state, invocation);
  closeExecutions(state, invocation, "withdrawn");
  stopWaiting(state, invocation);
  followReplacement(state, invocation);
  if (checkOutdated(state, invocation)) return postpone(state, invocation, 0);
  if (isOverdue(state, invocation)) {
    invocation.status = "ready";
    return;
  }
  countIfStarted(state, invocation);
  takeFreeSlot(state, invocation);
  if (neededSlot(state, invocation) !== undefined) {
    stopRunning(state, invocation, "ready");
    joinInFlightQueue(state, invocation);
    return startReady(state);
  }
  const handlerBucket = handlerBucketFor(state, invocation.target);
  // An invocation that still holds its slot keeps it, unless a rate limit or a pause blocks the start.
  const mayGoOn = bucketsOf(invocation).every((bucket) => allowsStart(state, bucket));
  if (!mayGoOn || handlerBucket !== invocation.handlerBucket || !takesSlot(invocation))
    stopRunning(state, invocation, "ready");
  invocation.handlerBucket = handlerBucket;
  if (takesSlot(invocation) || areOpen(state, bucketsOf(invocation))) return run(state, invocation);
  joinQueue(state, invocation);
  setTimers(state, bucketsOf(invocation));
  startReady(state);
}

function run(state: ModelState, invocation: ModelInvocation): void {
  countStart(state, invocation);
  invocation.expiresAt = undefined;
  state.clearTimers(({ id, kind }) => id === invocation.id && kind === "expiry");
  if (pendingStop(state, invocation) !== undefined) return postpone(state, invocation);
  // Assign a deployment even if the handler was removed after the call was accepted. The attempt then reports the error.
  invocation.deployment ??= serviceOf(state, invocation.target.service)?.deployment;
  invocation.restateVersion = restateVersionFor(state, invocation);
  invocation.attempt += 1;
  if (invocation.attempt === 1 + (invocation.unreachedAttempts ?? 0))
    setDeadline(state, invocation, manifestOf(state, invocation)?.timeoutMs);
  invocation.status = "running";
  invocation.knownEntries = invocation.journal.length;
  state.addEffect(invocation.id, `start ${startText(state, invocation)}`);
}

/** Postpones the attempt of an invocation that is about to be stopped. The invocation keeps its lock and its slots. */
function postpone(state: ModelState, invocation: ModelInvocation, ms = POSTPONED_MS): void {
  const due = state.now + ms;
  invocation.status = "backing-off";
  invocation.isRetriedSoon = true;
  state.setTimer({ kind: "retry", id: invocation.id, completionId: 0, due: [due, due] });
}

/**
 * Call this when an invocation stops running or stops waiting for a slot. Starts the invocations that can use the freed
 * slot.
 */
export function stopRunning(state: ModelState, invocation: ModelInvocation, status: InvocationStatus): void {
  const hadSlot = takesSlot(invocation);
  const wasQueued = invocation.readySince !== undefined;
  if (wasQueued) leaveQueue(state, invocation, false);
  invocation.status = status;
  if (takesSlot(invocation)) return;
  invocation.handlerBucket = undefined;
  if (hadSlot || wasQueued) startReady(state);
}

export function startReady(state: ModelState): void {
  for (let next = nextToStart(state); next !== undefined; next = nextToStart(state)) run(state, next);
}

/** Ends an invocation's suspension, and cancels its start and retry timers. */
export function stopWaiting(state: ModelState, invocation: ModelInvocation): void {
  invocation.awaiting = undefined;
  state.clearTimers(
    ({ id, kind }) =>
      id === invocation.id &&
      kind !== "sleep" &&
      kind !== "expiry" &&
      kind !== "deadline" &&
      kind !== "ending",
  );
}

// -- Notifications --

/**
 * Appends a notification to an invocation's journal. Delivers it to a running attempt, and starts an attempt of a suspended
 * invocation that awaits it.
 */
export function notify(
  state: ModelState,
  invocation: ModelInvocation,
  message: Notification,
  cause: string,
): void {
  invocation.journal.push(entryOf(message, invocation.attempt, { cause }));
  if (invocation.status === "running")
    state.addEffect(invocation.id, `deliver ${invocation.attempt} ${messageText(message)}`);
  else if (isAwaited(invocation, message)) startAttempt(state, invocation);
}

function isAwaited({ awaiting, journal }: ModelInvocation, message: Notification): boolean {
  if (awaiting === undefined) return false;
  if (message.type !== MessageType.Signal) return awaiting.completions.includes(message.completionId);
  const { index, signalName = "" } = message;
  if (index !== undefined) return awaiting.signals.includes(index);
  const count = signalsNamed(journal, signalName);
  return awaiting.namedSignals.some(([name, consumed]) => name === signalName && count > consumed);
}

/** Completes the command that is waiting under this completion id, if there still is one. */
export function completeCommand(
  state: ModelState,
  invocation: ModelInvocation,
  completionId: number,
  result: NotificationResult,
  cause = "",
): void {
  const command = pendingCommands(invocation).get(completionId);
  const type = command === undefined ? undefined : completionType(command, completionId);
  if (type === undefined) return;
  invocation.targets.delete(completionId);
  state.clearTimers(isDeadlineOf(invocation, completionId));
  notify(state, invocation, { type, completionId, result }, cause);
  invocation.cancelledCalls?.delete(completionId);
  if (invocation.ending !== undefined && openCalls(invocation).length === 0) endWait(state, invocation);
}

// -- Completion --

/** Completes an invocation. If a deferred cancellation or kill was about to reach the invocation, its callees are still stopped. */
export function complete(
  state: ModelState,
  invocation: ModelInvocation,
  result: Result,
  imposed?: InvocationEnding,
): void {
  const stop = pendingStop(state, invocation);
  if (stop === "kill" || (stop === "cancel" && !cancelsOwnCallees(invocation)))
    defer(state, stop === "kill" ? stopsOf(stop, invocation, callees(invocation)) : cancelsOf(invocation));
  recordOutcome(state, invocation, withTimeoutReason(invocation, result), imposed);
}

function recordOutcome(
  state: ModelState,
  invocation: ModelInvocation,
  result: Result,
  imposed?: InvocationEnding,
): void {
  const { id, target } = invocation;
  const leaves = leavesOf(state, invocation);
  recordEnding(state, invocation, result, imposed);
  endStreams(state, invocation);
  state.clearTimers((timer) => timer.id === id);
  state.eventWaits = state.eventWaits.filter((wait) => wait.id !== id);
  // A completed invocation waits for nothing, so remove it from all waiter lists. Only its own workflow's promises need to
  // be checked, because it cannot await any others.
  for (const waitedFor of invocation.targets.values())
    forget(state.invocations.get(waitedFor)?.waiters ?? [], id);
  for (const promise of state.object(target).promises.values()) forget(promise.waiters, id);
  stopRunning(state, invocation, "completed");
  if (invocation.inFlightSlot !== undefined) {
    invocation.inFlightSlot = undefined;
    startReady(state);
  }
  withdraw(state, ({ task }) => task.subject === id);
  defer(state, leaves);
  invocation.awaiting = undefined;
  invocation.result = result;
  if (result.kind === "failure" && state.settings.edition >= 10)
    invocation.lateSignals = { count: 0, bytes: 0, isIncomplete: false };
  if (result.kind === "failure")
    invocation.handledBy = invocation.waiters.find(({ kind }) => kind === "call")?.id;
  if (result.kind === "failure") startFailureHandler(state, invocation, result.failure);
  if (target.kind === "exclusive") releaseLock(state, invocation);
  leaveGroup(state, invocation);
  resumeNextHeld(state, invocation);
  if (target.kind === "run") closePromises(state, invocation);
  state.addEffect(id, `completed ${resultText(result)}`);
  const links = storedOrigin(state, effectiveOrigin(invocation)) && linksOfResult(invocation);
  for (const { kind, id: subject, completionId: number } of invocation.waiters.splice(0)) {
    const to = remoteOwnerOf(state, subject);
    const waiting = state.invocations.get(subject);
    if (to !== undefined)
      send(state, to, { kind: "task", task: { kind, subject, source: id, number }, result, links });
    else if (number === HANDLER_WAIT) endHandlerWait(state, subject);
    else if (waiting?.targets.get(number) === id) {
      link(state, waiting, links);
      completeCommand(state, waiting, number, result, id);
    }
  }
  endRun(state, invocation);
  retain(state, invocation);
}

function startFailureHandler(state: ModelState, failed: ModelInvocation, cause: Failure): void {
  const created = createFailureHandler(state, failed, cause);
  if (created === undefined) return;
  start(state, created);
  if (created.status === "queued" && takePosition(state, failed, created)) startAttempt(state, created);
}

/** Removes a completed invocation from its singleton group, and starts the call that replaces it. */
function leaveGroup(state: ModelState, invocation: ModelInvocation): void {
  const next = invocation.role === "active" ? findGroupMember(state, invocation, "next") : undefined;
  invocation.role = undefined;
  updateMembership(state, invocation);
  if (next === undefined) return;
  next.role = "active";
  start(state, next);
}

function forget(waiters: Array<{ readonly id: string }>, id: string): void {
  for (let at = waiters.length - 1; at >= 0; at--) if (waiters[at]?.id === id) waiters.splice(at, 1);
}

function releaseLock(state: ModelState, { id, target }: ModelInvocation): void {
  const object = state.object(target);
  object.queue = object.queue.filter((waiting) => waiting !== id);
  if (object.holder !== id) return;
  object.holder = object.queue.shift();
  const next = state.invocations.get(object.holder ?? "");
  if (next !== undefined) startAttempt(state, next);
}

/** Fails every wait for a promise of a workflow that has completed, because the promise will never be settled. */
function closePromises(state: ModelState, { target }: ModelInvocation): void {
  for (const [name, promise] of state.object(target).promises) {
    const closed = promisesClosed(target);
    for (const { id, completionId } of promise.waiters.splice(0)) {
      const waiting = state.invocations.get(id);
      if (waiting !== undefined) completeCommand(state, waiting, completionId, closed, `promise ${name}`);
    }
  }
}

export function promisesClosed({ service, key }: { readonly service: string; readonly key: string }) {
  return failure(409, `The workflow ${service}/${key} has completed: its promises are closed`);
}

/**
 * Applies retention (docs/reference/configuration.md). The journal has its own retention period. The outcome of a workflow
 * run is kept for the workflow retention period, and that of a call with an idempotency key for the idempotency retention
 * period. With zero retention, the record that completes an invocation also removes it.
 */
function retain(state: ModelState, invocation: ModelInvocation): void {
  const until = (name: Parameters<typeof durationFor>[2]): number =>
    clampDueTime(state.now + durationFor(state, invocation, name));
  const isExtended = isNeededForRestart(invocation) && !isSet(state, invocation, "journalRetentionMs");
  invocation.journalUntil = isExtended ? clampDueTime(state.now + 7 * DAY) : until("journalRetentionMs");
  const keyPeriod =
    invocation.target.kind === "run"
      ? "workflowRetentionMs"
      : hasIdempotencyKey(invocation)
        ? "idempotencyRetentionMs"
        : undefined;
  invocation.keptUntil = keyPeriod === undefined ? invocation.journalUntil : until(keyPeriod);
  invocation.outlivesKey = isExtended && keyPeriod !== undefined && !isSet(state, invocation, keyPeriod);
  if (keyPeriod === "idempotencyRetentionMs" && invocation.journalUntil < invocation.keptUntil)
    invocation.inputFields = inputFieldsOf(state, invocation);
  if (invocation.keptUntil > state.now) keepOriginals(state, invocation, invocation.keptUntil);
  expire(state, invocation);
}

/** Removes the invocation or its journal if its retention has ended. */
export function expire(state: ModelState, invocation: ModelInvocation): boolean {
  if (invocation.keptUntil <= state.now) {
    forgetInvocation(state, invocation);
    return true;
  }
  if (invocation.journalUntil > state.now || invocation.journal.length === 0) return false;
  invocation.journal = [];
  return true;
}

/**
 * Returns true if the invocation has started any work. A restart counts as started, because it continues an earlier run. An
 * invocation whose input was rejected does not count.
 */
export function hasStarted({ attempt, source, journal, result, restateVersion }: ModelInvocation): boolean {
  const commands = journal.filter(({ message }) => isCommandType(message.type));
  const isRejected = commands.length === 2 && isInputRejection(result, restateVersion !== 0);
  return (attempt > 0 && !isRejected) || source.kind === "restart";
}

/**
 * Removes an invocation. Removing a workflow's newest run also removes the workflow's state and promises, except that
 * settled promises are kept if that run never started. If a restart created the workflow run, the earlier run is removed
 * too.
 */
export function forgetInvocation(state: ModelState, invocation: ModelInvocation): void {
  const { id, target, source } = invocation;
  state.invocations.delete(id);
  if (target.kind !== "run") return;
  const before = source.kind === "restart" ? state.invocations.get(source.id) : undefined;
  const isReplaced = invocation.isOutdated === true && state.object(target).runId !== id;
  if (before !== undefined && !isReplaced) forgetInvocation(state, before);
  const { runId, promises, holder } = state.object(target);
  if (runId !== id) return;
  if (holder !== undefined || serviceOf(state, target.service)?.manifest.kind === "object") {
    state.object(target).runId = undefined;
    promises.clear();
    return;
  }
  if (state.settings.edition >= 9) retireVersion(state, state.object(target));
  state.objects.delete(objectName(target));
  if (hasStarted(invocation)) return;
  const object = state.object(target);
  for (const [name, promise] of promises)
    if (promise.result !== undefined) object.promises.set(name, { ...promise, waiters: [] });
  limitUnclaimed(state, object);
}

// -- Cancel and kill --

/** Returns the callees whose outcome the invocation is waiting for. */
function callees(invocation: ModelInvocation): string[] {
  const open = [...pendingCommands(invocation)].filter(([, { type }]) => type === MessageType.Call);
  return open.flatMap(([completionId]) => invocation.targets.get(completionId) ?? []);
}

/** Returns true if an invocation is waiting for a callee in another partition, directly or through its local callees. */
function hasRemoteCallee(state: ModelState, root: ModelInvocation): boolean {
  if (state.placement === undefined) return false;
  const tree = new Set([root.id]);
  for (const id of tree) {
    const invocation = state.invocations.get(id);
    if (invocation !== undefined) for (const callee of callees(invocation)) tree.add(callee);
  }
  return [...tree].some((id) => remoteOwnerOf(state, id) !== undefined);
}

/** Cancels an invocation and its awaited callees. `by` identifies the source of the cancellation. */
export function cancel(
  state: ModelState,
  root: ModelInvocation,
  by = "",
  reason: CancelReason = "request",
): void {
  if (root.status === "completed") return;
  if (hasRemoteCallee(state, root)) return defer(state, cancelOnly(state, root, { by, reason }, true), by);
  const seen = new Set([root.id]);
  const todo = cancelOnly(state, root, { by, reason }, true).reverse();
  for (let task = todo.pop(); task !== undefined; task = todo.pop()) {
    const callee = seen.has(task.subject) ? undefined : calleeToCancel(state, task, reasonOf(task));
    if (task.number === 0) seen.add(task.subject);
    if (callee !== undefined)
      todo.push(...cancelOnly(state, callee, { by, reason: reasonOf(task) }, false).reverse());
  }
}

/**
 * Cancels one invocation, and returns the callees to cancel. An invocation that has not started completes immediately, and any
 * other receives the cancel signal. An invocation that is backing off or paused also starts an attempt immediately.
 */
export function cancelOnly(
  state: ModelState,
  invocation: ModelInvocation,
  { by, reason }: { readonly by: string; readonly reason: CancelReason },
  isRoot: boolean,
): Task[] {
  if (reason === "timeout" && invocation.ending !== undefined) return [];
  invocation.cancelReason ??= reason;
  if (invocation.attempt === (invocation.unreachedAttempts ?? 0)) {
    const awaited = cancelsOf(invocation);
    complete(state, invocation, cancelled(invocation.cancelReason), endingOfCancel(invocation));
    return awaited;
  }
  if (reason === "request" && invocation.cancelReason !== reason) invocation.isCancelRequested = true;
  const isDeadline = reason === "timeout" && invocation.isPastDeadline !== true;
  if (isDeadline) invocation.isPastDeadline = true;
  const isRepeated =
    !isDeadline &&
    invocation.cancel !== "none" &&
    (invocation.id === by || !hasOutlivedCancel(state, invocation));
  if (!isRepeated) {
    if (invocation.cancel === "none") invocation.cancel = "told";
    invocation.cancelledAt = state.now;
    const hasReason = reason !== "request" && !usesRestateSdk(invocation);
    notify(state, invocation, hasReason ? { ...CANCEL, reason } : CANCEL, "cancel");
  } else if (isRoot && usesRestateSdk(invocation)) {
    invocation.cancel = "held";
    deliverHeldCancel(state, invocation);
  }
  if (invocation.status === "backing-off" || invocation.status === "paused") startAttempt(state, invocation);
  // Restate's SDKs cancel their callees themselves.
  return isRepeated || usesRestateSdk(invocation) ? [] : cancelsOf(invocation);
}

/**
 * Delivers a deferred cancellation if possible. A Restate SDK handler receives a repeated cancellation only while it is
 * suspended and is not waiting for anything that could be part of its cleanup.
 */
export function deliverHeldCancel(state: ModelState, invocation: ModelInvocation): void {
  const { awaiting, journal } = invocation;
  if (invocation.cancel !== "held" || invocation.status !== "suspended" || awaiting === undefined) return;
  const cleanUp = journal
    .slice(journal.findLastIndex(({ cause }) => cause === "cancel"))
    .flatMap(({ message }) => (isCommandType(message.type) ? [getCompletionId(message)] : []));
  const isCleaningUp =
    awaiting.completions.some((id) => cleanUp.includes(id)) ||
    awaiting.signals.some((index) => index !== CANCEL_SIGNAL_INDEX) ||
    awaiting.namedSignals.length > 0;
  if (isCleaningUp) return;
  invocation.cancel = "told";
  invocation.cancelledAt = state.now;
  notify(state, invocation, CANCEL, "cancel");
}

const CANCEL = { type: MessageType.Signal, index: CANCEL_SIGNAL_INDEX, result: { kind: "void" } } as const;

/**
 * Returns the ids of the invocations that a Restate SDK handler created, excluding those that it only joined through an
 * idempotency key.
 */
function createdBy(state: ModelState, invocation: ModelInvocation): string[] {
  if (!usesRestateSdk(invocation)) return [];
  const { id, journal } = invocation;
  const told = journal.flatMap(({ message }) =>
    "result" in message && message.result.kind === "invocation-id" ? [message.result.id] : [],
  );
  return told.filter((each) => {
    const source = state.invocations.get(each)?.source;
    return source?.kind === "invocation" && source.id === id;
  });
}

export function kill(state: ModelState, root: ModelInvocation): void {
  if (hasRemoteCallee(state, root)) {
    const stack: Stack = {};
    killAndPush(state, stack, root);
    return runLater(state, stack);
  }
  const todo = [root.id];
  for (let id = todo.pop(); id !== undefined; id = todo.pop()) {
    const invocation = state.invocations.get(id);
    if (invocation === undefined || invocation.status === "completed") continue;
    todo.push(...[...callees(invocation), ...createdBy(state, invocation)].reverse());
    killOnly(state, invocation);
  }
}

/** Kills one invocation, and adds its callees to a stack of tasks. */
export function killAndPush(state: ModelState, stack: Stack, invocation: ModelInvocation): void {
  push(state, stack, stopsOf("kill", invocation, callees(invocation)));
  killOnly(state, invocation);
}

function killOnly(state: ModelState, invocation: ModelInvocation): void {
  abort(state, invocation);
  // An invocation that is killed after its deadline counts as killed, not as timed out.
  if (invocation.cancelReason === "timeout") delete invocation.cancelReason;
  recordOutcome(state, invocation, failure(409, "killed"), "killed");
}

export function abort(state: ModelState, { id, status, attempt }: ModelInvocation): void {
  if (status === "running") state.addEffect(id, `abort ${attempt}`);
}

const HOUR_MS = 3_600_000;

/**
 * Returns true if the invocation appears to have finished handling its last cancellation and continued. This is the case if
 * the cancellation is at least an hour old, the invocation is running or suspended, and no step or call that it started
 * since the cancellation is still in flight.
 */
function hasOutlivedCancel({ now }: ModelState, invocation: ModelInvocation): boolean {
  const { status, journal, cancelledAt = now } = invocation;
  if (!["suspended", "running"].includes(status) || now - cancelledAt < HOUR_MS) return false;
  const since = journal
    .slice(journal.findLastIndex(({ cause }) => cause === "cancel"))
    .map(({ message }) => message);
  return ![...pendingCommands(invocation).values()].some(
    (command) =>
      since.includes(command) && (command.type === MessageType.Run || command.type === MessageType.Call),
  );
}

// -- Callees (see `callees.ts`) --

/** Returns the callee that a `cancel` task must cancel, if any. Fails the call if its callee is spared. */
export function calleeToCancel(
  state: ModelState,
  task: Task,
  reason: CancelReason,
): ModelInvocation | undefined {
  const callee = state.invocations.get(task.subject);
  if (callee === undefined || callee.status === "completed") return undefined;
  if (task.number === 0) return callee;
  if (!isSpared(state, callee, task))
    return callee.cancel === "none" ||
      (reason === "timeout" && callee.isPastDeadline !== true) ||
      hasOutlivedCancel(state, callee)
      ? callee
      : undefined;
  release(state, task, reason);
  return undefined;
}

/** Fails a call as cancelled, although its callee has not completed. */
export function release(
  state: ModelState,
  { subject, source, number }: Call,
  reason: CancelReason = "caller",
): void {
  const metadata = [
    ["holdfast.cancel-reason", reason],
    ["holdfast.outcome", "unknown"],
  ] as const;
  const result: Result = { kind: "failure", failure: { code: 409, message: "cancelled", metadata } };
  const to = remoteOwnerOf(state, source);
  const caller = state.invocations.get(source);
  state.affected.add(source).add(subject);
  if (to !== undefined)
    send(state, to, {
      kind: "task",
      task: { kind: "call", subject: source, source: subject, number },
      result,
    });
  else if (caller?.targets.get(number) === subject) completeCommand(state, caller, number, result, subject);
  if (forward(state, { task: { kind: "leave", subject, source, number } })) return;
  const waiters = state.invocations.get(subject)?.waiters ?? [];
  const index = waiters.findIndex(({ id, completionId }) => id === source && completionId === number);
  if (index >= 0) waiters.splice(index, 1);
}

export function suspendFailed(state: ModelState, caller: ModelInvocation): void {
  stopRunning(state, caller, "suspended");
  caller.awaiting = { completions: [], signals: [], namedSignals: [] };
}

export function endWait(state: ModelState, caller: ModelInvocation): void {
  const { ending } = caller;
  if (ending?.isWaiting !== true) return;
  ending.isWaiting = false;
  state.clearTimers(({ id, kind }) => id === caller.id && kind === "ending");
  if (typeof ending.next === "number") completeCommand(state, caller, ending.next, { kind: "void" });
  else setEndingTimer(state, caller, 0);
}
