/** The commands that call another handler, with or without waiting for its outcome. */
import {
  type CallCommand,
  decodeBase64,
  encodeMessage,
  type Failure,
  MessageType,
  type OneWayCallCommand,
  type Result,
} from "@holdfast/protocol";

import { must } from "../../assert.ts";
import { hashBytes } from "../../hash.ts";
import { hashJson } from "../../json-hash.ts";
import { colocateId } from "../../partition-placement.ts";
import type { RemoteInvoke } from "../../partition-rows.ts";
import type { HandlerTarget, InheritedCall, Invocation, InvocationExtras } from "../../rows.ts";
import { getCallCancelMode, setCallOwnershipMode } from "../../rules/calls/call-cancellation-modes.ts";
import { getCalleeWait, isWaitingForCallees, updateCalleeWait } from "../../rules/calls/callee-wait-state.ts";
import { calleeQueueOptions, setCallDeadline } from "../../rules/calls/deadlines.ts";
import { findCallConflict, restartAncestors } from "../../rules/calls/duplicate-call-conflicts.ts";
import { addCallWaiter } from "../../rules/calls/waiters.ts";
import type { Rejection } from "../../rules/core/apply-context.ts";
import { cachedInputDigest, setInputDigest } from "../../rules/core/input-digest.ts";
import { addLinks, childOrigin, resultLinks, withOrigin } from "../../rules/core/origins.ts";
import { failureOfCode } from "../../rules/core/rejections.ts";
import { keyTooLongText } from "../../rules/core/versioned-error-texts.ts";
import { rejectSplitCallGroup } from "../../rules/dispatch/call-partitioning.ts";
import { withCancelOnKey } from "../../rules/events/cancel-on-filters.ts";
import { withCallerUndoneEvents } from "../../rules/events/undone-events.ts";
import { wasIssuedBeforeCancel } from "../../rules/journal/cancel-signal.ts";
import { completeCommand } from "../../rules/journal/journal.ts";
import { cancelOpenCall, cancelCallTree } from "../../rules/lifecycle/cancel-tree.ts";
import { completeInvocation } from "../../rules/lifecycle/completion.ts";
import { findDeadlock } from "../../rules/lifecycle/deadlock.ts";
import {
  isInvalidKeyRejection,
  isRejection,
  resolveTarget,
  submitInvocation,
  type NewInvocation,
  type SubmitInvocationResult,
} from "../../rules/lifecycle/submit.ts";
import { rejectFullOutbox } from "../../rules/partitions/partition-outbox.ts";
import { findInheritedCall } from "../../rules/restarts/restart-keys-and-lineage.ts";
import { markHandledAtCreation } from "../../rules/restarts/unhandled-failures.ts";
import { CALL_KEY_LENGTH_MAX } from "../../settings.ts";
import { rejectDuringCalleeWait } from "./cancel-calls.ts";
import { type CommandContext, completeCommandNow, appendCommandToJournal } from "./command-context.ts";
import { inheritedExtras, joinCrossPartitionCallee, sendPartitionRequest } from "./cross-partition-call.ts";
import { addOpenOperation, rejectReusedOpId, rejectReusedCompletionIds } from "./run-sleep-output.ts";

const CALLEE_REMOVED: Failure = failureOfCode(
  404,
  "invocation-not-found",
  "The restart kept this call, but its callee is no longer retained",
);

/** Completes a call or send that a restart keeps. It starts no callee, so the handler need not exist anymore. */
function completeInheritedCall(
  attempt: CommandContext,
  command: CallCommand | OneWayCallCommand,
  id: string,
  stored: InheritedCall["result"],
): void {
  const { context, row } = attempt;
  completeCalleeId(attempt, command, id);
  if (command.type === MessageType.OneWayCall) return;
  const { completionId } = command;
  if (stored === undefined && joinCrossPartitionCallee(context, row, completionId, id)) return;
  const callee = stored === undefined ? context.tables.invocations.get(id) : undefined;
  const result = callee === undefined ? toResult(stored ?? { failure: CALLEE_REMOVED }) : callee.result;
  addLinks(context.tables, row, resultLinks(callee));
  if (result !== undefined)
    return completeCommand(context, row, MessageType.CallCompletion, completionId, result);
  addOpenOperation(row, completionId, { kind: "call", detail: id, since: context.at, timer: "" });
  addCallWaiter(context.tables, id, { id: row.id, completionId, kind: "call" });
}

