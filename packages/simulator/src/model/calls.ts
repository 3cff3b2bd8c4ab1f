/**
 * Models calls, sends and attaches. Rules
 * (docs/internals/decisions/state-machine.md#calls-that-would-deadlock-fail-immediately):
 *
 * - The callee's id is delivered immediately. Its outcome is delivered when it is available.
 * - An idempotency key belongs to one input, and a workflow is called once. A restarted caller joins the calls that its
 *   earlier run made.
 * - A call or attach fails immediately if it would make an invocation wait for itself through calls, attaches and locks.
 *   If the call created the callee, the callee completes with that failure. A callee that already existed continues.
 * - A command whose target is in another partition becomes a request (`requests.ts`).
 */

import { hashBytes, hashJson, type InheritedCall, matchesJsonHash } from "@holdfast/engine";
import {
  type AttachInvocationCommand,
  type CallCommand,
  decodeBase64,
  encodeMessage,
  type GetInvocationOutputCommand,
  MessageType,
  type OneWayCallCommand,
  type RescheduleCommand,
  type Result,
} from "@holdfast/protocol";

import { becomeDue } from "./admission.ts";
import { markCancelled, waitedFor } from "./call-state.ts";
import { breakChain, cancelCall } from "./callees.ts";
import { cancelKeyOfCallee } from "./cancel-keys.ts";
import { lookupTarget, originalsOf } from "./continuations.ts";
import { queueingOfCallee, setCallDeadline } from "./deadlines.ts";
import { stopUnstarted } from "./deferred-stops.ts";
import { engineFailure, failure } from "./formatting.ts";
import { inheritedCall, consumeInherited } from "./inheritance.ts";
import { entryOf, pendingCommands, precedesCancelSignal } from "./journal.ts";
import { completeCommand, cancel, complete } from "./lifecycle.ts";
import { remoteOwnerOf, remoteOwnerOfKey } from "./links.ts";
import { Refused, type ModelInvocation, type ModelState } from "./model-state.ts";
import { inheritedOrigin, link, linksOfResult } from "./origins.ts";
import { sendRequest } from "./requests.ts";
import { isStrict, schemaStamp, serviceOf, usesRestateSdk } from "./services.ts";
import { hasSameFields } from "./struct-inputs.ts";
import { existing, requireCapacity, resolve, schedule, submit } from "./submit.ts";
import { pendingStop } from "./tasks.ts";

type Calling = CallCommand | OneWayCallCommand;

export function isBadKey(error: unknown): error is Refused {
  return error instanceof Refused && ["key-missing", "idempotency-key-invalid"].includes(error.code);
}

/** Applies a call or send command. A call with an empty key fails with status 400. */
export function call(
  state: ModelState,
  caller: ModelInvocation,
  command: Calling,
  id: string,
  record: () => void,
): void {
  const earlier = inheritedCall(state, caller, command);
  if (earlier?.isKept === true) {
    record();
    return completeInherited(state, caller, command, earlier);
  }
  try {
    submitCall(state, caller, command, id, record);
  } catch (error) {
    if (!isBadKey(error) || command.type !== MessageType.Call) throw error;
    record();
    completeCommand(state, caller, command.invocationIdCompletionId, { kind: "invocation-id", id });
    completeCommand(state, caller, command.completionId, engineFailure(400, error.code));
  }
}

/** Returns true if the handler issued a call before it received its cancellation. The callee is then cancelled without starting. */
function precedesCancel(caller: ModelInvocation, { type, cancelsBefore = Infinity }: Calling): boolean {
  return type === MessageType.Call && precedesCancelSignal(caller, cancelsBefore);
}

/** Answers a kept call or send. Like all inherited calls, it is modeled only within one partition. */
function completeInherited(
  state: ModelState,
  caller: ModelInvocation,
  command: Calling,
  kept: InheritedCall,
): void {
  const { callee: id = "", result } = kept;
  consumeInherited(caller, kept);
  completeCommand(state, caller, command.invocationIdCompletionId, { kind: "invocation-id", id });
  if (command.type === MessageType.OneWayCall) return;
  const { completionId } = command;
  const callee = state.invocations.get(id);
  const value = decodeBase64(result?.value ?? "") ?? new Uint8Array(0);
  if (result?.failure !== undefined)
    completeCommand(state, caller, completionId, { kind: "failure", failure: result.failure });
  else if (result !== undefined) completeCommand(state, caller, completionId, { kind: "value", value });
  else if (callee === undefined)
    completeCommand(state, caller, completionId, engineFailure(404, "invocation-not-found"));
  else waitFor(state, caller, completionId, callee);
  if (command.isCleanup !== true && precedesCancel(caller, command))
    cancelCall(state, caller, completionId, "caller");
}

