/** The commands that call another handler, with or without waiting for its outcome. */
import {
  encodeMessage,
  MessageType,
  type CallCommand,
  type Failure,
  type OneWayCallCommand,
} from "@holdfast/protocol";

import { must } from "../../assert.ts";
import { hashBytes } from "../../hash.ts";
import { hashJson } from "../../json-hash.ts";
import { KEY_LENGTH_MAX } from "../../limits.ts";
import type { InvokeMessage } from "../../partition-rows.ts";
import { idNextTo } from "../../placement.ts";
import type { InheritedCall, Invocation } from "../../rows.ts";
import { conflictOf, originalsOf } from "../../rules/call-conflicts.ts";
import { callModeOf, setCallMode } from "../../rules/call-ownership.ts";
import { refuseSplitGroup } from "../../rules/call-placement.ts";
import { calleeExtras } from "../../rules/callee-extras.ts";
import { withCancelKey } from "../../rules/cancel-keys.ts";
import { precedesCancel } from "../../rules/cancel-signal.ts";
import { cancelCall, cancelCallTree } from "../../rules/cancel-tree.ts";
import { completeInvocation } from "../../rules/completion.ts";
import { calleeQueueing, setCallDeadline } from "../../rules/deadlines.ts";
import { findDeadlock } from "../../rules/deadlock.ts";
import type { Refusal } from "../../rules/fold.ts";
import { inheritedCallOf } from "../../rules/identity.ts";
import { cachedDigest, cacheDigest } from "../../rules/input-digest.ts";
import { answer } from "../../rules/journal.ts";
import { refuseFullOutbox } from "../../rules/partition-outbox.ts";
import { keyTooLongMessage } from "../../rules/stored-messages.ts";
import {
  isBadKey,
  isRefusal,
  resolveTarget,
  submit,
  type Submission,
  type Submitted,
} from "../../rules/submit.ts";
import { addWaiter } from "../../rules/waiters.ts";
import type { CommandContext } from "./context.ts";
import { answerKeptCall } from "./kept-call.ts";
import { sendRequest } from "./remote.ts";
import { openOperation, refuseReusedId, refuseReusedIds } from "./steps.ts";
import { refuseWhileEnding } from "./stop-calls.ts";

/** Takes the next id that the proposer provided. */
export function takeId(context: CommandContext): string {
  const id = must(
    context.ids[context.nextId],
    `the proposer provided ${context.ids.length} ids for ${context.row.id}`,
  );
  context.nextId += 1;
  return id;
}

/**
 * The result of submitting a call. The kind `inherited` means that this invocation is a restart, and that the original
 * invocation made the same call. `row` is then the callee of that original call. The kind `remote` means that the callee
 * belongs to another partition, to which the message has yet to be sent.
 */
type Called =
  | Submitted
  | { readonly kind: "inherited"; readonly row: Readonly<Invocation> }
  | { readonly kind: "remote"; readonly to: number; readonly message: Omit<InvokeMessage, "requester"> };

