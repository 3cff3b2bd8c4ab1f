/** The commands for durable promises of the handler's workflow. */
import {
  MessageType,
  type CompletePromiseCommand,
  type GetPromiseCommand,
  type PeekPromiseCommand,
  type Result,
} from "@holdfast/protocol";

import type { Rejection } from "../../rules/core/apply-context.ts";
import { failureOfCode } from "../../rules/core/rejections.ts";
import { notWorkflowText } from "../../rules/core/versioned-error-texts.ts";
import { maySettlePromiseLate } from "../../rules/deployments/restate-compatibility.ts";
import {
  readOrWatchPromise,
  peekDurablePromise,
  settleDurablePromise,
  type DurablePromiseId,
  type SettlePromiseResult,
} from "../../rules/journal/durable-promises.ts";
import { completeCommand } from "../../rules/journal/journal.ts";
import { removeReplaceableRun } from "../../rules/lifecycle/submit.ts";
import { type CommandContext, completeCommandNow, appendCommandToJournal } from "./command-context.ts";
import { addOpenOperation, rejectReusedOpId } from "./run-sleep-output.ts";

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

function toPromiseName({ row: { target } }: CommandContext, name: string): DurablePromiseId {
  return { ...target, name };
}

export function applyGetPromise(attempt: CommandContext, command: GetPromiseCommand): Rejection | undefined {
  const rejection = rejectOutsideWorkflow(attempt) ?? rejectReusedOpId(attempt.row, command.completionId);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  completeCommandOnPromise(attempt, command);
  return undefined;
}

/** Completes the command with the promise's outcome, either immediately or when the promise is settled. */
export function completeCommandOnPromise(
  attempt: CommandContext,
  { key, completionId }: Pick<GetPromiseCommand, "key" | "completionId">,
): void {
  const { context, row } = attempt;
  const present = readOrWatchPromise(context, toPromiseName(attempt, key), { id: row.id, completionId });
  if (present !== undefined)
    completeCommand(context, row, MessageType.GetPromiseCompletion, completionId, present);
  else addOpenOperation(row, completionId, { kind: "promise", detail: key, since: context.at, timer: "" });
}

export function applyPeekPromiseCommand(
  attempt: CommandContext,
  command: PeekPromiseCommand,
): Rejection | undefined {
  const rejection = rejectOutsideWorkflow(attempt) ?? rejectReusedOpId(attempt.row, command.completionId);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  const present = peekDurablePromise(attempt.context.tables, toPromiseName(attempt, command.key));
  completeCommandNow(attempt, command, present ?? { kind: "void" });
  return undefined;
}

export function applyCompletePromiseCommand(
  attempt: CommandContext,
  command: CompletePromiseCommand,
): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = rejectOutsideWorkflow(attempt) ?? rejectReusedOpId(attempt.row, command.completionId);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  removeReplaceableRun(context, row.target);
  const settled = settleDurablePromise(
    context,
    toPromiseName(attempt, command.key),
    command.result,
    maySettlePromiseLate(context, row),
  );
  completeCommandNow(attempt, command, settlementResult(settled, command.key));
  return undefined;
}

function settlementResult(settled: SettlePromiseResult, name: string): Result {
  if (settled.kind === "settled") return { kind: "void" };
  const code = settled.kind === "closed" ? "workflow-completed" : "promise-already-completed";
  const message =
    settled.kind === "closed"
      ? `The workflow has completed: promise "${name}" is closed`
      : `Promise "${name}" was already completed`;
  return { kind: "failure", failure: failureOfCode(409, code, message) };
}
