/**
 * Models the `receive` record (docs/internals/decisions/partitions.md#messages-between-partitions). Each message takes effect
 * exactly once, and in order. A message leaves its outbox only when its receiver has acknowledged it.
 */

import { decodePartitionMessage, decodeRecords, must, type PartitionMessagesRecord } from "@holdfast/engine";

import { probe } from "./callees.ts";
import { advanceClock } from "./cancel-keys.ts";
import { followConfiguration } from "./configuration.ts";
import { runStack, runStop } from "./deferred-stops.ts";
import { receiveEvent } from "./events.ts";
import { linkTo } from "./links.ts";
import { Refused, type ModelState } from "./model-state.ts";
import type { MessageOf, ModelMessage } from "./partition-state.ts";
import { serveInvoke, serveLookup } from "./replies.ts";
import { applyReply, applyResult } from "./requests.ts";
import { serveRun, stopRun } from "./schedule-runs.ts";
import { applyRunReport } from "./schedule-state.ts";
import { applySignal } from "./signals.ts";
import type { Stack } from "./tasks.ts";

export function receive(
  state: ModelState,
  { from, first, messages, acknowledged }: PartitionMessagesRecord,
): void {
  const link = linkTo(state, from);
  const hasGap = messages.length > 0 && first > link.received + 1;
  if (hasGap || acknowledged > link.acknowledged + link.outbox.length) throw new Refused("request-invalid");
  for (; link.acknowledged < acknowledged; link.acknowledged++) link.outbox.shift();
  for (const { bytes } of messages.slice(link.received + 1 - first))
    applyMessage(state, from, readMessage(bytes));
}

export function readMessage(bytes: Uint8Array): ModelMessage {
  const message = decodePartitionMessage(bytes);
  if (message.kind !== "configure") return message;
  return { kind: "configure", change: must(decodeRecords(message.bytes)[0], "configuration change").body };
}

/** Applies the next message from a partition. */
export function applyMessage(state: ModelState, from: number, message: ModelMessage): void {
  linkTo(state, from).received += 1;
  switch (message.kind) {
    case "invoke":
      return (message.source.kind === "schedule" ? serveRun : serveInvoke)(state, from, message);
    case "run-report":
      return applyRunReport(state, message);
    case "stop-run":
      return stopRun(state, message.id, message.how);
    case "lookup":
      return serveLookup(state, from, message);
    case "reply":
      state.affected.add(message.requester.id);
      return applyReply(state, message);
    case "task":
      state.affected.add(message.task.subject);
      return applyTask(state, message);
    case "wait-probe":
      return probe(state, message);
    case "signal":
      state.affected.add(message.id);
      return applySignal(state, message);
    case "cancel-clock":
      return advanceClock(state, message.clock);
    case "emit":
    case "event":
      return receiveEvent(state, message);
    case "configure":
      return followConfiguration(state, message.change);
    default:
      throw new Error(`The model does not cover ${message.kind} messages`);
  }
}

/**
 * Applies a result, the removal of a waiter, a cancellation or a kill. A cancellation or kill takes effect only if its source is
 * still a caller, and then reaches all local callees in the same record.
 */
function applyTask(state: ModelState, message: MessageOf<"task">): void {
  const { task, result } = message;
  if (result !== undefined) return applyResult(state, task, result, message.links);
  const waiters = state.invocations.get(task.subject)?.waiters ?? [];
  if (task.kind === "leave") {
    const index = waiters.findIndex(
      ({ id, completionId }) => id === task.source && completionId === task.number,
    );
    if (index >= 0) waiters.splice(index, 1);
  } else if (waiters.some(({ id, kind }) => id === task.source && kind === "call")) {
    const stack: Stack = {};
    runStop(state, stack, message);
    runStack(state, stack);
  }
}
