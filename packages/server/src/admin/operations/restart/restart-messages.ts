/** Plans which events, signals and awakeable results a restart receives. See "Signals, events and promises" in restarts.md. */
import { rejectOldRestateRestart, type PausableWork, type Tables } from "@holdfast/engine";

import { isStepDone, mayOverrideEffect, type Step } from "../journal/journal-step.ts";
import { planExpiredTimeout } from "./expired-timeout.ts";
import { findUndoneWork, isOpenCall, mayBeUndone, type LocalUndoneWork } from "./find-undone-work.ts";
import type { MessageAnswer } from "./message-questions.ts";
import { callsBefore } from "./plan-doubts.ts";
import { planRestartEvents } from "./restart-events.ts";
import { doubtPromises, planLateSignals, planReceivedSignals } from "./restart-signals.ts";
import { withDroppedMessage, type RestartPlanContext, type RestartQuestionArgs } from "./step-decisions.ts";
import { mergeUndoneWork } from "./undone-work.ts";

type RestartMessagePlan = {
  /** The journal positions of the messages that the restart does not copy. */
  readonly dropped: readonly number[];
  /** The answers for the waits that have received an event in question. */
  readonly waits: ReadonlyMap<Step, MessageAnswer>;
  /** True if the restart receives a signal or awakeable result of its original. */
  readonly keepsSignals: boolean;
  readonly keepsLateSignals: boolean;
  readonly reopensTimeout: boolean;
  readonly lastUndone: LocalUndoneWork["last"];
};

export type RestartDecisions = RestartPlanContext & { readonly messages: RestartMessagePlan };

/** Adds the messages to the decisions of a restart from the failed step. */
export function* withRestartMessages(
  tables: Tables,
  decisions: RestartPlanContext,
): PausableWork<RestartDecisions> {
  const { history, cause, fates, choices } = decisions;
  const { row, work, journal, signals, lateSignals } = history;
  const undone = work.filter(
    (step) =>
      fates.get(step) === "repeat" &&
      step.index < cause.end &&
      mayOverrideEffect(step) &&
      (isStepDone(step) || mayBeUndone(step)),
  );
  const repeated = undone.find((step) => isStepDone(step) || step.outcome === "undone");
  const outerSince = choices.given.undoneWork?.since ?? Infinity;
  const calls = work.filter((step) => isOpenCall(step) && fates.get(step) !== "keep");
  const { from, last } = yield* addUndoneWork(tables, decisions, undone, calls);
  // The journals of two invocations have no common order, so the time decides about the work of a caller.
  const followsUndoneWork = (at: number): boolean => at > from || (journal[at]?.at ?? 0) > outerSince;
  const isUnchanged = ({ issuedAt }: Step): boolean => issuedAt < decisions.horizon;
  const waits = yield* planRestartEvents(tables, decisions, { repeated, isUnchanged });
  const received = yield* planReceivedSignals(decisions, repeated, followsUndoneWork);
  const canDeliver = rejectOldRestateRestart(row.id, row.restateVersion) === undefined;
  const late = yield* planLateSignals(decisions, canDeliver);
  yield* doubtPromises(tables, decisions, from);
  const events = positionsToDrop(waits);
  // For the signals that followed its own repeated step, a restart keeps the copy that it made in 0.6.
  const unchangedFrom = choices.given.isRepair === true ? Infinity : (repeated?.issuedAt ?? Infinity);
  const keepsLateSignals = lateSignals.length > late.length;
  const changed = [...events, ...received.filter((at) => at < unchangedFrom)];
  const changedAt = changed.reduce((least, at) => Math.min(least, at), Infinity);
  const revised =
    changedAt === Infinity ? decisions : yield* withDroppedMessage(tables, decisions, changedAt);
  const timeout = yield* planExpiredTimeout(tables, revised, keepsLateSignals);
  return {
    ...revised,
    ...(timeout && { horizon: timeout.doneAt }),
    messages: {
      dropped: [...events, ...received, ...late, ...(timeout === undefined ? [] : [timeout.doneAt])],
      waits,
      keepsSignals: signals.length + lateSignals.length > received.length + late.length,
      keepsLateSignals,
      reopensTimeout: timeout !== undefined,
      lastUndone: last,
    },
  };
}

/** Returns the positions that a restart from a chosen command drops. `before` is the first command that it does not copy. */
export function* planMessagesFromCommand(
  tables: Tables,
  context: RestartQuestionArgs,
  before: number,
): PausableWork<readonly number[]> {
  const { row, work, lateSignals } = context.history;
  const repeated = work.slice(before);
  yield* addUndoneWork(tables, context, repeated.filter(mayBeUndone), repeated.filter(isOpenCall));
  const waits = yield* planRestartEvents(tables, context, { isUnchanged: ({ index }) => index < before });
  const copied = new Map([...waits].filter(([{ index }]) => index < before));
  // A restart copies the signals that directly follow its last command, unless it keeps only the input.
  return [...positionsToDrop(copied), ...(before > 1 && before === row.commandCount ? lateSignals : [])];
}

function positionsToDrop(waits: RestartMessagePlan["waits"]): readonly number[] {
  return [...waits].flatMap(([{ doneAt }, answer]) => (answer === "rerun" ? doneAt : []));
}

/** Reading the callees' journals is expensive, so it is skipped unless a message can be in question. */
function* addUndoneWork(
  tables: Tables,
  context: RestartQuestionArgs,
  undone: readonly Step[],
  calls: readonly Step[],
): PausableWork<LocalUndoneWork> {
  const { history, choices } = context;
  const { row, work, signals, lateSignals } = history;
  // The outermost invocation passes its result to all callees.
  const mayHaveEvents = row.id === choices.rootId && tables.events.log.position > 0;
  const mayHaveSignals =
    signals.length + lateSignals.length > 0 || work.some((step) => callsBefore(step, "awakeable") > 0);
  const needsCallees = mayHaveEvents || mayHaveSignals || row.target.kind === "run";
  const found = yield* findUndoneWork(tables, context, undone, needsCallees ? calls : []);
  if (found.work !== undefined)
    choices.extend({ undoneWork: mergeUndoneWork(choices.given.undoneWork, found.work) });
  return found;
}
