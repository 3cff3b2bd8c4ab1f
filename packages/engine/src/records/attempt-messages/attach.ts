/** The commands that wait for another invocation's outcome, or read it without waiting. */
import {
  MessageType,
  type AttachInvocationCommand,
  type Failure,
  type GetInvocationOutputCommand,
  type InvocationTarget,
} from "@holdfast/protocol";

import { isFifthEdition } from "../../limits.ts";
import { findDeadlock } from "../../rules/deadlock.ts";
import type { Refusal } from "../../rules/fold.ts";
import { answer } from "../../rules/journal.ts";
import { runOf } from "../../rules/promises.ts";
import { addWaiter } from "../../rules/waiters.ts";
import { takeId } from "./call.ts";
import type { CommandContext } from "./context.ts";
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
  if (target.kind !== "workflow" || !isFifthEdition(tables.settings)) return proposed;
  return runOf(tables, target)?.id ?? proposed;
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
  const target = fold.tables.invocations.get(id);
  if (target === undefined) {
    answer(fold, row, MessageType.AttachInvocationCompletion, completionId, {
      kind: "failure",
      failure: NOT_FOUND,
    });
    return undefined;
  }
  if (target.result !== undefined) {
    answer(fold, row, MessageType.AttachInvocationCompletion, completionId, target.result);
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
  const target = fold.tables.invocations.get(id);
  const result =
    target === undefined
      ? ({ kind: "failure", failure: NOT_FOUND } as const)
      : (target.result ?? ({ kind: "void" } as const));
  answer(fold, row, MessageType.GetInvocationOutputCompletion, command.completionId, result);
  return undefined;
}
