/**
 * Determines how much of a failed invocation's journal its restart copies. The restart copies every command that the handler
 * issued before it received a result that no longer stands. Copied commands that run again lose their results.
 */
import {
  canRestartReopenWait,
  restartSpecificIds,
  ROW_READ_COST,
  type Invocation,
  type Tables,
  type PausableWork,
} from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { callFailureOf, isDeduplicatedByKey, type JournalAnalysis } from "../journal/command-history.ts";
import { BYTES_PER_WORK_UNIT, findCooperatively, journalScanCost } from "../journal/cooperative-work.ts";
import { isStepDone, isObsoleteFailure, stepLabel, type Step } from "../journal/journal-step.ts";
import { cleanupStartIndex } from "./failure-cause.ts";
import type { RestartDecisions } from "./restart-messages.ts";
import type { RestartStatePlan } from "./state-plan.ts";

export type RestartPoint = {
  /** The index of the first command that is not copied. */
  readonly before: number;
  /** The positions of the results and signals that are dropped. */
  readonly dropped: readonly number[];
  /** Copied calls whose callees failed, and which are restarted from their own failed steps. */
  readonly calls: readonly Step[];
  readonly reason: string;
};

/**
 * `isLocked` is true if the restart must wait for its lock. With an edited input, a failed call is reissued, so that its callee
 * receives the input that the handler now passes. `afterNewValue` is the first command that followed a random value that changes.
 */
export function* planRestartPoint(
  tables: Tables,
  decisions: RestartDecisions,
  state: RestartStatePlan,
  isLocked: boolean,
  afterNewValue?: Step,
): PausableWork<RestartPoint> {
  const { history, cause, fates, again, horizon, edit } = decisions;
  const { work } = history;
  const reached = Math.min(work.find((step) => step.issuedAt > horizon)?.index ?? Infinity, cause.end);
  const kept = work.slice(0, reached);
  const { calls, lost } = yield* checkOpen(tables, history, kept, again, isLocked);
  // The SDK treats a copied at-most-once step without a result as interrupted. Only a reissued step can get another result.
  const needsNewCommand = (step: Step): boolean =>
    again.has(step)
      ? step.role === "at-most-once" ||
        fates.get(step) === "keep" ||
        (step.role === undefined && isStepDone(step))
      : step.doneAt === Infinity && (step.role === "at-most-once" || step.outcome === "done");
  const limits = [
    { step: kept.find(needsNewCommand), why: "" },
    {
      step: decisions.canKeep ? kept.find((step) => !again.has(step) && isObsoleteFailure(step)) : undefined,
      why: "",
    },
    { step: lost, why: "must run again" },
    {
      step: yield* firstStepContainingId(kept, idsChangedByRestart(history.row, calls)),
      why: "passes an ID that changes on restart",
    },
    {
      step:
        edit &&
        (yield* findCooperatively(kept, ROW_READ_COST, (step) => calls.has(step) || edit.isPassedOnBy(step))),
      why: "receives the edited input",
    },
    { step: state.write, why: "was overwritten after the failure" },
    { step: state.read, why: "is read again" },
    { step: afterNewValue, why: "" },
  ];
  const undone = work.find((step) => step.outcome === "undone" && again.has(step));
  const reason = undone === undefined ? cause.reason : `${cause.reason}, and ${stepLabel(undone)} was undone`;
  let before = reached;
  let limit = "";
  for (const { step, why } of limits) {
    if (step !== undefined && step.index < before)
      [before, limit] = [step.index, why && `, and ${stepLabel(step)} ${why}`];
  }
  const loser = firstUndecidedLoser(work, before, horizon);
  if (loser !== undefined)
    [before, limit] = [loser.index, `, and ${stepLabel(loser)} is part of a race that runs again`];
  yield journalScanCost(work);
  const results = [...again].map(({ doneAt }) => doneAt).filter((at) => at < Infinity);
  const cancels = history.cancels.filter(
    (at) => cause.kind === "cancelled" || at > cleanupStartIndex(history),
  );
  return {
    before,
    dropped: [
      ...results,
      ...decisions.messages.dropped,
      ...cancels,
      ...kept.flatMap(({ stoppedAt }) => stoppedAt ?? []),
    ],
    calls: [...calls].filter(({ index }) => index < before),
    reason: reason + limit,
  };
}