function completeCalleeId(
  attempt: CommandContext,
  command: CallCommand | OneWayCallCommand,
  id: string,
): void {
  const type = MessageType.CallInvocationIdCompletion;
  const { context, row } = attempt;
  completeCommand(context, row, type, command.invocationIdCompletionId, { kind: "invocation-id", id });
}

function toResult({ value = "", failure }: NonNullable<InheritedCall["result"]>): Result {
  if (failure !== undefined) return { kind: "failure", failure };
  return { kind: "value", value: must(decodeBase64(value), "result of a kept call") };
}

/** Takes the next id that the proposer provided. */
export function takePreassignedId(attempt: CommandContext): string {
  const id = must(
    attempt.ids[attempt.nextId],
    `the proposer provided ${attempt.ids.length} ids for ${attempt.row.id}`,
  );
  attempt.nextId += 1;
  return id;
}

/**
 * The result of submitting a call. The kind `inherited` means that this invocation is a restart, and that the original
 * invocation made the same call. `row` is then the callee of that original call. The kind `remote` means that the callee
 * belongs to another partition, to which the message has yet to be sent.
 */
type CallResult =
  | SubmitInvocationResult
  | { readonly kind: "inherited"; readonly row: Readonly<Invocation> }
  | { readonly kind: "remote"; readonly to: number; readonly message: Omit<RemoteInvoke, "requester"> };

/**
 * Finds the callee's handler. All invocations of a retired service are accepted work, and so are the calls that they
 * await. Their sends are not, because a handler that sends to itself would never end.
 */
function resolveCallee(
  { context, row }: CommandContext,
  callee: CallCommand | OneWayCallCommand,
): ReturnType<typeof resolveTarget> {
  const isRetired = context.tables.service(row.target.service)?.retiredAt !== undefined;
  const acceptedAt = isRetired && callee.type === MessageType.Call ? 0 : row.createdAt;
  return resolveTarget(context, callee.service, callee.handler, callee.key, callee, acceptedAt);
}

/** Creates the callee invocation, or finds the existing one. If the call is rejected, the caller's row is not modified. */
function submitCallee(
  attempt: CommandContext,
  callee: CallCommand | OneWayCallCommand,
  startAt: number,
): CallResult | Rejection {
  const { context, row } = attempt;
  let id = takePreassignedId(attempt);
  const target = resolveCallee(attempt, callee);
  if (isRejection(target)) return target;
  if (callee.idempotencyKey === "")
    return { code: "idempotency-key-invalid", message: "The idempotency key is empty" };
  const length = Math.max(callee.key.length, callee.idempotencyKey?.length ?? 0);
  if (length > CALL_KEY_LENGTH_MAX && context.tables.hasBehavior("callKeyValidation"))
    return { code: "limit-exceeded", message: keyTooLongText(context.tables.settings, length) };
  const earlier = findInheritedCall(context.tables, row, callee);
  const joined = earlier?.callee === undefined ? undefined : context.tables.invocations.get(earlier.callee);
  if (joined !== undefined) {
    consumeInherited(row, earlier?.call);
    return { kind: "inherited", row: joined };
  }
  // Only the partition of the original callee knows whether that callee still exists.
  if (earlier?.callee !== undefined && context.tables.partitions.remoteOwnerOf(earlier.callee) !== undefined)
    id = colocateId(context.tables.partitions.placement, id, earlier.callee);
  const input = encodeMessage({ type: MessageType.Input, headers: callee.headers, value: callee.parameter });
  const digest = cachedInputDigest(callee.parameter);
  if (digest !== undefined) setInputDigest(input, digest);
  const isCompared = callee.idempotencyKey !== undefined && context.tables.hasBehavior("jsonInputHash");
  const isNamedSend = callee.idempotencyKey !== undefined && callee.type === MessageType.OneWayCall;
  const submission: NewInvocation = {
    id,
    target,
    input,
    inputHash: isCompared
      ? (digest?.jsonHash ?? hashJson(callee.parameter))
      : (digest?.bytesHash ?? hashBytes(callee.parameter)),
    idempotencyKey: callee.idempotencyKey,
    startAt,
    source: { kind: "invocation", id: row.id },
    sentBy: isNamedSend ? `${row.seedId}:${callee.invocationIdCompletionId}` : undefined,
    inherited: earlier?.call.inherited,
    extras: calleeExtras(attempt, callee, target, id),
  };
  const splitGroup = rejectSplitCallGroup(context.tables, submission);
  if (splitGroup !== undefined) return splitGroup;
  const to = context.tables.partitions.remoteOwnerOf(id);
  if (callee.type === MessageType.Call)
    context.newCall = {
      caller: row.id,
      callee: id,
      isCleanup: getCallCancelMode(context.tables, callee) === "cleanup",
    };
  const submitted =
    to === undefined
      ? submitInvocation(context, submission)
      : prepareRemote(attempt, to, submission, earlier?.callee);
  context.newCall = undefined;
  if (submitted.kind === "refused") return submitted.rejection;
  consumeInherited(row, earlier?.call);
  return submitted;
}

