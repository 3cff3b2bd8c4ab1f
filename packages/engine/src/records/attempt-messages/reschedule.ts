/** The command that changes the start time of a delayed send. */
import { MessageType, type RescheduleCommand, type Result } from "@holdfast/protocol";

import type { Refusal } from "../../rules/fold.ts";
import { answer } from "../../rules/journal.ts";
import { rescheduleInvocation } from "../reschedule.ts";
import type { CommandContext } from "./context.ts";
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
  const outcome = rescheduleInvocation(fold, command.target, command.invokeAt);
  const result: Result = outcome.ok
    ? { kind: "void" }
    : {
        kind: "failure",
        failure: {
          // Return 404 for an unknown invocation, as attach does. Any other error means that the request came too late.
          code: outcome.code === "invocation-not-found" ? 404 : 409,
          message: outcome.message,
          metadata: [["holdfast.code", outcome.code]],
        },
      };
  answer(fold, row, MessageType.RescheduleCompletion, command.completionId, result);
  return undefined;
}
