/** The messages that write to streams. */
import type { StepOutputMessage, WriteStreamCommand } from "@holdfast/protocol";

import type { Rejection } from "../../rules/core/apply-context.ts";
import { checkStreamWrite, writeStreamItems } from "../../rules/streams/streams.ts";
import { type CommandContext, appendCommandToJournal } from "./command-context.ts";

export function applyWriteStream(
  attempt: CommandContext,
  command: WriteStreamCommand,
): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = checkStreamWrite(context, row, command);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  writeStreamItems(context, row, command, 0);
  return undefined;
}

/** Appends the output of a step. The output is dropped if the step already has a result, which an operator may have set. */
export function writeStepOutput(
  { context, row }: CommandContext,
  message: StepOutputMessage,
): Rejection | undefined {
  if (row.open.get(message.completionId)?.kind !== "run") return undefined;
  const rejection = checkStreamWrite(context, row, message);
  if (rejection === undefined) writeStreamItems(context, row, message, message.completionId);
  return rejection;
}
