/** The messages that write to streams. */
import type { StepOutputMessage, WriteStreamCommand } from "@holdfast/protocol";

import type { Refusal } from "../../rules/fold.ts";
import { refuseWrite, writeItems } from "../../rules/streams.ts";
import type { CommandContext } from "./context.ts";

export function writeStream(
  { fold, row }: CommandContext,
  command: WriteStreamCommand,
  record: () => void,
): Refusal | undefined {
  const refusal = refuseWrite(fold, row, command);
  if (refusal !== undefined) return refusal;
  record();
  writeItems(fold, row, command, 0);
  return undefined;
}

/** Appends the output of a step. The output is dropped if the step already has a result, which an operator may have set. */
export function writeStepOutput(
  { fold, row }: CommandContext,
  message: StepOutputMessage,
): Refusal | undefined {
  if (row.open.get(message.completionId)?.kind !== "run") return undefined;
  const refusal = refuseWrite(fold, row, message);
  if (refusal === undefined) writeItems(fold, row, message, message.completionId);
  return refusal;
}
