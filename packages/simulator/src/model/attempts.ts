/**
 * Models the messages of attempts. Rules:
 *
 * - Only messages of the newest attempt count.
 * - If a message is rejected, all later messages are dropped. Earlier messages remain in effect.
 * - The first result of a step is final.
 * - If an attempt suspends on something that has already arrived, the next attempt starts immediately. If nothing was
 *   recorded since the attempt started, the suspension is rejected instead, because the attempts would loop forever.
 *
 * The engine's test is `lifecycle/suspension.test.ts`.
 */

import { type RecordBody, type SessionMessage } from "@holdfast/engine";
import {
  CANCEL_SIGNAL_INDEX,
  decodeMessage,
  ErrorBehavior,
  isCommandType,
  MessageType,
  ProtocolError,
  type AwaitedIds,
  type ErrorMessage,
  type Failure,
  type ProtocolMessage,
  type ProposeRunCompletionMessage,
  type Result,
  type RunAttemptFailedMessage,
  type SuspensionMessage,
} from "@holdfast/protocol";

import { failAfterCallees } from "./callees.ts";
import { applyCommand, type RecordContext } from "./commands.ts";
import { killEarly } from "./deferred-stops.ts";
import { ANY_TEXT } from "./formatting.ts";
import { hasOpenStep, isOverfull } from "./journal-limits.ts";
import { entryOf, hasSignal, isCompleted, pendingCommands, signalsNamed } from "./journal.ts";
import { abort, cancel, complete, startAttempt, stopRunning, deliverHeldCancel } from "./lifecycle.ts";
import { Refused, Unacceptable, violation, type ModelInvocation, type ModelState } from "./model-state.ts";
import { failAttempt, madeProgress } from "./retry.ts";
import { recordSchemaResult } from "./schemas.ts";
import { closeExecutions, write } from "./streams.ts";
import { pendingStop } from "./tasks.ts";

type AttemptMessages = Extract<RecordBody, { readonly kind: "attempt-messages" }>;
type AttemptLost = Extract<RecordBody, { readonly kind: "attempt-lost" }>;

function runningAttempt(state: ModelState, id: string, attempt: number): ModelInvocation {
  const invocation = state.invocations.get(id);
  if (invocation?.status !== "running" || invocation.attempt !== attempt) throw new Refused("stale-attempt");
  return invocation;
}

export function attemptMessages(state: ModelState, record: AttemptMessages): void {
  const invocation = runningAttempt(state, record.id, record.attempt);
  if (pendingStop(state, invocation) === "kill") return killEarly(state, invocation);
  const ids = [...record.childIds];
  const takeId = (): string => ids.shift() ?? "";
  const hasStep = record.messages.some(({ type }) => type === MessageType.Run);
  const context = { takeId, hasStep, hasOverfilled: false };
  const isRunning = (): boolean => invocation.status === "running" && invocation.attempt === record.attempt;
  for (const [index, sent] of record.messages.entries()) {
    try {
      applyMessage(state, invocation, read(sent), context);
      const isLast = index === record.messages.length - 1;
      if (isLast && isRunning() && context.hasOverfilled && !hasOpenStep(invocation)) throw tooLong();
    } catch (error) {
      if (!(error instanceof Unacceptable)) throw error;
      abort(state, invocation);
      const failure = { code: 500, message: ANY_TEXT };
      const as = error.pause ? "pause" : "counted";
      failAttempt(state, invocation, {
        code: error.code,
        failure,
        as,
        delayMs: undefined,
        mayMissCancel: true,
      });
    }
    if (!isRunning()) return;
  }
}

function tooLong(): Unacceptable {
  return new Unacceptable("journal-too-long", true);
}

function read({ type, body }: SessionMessage): ProtocolMessage {
  try {
    return decodeMessage(type, body);
  } catch (error) {
    if (error instanceof ProtocolError) throw violation();
    throw error;
  }
}

