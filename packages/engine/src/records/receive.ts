/** Applies the messages of another partition, exactly once and in the order in which they were sent. */
import { unreachable } from "../assert.ts";
import { decodePartitionMessage, sentAtOf } from "../codec/partition-codec.ts";
import type { Outcome } from "../effect.ts";
import { REPLY_BYTES_MAX } from "../limits.ts";
import type { PartitionMessage, ReceiveRecord, TaskMessage } from "../partition-rows.ts";
import type { Fold } from "../rules/fold.ts";
import { applyGrant, applyReport } from "../rules/limit-reports.ts";
import { removeAcknowledged } from "../rules/partition-outbox.ts";
import { localTask } from "../rules/remote-tasks.ts";
import { runTask, runTasks } from "../rules/run-tasks.ts";
import { reportEventPressure } from "../rules/shared-events.ts";
import { spend } from "../rules/slices.ts";
import type { TaskStack } from "../rules/tasks.ts";
import { continueProbe } from "../rules/wait-probe.ts";
import { applyReply } from "./attempt-messages/remote.ts";
import { applySignalMessage } from "./attempt-messages/signal.ts";
import { followConfiguration } from "./configuration.ts";
import { applyEventMessage } from "./event-messages.ts";
import { serveInvoke, serveLookup } from "./remote-requests.ts";
import { applyStartMessage, serveStart } from "./remote-starts.ts";
import { applyStreamMessage } from "./stream-messages.ts";

/**
 * Ignores the messages that were already applied. The proposer bounds the number of messages, but each small request can cause
 * a reply with a large result. The record then stops early with a `pending` outcome, and the proposer must submit it again.
 */
export function receive(fold: Fold, { from, first, messages, acknowledged }: ReceiveRecord): Outcome {
  const { partitions } = fold.tables;
  const { received, tail } = partitions.link(from);
  if ((messages.length > 0 && first > received + 1) || acknowledged >= tail)
    return {
      ok: false,
      code: "request-invalid",
      message: `The messages of partition ${from} have a gap`,
    };
  removeAcknowledged(fold.tables, from, acknowledged);
  if (fold.tables.events.log.isBusy === true) reportEventPressure(fold);
  const bytesMax = partitions.link(from).bytes + REPLY_BYTES_MAX;
  for (const [index, { bytes, decoded, reservedId }] of messages.entries()) {
    if (first + index <= received) continue;
    if (partitions.link(from).bytes >= bytesMax) return { ok: true, detail: { pending: true } };
    const link = partitions.editLink(from);
    link.received = first + index;
    link.receivedSentAt = sentAtOf(bytes);
    applyMessage(fold, from, decoded ?? decodePartitionMessage(bytes), reservedId);
  }
  return { ok: true };
}

function applyMessage(fold: Fold, from: number, message: PartitionMessage, reservedId?: string): void {
  switch (message.kind) {
    case "invoke":
      if (serveStart(fold, from, message, reservedId)) return;
      return serveInvoke(fold, from, message, reservedId);
    case "emit":
    case "event":
    case "event-pressure":
    case "delete-events":
    case "cancel-clock":
      return applyEventMessage(fold, message, reservedId);
    case "stream-write":
    case "stream-close":
    case "stream-end":
    case "stream-joined":
      return applyStreamMessage(fold, from, message);
    case "start-outcome":
    case "run-report":
    case "stop-run":
      return applyStartMessage(fold, message);
    case "lookup":
      return serveLookup(fold, from, message);
    case "reply":
      return applyReply(fold, message);
    case "permit-report":
      return applyReport(fold, from, message);
    case "permit-grant":
      return applyGrant(fold, message);
    case "task":
      return applyTask(fold, message);
    case "wait-probe":
      return continueProbe(fold, message);
    case "signal":
      return applySignalMessage(fold, message);
    case "configure":
      return followConfiguration(fold, message);
    default:
      return unreachable(message, "message kind");
  }
}

/** A stop continues in the same record as far as the budget allows, so that it is faster than a recursion across partitions. */
function applyTask(fold: Fold, message: TaskMessage): void {
  const task = localTask(fold.tables, message.task);
  if (task === undefined) return;
  const stack: TaskStack = { top: "" };
  spend(fold);
  runTask(fold, stack, task, message);
  runTasks(fold, stack.top);
}