/** The calls that a retired service awaits belong to work from before any retirement. */
function workAcceptedAt(
  state: ModelState,
  { target, createdAt }: ModelInvocation,
  { type }: Calling,
): number {
  const isRetired = state.retired.has(target.service) && serviceOf(state, target.service) !== undefined;
  return isRetired && type === MessageType.Call ? 0 : createdAt;
}

function submitCall(
  state: ModelState,
  caller: ModelInvocation,
  command: Calling,
  id: string,
  record: () => void,
): void {
  const { idempotencyKey, parameter, headers } = command;
  const kind = resolve(state, command, workAcceptedAt(state, caller, command));
  const target = { ...addressOf(command), kind };
  if (idempotencyKey === "") throw new Refused("idempotency-key-invalid");
  const hasRule = command.cancellation !== undefined;
  const isCleanup = hasRule && command.isCleanup === true;
  const isSent = command.type === MessageType.OneWayCall && (idempotencyKey !== undefined || kind === "run");
  const isCancelled = !isCleanup && precedesCancel(caller, command);
  const startAt =
    command.type === MessageType.OneWayCall ? command.invokeAt : isCancelled ? state.now + 1 : 0;
  const inputHash = idempotencyKey === undefined ? hashBytes(parameter) : hashJson(parameter);
  const source = { kind: "invocation", id: caller.id } as const;
  const input = { type: MessageType.Input, headers, value: parameter } as const;
  const isNamedSend = command.type === MessageType.OneWayCall && idempotencyKey !== undefined;
  const sentBy = isNamedSend ? `${caller.seedId}:${command.invocationIdCompletionId}` : undefined;
  const queueing = isCancelled ? undefined : queueingOfCallee(command);
  const submission = { id, target, idempotencyKey, inputHash, startAt, source, sentBy };
  const cancelKey = cancelKeyOfCallee(state, target, queueing?.group, caller, command);
  const origin = inheritedOrigin(state, caller, command.fingerprint ?? id);
  const own = definedFields({ queueing, cancelKey, origin, undoneEvents: caller.undoneEvents });
  const to = remoteOwnerOf(state, id);
  if (to !== undefined) {
    record();
    const extras = { ...own, ...(isSent && { isSent }), ...callerFacts(state, caller) };
    const details = { bytes: encodeMessage(input), ...(isCancelled && cancelRemote(caller, command)) };
    const message = { kind: "invoke", ...submission, ...details, extras } as const;
    return sendRequest(state, caller, { to, ...operationsOf(command) }, message);
  }
  const earlier = inheritedCall(state, caller, command);
  const joined =
    earlier?.input === hashBytes(parameter) ? state.invocations.get(earlier.callee ?? "") : undefined;
  if (pendingStop(state, caller) !== "kill") stopUnstarted(state, existing(state, id, target));
  const known = joined ?? existing(state, id, target);
  if (known === undefined) requireCapacity(state, target, (holder) => closesCycle(state, caller, holder));
  const journal = [entryOf(input, 0, { cause: schemaStamp(state, target) })];
  consumeInherited(caller, earlier);
  if (command.type === MessageType.Call) state.newCall = { caller: caller.id, callee: id, isCleanup };
  const callee = known ?? submit(state, { ...submission, ...own, journal, inherited: earlier?.inherited });
  state.newCall = undefined;
  if (known === undefined) callee.isSent = isSent;
  // Record the command after submitting the call. If the new call superseded or cancelled other calls, their notifications
  // precede the command in the journal, like any notification that arrives while a command is in transit.
  record();
  completeCommand(state, caller, command.invocationIdCompletionId, { kind: "invocation-id", id: callee.id });
  if (command.type === MessageType.OneWayCall) return;
  const { completionId } = command;
  if (known === undefined) {
    waitFor(state, caller, completionId, callee);
    if (callee.status === "queued" && isDeadlock(state, caller, callee))
      complete(state, callee, engineFailure(409, "deadlock"));
  } else if (joined !== undefined) {
    waitFor(state, caller, completionId, joined);
  } else {
    const isRepeat = target.kind === "run" && repeats(state, caller, known);
    const conflict = isRepeat ? undefined : conflictOf(state, { ...known, target }, parameter);
    if (conflict === undefined) waitForKnown(state, caller, completionId, known);
    else completeCommand(state, caller, completionId, conflict);
  }
  if (isCancelled && hasRule) cancelCall(state, caller, completionId, "caller");
  else if (isCancelled && pendingCommands(caller).has(completionId)) cancel(state, callee);
}

