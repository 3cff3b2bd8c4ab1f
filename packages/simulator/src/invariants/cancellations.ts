/**
 * CAN-4: A cancellation takes effect. An attempt that has received a cancellation is retried in only two cases: a step
 * failed, or the replay did not reach a step that might have to be undone. An invocation that ends as cancelled has started
 * to undo every step that needs it.
 */

import { isCancelSignal } from "@holdfast/engine";
import {
  decodeValue,
  isCommandType,
  isUndoStep,
  MessageType,
  parseVersionMarkerName,
  UNDO_PREFIX,
  type Failure,
} from "@holdfast/protocol";

import type { InvocationHistory, DurableState, AppliedRecord } from "./durable-state.ts";
import { findEndMessage, messageOf } from "./entries.ts";
import type { Checker, Monitor } from "./monitor.ts";

/** The error code of an attempt that ended because the handler or one of its steps threw. */
const THROWN: ReadonlySet<number> = new Set([500, 690]);

export class CancellationMonitor implements Monitor {
  readonly ids = ["CAN-4"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  readonly #accidents: RegExp | undefined;

  /** `accidents` matches the errors that programs throw. It is undefined if programs may also diverge from their journals. */
  constructor(checker: Checker, durable: DurableState, accidents: RegExp | undefined) {
    this.#checker = checker;
    this.#durable = durable;
    this.#accidents = accidents;
  }

  follow({ record: { body }, outcome }: AppliedRecord): void {
    if (body.kind !== "attempt-messages" || !outcome.ok) return;
    const account = this.#durable.account(body.id);
    const end = findEndMessage(body);
    if (account === undefined || end === undefined) return;
    const cancel = account.entries.find(isCancelSignal);
    if (cancel === undefined) return;
    const result = account.outcome?.result;
    if (end.type === MessageType.End && result?.kind === "failure") this.#checkEnd(account, result.failure);
    if (end.type !== MessageType.Error || !THROWN.has(end.code)) return;
    if (cancel.attempt === body.attempt && end.sawCancel !== true) return;
    // An error from the simulated library is no reason to retry. The library fails only after the cancellation, and a replay
    // always reaches the recorded steps before it delivers the cancellation.
    const isBlocked = end.message.includes("may have to be undone") && !end.message.includes("the library");
    this.#checker.holds(
      "CAN-4",
      end.relatedCommandType === MessageType.Run || isBlocked,
      () => `${body.id} was cancelled, but attempt ${body.attempt} is retried after: ${end.message}`,
    );
  }

  #checkEnd({ id, entries }: InvocationHistory, { metadata }: Failure): void {
    const fields = new Map(metadata);
    if (fields.get("holdfast.name") !== "CancelledError") return;
    // A cancelled invocation also ends as cancelled if its replay diverges from the journal. Check the cause, so that such a
    // mismatch does not go unnoticed.
    const cause = fields.get("holdfast.cause");
    // Allow one kind of mismatch. If an earlier attempt failed and started to undo, a replay that succeeds at that point
    // encounters the recorded undo step, or the `EndCalls` that precedes the undo steps.
    const meetsUndo = cause?.includes(`recorded: run \\"${UNDO_PREFIX}`) === true;
    this.#checker.holds(
      "CAN-4",
      cause === undefined ||
        meetsUndo ||
        meetsEndCalls(cause, entries) ||
        meetsUndoAtVersionMarker(cause, entries) ||
        this.#accidents?.test(cause) !== false ||
        isFailureOfCall(cause, entries),
      () => `${id} ended as cancelled after an error that its program never throws: ${cause}`,
    );
    const left = new Map<number, string>();
    const undone = new Set<string>();
    for (const entry of entries) {
      if (!isCommandType(entry.type) && entry.type !== MessageType.RunCompletion) continue;
      const message = messageOf(entry);
      if (message.type === MessageType.RunCompletion && message.result.kind === "failure")
        left.delete(message.completionId);
      if (message.type !== MessageType.Run) continue;
      const { name = "", completionId, hasNoUndo } = message;
      if (isUndoStep(message)) undone.add(name.slice(UNDO_PREFIX.length));
      else if (hasNoUndo !== true) left.set(completionId, name);
    }
    for (const name of left.values())
      this.#checker.holds(
        "CAN-4",
        undone.has(name),
        () => `${id} ended as cancelled without undoing "${name}"`,
      );
  }
}

/**
 * Returns true if the stored cause is the failure of one of the invocation's calls. Programs rethrow such failures, and the
 * failure of a cancelled or killed callee has a message that no program has written.
 */
function isFailureOfCall(cause: string, entries: InvocationHistory["entries"]): boolean {
  const error = decodeValue(new TextEncoder().encode(cause));
  // The SDK writes "NAME: MESSAGE (cause: CAUSES)". The callee's own cause was checked when the callee ended.
  const thrown = error instanceof Error ? /^\w+: (.*?)(?: \(cause: |$)/s.exec(error.message)?.[1] : undefined;
  return entries
    .map(messageOf)
    .some(
      (message) =>
        message.type === MessageType.CallCompletion &&
        message.result.kind === "failure" &&
        message.result.failure.message === thrown,
    );
}

/** Returns true if the stored cause is a mismatch at a recorded `EndCalls`. */
function meetsEndCalls(cause: string, entries: InvocationHistory["entries"]): boolean {
  const index = /no longer matches the journal of \w+, at command (\d+)\./.exec(cause)?.[1];
  return entries.filter(({ type }) => isCommandType(type))[Number(index)]?.type === MessageType.EndCalls;
}

/**
 * Returns true if the program threw because `ctx.since` was false, and first asked after the undo had begun. The recorded undo step is
 * then a command that the replay has not issued, which makes the result false.
 */
export function meetsUndoAtVersionMarker(cause: string, entries: InvocationHistory["entries"]): boolean {
  const name = /ctx\.since\(\\"([^\\]+)\\"\) is false/.exec(cause)?.[1];
  if (name === undefined) return false;
  let hasUndoBegun = false;
  for (const entry of entries) {
    const message = messageOf(entry);
    if (
      message.type === MessageType.Signal &&
      message.note !== undefined &&
      parseVersionMarkerName(message.note) === name
    )
      return hasUndoBegun;
    hasUndoBegun ||=
      message.type === MessageType.EndCalls || (message.type === MessageType.Run && isUndoStep(message));
  }
  return false;
}
