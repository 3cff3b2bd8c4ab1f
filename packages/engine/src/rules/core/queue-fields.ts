/** Records an invocation's slots and its positions in queues. The caller updates the bucket or the backlog in the same record. */
import type { BacklogPosition } from "../../dispatch-backlog-rows.ts";
import type { QueueClaim, Invocation } from "../../rows.ts";
import { setExtras } from "./apply-context.ts";

export function setHandlerBucket(row: Invocation, handlerBucket: string | undefined): void {
  if (row.extras?.handlerBucket !== handlerBucket) setExtras(row, { handlerBucket });
}

export function setInFlightSlot(row: Invocation, inFlightSlot: string | undefined): void {
  setExtras(row, { inFlightSlot });
}

export function setQueueClaim(row: Invocation, claim: QueueClaim | undefined): void {
  setExtras(row, { claim });
}

export function setBacklogPosition(row: Invocation, backlog: BacklogPosition | undefined): void {
  setExtras(row, { backlog });
}

export function markReturnedFromBacklog(row: Invocation): void {
  setExtras(row, { isReturned: true });
}

export function unmarkReturnedFromBacklog(row: Invocation): void {
  if (row.extras?.isReturned === true) setExtras(row, { isReturned: undefined });
}

export function clearQueuePositions(row: Invocation): void {
  setExtras(row, { backlog: undefined, claim: undefined, handlerBucket: undefined });
}
