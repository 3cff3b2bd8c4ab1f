/**
 * The history counts a permanent failure when its undo steps have ended. After an outage of an undo step, many ordinary failures end
 * together and look like a surge. This module counts them at the time of their error instead.
 */

import type { Tables } from "@holdfast/engine";
import { decodeJournalMessage, isUndoName, MessageType, MINUTE } from "@holdfast/protocol";

import type { Ended } from "./surges.ts";
import type { Row } from "./survey.ts";

/** An undo step that takes this long has raised its own incident. */
const DELAY_MIN_MS = 5 * MINUTE;
const ENTRIES_MAX = 50;

/** Epoch ms. */
export type Delay = { readonly failedAt: number; readonly endedAt: number };

/** Undefined unless undo steps have delayed the end of this completed call. */
export function delayOf(tables: Tables, row: Row): Delay | undefined {
  const endedAt = row.completedAt;
  if (endedAt - row.createdAt < DELAY_MIN_MS) return undefined;
  let [failedAt, left] = [endedAt, ENTRIES_MAX];
  for (const { type, body, at } of tables.journalFromEnd(row)) {
    if (left-- === 0) break;
    if (type !== MessageType.Run) continue;
    const step = decodeJournalMessage(type, body);
    if (step?.type !== MessageType.Run || !isUndoName(step.name ?? "")) break;
    failedAt = at;
  }
  return endedAt - failedAt < DELAY_MIN_MS ? undefined : { failedAt, endedAt };
}

/** `weight`: the number of failures that each delay stands for. A failure before the first interval is dropped. */
export function withoutDelays(
  intervals: readonly Ended[],
  delays: readonly Delay[],
  weight: number,
): Ended[] {
  const moved = intervals.map((interval) => ({ ...interval }));
  for (const { failedAt, endedAt } of delays) {
    const [from, to] = [endedAt, failedAt].map((time) => moved.findLast(({ at }) => at <= time));
    if (from === undefined) continue;
    const count = Math.min(weight, from.failed);
    from.ended -= count;
    from.failed -= count;
    if (to === undefined) continue;
    to.ended += count;
    to.failed += count;
  }
  return moved.filter(({ ended }) => ended > 0);
}
