/** The commands that send signals to other invocations, and settle their awakeables. */
import {
  CANCEL_SIGNAL,
  FIRST_AWAKEABLE_SIGNAL,
  parseAwakeableId,
  type CompleteAwakeableCommand,
  type SendSignalCommand,
} from "@holdfast/protocol";

import { isFifthEdition } from "../../limits.ts";
import type { Refusal } from "../../rules/fold.ts";
import { cancelsCallees } from "../../rules/restate.ts";
import { sendSignal } from "../signal.ts";
import type { CommandContext } from "./context.ts";

/** Sends a signal. If the target is unknown or has completed, the signal is dropped and the sender is unaffected. */
export function sendSignalCommand(
  context: CommandContext,
  command: SendSignalCommand,
  record: () => void,
): undefined {
  const { fold, row } = context;
  record();
  if (isPassedOnAlready(context, command)) return undefined;
  sendSignal(
    fold,
    { id: command.target, index: command.index, name: command.signalName },
    command.result,
    row.id,
  );
  return undefined;
}

/**
 * True if the callee has already been cancelled together with the caller. A second cancel would interrupt its cleanup.
 */
function isPassedOnAlready(context: CommandContext, command: SendSignalCommand): boolean {
  if (command.index !== CANCEL_SIGNAL || context.row.cancelledInAttempt === 0) return false;
  if (cancelsCallees(context.fold, context.row) && !isFifthEdition(context.fold.tables.settings))
    return false;
  const callee = context.fold.tables.invocations.get(command.target);
  if (callee === undefined || callee.source.kind === "ingress") return false;
  return callee.source.id === context.row.id && callee.cancelledInAttempt > 0;
}

export function completeAwakeable(
  context: CommandContext,
  command: CompleteAwakeableCommand,
  record: () => void,
): Refusal | undefined {
  const { fold, row } = context;
  const awakeable = parseAwakeableId(command.awakeableId);
  if (awakeable === undefined || awakeable.signalIndex < FIRST_AWAKEABLE_SIGNAL) {
    return {
      code: "awakeable-id-invalid",
      message: `Not an awakeable id: ${command.awakeableId.slice(0, 100)}`,
    };
  }
  record();
  sendSignal(
    fold,
    { id: awakeable.invocationId, index: awakeable.signalIndex, name: undefined },
    command.result,
    row.id,
  );
  return undefined;
}