function applyMessage(
  state: ModelState,
  invocation: ModelInvocation,
  message: ProtocolMessage,
  context: RecordContext,
): void {
  switch (message.type) {
    case MessageType.ProposeRunCompletion:
      context.hasOverfilled ||=
        pendingCommands(invocation).has(message.completionId) && isOverfull(state, invocation);
      return proposeResult(state, invocation, message);
    case MessageType.ProposeSchemaNote:
      return recordSchemaResult(state, invocation, message);
    case MessageType.SetTags:
      return;
    case MessageType.StepOutput:
      if (pendingCommands(invocation).get(message.completionId)?.type !== MessageType.Run) return;
      return write(state, invocation, message, message.completionId);
    case MessageType.StepStopped:
      return closeExecutions(state, invocation, "stopped", message.completionId);
    case MessageType.RunAttemptFailed:
      return stepFailed(state, invocation, message);
    case MessageType.Suspension:
      if (context.hasOverfilled || (hasOpenStep(invocation) && isOverfull(state, invocation)))
        throw tooLong();
      return suspend(state, invocation, message);
    case MessageType.Error:
      return failed(state, invocation, message);
    case MessageType.End:
      return complete(state, invocation, outputOf(invocation));
    default:
      return applyCommand(state, invocation, message, context);
  }
}

/** Returns the latest output of any attempt. A missing or void output is an empty value. */
export function outputOf({ journal }: ModelInvocation): Result {
  const output = journal.findLast(({ message }) => message.type === MessageType.Output)?.message;
  const result = output?.type === MessageType.Output ? output.result : ({ kind: "void" } as const);
  return result.kind === "void" ? { kind: "value", value: new Uint8Array(0) } : result;
}

/** Records a step's result. The proposing attempt gets an acknowledgement instead of a delivered completion. */
function proposeResult(
  state: ModelState,
  invocation: ModelInvocation,
  { completionId, result }: ProposeRunCompletionMessage,
): void {
  const open = pendingCommands(invocation).get(completionId);
  const message = { type: MessageType.RunCompletion, completionId, result } as const;
  if (open?.type === MessageType.Run) {
    const failures = invocation.stepFailures.get(completionId)?.failures ?? 0;
    const cause = failures > 0 ? `handler:${failures}` : "handler";
    closeExecutions(state, invocation, result.kind === "failure" ? "withdrawn" : "recorded", completionId);
    invocation.journal.push(entryOf(message, invocation.attempt, { cause }));
    madeProgress(invocation);
  } else if (
    open !== undefined ||
    !isCompleted(invocation.journal, completionId, MessageType.RunCompletion)
  ) {
    throw violation();
  }
  state.addEffect(invocation.id, `ack ${invocation.attempt} ${completionId}`);
}

/** Counts a step's failed executions across attempts. A failure of a step that is not open is ignored. */
function stepFailed(state: ModelState, invocation: ModelInvocation, message: RunAttemptFailedMessage): void {
  const command = pendingCommands(invocation).get(message.completionId);
  if (command === undefined) return;
  if (command.type !== MessageType.Run) throw violation();
  closeExecutions(state, invocation, "withdrawn", message.completionId);
  invocation.stepFailures.set(message.completionId, message);
}

function suspend(state: ModelState, invocation: ModelInvocation, message: SuspensionMessage): void {
  const { completions, signals, namedSignals } = message;
  if (completions.length + signals.length + namedSignals.length === 0) throw violation();
  const isOver = hasArrived(invocation, message);
  // Reject the suspension, because the next attempt would start with the same journal and suspend in the same way.
  if (isOver && invocation.journal.length === invocation.knownEntries) throw violation();
  closeExecutions(state, invocation, "withdrawn");
  madeProgress(invocation);
  invocation.failuresSinceCommand = 0;
  if (isOver) return startAttempt(state, invocation);
  invocation.awaiting = { completions, signals, namedSignals };
  stopRunning(state, invocation, "suspended");
  if (message.isProvisional === true && message.isBlocked === true) {
    const due = [state.now + 3_600_000, state.now + 7_200_000] as const;
    state.setTimer({ kind: "retry", id: invocation.id, completionId: 0, due });
  } else if (message.isProvisional === true) {
    // The delay is at least a second, and at most twice the age of the invocation.
    const due = [
      state.now + 1_000,
      state.now + 2 * Math.max(state.now - invocation.createdAt, 1_000),
    ] as const;
    state.setTimer({ kind: "retry", id: invocation.id, completionId: 0, due });
  }
  deliverHeldCancel(state, invocation);
}

