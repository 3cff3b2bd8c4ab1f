/** Reverses calls that have an `undo` option. Only a callee that succeeded is compensated, because one that fails undoes itself. */
import { MessageType, type CallCommand, type Command, type NotificationResult } from "@holdfast/protocol";

import { asTerminalError, TerminalError } from "../errors.ts";
import type { IssuedCommand } from "./command-tracker.ts";
import { DurableOp, neverSettles } from "./durable-operations.ts";
import { logWarning, type LogContext } from "./error-conversion.ts";
import { IDS_PER_UNDO, isRecordedAsUnknown, UNDO_IDS_FROM } from "./undo.ts";

export type CallRequest = Omit<CallCommand, "type" | "invocationIdCompletionId" | "completionId">;

export interface UndoableCall {
  readonly call: DurableOp;
  readonly completionId: number;
  /** Decodes the callee's result, and runs the user's function. */
  compensate(result: NotificationResult): CallRequest;
}

/** The members of the session that compensating calls use. */
export interface CompensationHost extends LogContext {
  issue(command: IssuedCommand): Command | undefined;
  register(operation: DurableOp): void;
  beginCallUndo(completionId: number): void;
}

/** Makes the compensating call, if it is due. Rejects with a TerminalError if the original call may still be in effect. */
export async function undoCall(host: CompensationHost, undoable: UndoableCall): Promise<undefined> {
  const result = await calleeResult(host, undoable);
  if (!needsCompensation(result)) return;
  const ids = linkTo(undoable);
  const completionId = ids.invocationIdCompletionId + 1;
  host.beginCallUndo(completionId);
  const request = undoable.compensate(result);
  const command = { type: MessageType.Call, ...request, ...ids, completionId, isCleanup: true } as const;
  if (host.issue(command) === undefined) return await neverSettles();
  const outcome = await waitForCall(host, `${request.service}/${request.handler}`, completionId);
  if (outcome.kind === "failure") throw new TerminalError(outcome.failure.message);
}

/**
 * Compensates the calls that `cancelLosers` cancelled too late, when the handler has succeeded. No failure of this invocation could
 * report a failed compensation. It is therefore sent, so that it fails as an invocation without a caller and opens an incident.
 */
export async function undoRaceLosers(host: CompensationHost, losers: readonly UndoableCall[]): Promise<void> {
  const sends: IssuedCommand[] = [];
  for (const loser of losers) {
    const result = await calleeResult(host, loser);
    try {
      if (needsCompensation(result))
        sends.push({
          type: MessageType.OneWayCall,
          ...loser.compensate(result),
          ...linkTo(loser),
          invokeAt: 0,
        });
    } catch (error) {
      const terminal = asTerminalError(error);
      if (terminal === undefined) throw error;
      logWarning(host, `the call to ${loser.call.name} lost a race and was not undone: ${terminal.message}`);
    }
  }
  for (const send of sends) host.issue(send);
}

function needsCompensation(result: NotificationResult): boolean {
  if (isRecordedAsUnknown(result))
    throw new TerminalError("the call has no result, but its callee continued or had discarded its undos");
  return result.kind !== "failure";
}

function linkTo({ completionId }: UndoableCall): {
  readonly undoes: number;
  readonly invocationIdCompletionId: number;
} {
  return { undoes: completionId, invocationIdCompletionId: UNDO_IDS_FROM + completionId * IDS_PER_UNDO + 1 };
}

/** The result may be recorded but not delivered yet. Waiting for it makes the decision the same in every replay. */
async function calleeResult(
  host: CompensationHost,
  { call, completionId }: UndoableCall,
): Promise<NotificationResult> {
  return (call.callResult ??= await waitForCall(host, call.name, completionId));
}

function waitForCall(host: CompensationHost, name: string, id: number): Promise<NotificationResult> {
  const operation = new DurableOp("call", name, { kind: "completion", id }, (result) => result);
  host.register(operation as DurableOp);
  return operation.promise;
}
