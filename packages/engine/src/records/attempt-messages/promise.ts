/** The commands for durable promises of the handler's workflow. */
import {
  MessageType,
  type CompletePromiseCommand,
  type GetPromiseCommand,
  type PeekPromiseCommand,
  type Result,
} from "@holdfast/protocol";

import type { Refusal } from "../../rules/fold.ts";
import { answer } from "../../rules/journal.ts";
import {
  awaitPromise,
  peekPromise,
  settlePromise,
  type PromiseName,
  type Settled,
} from "../../rules/promises.ts";
import { maySettleLate } from "../../rules/restate.ts";
import { notWorkflowMessage } from "../../rules/stored-messages.ts";
import { forgetReleasedRun } from "../../rules/submit.ts";
import type { CommandContext } from "./context.ts";
import { openOperation, refuseReusedId } from "./steps.ts";

function refuseOutsideWorkflow(context: CommandContext): Refusal | undefined {
  const { fold, row } = context;
  const { service, key, kind } = row.target;
  const isWorkflow =
    kind === "run" || (kind === "shared" && fold.tables.service(service)?.manifest.kind === "workflow");
  if (isWorkflow) return undefined;
  return {
    code: "protocol-violation",
    message: notWorkflowMessage(fold.tables.settings, `${service}/${key}`),
  };
}

function promiseOf({ row: { target } }: CommandContext, name: string): PromiseName {
  return { ...target, name };
}

export function getPromise(
  context: CommandContext,
  command: GetPromiseCommand,
  record: () => void,
): Refusal | undefined {
  const refusal = refuseOutsideWorkflow(context) ?? refuseReusedId(context.row, command.completionId);
  if (refusal !== undefined) return refusal;
  record();
  waitForPromise(context, command);
  return undefined;
}

/** Completes the command with the promise's outcome, either immediately or when the promise is settled. */
export function waitForPromise(
  context: CommandContext,
  { key, completionId }: Pick<GetPromiseCommand, "key" | "completionId">,
): void {
  const { fold, row } = context;
  const present = awaitPromise(fold, promiseOf(context, key), { id: row.id, completionId });
  if (present !== undefined) answer(fold, row, MessageType.GetPromiseCompletion, completionId, present);
  else openOperation(row, completionId, { kind: "promise", detail: key, since: fold.at, timer: "" });
}

export function peekPromiseCommand(
  context: CommandContext,
  command: PeekPromiseCommand,
  record: () => void,
): Refusal | undefined {
  const refusal = refuseOutsideWorkflow(context) ?? refuseReusedId(context.row, command.completionId);
  if (refusal !== undefined) return refusal;
  record();
  const present = peekPromise(context.fold.tables, promiseOf(context, command.key));
  answer(
    context.fold,
    context.row,
    MessageType.PeekPromiseCompletion,
    command.completionId,
    present ?? { kind: "void" },
  );
  return undefined;
}

export function completePromise(
  context: CommandContext,
  command: CompletePromiseCommand,
  record: () => void,
): Refusal | undefined {
  const { fold, row } = context;
  const refusal = refuseOutsideWorkflow(context) ?? refuseReusedId(context.row, command.completionId);
  if (refusal !== undefined) return refusal;
  record();
  forgetReleasedRun(fold, row.target);
  const settled = settlePromise(
    fold,
    promiseOf(context, command.key),
    command.result,
    maySettleLate(fold, row),
  );
  answer(
    fold,
    row,
    MessageType.CompletePromiseCompletion,
    command.completionId,
    answerOf(settled, command.key),
  );
  return undefined;
}

function answerOf(settled: Settled, name: string): Result {
  if (settled.kind === "settled") return { kind: "void" };
  const code = settled.kind === "closed" ? "workflow-completed" : "promise-already-completed";
  const message =
    settled.kind === "closed"
      ? `The workflow has completed: promise "${name}" is closed`
      : `Promise "${name}" was already completed`;
  return { kind: "failure", failure: { code: 409, message, metadata: [["holdfast.code", code]] } };
}