/** Creates the callee invocation, or finds the existing one. If the call is rejected, the caller's row is not modified. */
function submitCallee(
  context: CommandContext,
  callee: CallCommand | OneWayCallCommand,
  startAt: number,
): Called | Refusal {
  const { fold, row } = context;
  let id = takeId(context);
  const target = resolveTarget(fold, callee.service, callee.handler, callee.key, callee);
  if (isRefusal(target)) return target;
  if (callee.idempotencyKey === "")
    return { code: "idempotency-key-invalid", message: "The idempotency key is empty" };
  const length = Math.max(callee.key.length, callee.idempotencyKey?.length ?? 0);
  if (length > KEY_LENGTH_MAX && fold.tables.hasBehavior("callKeyValidation"))
    return { code: "limit-exceeded", message: keyTooLongMessage(fold.tables.settings, length) };
  const earlier = inheritedCallOf(row, callee);
  const joined = earlier?.callee === undefined ? undefined : fold.tables.invocations.get(earlier.callee);
  if (joined !== undefined) {
    useUp(row, earlier?.call);
    return { kind: "inherited", row: joined };
  }
  // Only the partition of the original callee knows whether that callee still exists.
  if (earlier?.callee !== undefined && fold.tables.partitions.remoteOwnerOf(earlier.callee) !== undefined)
    id = idNextTo(fold.tables.partitions.placement, id, earlier.callee);
  const input = encodeMessage({ type: MessageType.Input, headers: callee.headers, value: callee.parameter });
  const digest = cachedDigest(callee.parameter);
  if (digest !== undefined) cacheDigest(input, digest);
  const isCompared = callee.idempotencyKey !== undefined && fold.tables.hasBehavior("jsonInputHash");
  const queueing = calleeQueueing(callee);
  const isNamedSend = callee.idempotencyKey !== undefined && callee.type === MessageType.OneWayCall;
  const isJoinableSend = isNamedSend || (callee.type === MessageType.OneWayCall && target.kind === "run");
  const extras = withCancelKey(
    fold.tables,
    target,
    row,
    callee,
    calleeExtras(fold.tables, row, queueing && { queueing }),
  );
  const submission: Submission = {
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
    extras: isJoinableSend && fold.tables.hasBehavior("callOwnership") ? { ...extras, isSent: true } : extras,
  };
  const splitGroup = refuseSplitGroup(fold.tables, submission);
  if (splitGroup !== undefined) return splitGroup;
  const to = fold.tables.partitions.remoteOwnerOf(id);
  if (callee.type === MessageType.Call)
    fold.newCall = { caller: row.id, callee: id, isCleanup: callModeOf(fold.tables, callee) === "cleanup" };
  const submitted =
    to === undefined ? submit(fold, submission) : prepareRemote(context, to, submission, earlier?.callee);
  fold.newCall = undefined;
  if (submitted.kind === "refused") return submitted.refusal;
  useUp(row, earlier?.call);
  return submitted;
}

function prepareRemote(
  { fold: { tables }, row }: CommandContext,
  to: number,
  { input: bytes, ...submission }: Submission,
  joins: string | undefined,
): Called {
  const refusal = refuseFullOutbox(tables, to);
  if (refusal !== undefined) return { kind: "refused", refusal };
  const originals = row.source.kind === "restart" ? originalsOf(tables, row) : undefined;
  return { kind: "remote", to, message: { kind: "invoke", ...submission, bytes, joins, originals } };
}

/**
 * Removes a matched call from the inherited calls, so that each call of the original invocation matches only one call of its
 * restart.
 */
function useUp(row: Invocation, call: InheritedCall | undefined): void {
  if (call === undefined || row.inherited === undefined) return;
  row.inherited = { ...row.inherited, calls: row.inherited.calls.filter((each) => each !== call) };
}

/** Applies the command and returns true if it repeats a kept call or send. */
function repeatsKeptCall(
  context: CommandContext,
  command: CallCommand | OneWayCallCommand,
  record: () => void,
): boolean {
  const call = inheritedCallOf(context.row, command)?.call;
  if (call?.isKept !== true) return false;
  const unusedId = takeId(context);
  useUp(context.row, call);
  record();
  answerKeptCall(context, command, call.callee ?? unusedId, call.result);
  return true;
}

export function callHandler(
  context: CommandContext,
  command: CallCommand,
  record: () => void,
): Refusal | undefined {
  const { fold, row } = context;
  const reused = refuseReusedIds(row, command) ?? refuseWhileEnding(row);
  if (reused !== undefined) return reused;
  const mode = callModeOf(fold.tables, command);
  const isCancelled = mode !== "cleanup" && precedesCancel(row, command);
  if (repeatsKeptCall(context, command, record)) {
    setCallMode(row, command.completionId, mode);
    setCallDeadline(fold, row, command);
    if (isCancelled) cancelCall(fold, row, command.completionId, "caller");
    return undefined;
  }
  // A callee that is cancelled below must not start, and must not supersede or replace the calls of other callers.
  const submitted = isCancelled
    ? submitCallee(context, withoutQueueing(command), fold.at + 1)
    : submitCallee(context, command, 0);
  if ("code" in submitted)
    return isBadKey(fold, submitted) ? failCall(context, command, record, submitted) : submitted;
  record();
  if (submitted.kind === "refused") return submitted.refusal;
  if (submitted.kind === "remote") {
    const { invocationIdCompletionId: completionId, completionId: resultId } = command;
    const hasRule = mode === undefined ? undefined : (true as const);
    const message = isCancelled ? { ...submitted.message, isCancelled, hasRule } : submitted.message;
    sendRequest(context, submitted.to, { kind: "call", completionId, resultId }, message);
    setCallMode(row, resultId, isCancelled && hasRule ? "cancelled" : mode);
    setCallDeadline(fold, row, command);
    return undefined;
  }
  const child = submitted.row;
  answer(fold, row, MessageType.CallInvocationIdCompletion, command.invocationIdCompletionId, {
    kind: "invocation-id",
    id: child.id,
  });
  const failure = submitted.kind === "existed" ? refuseExisting(context, child, command) : undefined;
  if (failure !== undefined) {
    answer(fold, row, MessageType.CallCompletion, command.completionId, { kind: "failure", failure });
    return undefined;
  }
  waitForCallee(context, command.completionId, child);
  setCallMode(row, command.completionId, mode);
  setCallDeadline(fold, row, command);
  if (submitted.kind === "created") breakDeadlock(context, submitted.row, command.completionId);
  if (isCancelled && mode !== undefined) cancelCall(fold, row, command.completionId, "caller");
  else if (isCancelled) cancelCallTree(fold, child.id, "");
  return undefined;
}

