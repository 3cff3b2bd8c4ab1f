/**
 * Decides which awakeable IDs of the original stop reaching its restart. An undone step runs again with the restart's own IDs, so a
 * result for an ID that only undone work has handed out is outdated, whenever it arrives.
 */
import {
  firstAwakeableIndex,
  lateSignalsOf,
  type PausableWork,
  type RestartInheritance,
  type Tables,
} from "@holdfast/engine";
import { decodeMessage, MessageType, type SignalNotification } from "@holdfast/protocol";

import { isStateWrite } from "../journal/journal-step.ts";
import { callsBefore } from "./plan-doubts.ts";
import { hasUnreachedWork } from "./random-values.ts";
import type { RestartDecisions } from "./restart-messages.ts";
import { sharedLabel } from "./step-doubts.ts";

/** Returns the signal indexes whose old IDs are closed. Only for a restart that inherits the awakeables. */
export function* closeAwakeables(
  tables: Tables,
  { history, cause, fates, choices, messages: { lastUndone, dropped } }: RestartDecisions,
): PausableWork<Pick<RestartInheritance, "closedAwakeables">> {
  if (lastUndone === undefined || !tables.hasBehavior("lateSignals")) return {};
  const { row, work, journal } = history;
  // The journal shows how many awakeables preceded each command, but not which of their IDs the command has used.
  let [created, beforeUndone, beforeKept] = [0, 0, 0];
  for (const step of work) {
    yield 1;
    created = Math.max(created, callsBefore(step, "awakeable"));
    if (step === lastUndone) beforeUndone = created;
    const isInEffect = fates.has(step) ? fates.get(step) !== "repeat" : isStateWrite(step);
    if (isInEffect && step.role !== "ticket") beforeKept = created;
  }
  if (beforeUndone === 0) return {};
  if (cause.kind === "stopped" || (yield* hasUnreachedWork(history))) beforeKept = Infinity;
  const settled = new Set([...row.settledSignals, ...(lateSignalsOf(row)?.indexes ?? [])]);
  for (const { type, body } of dropped.flatMap((at) => journal[at] ?? [])) {
    yield 1;
    if (type === MessageType.Signal)
      settled.delete((decodeMessage(type, body) as SignalNotification).index ?? 0);
  }
  const closed: number[] = [];
  for (let number = 1; number <= beforeUndone; number++) {
    yield 1;
    const index = firstAwakeableIndex(row.seedId) + number - 1;
    if (settled.has(index)) continue;
    const subject = { invocationId: row.id, commandIndex: 0, name: `awakeable ${number} (old ID)` };
    const reason = `a later result for the old ID of awakeable ${number} may be a response to ${sharedLabel(lastUndone)} or other undone work`;
    const doubt = { kind: "old-awakeable", reason, answers: ["keep", "rerun"], assumed: "keep" } as const;
    // A restart keeps the old IDs, as it did in release 0.6.
    const isCertain = choices.given.isRepair === true && number > beforeKept;
    if (isCertain || choices.doubt(subject, doubt) === "rerun") closed.push(index);
  }
  return closed.length === 0 ? {} : { closedAwakeables: closed };
}
