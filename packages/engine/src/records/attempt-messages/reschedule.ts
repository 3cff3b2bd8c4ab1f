/** The command that changes the start time of a delayed send. */
import type { RescheduleCommand, Result } from "@holdfast/protocol";

import type { ApplyContext, Rejection } from "../../rules/core/apply-context.ts";
import { failureOfCode } from "../../rules/core/rejections.ts";
import { rescheduleInvocation } from "../reschedule.ts";
import { type CommandContext, completeCommandNow, appendCommandToJournal } from "./command-context.ts";
import { sendPartitionRequest } from "./cross-partition-call.ts";
import { rejectReusedOpId } from "./run-sleep-output.ts";

export function applyReschedule(attempt: CommandContext, command: RescheduleCommand): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = rejectReusedOpId(row, command.completionId);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  const { target: id, completionId, invokeAt: startAt } = command;
  const to = context.tables.partitions.remoteOwnerOf(id);
  if (to === undefined) completeCommandNow(attempt, command, runRescheduleCommand(context, id, startAt));
  else
    sendPartitionRequest(attempt, to, { kind: "reschedule", completionId }, { kind: "lookup", id, startAt });
  return undefined;
}

export function runRescheduleCommand(context: ApplyContext, id: string, startAt: number): Result {
  const outcome = rescheduleInvocation(context, id, startAt);
  if (outcome.ok) return { kind: "void" };
  // Return 404 for an unknown invocation, as attach does. Any other error means that the request came too late.
  const code = outcome.code === "invocation-not-found" ? 404 : 409;
  return { kind: "failure", failure: failureOfCode(code, outcome.code, outcome.message) };
}
