/**
 * Models `holdfast partitions grow` (docs/internals/decisions/partitions.md#growth). Rules:
 *
 * - All messages are delivered and all deferred tasks run before the data is divided.
 * - Invocations, objects and their timers go to their new owners. Every partition keeps the configuration.
 * - Audit links follow their invocations. Most other documents stay in the partition with the old number.
 * - Running and waiting invocations lose their slots, and are admitted again. Each line of a limit queue keeps its order.
 */

import { must, type PartitionLayout } from "@holdfast/engine";

import { scheduleProbe } from "./callees.ts";
import { runStack } from "./deferred-stops.ts";
import { startAttempt } from "./lifecycle.ts";
import { ownTicket } from "./limit-queues.ts";
import { linkTo, otherPartitions, remoteOwnerOf, remoteOwnerOfKey } from "./links.ts";
import type { ModelInvocation, ModelState, ModelTimer } from "./model-state.ts";
import { applyMessage } from "./receive.ts";

const SHARED_DOCUMENTS = new Set(["ids-secret", "stream-tokens/secret", "incident-cursors/failed-undos"]);

/**
 * Converts `states[n]` into the state of the new partition `n`. Before the call, `states[n]` must equal the state of the old
 * partition `n % oldCount`. Each group of `oldCount` states is therefore a complete installation, and delivers its own messages.
 */
export function grow(
  states: readonly ModelState[],
  oldCount: number,
  layout: PartitionLayout,
  queuePositions: ReadonlyMap<string, number>,
): void {
  for (let first = 0; first < states.length; first += oldCount) settle(states.slice(first, first + oldCount));
  for (const [partition, state] of states.entries()) {
    const wasSingle = state.placement === undefined;
    state.placement = { ...layout, partition };
    state.configVersion = 0;
    state.links.clear();
    keepOwnRows(state);
    keepOwnDocuments(state, partition < oldCount);
    if (wasSingle)
      for (const id of [...state.invocations.keys()].toSorted()) scheduleProbe(state, state.invocation(id));
    admitAgain(state, queuePositions);
  }
}

function settle(partitions: readonly ModelState[]): void {
  for (let isBusy = true; isBusy;) {
    for (const state of partitions) runDeferredTasks(state);
    isBusy = false;
    for (const [from, sender] of partitions.entries())
      for (const to of otherPartitions(sender)) {
        const receiver = must(partitions[to], "receiver");
        const { outbox, acknowledged } = linkTo(sender, to);
        const unreceived = outbox.slice(linkTo(receiver, from).received - acknowledged);
        for (const message of unreceived) applyMessage(receiver, from, message);
        isBusy ||= unreceived.length > 0;
      }
  }
}

function runDeferredTasks(state: ModelState): void {
  for (const [number, { kind, id }] of state.timers) {
    if (kind !== "tasks") continue;
    state.timers.delete(number);
    runStack(state, { name: id });
  }
}

function keepOwnRows(state: ModelState): void {
  const isRemote = ({ id, workflow }: ModelTimer): boolean =>
    (workflow ? remoteOwnerOfKey(state, workflow) : remoteOwnerOf(state, id)) !== undefined;
  state.clearTimers(isRemote);
  for (const id of state.invocations.keys())
    if (remoteOwnerOf(state, id) !== undefined) state.invocations.delete(id);
  for (const [name, { address }] of state.objects)
    if (remoteOwnerOfKey(state, address) !== undefined) state.objects.delete(name);
}

function keepOwnDocuments(state: ModelState, hasOldNumber: boolean): void {
  for (const key of state.documents.keys()) {
    const [kind, id = ""] = key.split("/");
    const isKept =
      kind === "audit-links"
        ? remoteOwnerOf(state, id) === undefined
        : hasOldNumber || SHARED_DOCUMENTS.has(key);
    if (!isKept) state.documents.delete(key);
  }
}

function admitAgain(state: ModelState, queuePositions: ReadonlyMap<string, number>): void {
  const all = [...state.invocations.values()];
  const admitted = [
    ...all.filter(({ status }) => status === "running").toSorted(byId),
    ...inAdmissionOrder(
      all.filter(({ readySince }) => readySince !== undefined),
      queuePositions,
    ),
  ];
  state.turns.clear();
  state.streaks.clear();
  for (const invocation of all) {
    invocation.isRetriedSoon = false;
    invocation.readySince = undefined;
    invocation.handlerBucket = undefined;
    invocation.claim = undefined;
  }
  for (const invocation of admitted) invocation.status = "ready";
  for (const invocation of admitted) startAttempt(state, invocation);
}

/**
 * Sorts the waiting invocations that have started before ahead of new calls, and then by their positions. Priorities are not
 * modeled. No rule says how different lines are interleaved, so the positions of a line are the product's. The model assigns them
 * in its own order of arrival, and therefore still detects a line that the product has reordered.
 */
function inAdmissionOrder(
  waiting: readonly ModelInvocation[],
  queuePositions: ReadonlyMap<string, number>,
): ModelInvocation[] {
  const tickets = waiting.map(ownTicket).toSorted((a, b) => a.arrival - b.arrival);
  const lines = Map.groupBy(tickets, ({ places, line }) => `${places.at(-1)} ${line}`);
  const positioned = [...lines.values()].flatMap((line) => {
    const positions = line
      .map(({ invocation }) => queuePositions.get(invocation.id) ?? 0)
      .toSorted((a, b) => a - b);
    return line.map(({ invocation }, index) => ({
      invocation,
      isNew: invocation.attempt === 0,
      position: must(positions[index], "position"),
    }));
  });
  return positioned
    .toSorted(
      (a, b) =>
        Number(a.isNew) - Number(b.isNew) || a.position - b.position || byId(a.invocation, b.invocation),
    )
    .map(({ invocation }) => invocation);
}

function byId(a: ModelInvocation, b: ModelInvocation): number {
  return a.id < b.id ? -1 : 1;
}