function withoutQueueing({ queueing: _queueing, ...command }: CallCommand): CallCommand {
  return command;
}

/**
 * Fails a call that cannot succeed on retry. The SDK also waits for the callee's invocation id, so it is given an id that
 * belongs to no invocation.
 */
function failCall(
  { fold, row, ids, nextId }: CommandContext,
  command: CallCommand,
  record: () => void,
  { code, message }: Refusal,
): undefined {
  record();
  const id = must(ids[nextId - 1], "the call has taken an id");
  answer(fold, row, MessageType.CallInvocationIdCompletion, command.invocationIdCompletionId, {
    kind: "invocation-id",
    id,
  });
  const failure: Failure = { code: 400, message, metadata: [["holdfast.code", code]] };
  answer(fold, row, MessageType.CallCompletion, command.completionId, { kind: "failure", failure });
  return undefined;
}

/** Completes a call with its callee's outcome, either immediately or when the callee completes. */
export function waitForCallee(
  { fold, row }: Pick<CommandContext, "fold" | "row">,
  completionId: number,
  callee: Readonly<Invocation>,
): void {
  if (callee.result !== undefined) {
    answer(fold, row, MessageType.CallCompletion, completionId, callee.result);
    return;
  }
  openOperation(row, completionId, { kind: "call", detail: callee.id, since: fold.at, timer: "" });
  addWaiter(fold.tables, callee.id, { id: row.id, completionId, kind: "call" });
}

/** Returns the reason why an existing invocation cannot be called, if any. For example, an invocation cannot wait for itself. */
function refuseExisting(
  { fold, row }: CommandContext,
  child: Readonly<Invocation>,
  { parameter, completionId }: CallCommand,
): Failure | undefined {
  const conflict = conflictOf(fold, child, parameter, originalsOf(fold.tables, row));
  if (conflict !== undefined || child.result !== undefined) return conflict;
  return findDeadlock(fold, row, child, { kind: "call", completionId, isCreated: false });
}

/**
 * Fails a new invocation that would wait forever, because it needs a lock whose holder is waiting for the caller. The
 * failure names the chain of invocations and becomes the outcome of the call.
 */
function breakDeadlock(context: CommandContext, child: Invocation, completionId: number): void {
  if (child.status !== "queued") return;
  const failure = findDeadlock(context.fold, context.row, child, {
    kind: "call",
    completionId,
    isCreated: true,
  });
  if (failure !== undefined) completeInvocation(context.fold, child, { kind: "failure", failure });
}

export function sendToHandler(
  context: CommandContext,
  command: OneWayCallCommand,
  record: () => void,
): Refusal | undefined {
  const { fold, row } = context;
  const reused = refuseReusedId(row, command.invocationIdCompletionId);
  if (reused !== undefined) return reused;
  if (repeatsKeptCall(context, command, record)) return undefined;
  const submitted = submitCallee(context, command, command.invokeAt);
  if ("code" in submitted) return submitted;
  record();
  if (submitted.kind === "refused") return submitted.refusal;
  const completionId = command.invocationIdCompletionId;
  if (submitted.kind === "remote") {
    sendRequest(context, submitted.to, { kind: "send", completionId }, submitted.message);
    return undefined;
  }
  answer(fold, row, MessageType.CallInvocationIdCompletion, completionId, {
    kind: "invocation-id",
    id: submitted.row.id,
  });
  return undefined;
}
