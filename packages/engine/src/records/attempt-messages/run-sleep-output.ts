/** The commands for outputs, steps and sleeps. */
import { isUndoStep, type OutputCommand, type RunCommand, type SleepCommand } from "@holdfast/protocol";

import type { Invocation, OpenCommand } from "../../rows.ts";
import type { Rejection } from "../../rules/core/apply-context.ts";
import { setTimer } from "../../rules/core/timers.ts";
import { isNamedUndoStep } from "../../rules/journal/journal-limits.ts";
import { recordUndoName } from "../../rules/lifecycle/record-ending.ts";
import { type CommandContext, appendCommandToJournal } from "./command-context.ts";

/** Registers a command as an open operation that is waiting for its completion. */
export function addOpenOperation(
  row: Invocation,
  completionId: number,
  { kind, detail, since, timer }: Pick<OpenCommand, "kind" | "detail" | "since" | "timer">,
): void {
  row.open.set(completionId, { kind, detail, since, timer, failures: 0, lastFailure: "", nextTryAt: 0 });
}

/**
 * Rejects a completion id that is in use. This detects only the ids of open operations, which is sufficient because the SDK
 * never reuses an id.
 */
export function rejectReusedOpId(row: Invocation, completionId: number): Rejection | undefined {
  if (completionId > 0 && !row.open.has(completionId)) return undefined;
  return { code: "protocol-violation", message: `Completion id ${completionId} is not free` };
}

/** Like `rejectReusedOpId`, for the two ids of a call. */
export function rejectReusedCompletionIds(
  row: Invocation,
  ids: { readonly invocationIdCompletionId: number; readonly completionId: number },
): Rejection | undefined {
  const { invocationIdCompletionId, completionId } = ids;
  if (invocationIdCompletionId === completionId) {
    return { code: "protocol-violation", message: `Completion id ${completionId} was given twice` };
  }
  return rejectReusedOpId(row, invocationIdCompletionId) ?? rejectReusedOpId(row, completionId);
}

export function applyOutputCommand(attempt: CommandContext, command: OutputCommand): undefined {
  appendCommandToJournal(attempt);
  attempt.row.output = command.result;
  return undefined;
}

export function applyRun(attempt: CommandContext, command: RunCommand): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = rejectReusedOpId(row, command.completionId);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  const isUndo = isUndoStep(command);
  if (isUndo !== isNamedUndoStep(row, command.name ?? "")) recordUndoName(row, isUndo);
  addOpenOperation(row, command.completionId, {
    kind: "run",
    detail: command.name ?? "",
    since: context.at,
    timer: "",
  });
  return undefined;
}

export function applySleep(attempt: CommandContext, command: SleepCommand): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = rejectReusedOpId(row, command.completionId);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  const timer = setTimer(context, command.wakeUpAt, "sleep", row.id, command.completionId);
  addOpenOperation(row, command.completionId, {
    kind: "sleep",
    detail: command.name ?? "",
    since: context.at,
    timer,
  });
  return undefined;
}
