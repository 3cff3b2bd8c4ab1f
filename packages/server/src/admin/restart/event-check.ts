/** Detects events that a restart would send twice, or receive although they are obsolete. Both functions throw UnsafeRestart. */
import { eventIdKey, type Tables } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { nameOf, readsClock, UnsafeRestart, type History, type Step } from "./history.ts";

/** An event can be sent again only if the engine will ignore it, which requires the same ID as a retained event. */
export function refuseSecondEmit(
  tables: Tables,
  { row, steps }: History,
  isRepeated: (step: Step) => boolean,
): void {
  let hasNewTime = false;
  for (const step of steps.filter(isRepeated)) {
    hasNewTime ||= readsClock(step);
    if (step.command.type !== MessageType.EmitEvent) continue;
    const { event: name, key, scope, id } = step.command;
    let why: string | undefined;
    if (id === "") why = "the event has no ID";
    else if (hasNewTime || id.includes(row.id)) why = "the event's ID may change";
    else if (tables.events.ids.get(eventIdKey({ name, key, scope }, id)) === undefined)
      why = "the event's ID is no longer retained";
    if (why !== undefined) throw new UnsafeRestart(`it would send ${nameOf(step)} a second time, and ${why}`);
  }
}

/** A restart sees the same events as its original. An event that followed an undone step may be the response to that step. */
export function refuseStaleEvent(work: readonly Step[], takenBack: ReadonlySet<Step>): void {
  const undone = work.find((step) => takenBack.has(step));
  if (undone === undefined) return;
  const stale = work.find(
    ({ command, doneAt }) =>
      command.type === MessageType.RequestEvent && doneAt > undone.at && doneAt < Infinity,
  );
  if (stale !== undefined)
    throw new UnsafeRestart(
      `it would receive ${nameOf(stale)} again, which may be a response to ${nameOf(undone)}, which was undone`,
    );
}
