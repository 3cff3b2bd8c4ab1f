/** The commands for durable promises of the handler's workflow. */
import {
  MessageType,
  type CompletePromiseCommand,
  type GetPromiseCommand,
  type PeekPromiseCommand,
  type Result,
} from "@holdfast/protocol";

import type { Rejection } from "../../rules/core/apply-context.ts";
import { codedFailure } from "../../rules/core/rejections.ts";
import { notWorkflowText } from "../../rules/core/versioned-error-texts.ts";
import { maySettlePromiseLate } from "../../rules/deployments/restate-compatibility.ts";
import {
  awaitPromise,
  peekPromise,
  settlePromise,
  type PromiseName,
  type SettleResult,
} from "../../rules/journal/durable-promises.ts";
import { completeCommand } from "../../rules/journal/journal.ts";
import { removeReplaceableRun } from "../../rules/lifecycle/submit.ts";
import { type CommandContext, completeCommandNow, recordCommand } from "./command-context.ts";
import { openOperation, rejectReusedId } from "./steps.ts";

function rejectOutsideWorkflow(attempt: CommandContext): Rejection | undefined {
  const { context, row } = attempt;
  const { service, key, kind } = row.target;
  const isWorkflow =
    kind === "run" || (kind === "shared" && context.tables.service(service)?.manifest.kind === "workflow");
  if (isWorkflow) return undefined;
  return {
    code: "protocol-violation",
    message: notWorkflowText(context.tables.settings, `${service}/${key}`),
  };
}

function toPromiseName({ row: { target } }: CommandContext, name: string): PromiseName {
  return { ...target, name };
}

export function getPromise(attempt: CommandContext, command: GetPromiseCommand): Rejection | undefined {
  const rejection = rejectOutsideWorkflow(attempt) ?? rejectReusedId(attempt.row, command.completionId);
  if (rejection !== undefined) return rejection;
  recordCommand(attempt);
  waitForPromise(attempt, command);
  return undefined;
}

/** Completes the command with the promise's outcome, either immediately or when the promise is settled. */
export function waitForPromise(
  attempt: CommandContext,
  { key, completionId }: Pick<GetPromiseCommand, "key" | "completionId">,
): void {
  const { context, row } = attempt;
  const present = awaitPromise(context, toPromiseName(attempt, key), { id: row.id, completionId });
  if (present !== undefined)
    completeCommand(context, row, MessageType.GetPromiseCompletion, completionId, present);
  else openOperation(row, completionId, { kind: "promise", detail: key, since: context.at, timer: "" });
}

export function peekPromiseCommand(
  attempt: CommandContext,
  command: PeekPromiseCommand,
): Rejection | undefined {
  const rejection = rejectOutsideWorkflow(attempt) ?? rejectReusedId(attempt.row, command.completionId);
  if (rejection !== undefined) return rejection;
  recordCommand(attempt);
  const present = peekPromise(attempt.context.tables, toPromiseName(attempt, command.key));
  completeCommandNow(attempt, command, present ?? { kind: "void" });
  return undefined;
}

export function completePromise(
  attempt: CommandContext,
  command: CompletePromiseCommand,
): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = rejectOutsideWorkflow(attempt) ?? rejectReusedId(attempt.row, command.completionId);
  if (rejection !== undefined) return rejection;
  recordCommand(attempt);
  removeReplaceableRun(context, row.target);
  const settled = settlePromise(
    context,
    toPromiseName(attempt, command.key),
    command.result,
    maySettlePromiseLate(context, row),
  );
  completeCommandNow(attempt, command, settlementResult(settled, command.key));
  return undefined;
}

function settlementResult(settled: SettleResult, name: string): Result {
  if (settled.kind === "settled") return { kind: "void" };
  const code = settled.kind === "closed" ? "workflow-completed" : "promise-already-completed";
  const message =
    settled.kind === "closed"
      ? `The workflow has completed: promise "${name}" is closed`
      : `Promise "${name}" was already completed`;
  return { kind: "failure", failure: codedFailure(409, code, message) };
}
