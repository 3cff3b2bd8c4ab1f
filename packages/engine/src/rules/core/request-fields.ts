/** Changes the fields that an invocation normally receives with its request. */
import type { Queueing } from "@holdfast/protocol";

import type { HandlerTarget, Invocation } from "../../rows.ts";
import { setExtras } from "./apply-context.ts";

export function setQueueOptions(row: Invocation, queueing: Queueing): void {
  setExtras(row, { queueing });
}

export function markAsSent(row: Invocation): void {
  setExtras(row, { isSent: true });
}

export function setEventPositions(
  row: Invocation,
  eventsAfter: number,
  eventsSeen: number | undefined,
): void {
  setExtras(row, { eventsAfter, eventsSeen });
}

export function setChainPrincipal(row: Invocation, principal: string | undefined): void {
  setExtras(row, { principal });
}

export function setRemoteCaller(row: Invocation, { service, key, handler }: HandlerTarget): void {
  setExtras(row, { caller: { service, key, handler } });
}
