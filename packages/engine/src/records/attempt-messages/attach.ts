/** The commands that wait for another invocation's outcome, or read it without waiting. */
import {
  MessageType,
  type AttachInvocationCommand,
  type Failure,
  type GetInvocationOutputCommand,
  type InvocationTarget,
  type Result,
} from "@holdfast/protocol";

import { placeOf } from "../../placement.ts";
import type { Invocation } from "../../rows.ts";
import { findDeadlock } from "../../rules/deadlock.ts";
import type { Refusal } from "../../rules/fold.ts";
import { answer } from "../../rules/journal.ts";
import { runOf } from "../../rules/promises.ts";
import { addWaiter } from "../../rules/waiters.ts";
import { takeId } from "./call.ts";
import type { CommandContext } from "./context.ts";
import { sendRequest } from "./remote.ts";
import { openOperation, refuseReusedId } from "./steps.ts";

const NOT_FOUND: Failure = {
  code: 404,
  message: "not found",
  metadata: [["holdfast.code", "invocation-not-found"]],
};

/**
 * Resolves the target's id. Workflow runs are looked up here, because the proposer cannot know about a run that an earlier
 * command in the same record starts.
 */
function idOf(context: CommandContext, target: InvocationTarget): string {
  const { tables } = context.fold;
  const proposed = takeId(context);
  if (target.kind !== "workflow" || !tables.hasBehavior("attachToCurrentRun")) return proposed;
  return runOf(tables, target)?.id ?? proposed;
}

/** Sends the command to the partition of its target. Returns false if that is this partition. */
function forward(
  context: CommandContext,
  kind: "attach" | "output",
  { target, completionId }: AttachInvocationCommand | GetInvocationOutputCommand,
  id: string,
): boolean {
  const { partitions } = context.fold.tables;
  if (partitions.placement === undefined) return false;
  const workflow = target.kind === "workflow" ? target : undefined;
  const to =
    workflow === undefined
      ? partitions.remoteOwnerOf(id)
      : partitions.remoteOwnerAt(placeOf(partitions.placement, workflow));
  if (to !== undefined) sendRequest(context, to, { kind, completionId }, { kind: "lookup", id, workflow });
  return to !== undefined;
}

/** Returns the outcome of an invocation, a void result if it is in flight, or a failure if it does not exist. */
export function outputOf(row: Readonly<Invocation> | undefined): Result {
  return row === undefined ? { kind: "failure", failure: NOT_FOUND } : (row.result ?? { kind: "void" });
}

export function attachInvocation(
  context: CommandContext,
  command: AttachInvocationCommand,
  record: () => void,
): Refusal | undefined {
  const { fold, row } = context;
  const { completionId } = command;
  const refusal = refuseReusedId(row, completionId);
  if (refusal !== undefined) return refusal;
  const id = idOf(context, command.target);
  record();
  if (forward(context, "attach", command, id)) return undefined;
  const target = fold.tables.invocations.get(id);
  if (target === undefined || target.result !== undefined) {
    answer(fold, row, MessageType.AttachInvocationCompletion, completionId, outputOf(target));
    return undefined;
  }
  const failure = findDeadlock(fold, row, target, { kind: "attach", completionId, isCreated: false });
  if (failure !== undefined) {
    answer(fold, row, MessageType.AttachInvocationCompletion, completionId, { kind: "failure", failure });
  } else {
    openOperation(row, completionId, { kind: "attach", detail: id, since: fold.at, timer: "" });
    addWaiter(fold.tables, id, { id: row.id, completionId, kind: "attach" });
  }
  return undefined;
}

export function getInvocationOutput(
  context: CommandContext,
  command: GetInvocationOutputCommand,
  record: () => void,
): Refusal | undefined {
  const { fold, row } = context;
  const refusal = refuseReusedId(row, command.completionId);
  if (refusal !== undefined) return refusal;
  const id = idOf(context, command.target);
  record();
  if (forward(context, "output", command, id)) return undefined;
  const result = outputOf(fold.tables.invocations.get(id));
  answer(fold, row, MessageType.GetInvocationOutputCompletion, command.completionId, result);
  return undefined;
}
