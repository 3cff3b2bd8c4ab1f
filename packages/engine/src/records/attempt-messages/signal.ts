/** The commands that send signals to other invocations, and settle their awakeables. */
import {
  CANCEL_SIGNAL,
  FIRST_AWAKEABLE_SIGNAL,
  parseAwakeableId,
  type CompleteAwakeableCommand,
  type SendSignalCommand,
} from "@holdfast/protocol";

import type { SignalMessage } from "../../partition-rows.ts";
import type { Fold, Refusal } from "../../rules/fold.ts";
import { sendMessage } from "../../rules/partition-outbox.ts";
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
  const mayRepeatCancel =
    command.index === CANCEL_SIGNAL &&
    row.cancelledInAttempt > 0 &&
    (!cancelsCallees(fold, row) || fold.tables.hasBehavior("uninterruptedCleanup"));
  const { target: id, index, signalName: name, result } = command;
  signal(fold, {
    kind: "signal",
    id,
    index,
    name,
    result,
    sender: row.id,
    mayRepeatCancel: mayRepeatCancel || undefined,
  });
  return undefined;
}

function signal(fold: Fold, message: SignalMessage): void {
  const to = fold.tables.partitions.remoteOwnerOf(message.id);
  if (to === undefined) applySignalMessage(fold, message);
  else sendMessage(fold, to, message);
}

export function applySignalMessage(fold: Fold, message: SignalMessage): void {
  const { id, index, name, result, sender } = message;
  if (!isPassedOnAlready(fold, message)) sendSignal(fold, { id, index, name }, result, sender);
}

/**
 * True if the callee has already been cancelled together with the caller. A second cancel would interrupt its cleanup.
 */
function isPassedOnAlready({ tables }: Fold, { id, sender, mayRepeatCancel }: SignalMessage): boolean {
  const callee = mayRepeatCancel === true ? tables.invocations.get(id) : undefined;
  if (callee === undefined || callee.source.kind === "ingress") return false;
  return callee.source.id === sender && callee.cancelledInAttempt > 0;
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
  const { invocationId: id, signalIndex: index } = awakeable;
  signal(fold, { kind: "signal", id, index, result: command.result, sender: row.id });
  return undefined;
}
