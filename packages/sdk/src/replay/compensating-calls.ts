/** Reverses calls that have an `undo` option. Only a callee that succeeded is compensated, because the compensation needs its result. */
import { MessageType, type CallCommand, type Command, type NotificationResult } from "@holdfast/protocol";

import { TerminalError } from "../errors.ts";
import type { IssuedCommand } from "./command-tracker.ts";
import { DurableOp, neverSettles } from "./durable-operations.ts";
import type { LogContext } from "./error-conversion.ts";
import { mayHaveLeftEffect } from "./remaining-effects.ts";
import type { UndoTurn } from "./undo-order.ts";
import { IDS_PER_UNDO, UNDO_IDS_FROM } from "./undo.ts";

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
  beginUndo(completionId: number): void;
  peekRecorded(): Command | undefined;
}

/** Makes the compensating call, if it is due. Rejects with a TerminalError if the original call may still be in effect. */
export async function undoCall(
  host: CompensationHost,
  undoable: UndoableCall,
  endedCalls: Promise<unknown> | undefined,
  inTurn?: UndoTurn,
): Promise<undefined> {
  const next = host.peekRecorded();
  const isRecorded = next?.undoes === undoable.completionId;
  const result = await calleeResult(host, undoable, isRecorded ? undefined : endedCalls);
  if (result?.kind === "failure" && !mayHaveLeftEffect(result.failure)) return;
  // A replay can know of a result that arrived after an earlier attempt had continued without it.
  const wasSkipped = endedCalls !== undefined && next !== undefined && !isRecorded;
  if (result === undefined || result.kind === "failure" || wasSkipped)
    throw new TerminalError("the call has no result, but its callee may have left an effect");
  const compensate = (): Promise<undefined> => makeCompensatingCall(host, undoable, result);
  return await (inTurn === undefined ? compensate() : inTurn(compensate));
}

async function makeCompensatingCall(
  host: CompensationHost,
  undoable: UndoableCall,
  result: NotificationResult,
): Promise<undefined> {
  const undoes = undoable.completionId;
  const ids = { undoes, invocationIdCompletionId: UNDO_IDS_FROM + undoes * IDS_PER_UNDO + 1 };
  const completionId = ids.invocationIdCompletionId + 1;
  host.beginUndo(completionId);
  const request = undoable.compensate(result);
  const command = { type: MessageType.Call, ...request, ...ids, completionId, isCleanup: true } as const;
  if (host.issue(command) === undefined) return await neverSettles();
  const outcome = await waitForCall(host, `${request.service}/${request.handler}`, completionId).promise;
  if (outcome.kind === "failure") throw new TerminalError(outcome.failure.message);
}

/**
 * The result may be recorded but not delivered yet. Waiting for it makes the decision the same in every replay. Returns undefined if
 * `endedCalls` completes first, which means that an operator has ended the wait for the callees.
 */
export async function calleeResult(
  host: CompensationHost,
  { call, completionId }: Pick<UndoableCall, "call" | "completionId">,
  endedCalls: Promise<unknown> | undefined,
): Promise<NotificationResult | undefined> {
  if (call.callResult !== undefined) return call.callResult;
  const wait = waitForCall(host, call.name, completionId);
  await (endedCalls === undefined ? wait.promise : Promise.race([wait.promise, endedCalls]));
  return (call.callResult = wait.callResult);
}

function waitForCall(host: CompensationHost, name: string, id: number): DurableOp<NotificationResult> {
  const operation = new DurableOp("call", name, { kind: "completion", id }, (result) => result);
  host.register(operation as DurableOp);
  return operation;
}