function calleeExtras(
  { context: { tables }, row }: CommandContext,
  callee: CallCommand | OneWayCallCommand,
  target: HandlerTarget,
  id: string,
): InvocationExtras | undefined {
  const queueing = calleeQueueOptions(callee);
  const extras = withCancelOnKey(
    tables,
    target,
    row,
    callee,
    withCallerUndoneEvents(row, inheritedExtras(tables, row, queueing && { queueing })),
  );
  const isJoinable = callee.idempotencyKey !== undefined || target.kind === "run";
  const isSent = isJoinable && callee.type === MessageType.OneWayCall && tables.hasBehavior("callOwnership");
  // Without a fingerprint, the context is unique, so that no lost commit is reused without a question.
  return withOrigin(tables, isSent ? { ...extras, isSent } : extras, () =>
    childOrigin(row, callee.fingerprint ?? id),
  );
}

function prepareRemote(
  { context: { tables }, row }: CommandContext,
  to: number,
  { input: bytes, ...submission }: NewInvocation,
  joins: string | undefined,
): CallResult {
  const rejection = rejectFullOutbox(tables, to);
  if (rejection !== undefined) return { kind: "refused", rejection };
  const originals = row.source.kind === "restart" ? restartAncestors(tables, row) : undefined;
  return { kind: "remote", to, message: { kind: "invoke", ...submission, bytes, joins, originals } };
}

/**
 * Removes a matched call from the inherited calls, so that each call of the original invocation matches only one call of its
 * restart.
 */
function consumeInherited(row: Invocation, call: InheritedCall | undefined): void {
  if (call === undefined || row.inherited === undefined) return;
  row.inherited = { ...row.inherited, calls: row.inherited.calls.filter((each) => each !== call) };
}

/** Applies the command and returns true if it repeats a kept call or send. */
function repeatsKeptCall(attempt: CommandContext, command: CallCommand | OneWayCallCommand): boolean {
  const call = findInheritedCall(attempt.context.tables, attempt.row, command)?.call;
  if (call?.isKept !== true) return false;
  const unusedId = takePreassignedId(attempt);
  consumeInherited(attempt.row, call);
  appendCommandToJournal(attempt);
  completeInheritedCall(attempt, command, call.callee ?? unusedId, call.result);
  return true;
}

export function applyCall(attempt: CommandContext, command: CallCommand): Rejection | undefined {
  const { context, row } = attempt;
  const reused = rejectReusedCompletionIds(row, command);
  if (reused !== undefined) return reused;
  if (!isWaitingForCallees(row)) return startCall(attempt, command);
  if (command.undoes === undefined || !context.tables.hasBehavior("earlyUndos"))
    return rejectDuringCalleeWait(row);
  // The wait counts every open call. Count this one first, because it can complete immediately.
  const { calls } = getCalleeWait(row);
  updateCalleeWait(row, { calls: calls + 1 });
  const rejection = startCall(attempt, command);
  if (rejection !== undefined) updateCalleeWait(row, { calls });
  return rejection;
}

