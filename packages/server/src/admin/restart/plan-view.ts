/** Describes what a restart would keep, and what it would run again. */
import type { RestartRecord, Work } from "@holdfast/engine";
import {
  MessageType,
  StepKeys,
  type JournalEntryInfo,
  type RestartPlan,
  type RestartStep,
  type RestartStepCount,
} from "@holdfast/protocol";

import { JournalView } from "../invocations/journal-view.ts";
import type { History } from "./history.ts";
import { BYTES_PER_COST, filter } from "./pausing.ts";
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
  "EmitEvent",
  "RequestEvent",
  "AppendList",
  "WriteStream",
]);

export function* planOf(history: History, record: RestartRecord): Work<RestartPlan> {
  const { fromCommand, carryOver } = record;
  const dropped = new Set(carryOver?.dropped);
  const view = new JournalView(history.row);
  const journal: JournalEntryInfo[] = [];
  for (const [index, entry] of history.journal.entries()) {
    journal.push(view.add(entry, index));
    yield 5 + entry.body.length / BYTES_PER_COST;
  }
  const sameKeys = yield* withSameKeys(history, record);
  const undos = undoOutcomesOf(history);
  const kept: RestartStep[] = [];
  const again: RestartStep[] = [];
  let commandIndex = -1;
  for (const entry of journal) {
    const { kind, type } = entry;
    if (kind !== "command") continue;
    commandIndex += 1;
    if (!SHOWN.has(type)) continue;
    yield 5;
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
function* withSameKeys({ steps }: History, { newId, carryOver }: RestartRecord): Work<ReadonlySet<number>> {
  if (carryOver === undefined) return new Set();
  const keys = new StepKeys(newId, carryOver.inherited.keys);
  const same = yield* filter(
    steps,
    1,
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
