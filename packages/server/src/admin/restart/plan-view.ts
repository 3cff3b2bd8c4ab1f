/** Describes what a restart would keep, and what it would run again. */
import type { Invocation, RestartRecord, Tables } from "@holdfast/engine";
import {
  MessageType,
  StepKeys,
  type JournalEntryInfo,
  type RestartPlan,
  type RestartStep,
  type RestartStepCount,
} from "@holdfast/protocol";

import { journalView } from "../invocations/journal-view.ts";
import { readHistory, type History } from "./history.ts";
import { undoneBy, withoutUndo } from "./taken-back.ts";

const SHOWN_MAX = 100;

/** The command types that a plan shows, because users recognize them as work that their handler does. */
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
  const history = readHistory(tables, row);
  const sameKeys = withSameKeys(history, record);
  const undos = undoOutcomesOf(history);
  const kept: RestartStep[] = [];
  const again: RestartStep[] = [];
  for (const entry of journal) {
    const { commandIndex, type } = entry;
    if (commandIndex === undefined || !SHOWN.has(type)) continue;
    // The undo steps of the old invocation are not part of the work.
    if (commandIndex > fromCommand && type === "Run" && undoneBy(entry.name) !== undefined) continue;
    // A command that is kept without its result is executed or awaited again.
    const isKept =
      commandIndex <= fromCommand && entry.completed !== false && !dropped.has(entry.completedBy ?? -1);
    const undo = undos.get(commandIndex);
    const step = { ...stepOf(journal, { ...entry, commandIndex }), ...(undo === undefined ? {} : { undo }) };
    if (isKept) kept.push(step);
    else again.push(sameKeys.has(commandIndex) ? { ...step, sameKey: true } : step);
  }
  return {
    fromCommand,
    keptCount: kept.length,
    kept: kept.slice(0, SHOWN_MAX),
    againCount: again.length,
    again: again.slice(0, SHOWN_MAX),
  };
}

/**
 * Returns the indexes of the steps that get their old idempotency keys, provided that the handler reaches them in the same
 * order.
 */
function withSameKeys({ steps }: History, { newId, carryOver }: RestartRecord): ReadonlySet<number> {
  if (carryOver === undefined) return new Set();
  const keys = new StepKeys(newId, carryOver.inherited.keys);
  const same = steps.filter(
    ({ command, key }) =>
      command.type === MessageType.Run && keys.next(command.name ?? "", command.completionId) === key,
  );
  return new Set(same.map(({ index }) => index));
}

/** Returns the outcome of each step's undo, by the index of the step. */
function undoOutcomesOf(history: History): ReadonlyMap<number, RestartStep["undo"]> {
  const { undone, undoFailed } = withoutUndo(history.steps);
  return new Map(
    [...undone, ...undoFailed].map((step) => [step.index, undone.has(step) ? "succeeded" : "failed"]),
  );
}

/** Aggregates the plans of many restarts by step name. */
export class StepTally {
  readonly #steps = new Map<string, { -readonly [Name in keyof RestartStepCount]: RestartStepCount[Name] }>();

  get steps(): readonly RestartStepCount[] {
    return [...this.#steps.values()];
  }

  add(plan: RestartPlan): void {
    const all = (["kept", "again"] as const).flatMap((fate) => plan[fate].map((step) => ({ ...step, fate })));
    for (const { type, name: own, detail, fate, sameKey } of all.toSorted(
      (a, b) => a.commandIndex - b.commandIndex,
    )) {
      // Use the detail as the name only for calls. The detail of a wait contains its time, which differs between
      // invocations.
      const name = own ?? (type === "Call" || type === "OneWayCall" ? detail : undefined) ?? type;
      const counted = this.#steps.get(name) ?? { name, kept: 0, again: 0, sameKey: 0 };
      if (this.#steps.size < SHOWN_MAX) this.#steps.set(name, counted);
      counted[fate] += 1;
      if (sameKey === true) counted.sameKey += 1;
    }
  }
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
