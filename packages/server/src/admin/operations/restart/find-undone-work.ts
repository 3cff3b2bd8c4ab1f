/**
 * Finds the undone work of a restart and of its failed callees, and the earliest moment at which it can have started. A message
 * that arrived after that moment may be a response to it.
 */
import {
  earliestEventPosition,
  EVENT_POSITIONS_PER_MS,
  newestSuccessor,
  ROW_READ_COST,
  undoneEventsOf,
  type PausableWork,
  type Tables,
} from "@holdfast/engine";
import { decodeReceivedEvent, isCommandType, MessageType } from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import { analyzeJournal, callFailureOf, type JournalAnalysis } from "../journal/command-history.ts";
import { journalScanCost } from "../journal/cooperative-work.ts";
import { isStepDone, stepLabel, type Step } from "../journal/journal-step.ts";
import { applyDeclaredUndo } from "./plan-rows.ts";
import { CALL_DEPTH_MAX, type RestartQuestionArgs } from "./step-decisions.ts";
import { LABELS_MAX, mergeUndoneWork, type UndoneWork } from "./undone-work.ts";

export type LocalUndoneWork = {
  readonly work: UndoneWork | undefined;
  /** The journal position after which an entry may follow the work, or Infinity if there is no such work. */
  readonly from: number;
  /** The last step that was undone, or the last call that contains such a step. */
  readonly last: Step | undefined;
};

/** `undone` are the invocation's own steps that run again. `calls` are the calls whose callees are searched. */
export function* findUndoneWork(
  tables: Tables,
  context: RestartQuestionArgs,
  undone: readonly Step[],
  calls: readonly Step[],
): PausableWork<LocalUndoneWork> {
  const { history } = context;
  const [first] = undone;
  let [work, from]: [UndoneWork | undefined, number] = [undefined, Infinity];
  let last = undone.at(-1);
  if (first !== undefined) {
    const labels = undone.slice(-LABELS_MAX).map(labelWithoutKey).toReversed();
    const { position, ...start } = yield* earliestStart(tables, history, first);
    work = { labels: [...new Set(labels)], ...start, until: tables.events.log.position };
    from = position;
  }
  for (const call of context.depth < CALL_DEPTH_MAX ? calls : []) {
    const inner = yield* findInCallee(tables, context, call);
    if (inner === undefined) continue;
    if (from > call.issuedAt) from = (yield* earliestStart(tables, history, call)).position;
    if (call.index > (last?.index ?? 0)) last = call;
    work = mergeUndoneWork(work, inner);
  }
  return { work, from, last };
}

function* findInCallee(
  tables: Tables,
  { history: caller, choices, depth }: RestartQuestionArgs,
  call: Step,
): PausableWork<UndoneWork | undefined> {
  yield ROW_READ_COST;
  const called = tables.invocations.get(call.callee ?? "");
  if (called === undefined) return undefined;
  const newest = newestSuccessor(tables, called);
  let found: UndoneWork | undefined;
  for (const row of called.id === newest.id ? [called] : [called, newest]) {
    if (callFailureOf(row) === undefined) continue;
    const context = { history: yield* analyzeJournal(tables, row), choices, depth: depth + 1 };
    const steps = context.history.work;
    if (choices.given.undone?.length) for (const step of steps) applyDeclaredUndo(context, step);
    const { work } = yield* findUndoneWork(
      tables,
      context,
      steps.filter(mayBeUndone),
      steps.filter(isOpenCall),
    );
    if (work !== undefined) found = mergeUndoneWork(found, work);
  }
  if (found === undefined) return undefined;
  // A callee that a restart has called again can have kept a step of an earlier callee.
  if (called.inherited !== undefined) {
    const { since, after } = yield* earliestStart(tables, caller, call);
    found = mergeUndoneWork(found, { ...found, since, after });
  }
  if (callFailureOf(newest) !== undefined) return found;
  // The callee has already been restarted, so later events can be responses to its new work.
  const until = undoneEventsOf(newest)?.periods.at(-1)?.until ?? 0;
  return { ...found, until: Math.max(until, newest.createdAt * EVENT_POSITIONS_PER_MS - 1) };
}

export function mayBeUndone({ outcome, isUndoUnknown }: Step): boolean {
  return outcome === "undone" || isUndoUnknown;
}

export function isOpenCall(step: Step): boolean {
  return step.command.type === MessageType.Call && !isStepDone(step) && !mayBeUndone(step);
}

/**
 * A step starts before its command is recorded, so the bound is the last entry that the handler had received. A restart can
 * have inherited the step's execution from its original, so there the bound is that of the last copied command.
 */
function* earliestStart(
  tables: Tables,
  { row, journal, work }: JournalAnalysis,
  step: Step,
): PausableWork<Pick<UndoneWork, "since" | "after"> & { readonly position: number }> {
  yield journalScanCost(work);
  const isOwn = step.attempt > 0 && row.inherited === undefined;
  const anchor = isOwn ? step : work.findLast(({ index, attempt }) => index <= step.index && attempt === 0);
  const position = anchor?.issuedAt ?? 0;
  const seen = journal.findLast(({ type }, at) => at === 0 || (at < position && !isCommandType(type)));
  const since = Math.max(seen?.at ?? 0, isOwn ? row.startedAt : 0);
  let after = earliestEventPosition(tables, row, since);
  // Positions order all events, so those up to one that the handler had received are older than the step.
  for (const wait of work) if (wait.doneAt < position) after = Math.max(after, receivedPosition(wait) ?? 0);
  return { position, since, after };
}

/** Returns the position of the event that a wait has received. */
export function receivedPosition({ command, value }: Step): number | undefined {
  return command.type === MessageType.RequestEvent && value !== undefined
    ? decodeReceivedEvent(value).position
    : undefined;
}

/** Equal cases share a question, so it must not contain a callee's key. */
function labelWithoutKey(step: Step): string {
  const { command } = step;
  return truncateForList(
    "parameter" in command ? `the call to ${command.service}/${command.handler}` : stepLabel(step),
  );
}
