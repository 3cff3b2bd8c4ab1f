/** Finds the partition that owns an invocation or a key, and sends messages to it. */

import { partitionOfId, routeToPartition } from "@holdfast/engine";

import type { ObjectAddress } from "../object-name.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";
import type { ModelLink, ModelMessage, ModelRequest } from "./partition-state.ts";

/** Returns the partition of an invocation, or undefined if the invocation is local. */
export function remoteOwnerOf({ placement }: ModelState, id: string): number | undefined {
  const owner = placement && partitionOfId(placement, id);
  return owner === placement?.partition ? undefined : owner;
}

/** Returns the partition of an object or workflow, or undefined if it is local. */
export function remoteOwnerOfKey(
  { placement }: ModelState,
  { service, key, scope }: ObjectAddress,
): number | undefined {
  if (placement === undefined) return undefined;
  const owner = routeToPartition(placement, scope ?? (placement.pinned.includes(service) ? service : key));
  return owner === placement.partition ? undefined : owner;
}

export function otherPartitions({ placement }: ModelState): number[] {
  const all = Array.from({ length: placement?.count ?? 0 }, (_, partition) => partition);
  return all.filter((partition) => partition !== placement?.partition);
}

export function linkTo({ links }: ModelState, partition: number): ModelLink {
  const link = links.get(partition) ?? { acknowledged: 0, outbox: [], received: 0 };
  links.set(partition, link);
  return link;
}

/** Appends a message to an outbox. */
export function send(state: ModelState, to: number, message: ModelMessage): void {
  if (state.cancelClock !== undefined && !state.clockSentTo.includes(to)) {
    state.clockSentTo.push(to);
    send(state, to, { kind: "cancel-clock", clock: state.cancelClock });
  }
  const { acknowledged, outbox } = linkTo(state, to);
  outbox.push(message);
  state.sent.push({ to, number: acknowledged + outbox.length, message });
}

/** Returns the request whose reply an operation is waiting for. */
export function requestOf({ requests }: ModelInvocation, completionId: number): ModelRequest | undefined {
  return requests.find((each) => each.completionId === completionId || each.resultId === completionId);
}
