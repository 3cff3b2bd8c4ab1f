/** The commands that send signals to other invocations, and settle their awakeables. */
import {
  CANCEL_SIGNAL_INDEX,
  FIRST_AWAKEABLE_INDEX,
  parseAwakeableId,
  type CompleteAwakeableCommand,
  type SendSignalCommand,
} from "@holdfast/protocol";

import type { RemoteSignal } from "../../partition-rows.ts";
import type { ApplyContext, Rejection } from "../../rules/core/apply-context.ts";
import { sdkCancelsCallees } from "../../rules/deployments/restate-compatibility.ts";
import { sendToPartition } from "../../rules/partitions/partition-outbox.ts";
import { inFlightContinuation } from "../../rules/restarts/restart-chain.ts";
import { sendSignal } from "../signal.ts";
import { type CommandContext, appendCommandToJournal } from "./command-context.ts";

/** Sends a signal. The sender is unaffected if the target is unknown or has completed. */
export function applySendSignal(attempt: CommandContext, command: SendSignalCommand): undefined {
  const { context, row } = attempt;
  appendCommandToJournal(attempt);
  const mayRepeatCancel =
    command.index === CANCEL_SIGNAL_INDEX &&
    row.cancelledInAttempt > 0 &&
    (!sdkCancelsCallees(context, row) || context.tables.hasBehavior("uninterruptedCleanup"));
  const { target: id, index, signalName: name, result } = command;
  signal(context, {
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

function signal(context: ApplyContext, message: RemoteSignal): void {
  const to = context.tables.partitions.remoteOwnerOf(message.id);
  if (to === undefined) applyRemoteSignalMessage(context, message);
  else sendToPartition(context, to, message);
}

export function applyRemoteSignalMessage(context: ApplyContext, message: RemoteSignal): void {
  const { id, index, name, result, sender } = message;
  if (index === CANCEL_SIGNAL_INDEX && isFailedCallee(context, message)) return;
  if (!wasForwarded(context, message))
    sendSignal(context, { id, index, name, isFromHandler: true }, result, sender);
}

/** A caller that cancels its failed callee while it cleans up has not withdrawn the work, but does stop a restart. */
function isFailedCallee({ tables }: ApplyContext, { id, sender }: RemoteSignal): boolean {
  const callee = tables.invocations.get(id);
  return callee?.extras?.handledBy === sender && inFlightContinuation(tables, callee) === undefined;
}

/**
 * True if the callee has already been cancelled together with the caller. A second cancel would interrupt its cleanup.
 */
function wasForwarded({ tables }: ApplyContext, { id, sender, mayRepeatCancel }: RemoteSignal): boolean {
  const callee = mayRepeatCancel === true ? tables.invocations.get(id) : undefined;
  if (callee === undefined || callee.source.kind === "ingress") return false;
  return callee.source.id === sender && callee.cancelledInAttempt > 0;
}

export function applyCompleteAwakeableCommand(
  attempt: CommandContext,
  command: CompleteAwakeableCommand,
): Rejection | undefined {
  const { context, row } = attempt;
  const awakeable = parseAwakeableId(command.awakeableId);
  if (awakeable === undefined || awakeable.signalIndex < FIRST_AWAKEABLE_INDEX) {
    return {
      code: "awakeable-id-invalid",
      message: `Not an awakeable id: ${command.awakeableId.slice(0, 100)}`,
    };
  }
  appendCommandToJournal(attempt);
  const { invocationId: id, signalIndex: index } = awakeable;
  signal(context, { kind: "signal", id, index, result: command.result, sender: row.id });
  return undefined;
}
