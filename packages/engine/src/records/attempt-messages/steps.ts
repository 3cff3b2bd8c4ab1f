/** The commands for outputs, steps and sleeps. */
import { isUndoStep, type OutputCommand, type RunCommand, type SleepCommand } from "@holdfast/protocol";

import type { Invocation, OpenOperation } from "../../rows.ts";
import { setExtras, type Refusal } from "../../rules/fold.ts";
import { isUndoOf } from "../../rules/journal-limits.ts";
import { setTimer } from "../../rules/timers.ts";
import type { CommandContext } from "./context.ts";

/** Registers a command as an open operation that is waiting for its completion. */
export function openOperation(
  row: Invocation,
  completionId: number,
  operation: Pick<OpenOperation, "kind" | "detail" | "since" | "timer">,
): void {
  row.open.set(completionId, { ...operation, failures: 0, lastFailure: "", nextTryAt: 0 });
}

/**
 * Rejects a completion id that is in use. This detects only the ids of open operations, which is sufficient because the SDK
 * never reuses an id.
 */
export function refuseReusedId(row: Invocation, completionId: number): Refusal | undefined {
  if (completionId > 0 && !row.open.has(completionId)) return undefined;
  return { code: "protocol-violation", message: `Completion id ${completionId} is not free` };
}

/** Like `refuseReusedId`, for the two ids of a call. */
export function refuseReusedIds(
  row: Invocation,
  ids: { readonly invocationIdCompletionId: number; readonly completionId: number },
): Refusal | undefined {
  const { invocationIdCompletionId, completionId } = ids;
  if (invocationIdCompletionId === completionId) {
    return { code: "protocol-violation", message: `Completion id ${completionId} was given twice` };
  }
  return refuseReusedId(row, invocationIdCompletionId) ?? refuseReusedId(row, completionId);
}

export function output(context: CommandContext, command: OutputCommand, record: () => void): undefined {
  record();
  context.row.output = command.result;
  return undefined;
}

export function run(context: CommandContext, command: RunCommand, record: () => void): Refusal | undefined {
  const { fold, row } = context;
  const refusal = refuseReusedId(row, command.completionId);
  if (refusal !== undefined) return refusal;
  record();
  const isUndo = isUndoStep(command);
  if (isUndo !== isUndoOf(row, command.name ?? ""))
    setExtras(row, { hasOrdinaryUndoName: isUndo ? undefined : true });
  openOperation(row, command.completionId, {
    kind: "run",
    detail: command.name ?? "",
    since: fold.at,
    timer: "",
  });
  return undefined;
}

export function sleep(
  context: CommandContext,
  command: SleepCommand,
  record: () => void,
): Refusal | undefined {
  const { fold, row } = context;
  const refusal = refuseReusedId(row, command.completionId);
  if (refusal !== undefined) return refusal;
  record();
  const timer = setTimer(fold, command.wakeUpAt, {
    kind: "sleep",
    id: row.id,
    completionId: command.completionId,
  });
  openOperation(row, command.completionId, {
    kind: "sleep",
    detail: command.name ?? "",
    since: fold.at,
    timer,
  });
  return undefined;
}
