/**
 * Determines how much of a failed invocation's journal its restart can keep. The restart keeps every command that the
 * handler issued before it received a result that is no longer valid. Kept commands that failed or were undone lose their
 * results and run again. Commands that ran concurrently with them keep their results.
 */
import { canWaitAgain, ROW_COST, type Invocation, type Tables, type Work } from "@holdfast/engine";
import { FIRST_AWAKEABLE_SIGNAL, formatAwakeableId, MessageType } from "@holdfast/protocol";

import { causeOf, firstOfEnding, type Cause } from "./cause.ts";
import { refuseSecondEmit, refuseStaleEvent } from "./event-check.ts";
import {
  failureOf,
  hasEffect,
  hasSucceeded,
  nameOf,
  UnsafeRestart,
  type History,
  type Step,
} from "./history.ts";
import type { InputEdit } from "./input-edit.ts";
import { appends } from "./list-check.ts";
import { BYTES_PER_COST, find, passOver } from "./pausing.ts";
import type { StateCheck } from "./state-check.ts";
import { withoutUndo } from "./taken-back.ts";
import { transactionsIn } from "./transactions.ts";

/** The analysis of a failed invocation's commands. */
export type Diagnosis = {
  readonly history: History;
  readonly cause: Cause;
  /** The commands that the handler recorded before its first undo step. */
  readonly work: readonly Step[];
  /** Steps and calls whose effects were reversed. */
  readonly takenBack: ReadonlySet<Step>;
  /** True if all failed steps should be retried, regardless of what the handler did after them. */
  readonly takesAll: boolean;
};

export type PointOptions = {
  readonly edit?: InputEdit | undefined;
  /** If true, the handler reads its state again even if the state has not changed. */
  readonly rereads?: boolean;
  /** True if an earlier slice of the same restart created the lock holder. That lock does not cause a call to be reissued. */
  readonly sharesLock?: boolean;
};

export type RestartPoint = {
  /** The index of the first command that is not kept. */
  readonly before: number;
  /** The positions of the results and signals that are dropped. */
  readonly dropped: readonly number[];
  /** Kept calls whose callees failed, and which are restarted from their own failed steps. */
  readonly calls: readonly Step[];
  readonly reason: string;
};

/**
 * Determines why the invocation failed and which of its steps were undone. Throws UnsafeRestart if the outcome of an undo
 * step is unknown, or if it is not known which step it reversed.
 */
export function* diagnose(history: History, takesAll: boolean): Work<Diagnosis> {
  const { work, undone, unsure, ambiguous } = withoutUndo(history.steps);
  if (unsure !== undefined) throw new UnsafeRestart(`it is not known whether ${nameOf(unsure)} took effect`);
  if (ambiguous !== undefined)
    throw new UnsafeRestart(`${nameOf(ambiguous)} cannot be matched to the step that it reversed`);
  const cause = yield* causeOf(history, work, takesAll);
  const calledOff = work.filter(
    ({ command, callee = "" }) =>
      command.type === MessageType.OneWayCall && (history.cancelled.get(callee)?.issuedAt ?? 0) > cause.since,
  );
  const takenBack = new Set([...undone, ...calledOff]);
  return { history, cause, work, takenBack, takesAll };
}

/**
 * Computes the restart point. With an edited input, a failed call is reissued, so that its callee receives the input that
 * the handler now passes.
 */
export function* restartPointOf(
  tables: Tables,
  diagnosis: Diagnosis,
  state: StateCheck,
  { edit, rereads = false, sharesLock = false }: PointOptions,
): Work<RestartPoint> {
  const { history, cause, work, takenBack } = diagnosis;
  const judged = takenBack.size === 0 ? judgedStep(diagnosis) : undefined;
  const again = new Set([...cause.failed, ...takenBack, ...(judged === undefined ? [] : [judged])]);
  yield passOver(work);
  const results = [...again].map(({ doneAt }) => doneAt).filter((at) => at < Infinity);
  const horizon = results.reduce((least, at) => Math.min(least, at), cause.since);
  const ending = cause.kind === "threw" ? firstOfEnding(history, work) : history.ending;
  const reached = work.find((step) => step.issuedAt > horizon || step === ending)?.index ?? work.length;
  const kept = work.slice(0, reached);
  const { calls, lost } = yield* checkOpen(tables, history, kept, again, state.isLocked && !sharesLock);
  const limits = [
    {
      step: kept.find((step) => takenBack.has(step) && step.command.type !== MessageType.Run),
      why: "was undone",
    },
    { step: lost, why: "must run again" },
    {
      step: yield* firstWithId(kept, idsOf(history.row, calls)),
      why: "passes an ID that changes on restart",
    },
    {
      step: edit && (yield* find(kept, ROW_COST, (step) => calls.has(step) || edit.isPassedOnBy(step))),
      why: "receives the edited input",
    },
    { step: state.firstOutdated(cause.since, false), why: "uses state that has changed" },
    {
      step: rereads ? state.firstOutdated(cause.since, true) : undefined,
      why: "uses state that the lock holder may change",
    },
  ];
  const first = [...takenBack].toSorted((a, b) => a.index - b.index)[0];
  let reason = first === undefined ? cause.reason : `${cause.reason}, and ${nameOf(first)} was undone`;
  if (judged !== undefined) reason = `${reason}, so ${nameOf(judged)} runs again`;
  let before = reached;
  let limit = "";
  for (const { step, why } of limits) {
    if (step === undefined || step.index >= before) continue;
    before = step.index;
    limit = step === first ? "" : `, and ${nameOf(step)} ${why}`;
  }
  const loser = firstUndecidedLoser(work, before, horizon);
  if (loser !== undefined)
    [before, limit] = [loser.index, `, and ${nameOf(loser)} is part of a race that runs again`];
  state.requireRepeatable(repeatedFrom(diagnosis, before));
  refuseSecondEmit(tables, history, repeatedFrom(diagnosis, before));
  refuseStaleEvent(work, takenBack);
  yield passOver(work);
  const stale = staleSignals(diagnosis, before);
  const cancels = history.cancels.filter(
    (at) => cause.kind === "cancelled" || at > (history.ending?.at ?? Infinity),
  );
  return {
    before,
    dropped: [...results, ...stale, ...cancels, ...kept.flatMap(({ stoppedAt }) => stoppedAt ?? [])],
    calls: [...calls].filter(({ index }) => index < before),
    reason: reason + limit,
  };
}

