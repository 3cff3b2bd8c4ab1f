/** Describes what a restart would keep, and what it would run again. */
import type { RestartRecord, PausableWork } from "@holdfast/engine";
import {
  stepKeyName,
  MessageType,
  StepKeys,
  type JournalEntryInfo,
  type RestartPlan,
  type RestartStep,
} from "@holdfast/protocol";

import type { CommandHistory } from "../journal/command-history.ts";
import { BYTES_PER_WORK_UNIT, filterWithPauses } from "../journal/cooperative-work.ts";
import { choiceNameOf } from "../journal/journal-step.ts";
import { JournalView } from "../journal/journal-view.ts";
import type { Restart } from "./restart-records.ts";

const SHOWN_MAX = 100;

/** The command types that a plan shows, because users recognize them as work that their handler does. */
const VISIBLE_COMMANDS: ReadonlySet<string> = new Set([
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

export function* describeRestartPlan({ history, record, keptLater }: Restart): PausableWork<RestartPlan> {
  const { fromCommand, carryOver } = record;
  const dropped = new Set(carryOver?.dropped);
  const view = new JournalView(history.row);
  const journal: JournalEntryInfo[] = [];
  for (const [index, entry] of history.journal.entries()) {
    journal.push(view.add(entry, index));
    yield 5 + entry.body.length / BYTES_PER_WORK_UNIT;
  }
  const sameKeys = yield* withSameKeys(history, record);
  const kept: RestartStep[] = [];
  const again: RestartStep[] = [];
  let commandIndex = -1;
  for (const entry of journal) {
    const { kind, type } = entry;
    if (kind !== "command") continue;
    commandIndex += 1;
    // The undo steps of the old invocation are not part of the work.
    const recorded = (commandIndex > fromCommand ? history.work : history.steps)[commandIndex];
    if (recorded === undefined || !VISIBLE_COMMANDS.has(type)) continue;
    yield 5;
    // A command that is copied without its result is executed or awaited again.
    const isCopied =
      commandIndex <= fromCommand && entry.completed !== false && !dropped.has(entry.completedBy ?? -1);
    const isKept = isCopied || keptLater?.has(recorded) === true;
    const undo = recorded.outcome === "undone" ? "succeeded" : recorded.undoFailed ? "failed" : undefined;
    const choiceName = choiceNameOf(recorded);
    const step: RestartStep = {
      ...stepOf(journal, entry, commandIndex),
      ...(undo && { undo }),
      ...(choiceName !== undefined && { choiceName }),
    };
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
function* withSameKeys(
  { steps }: CommandHistory,
  { newId, carryOver }: RestartRecord,
): PausableWork<ReadonlySet<number>> {
  if (carryOver === undefined) return new Set();
  const keys = new StepKeys(newId, carryOver.inherited.keys);
  const same = yield* filterWithPauses(
    steps,
    1,
    ({ command, key }) =>
      command.type === MessageType.Run && keys.next(stepKeyName(command), command.completionId) === key,
  );
  return new Set(same.map(({ index }) => index));
}

function stepOf(
  journal: readonly JournalEntryInfo[],
  entry: JournalEntryInfo,
  commandIndex: number,
): RestartStep {
  const { type, name, detail, completed = true, completedBy } = entry;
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
