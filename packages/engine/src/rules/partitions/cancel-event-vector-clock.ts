/**
 * Maintains a partition's `CancelOnVectorClock`. A changed clock precedes the next message on each link, so no consequence of an event
 * overtakes it.
 *
 * The server also delays the commands that follow an event, but existing logs were written without that delay. Their replay
 * needs the clock to spare the same invocations, and to give each message the number that its receiver has acknowledged.
 *
 * Stored clocks stay valid when the number of partitions grows. Growth delivers all events first, an old partition keeps its
 * number and its sequence, and no clock has an entry for a new partition.
 */
import type { CancelOnVectorClock } from "../../cancel-on-key.ts";
import type { EventRow } from "../../event-rows.ts";
import { COORDINATOR_ID } from "../../partition-placement.ts";
import type { Tables } from "../../tables/tables.ts";

export function advanceCancelClock({ events, partitions }: Tables, to: CancelOnVectorClock): void {
  const newer = Object.entries(to).filter(
    ([partition, value]) => value > (events.log.cancelClock?.[Number(partition)] ?? 0),
  );
  if (newer.length === 0) return;
  const log = events.editLog();
  log.cancelClock = { ...log.cancelClock, ...Object.fromEntries(newer) };
  log.clockUnsentTo = partitions.others;
}

/** Returns the clock if it has changed since it was last taken for this partition. */
export function takeUnsentCancelClock({ events }: Tables, to: number): CancelOnVectorClock | undefined {
  const { cancelClock, clockUnsentTo } = events.log;
  if (clockUnsentTo?.includes(to) !== true) return undefined;
  events.editLog().clockUnsentTo = clockUnsentTo.filter((each) => each !== to);
  return cancelClock;
}

export function vectorClockCoversEvent(clock: CancelOnVectorClock, { position, origin }: EventRow): boolean {
  return (
    position <= (clock[COORDINATOR_ID] ?? 0) || (origin !== undefined && origin[1] <= (clock[origin[0]] ?? 0))
  );
}