function definedFields<Fields extends object>(fields: Fields) {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as { [Name in keyof Fields]?: NonNullable<Fields[Name]> };
}

/** Returns the fields of an `invoke` message whose call is already cancelled. */
function cancelRemote(caller: ModelInvocation, command: Calling) {
  const hasRule = command.type === MessageType.Call && command.cancellation !== undefined;
  if (hasRule) markCancelled(caller, command.completionId);
  return { isCancelled: true, hasRule: hasRule || undefined } as const;
}

function addressOf({ service, handler, key, scope, limitKey }: Calling) {
  const flow = { ...(scope === undefined ? {} : { scope }), ...(limitKey === undefined ? {} : { limitKey }) };
  return { service, handler, key, ...flow };
}

function operationsOf(command: Calling) {
  const completionId = command.invocationIdCompletionId;
  return command.type === MessageType.Call
    ? ({ kind: "call", completionId, resultId: command.completionId } as const)
    : ({ kind: "send", completionId } as const);
}

/** Returns the details of a caller that a remote callee stores, because its partition cannot look them up. */
function callerFacts(state: ModelState, { target: { service, key, handler } }: ModelInvocation) {
  return { caller: { service, key, handler }, eventsSeen: state.eventPosition };
}

/** Returns the failure of a call that must not join an existing invocation. */
export function conflictOf(
  state: ModelState,
  known: ModelInvocation,
  parameter: Uint8Array,
): Result | undefined {
  const { id, target, inputHash } = known;
  if (target.kind === "run")
    return failure(409, `The workflow ${target.service}/${target.key} was already started`);
  if (
    matchesJsonHash(inputHash, parameter) ||
    !isStrict(state, target) ||
    hasSameFields(state, known, parameter)
  )
    return undefined;
  return failure(409, `The idempotency key was used for ${id} with a different input`);
}

/** Returns the ids of an invocation and of all invocations that it was restarted from. */
function runsBefore(state: ModelState, { id, source }: ModelInvocation): string[] {
  const before = source.kind === "restart" ? state.invocations.get(source.id) : undefined;
  if (before !== undefined) return [id, ...runsBefore(state, before)];
  return source.kind === "restart" ? [id, source.id] : [id];
}

/** Returns true if an earlier run of the caller started this workflow. */
function repeats(state: ModelState, caller: ModelInvocation, workflow: ModelInvocation): boolean {
  const first = state.invocations.get(runsBefore(state, workflow).at(-1) ?? "");
  const starter = first?.source.kind === "invocation" ? first.source.id : undefined;
  return starter !== undefined && runsBefore(state, caller).slice(1).includes(starter);
}

export function attach(
  state: ModelState,
  caller: ModelInvocation,
  { type, completionId, target: wanted }: AttachInvocationCommand | GetInvocationOutputCommand,
  proposed: string,
): void {
  const wantsNewest = wanted.kind === "idempotent" || undefined;
  const originals = wanted.kind === "invocation" ? caller.inherited && originalsOf(state, caller) : undefined;
  const id = lookupTarget(state, { id: proposed, wantsNewest, originals });
  const workflow = wanted.kind === "workflow" ? wanted : undefined;
  const kind = type === MessageType.AttachInvocation ? "attach" : "output";
  const to = workflow === undefined ? remoteOwnerOf(state, id) : remoteOwnerOfKey(state, workflow);
  if (to !== undefined)
    return sendRequest(
      state,
      caller,
      { to, kind, completionId },
      { kind: "lookup", id, workflow, wantsNewest, originals },
    );
  const target = state.invocations.get((workflow && state.object(workflow).runId) ?? id);
  link(state, caller, linksOfResult(target));
  if (target !== undefined && kind === "attach") waitForKnown(state, caller, completionId, target);
  else completeCommand(state, caller, completionId, outputOf(target));
}

