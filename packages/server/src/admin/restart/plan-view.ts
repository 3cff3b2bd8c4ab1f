/** Tells what a restart would keep, and what it would do again. */
import type { Invocation, RestartRecord, Tables } from "@holdfast/engine";
import type { JournalEntryInfo, RestartPlan, RestartStep } from "@holdfast/protocol";

import { journalView } from "../journal-view.ts";
import { undoneBy } from "./taken-back.ts";

const SHOWN_MAX = 100;

/** Commands that people recognize as a part of the work. */
const SHOWN: ReadonlySet<string> = new Set([
  "Run",
  "Call",
  "OneWayCall",
  "Sleep",
  "GetPromise",
  "CompletePromise",
  "AttachInvocation",
  "SendSignal",
  "CompleteAwakeable",
  "Reschedule",
]);

export function planOf(tables: Tables, row: Readonly<Invocation>, record: RestartRecord): RestartPlan {
  const { fromCommand, carryOver } = record;
  const dropped = new Set(carryOver?.dropped);
  const journal = journalView(row, tables.journal(row));
  const kept: RestartStep[] = [];
  const again: RestartStep[] = [];
  for (const entry of journal) {
    const { commandIndex, type } = entry;
    if (commandIndex === undefined || !SHOWN.has(type)) continue;
    // The undo steps of the old run are not a part of the work.
    if (commandIndex > fromCommand && type === "Run" && undoneBy(entry.name) !== undefined) continue;
    // What is kept without a result is executed or waited for again.
    const isKept =
      commandIndex <= fromCommand && entry.completed !== false && !dropped.has(entry.completedBy ?? -1);
    (isKept ? kept : again).push(stepOf(journal, { ...entry, commandIndex }));
  }
  return {
    fromCommand,
    keptCount: kept.length,
    kept: kept.slice(0, SHOWN_MAX),
    againCount: again.length,
    again: again.slice(0, SHOWN_MAX),
  };
}

function stepOf(
  journal: readonly JournalEntryInfo[],
  {
    commandIndex,
    type,
    name,
    detail,
    completed = true,
    completedBy,
  }: JournalEntryInfo & { readonly commandIndex: number },
): RestartStep {
  const failure = completedBy === undefined ? undefined : journal[completedBy]?.failure?.message;
  return {
    commandIndex,
    type,
    succeeded: completed && failure === undefined,
    ...(name === undefined ? {} : { name }),
    ...(detail === undefined ? {} : { detail }),
    ...(failure === undefined ? {} : { failure }),
  };
}