/** Among the kept commands that need a result, finds the calls whose callees failed, and the first command that is lost. */
function* checkOpen(
  tables: Tables,
  history: JournalAnalysis,
  kept: readonly Step[],
  again: ReadonlySet<Step>,
  isLocked: boolean,
): PausableWork<{ readonly calls: ReadonlySet<Step>; readonly lost: Step | undefined }> {
  const calls = new Set<Step>();
  let lost: Step | undefined;
  for (const step of kept) {
    const isAgain = again.has(step);
    if (step.doneAt < Infinity && !isAgain) continue;
    yield ROW_READ_COST;
    const callee = step.callee === undefined ? undefined : tables.invocations.get(step.callee);
    const hasFailed = hasFailedCallee(history, step, callee, isAgain);
    if (hasFailed) calls.add(step);
    if (isLost(tables, step, callee, { isAgain, hasFailed, isLocked })) lost ??= step;
  }
  return { calls, lost };
}

/**
 * Returns the first cancelled loser whose race a restart decides again, if it keeps the commands before the index `before` and
 * the results before the position `horizon`. The restart must not keep that loser, because its failure would win the race.
 */
function firstUndecidedLoser(work: readonly Step[], before: number, horizon: number): Step | undefined {
  let first: Step | undefined;
  let end = Math.min(horizon, work[before]?.at ?? Infinity);
  for (const step of work.slice(0, before).reverse())
    if (step.lostAt !== undefined && step.lostAt >= end) [first, end] = [step, Math.min(end, step.at)];
  return first;
}

/** Returns true for a call that failed because its callee failed, or that was still waiting when its callee failed. */
function hasFailedCallee(
  { cancelled }: JournalAnalysis,
  step: Step,
  row: Readonly<Invocation> | undefined,
  isAgain: boolean,
): boolean {
  const { command, callee = "", doneAt, failure } = step;
  const ended = row === undefined ? undefined : callFailureOf(row);
  if (command.type !== MessageType.Call || ended === undefined || step.lostAt !== undefined) return false;
  if (doneAt === Infinity) return !cancelled.has(callee) || isAgain || row?.cancelledInAttempt === 0;
  return ended.message === failure?.message || failure?.cancelReason === "caller";
}

/** Returns true if a command that needs a new result can get one only by being reissued. `row` is its callee. */
function isLost(
  tables: Tables,
  { index, command, callee, failure }: Step,
  row: Readonly<Invocation> | undefined,
  { isAgain, hasFailed, isLocked }: Readonly<Record<"isAgain" | "hasFailed" | "isLocked", boolean>>,
): boolean {
  if (command.type !== MessageType.Call)
    return !canRestartReopenWait(tables, { index, command, callee, completionId: 0 });
  if (row === undefined) return true;
  // The callee of a cancelled call may have continued. The restart then waits for it again.
  if (!hasFailed) return isAgain && failure?.cancelReason !== "caller";
  const isDeadlock = callFailureOf(row)?.metadata?.some(([, value]) => value === "deadlock") === true;
  // If the callee were restarted now, it would run while its caller is still waiting for the object's lock.
  return isDeadlock || row.journalLength === 0 || (isLocked && !isDeduplicatedByKey(row));
}

const IDS = /inv_1[0-9A-Za-z]{33}|sign_1[\w-]{32}/g;

/**
 * Returns the ids that change in a restart: the invocation's own id, its awakeable ids, and the ids of callees that are
 * restarted with it.
 */
export function idsChangedByRestart(
  { id }: Readonly<Invocation>,
  calls: Iterable<Step> = [],
): ReadonlySet<string> {
  return new Set([...restartSpecificIds(id), ...[...calls].map(({ callee = "" }) => callee)]);
}

/**
 * Returns the first command that contains one of these ids. A replay would not match that command, because it would contain
 * the new id.
 */
export function* firstStepContainingId(
  steps: readonly Step[],
  ids: ReadonlySet<string>,
): PausableWork<Step | undefined> {
  for (const step of steps) {
    if (step.index > 0 && stepBodyContainsId(step, ids)) return step;
    yield 1 + step.body.length / BYTES_PER_WORK_UNIT;
  }
  return undefined;
}

export function stepBodyContainsId({ body }: Step, ids: ReadonlySet<string>): boolean {
  const text = Buffer.from(body.buffer, body.byteOffset, body.byteLength).toString("latin1");
  return (text.match(IDS) ?? []).some((id) => ids.has(id));
}