/** Among the kept commands that need a result, finds the calls whose callees failed, and the first command that is lost. */
function* checkOpen(
  tables: Tables,
  history: History,
  kept: readonly Step[],
  again: ReadonlySet<Step>,
  isLocked: boolean,
): Work<{ readonly calls: ReadonlySet<Step>; readonly lost: Step | undefined }> {
  const calls = new Set<Step>();
  let lost: Step | undefined;
  for (const step of kept) {
    const isAgain = again.has(step);
    if (step.doneAt < Infinity && !isAgain) continue;
    yield ROW_COST;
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

/**
 * Returns a predicate for the commands that a restart repeats from index `before` on. Commands that the handler issued after
 * the failure are error handling and are not repeated, unless the operator requested a restart from all failed steps.
 */
export function repeatedFrom({ cause, takesAll }: Diagnosis, before: number): (step: Step) => boolean {
  return ({ index, issuedAt }) => index >= before && (takesAll || issuedAt < cause.since);
}

/**
 * Returns the signals that the restart drops: signals after the last kept command, and signals that may be responses to an
 * undone step. Throws if a dropped signal may have been requested by a step that keeps its result or its key, because the
 * restart would wait for that signal without requesting it again.
 */
function staleSignals({ history, work, takenBack }: Diagnosis, before: number): readonly number[] {
  const from = [...takenBack].reduce(
    (least, { issuedAt }) => Math.min(least, issuedAt),
    work[before]?.at ?? Infinity,
  );
  const stale = history.signals.filter((at) => at > from);
  const asker = work.find(
    (step) => hasEffect(step) && !takenBack.has(step) && step.issuedAt < (stale.at(-1) ?? 0),
  );
  if (asker === undefined) return stale;
  throw new UnsafeRestart(
    `it would wait again for a signal or an awakeable that ${nameOf(asker)} may have already requested`,
  );
}

/**
 * Returns the step whose result probably made the handler throw, so that the restart runs it again. An error thrown outside
 * a step is usually caused by the last result that the handler received. This applies only if no other operation was in
 * flight alongside that step.
 */
function judgedStep({ history: { signals }, cause, work }: Diagnosis): Step | undefined {
  const last = work.findLast(hasEffect);
  if (cause.kind !== "threw" || last?.command.type !== MessageType.Run || !hasSucceeded(last))
    return undefined;
  if (
    last.command.isCleanup === true ||
    transactionsIn(work).has(last) ||
    work.slice(last.index).some(appends)
  )
    return undefined;
  const isAlone = work.every(
    (step) => step === last || !("completionId" in step.command) || step.doneAt < last.issuedAt,
  );
  return isAlone && signals.every((at) => at < last.doneAt) ? last : undefined;
}

/** Returns true for a call that failed because its callee failed, or that was still waiting when its callee failed. */
function hasFailedCallee(
  { cancelled }: History,
  step: Step,
  row: Readonly<Invocation> | undefined,
  isAgain: boolean,
): boolean {
  const { command, callee = "", doneAt, failure } = step;
  const ended = row === undefined ? undefined : failureOf(row);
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
    return !canWaitAgain(tables, { index, command, callee, completionId: 0 });
  if (row === undefined) return true;
  // The callee of a cancelled call may have continued. The restart then waits for it again.
  if (!hasFailed) return isAgain && failure?.cancelReason !== "caller";
  const isDeadlock = failureOf(row)?.metadata?.some(([, value]) => value === "deadlock") === true;
  // If the callee were restarted now, it would run while its caller is still waiting for the object's lock.
  const isNamed = row.idempotencyKey !== undefined || row.target.kind === "run";
  return isDeadlock || row.journalLength === 0 || (isLocked && !isNamed);
}

/** The number of characters that the index occupies at the end of an awakeable id. */
const INDEX_LENGTH = 6;
const IDS = /inv_1[0-9A-Za-z]{33}|sign_1[\w-]{32}/g;

/**
 * Returns the ids that change in a restart: the invocation's own id, its awakeable ids, and the ids of callees that are
 * restarted with it.
 */
export function idsOf({ id }: Readonly<Invocation>, calls: Iterable<Step> = []): ReadonlySet<string> {
  const awakeables = formatAwakeableId(id, FIRST_AWAKEABLE_SIGNAL).slice(0, -INDEX_LENGTH);
  return new Set([id, awakeables, ...[...calls].map(({ callee = "" }) => callee)]);
}

/**
 * Returns the first command that contains one of these ids. A replay would not match that command, because it would contain
 * the new id.
 */
export function* firstWithId(steps: readonly Step[], ids: ReadonlySet<string>): Work<Step | undefined> {
  for (const step of steps) {
    const { index, body } = step;
    const text = Buffer.from(body.buffer, body.byteOffset, body.byteLength).toString("latin1");
    if (index > 0 && (text.match(IDS) ?? []).some((id) => ids.has(id))) return step;
    yield 1 + body.length / BYTES_PER_COST;
  }
  return undefined;
}
