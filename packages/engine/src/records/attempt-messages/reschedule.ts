/** The command that changes the start time of a delayed send. */
import { MessageType, type RescheduleCommand, type Result } from "@holdfast/protocol";

import type { Fold, Refusal } from "../../rules/fold.ts";
import { answer } from "../../rules/journal.ts";
import { rescheduleInvocation } from "../reschedule.ts";
import type { CommandContext } from "./context.ts";
import { sendRequest } from "./remote.ts";
import { refuseReusedId } from "./steps.ts";

export function rescheduleCommand(
  context: CommandContext,
  command: RescheduleCommand,
  record: () => void,
): Refusal | undefined {
  const { fold, row } = context;
  const refusal = refuseReusedId(row, command.completionId);
  if (refusal !== undefined) return refusal;
  record();
  const { target: id, completionId, invokeAt: startAt } = command;
  const to = fold.tables.partitions.remoteOwnerOf(id);
  if (to === undefined)
    answer(fold, row, MessageType.RescheduleCompletion, completionId, rescheduleResult(fold, id, startAt));
  else sendRequest(context, to, { kind: "reschedule", completionId }, { kind: "lookup", id, startAt });
  return undefined;
}

/** Reschedules an invocation, and returns the result of the command. */
export function rescheduleResult(fold: Fold, id: string, startAt: number): Result {
  const outcome = rescheduleInvocation(fold, id, startAt);
  if (outcome.ok) return { kind: "void" };
  // Return 404 for an unknown invocation, as attach does. Any other error means that the request came too late.
  const code = outcome.code === "invocation-not-found" ? 404 : 409;
  return {
    kind: "failure",
    failure: { code, message: outcome.message, metadata: [["holdfast.code", outcome.code]] },
  };
}