function startCall(attempt: CommandContext, command: CallCommand): Rejection | undefined {
  const { context, row } = attempt;
  const mode = getCallCancelMode(context.tables, command);
  const isCancelled = mode !== "cleanup" && wasIssuedBeforeCancel(row, command);
  if (repeatsKeptCall(attempt, command)) {
    setCallOwnershipMode(row, command.completionId, mode);
    setCallDeadline(context, row, command);
    if (isCancelled) cancelOpenCall(context, row, command.completionId, "caller");
    return undefined;
  }
  // A callee that is cancelled below must not start, and must not supersede or replace the calls of other callers.
  const submitted = isCancelled
    ? submitCallee(attempt, withoutQueueing(command), context.at + 1)
    : submitCallee(attempt, command, 0);
  if ("code" in submitted)
    return isInvalidKeyRejection(context, submitted) ? failCall(attempt, command, submitted) : submitted;
  appendCommandToJournal(attempt);
  if (submitted.kind === "refused") return submitted.rejection;
  if (submitted.kind === "remote") {
    const { invocationIdCompletionId: completionId, completionId: resultId } = command;
    const hasRule = mode === undefined ? undefined : (true as const);
    const message = isCancelled ? { ...submitted.message, isCancelled, hasRule } : submitted.message;
    sendPartitionRequest(attempt, submitted.to, { kind: "call", completionId, resultId }, message);
    setCallOwnershipMode(row, resultId, isCancelled && hasRule ? "cancelled" : mode);
    setCallDeadline(context, row, command);
    return undefined;
  }
  const child = submitted.row;
  completeCalleeId(attempt, command, child.id);
  const failure = submitted.kind === "existed" ? rejectExisting(attempt, child, command) : undefined;
  if (failure !== undefined) {
    completeCommandNow(attempt, command, { kind: "failure", failure });
    return undefined;
  }
  if (submitted.kind === "created") markHandledAtCreation(context.tables, child, row.id);
  waitForCallee(attempt, command.completionId, child);
  setCallOwnershipMode(row, command.completionId, mode);
  setCallDeadline(context, row, command);
  if (submitted.kind === "created") breakDeadlock(attempt, submitted.row, command.completionId);
  if (isCancelled && mode !== undefined) cancelOpenCall(context, row, command.completionId, "caller");
  else if (isCancelled) cancelCallTree(context, child.id, "");
  return undefined;
}

function withoutQueueing({ queueing: _queueing, ...command }: CallCommand): CallCommand {
  return command;
}

/**
 * Fails a call that cannot succeed on retry. The SDK also waits for the callee's invocation id, so it is given an id that
 * belongs to no invocation.
 */
function failCall(attempt: CommandContext, command: CallCommand, { code, message }: Rejection): undefined {
  const { ids, nextId } = attempt;
  appendCommandToJournal(attempt);
  const id = must(ids[nextId - 1], "the call has taken an id");
  completeCalleeId(attempt, command, id);
  const failure: Failure = failureOfCode(400, code, message);
  completeCommandNow(attempt, command, { kind: "failure", failure });
  return undefined;
}

/** Completes a call with its callee's outcome, either immediately or when the callee completes. */
export function waitForCallee(
  { context, row }: Pick<CommandContext, "context" | "row">,
  completionId: number,
  callee: Readonly<Invocation>,
): void {
  if (callee.result !== undefined) {
    addLinks(context.tables, row, resultLinks(callee));
    completeCommand(context, row, MessageType.CallCompletion, completionId, callee.result);
    return;
  }
  addOpenOperation(row, completionId, { kind: "call", detail: callee.id, since: context.at, timer: "" });
  addCallWaiter(context.tables, callee.id, { id: row.id, completionId, kind: "call" });
}

/** Returns the reason why an existing invocation cannot be called, if any. For example, an invocation cannot wait for itself. */
function rejectExisting(
  { context, row }: CommandContext,
  child: Readonly<Invocation>,
  { parameter, completionId }: CallCommand,
): Failure | undefined {
  const conflict = findCallConflict(context, child, parameter, restartAncestors(context.tables, row));
  if (conflict !== undefined || child.result !== undefined) return conflict;
  return findDeadlock(context, row, child, { kind: "call", completionId, isCreated: false });
}

/**
 * Fails a new invocation that would wait forever, because it needs a lock whose holder is waiting for the caller. The
 * failure names the chain of invocations and becomes the outcome of the call.
 */
function breakDeadlock(attempt: CommandContext, child: Invocation, completionId: number): void {
  if (child.status !== "queued") return;
  const failure = findDeadlock(attempt.context, attempt.row, child, {
    kind: "call",
    completionId,
    isCreated: true,
  });
  if (failure !== undefined) completeInvocation(attempt.context, child, { kind: "failure", failure });
}

export function applySend(attempt: CommandContext, command: OneWayCallCommand): Rejection | undefined {
  const reused = rejectReusedOpId(attempt.row, command.invocationIdCompletionId);
  if (reused !== undefined) return reused;
  if (repeatsKeptCall(attempt, command)) return undefined;
  const submitted = submitCallee(attempt, command, command.invokeAt);
  if ("code" in submitted) return submitted;
  appendCommandToJournal(attempt);
  if (submitted.kind === "refused") return submitted.rejection;
  const completionId = command.invocationIdCompletionId;
  if (submitted.kind === "remote") {
    sendPartitionRequest(attempt, submitted.to, { kind: "send", completionId }, submitted.message);
    return undefined;
  }
  completeCalleeId(attempt, command, submitted.row.id);
  return undefined;
}