/** Returns the outcome of an invocation, a void result if it is in flight, or a failure if it does not exist. */
export function outputOf(target: ModelInvocation | undefined): Result {
  if (target === undefined) return engineFailure(404, "invocation-not-found");
  return target.result ?? { kind: "void" };
}

function waitForKnown(
  state: ModelState,
  caller: ModelInvocation,
  completionId: number,
  target: ModelInvocation,
): void {
  if (target.result === undefined && isDeadlock(state, caller, target))
    completeCommand(state, caller, completionId, engineFailure(409, "deadlock"));
  else waitFor(state, caller, completionId, target);
}

/** Waits for the target's outcome, or delivers it immediately if it already exists. */
export function waitFor(
  state: ModelState,
  caller: ModelInvocation,
  completionId: number,
  target: ModelInvocation,
): void {
  caller.targets.set(completionId, target.id);
  link(state, caller, linksOfResult(target));
  const kind = pendingCommands(caller).get(completionId)?.type === MessageType.Call ? "call" : "attach";
  if (target.result === undefined) target.waiters.push({ kind, id: caller.id, completionId });
  else completeCommand(state, caller, completionId, target.result);
  setCallDeadline(state, caller, completionId);
}

export function closesCycle(state: ModelState, waiter: ModelInvocation, target: ModelInvocation): boolean {
  return findCycle(state, waiter, target) !== undefined;
}

/** Breaks the cycles that contain a cancelled call, and returns true if another cycle remains. */
function isDeadlock(state: ModelState, waiter: ModelInvocation, target: ModelInvocation): boolean {
  const chain = findCycle(state, waiter, target);
  return chain !== undefined && (!breakChain(state, chain) || isDeadlock(state, waiter, target));
}

/**
 * Returns a chain of waits from `target` to `waiter`, if there is one. The resulting cycle counts only if at least one of its
 * handlers does not use a Restate SDK. If all of them use a Restate SDK, they are allowed to wait.
 */
function findCycle(
  state: ModelState,
  waiter: ModelInvocation,
  target: ModelInvocation,
): string[] | undefined {
  const seen = new Set<string>();
  const todo: Array<{ invocation: ModelInvocation; isBreakable: boolean; chain: string[] }> = [];
  // If there are several cycles, the order of the search decides which cancelled call is released.
  const add = (id: string, wasBreakable: boolean, before: readonly string[]): void => {
    const invocation = state.invocations.get(id);
    if (invocation === undefined) return;
    const isBreakable = wasBreakable || usesHoldfastSdk(invocation);
    if (!seen.has(`${id} ${isBreakable}`)) todo.push({ invocation, isBreakable, chain: [...before, id] });
    seen.add(`${id} ${isBreakable}`);
  };
  add(target.id, usesHoldfastSdk(waiter), []);
  for (let one = todo.pop(); one !== undefined; one = todo.pop()) {
    const { invocation, isBreakable, chain } = one;
    if (invocation !== waiter) for (const id of waitedFor(state, invocation)) add(id, isBreakable, chain);
    else if (isBreakable) return chain;
  }
  return undefined;
}

function usesHoldfastSdk(invocation: ModelInvocation): boolean {
  return invocation.attempt > 0 && !usesRestateSdk(invocation);
}

/** Reschedules an invocation that is waiting for its start time. */
export function reschedule(state: ModelState, invocation: ModelInvocation, startAt: number): void {
  if (invocation.status !== "scheduled") throw new Refused("invocation-not-scheduled");
  state.clearTimers(({ id }) => id === invocation.id);
  invocation.dueAt = state.now;
  if (startAt <= state.now) becomeDue(state, invocation);
  else schedule(state, invocation, startAt);
}

/** Applies the reschedule command. */
export function moveStart(state: ModelState, caller: ModelInvocation, command: RescheduleCommand): void {
  const { target: id, invokeAt: startAt, completionId } = command;
  const to = remoteOwnerOf(state, id);
  if (to === undefined) completeCommand(state, caller, completionId, rescheduleResult(state, id, startAt));
  else sendRequest(state, caller, { to, kind: "reschedule", completionId }, { kind: "lookup", id, startAt });
}

/** Reschedules an invocation. Returns a void result, or a failure if the invocation does not exist or is no longer scheduled. */
export function rescheduleResult(state: ModelState, id: string, startAt: number): Result {
  try {
    reschedule(state, state.live(id), startAt);
    return { kind: "void" };
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    return engineFailure(error.code === "invocation-not-found" ? 404 : 409, error.code);
  }
}