/**
 * Returns true if anything that the suspension waits for has already arrived. A completion that was never requested also
 * ends the wait, because it can never arrive. A cancellation counts only if it arrived during this attempt. An earlier
 * cancellation was in the attempt's initial journal and might already have been consumed.
 */
function hasArrived(invocation: ModelInvocation, awaiting: AwaitedIds): boolean {
  const { journal, knownEntries } = invocation;
  const open = pendingCommands(invocation);
  return (
    awaiting.completions.some((id) => !open.has(id)) ||
    awaiting.signals.some((index) =>
      hasSignal(invocation, index, index === CANCEL_SIGNAL_INDEX ? knownEntries : 0),
    ) ||
    awaiting.namedSignals.some(([name, consumed]) => signalsNamed(journal, name) > consumed)
  );
}

const PROTOCOL_CODES: ReadonlyMap<number, string> = new Map([
  [570, "journal-mismatch"],
  [571, "protocol-violation"],
  [690, "incompatible-code"],
]);

function failed(state: ModelState, invocation: ModelInvocation, message: ErrorMessage): void {
  const isStatus = message.code >= 400 && message.code <= 599;
  const failure: Failure = { code: isStatus ? message.code : 500, message: message.message };
  const code = PROTOCOL_CODES.get(message.code) ?? "handler-error";
  if (message.commitQuestion !== undefined && state.settings.edition >= 10)
    invocation.commitQuestion = { ...message.commitQuestion, attempt: invocation.attempt };
  if (message.behavior === ErrorBehavior.Fail) {
    invocation.lastFailure = code;
    closeExecutions(state, invocation, "withdrawn");
    return failAfterCallees(state, invocation, failure);
  }
  const as = message.behavior === ErrorBehavior.Pause ? "pause" : "counted";
  const { awaiting, nextRetryDelayMs: delayMs } = message;
  const isWoken =
    awaiting !== undefined &&
    hasArrived(invocation, awaiting) &&
    invocation.journal.length > invocation.knownEntries;
  const mayMissCancel = message.sawCancel !== true;
  failAttempt(state, invocation, { code, failure, as, delayMs, awaiting, isWoken, mayMissCancel });
}

export function attemptLost(state: ModelState, record: AttemptLost): void {
  const invocation = runningAttempt(state, record.id, record.attempt);
  const { message, retryDelayMs } = record;
  const isUnreached = record.code === "deployment-busy" || record.code === "deployment-unavailable";
  const code = isUnreached || record.code === "session-closed" ? "deployment-unavailable" : record.code;
  const isUnsent = isUnreached || record.code === "incompatible-code";
  if (isUnsent && !invocation.journal.slice(1).some((entry) => isCommandType(entry.message.type))) {
    invocation.unreachedAttempts = (invocation.unreachedAttempts ?? 0) + 1;
    if (invocation.unreachedAttempts === invocation.attempt && invocation.cancel !== "none")
      return cancel(state, invocation);
  }
  const as = record.pause ? "pause" : record.counted ? "counted" : "lost";
  const delayMs = retryDelayMs < 0 ? undefined : retryDelayMs;
  failAttempt(state, invocation, {
    code,
    failure: { code: 500, message },
    as,
    delayMs,
    mayMissCancel: record.counted,
  });
}
