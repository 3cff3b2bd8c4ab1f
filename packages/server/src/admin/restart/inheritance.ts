/**
 * Determines which idempotency keys and callees a restart inherits. Kept commands are identified by position. A reissued
 * step is matched by its name. A reissued call is matched by its handler, and then by its input or its order.
 */
import {
  fingerprintOf,
  isAbortedRestart,
  keptKeysOf,
  restartOf,
  ROW_COST,
  type Inheritance,
  type InheritedCall,
  type Invocation,
  type Tables,
  type Work,
} from "@holdfast/engine";
import {
  ALL_STEPS,
  completionIdsOf,
  MessageType,
  stepKey,
  StepKeys,
  type KeptKeys,
} from "@holdfast/protocol";

import { refuseRenamed, refuseSecondRun } from "./edit-check.ts";
import { refuseSecondEmit, refuseStaleEvent } from "./event-check.ts";
import {
  countNames,
  failureOf,
  hasEffect,
  hasSucceeded,
  nameOf,
  newestOf,
  readHistory,
  readsClock,
  refuseRemovedRestart,
  UnsafeRestart,
  wasRefused,
  type History,
  type Step,
} from "./history.ts";
import type { InputEdit } from "./input-edit.ts";
import { filter, find, passOver } from "./pausing.ts";
import { diagnose, repeatedFrom, type Diagnosis } from "./restart-point.ts";
import { StateCheck } from "./state-check.ts";
import { undoWithin, withoutUndo } from "./taken-back.ts";
import { refuseSecondCommit } from "./transactions.ts";

/**
 * The maximum number of keys and callees that one invocation inherits. They are stored in its row, and sent with each
 * attempt.
 */
const INHERITED_MAX = 10_000;
/** The maximum depth to which a chain of failed calls is followed. */
export const DEPTH_MAX = 100;

export const NOTHING: Inheritance = { keys: { bases: [], steps: [] }, calls: [] };

/** The point at which the restart begins. `before` is the index of the first command that it does not keep. */
type Cut = {
  readonly before: number;
  /** The id of the new invocation, or "" for a callee that is created when its call is reissued. */
  readonly newId: string;
  readonly depth: number;
  /** Counts the inherited keys and calls, including those of callees. */
  readonly budget: { used: number };
  /** If true, steps after the cut also get the idempotency keys that they would have had in the original invocation. */
  readonly isSeamless?: boolean;
  /** The edit to the input of the outermost invocation. With an edit, any nested call may have a different input. */
  readonly edit: InputEdit | undefined;
};

/**
 * Computes the inheritance for a restart from the failed step. Only steps that failed without effect or were undone get a
 * new key. Throws UnsafeRestart.
 */
export function* inheritanceOf(tables: Tables, diagnosis: Diagnosis, cut: Cut): Work<Inheritance> {
  const { history, cause, work, takenBack, takesAll } = diagnosis;
  const failed = new Set(cause.failed);
  const isNew = (step: Step): boolean => takenBack.has(step) || (failed.has(step) && wasRefused(step));
  const repeated = yield* filter(work.slice(cut.before), 1, (step) => hasEffect(step) && !isNew(step));
  refuseSecondCommit(work, repeated, cut.before);
  yield* refuseRemovedCallee(tables, history.row, repeated);
  yield passOver(work);
  const undo = undoWithin(work, cut.before);
  if (undo !== undefined)
    throw new UnsafeRestart(
      `${nameOf(undo)} may have reversed a step, and the handler then issued other commands`,
    );
  const isOrdered = yield* orderedIn(diagnosis);
  refuseAmbiguous(work.slice(cut.before), new Set(repeated), isOrdered, cut);
  refuseMixedUp(cut, work, (step) => !isNew(step));
  yield* refuseRenamed(tables, cut.edit, repeated, (step) => failed.has(step));
  const calls = yield* callsOf(tables, repeated, isOrdered, function* (step, callee) {
    const isOpen =
      failed.has(step) ||
      step.lostAt !== undefined ||
      (step.command.type === MessageType.Call && step.doneAt === Infinity);
    if (!isOpen || failureOf(callee) === undefined)
      return { callee: callee.id, inherited: yield* sameWorkAs(tables, step, callee, cut) };
    refuseRemovedRestart(tables, callee);
    if (callee.journalLength === 0) return { inherited: yield* sameWorkAs(tables, step, callee, cut) };
    const found = yield* diagnose(yield* readHistory(tables, callee), takesAll);
    new StateCheck(tables, found.history).requireRepeatable(repeatedFrom(found, 0));
    refuseSecondEmit(tables, found.history, repeatedFrom(found, 0));
    refuseStaleEvent(found.work, found.takenBack);
    return { inherited: yield* inheritanceOf(tables, found, below(cut)) };
  });
  // A step may have started although its command had not reached the journal when the handler was stopped.
  const isSeamless = cause.kind === "stopped" && cut.before === work.length;
  const keys = yield* keysOf(history, { ...cut, isSeamless }, isNew, repeated);
  spend(cut, keys.steps.length + calls.length);
  return {
    keys,
    calls: [...calls, ...(history.row.inherited?.calls ?? [])],
    seedId: history.row.seedId,
    ...(cut.newId !== "" ? { takesSignals: true } : {}),
  };
}

/**
 * Computes the inheritance for a new callee that repeats an earlier callee whose work is still in effect. The same steps in
 * the same order get the same keys. With an edited input the callee may take a different path, so its steps are matched by
 * name.
 */
function* sameWorkAs(tables: Tables, call: Step, row: Readonly<Invocation>, cut: Cut): Work<Inheritance> {
  const { bases = [], steps = [] } = keptKeysOf(row) ?? {};
  const inner = below(cut);
  const history = yield* readHistory(tables, row);
  const work = history.steps;
  let keys: KeptKeys = { bases: basesUpTo([...bases, [row.id, ALL_STEPS]], ALL_STEPS), steps };
  if (cut.edit !== undefined) {
    const effects = work.filter(hasEffect);
    refuseSecondRun(tables, cut.edit, call, history);
    refuseMixedUp(cut, work, () => true);
    yield* refuseRenamed(tables, cut.edit, effects, () => false);
    // A step that has not run yet, or whose journal was deleted, has no recorded name. Its key can be derived only from its
    // position.
    const isSeamless = history.row.status !== "completed" || history.journal.length === 0;
    keys = yield* keysOf(history, { ...inner, isSeamless }, () => false, effects);
  }
  const calls = yield* callsOf(
    tables,
    work,
    () => true,
    function* (step, callee) {
      return { callee: callee.id, inherited: yield* sameWorkAs(tables, step, callee, inner) };
    },
  );
  spend(cut, keys.steps.length + calls.length);
  return { keys, calls, seedId: row.seedId };
}

/**
 * After an aborted restart, only the callees show which failed calls have succeeded since. Throws UnsafeRestart if one of them
 * has been removed, because issuing its call again could repeat its work with different keys.
 */
function* refuseRemovedCallee(
  tables: Tables,
  row: Readonly<Invocation>,
  repeated: readonly Step[],
): Work<void> {
  const earlier = tables.invocations.get(restartOf(row) ?? "");
  if (earlier === undefined || !isAbortedRestart(earlier)) return;
  const call = yield* find(
    repeated,
    ROW_COST,
    (step) =>
      step.command.type === MessageType.Call &&
      step.callee !== undefined &&
      !hasSucceeded(step) &&
      tables.invocations.get(step.callee) === undefined,
  );
  if (call !== undefined)
    throw new UnsafeRestart(
      `an earlier restart may have completed ${nameOf(call)}, whose callee is no longer retained`,
    );
}

/** Returns the cut for a callee that is created when its call is reissued. */
function below({ depth, budget, edit }: Cut): Cut {
  if (depth >= DEPTH_MAX) throw new UnsafeRestart(`its calls are nested more than ${DEPTH_MAX} levels deep`);
  return { before: 1, newId: "", depth: depth + 1, budget, edit };
}

function spend({ budget }: Cut, count: number): void {
  budget.used += count;
  if (budget.used > INHERITED_MAX)
    throw new UnsafeRestart(`more than ${INHERITED_MAX} steps and calls would be executed again`);
}

/**
 * Computes the inheritance for a restart from a command that an operator chose. Everything after that command runs again.
 * Only steps whose outcome is unknown keep their keys, including steps in callees. Returns undefined if there is nothing to
 * inherit.
 */
export function* unknownOutcomesOf(
  tables: Tables,
  history: History,
  cut: Cut,
): Work<Inheritance | undefined> {
  const { work, undone } = withoutUndo(history.steps);
  const isOpen = (step: Step): boolean =>
    hasEffect(step) && !hasSucceeded(step) && !wasRefused(step) && !undone.has(step);
  const unknown = (yield* filter(work.slice(cut.before), 1, isOpen)).slice(0, INHERITED_MAX);
  const once = yield* countNames(work);
  const isOrdered = (step: Step): boolean => once.get(nameOf(step)) === 1;
  if (cut.edit !== undefined) {
    const isUnknown = new Set(unknown);
    const unknownCalls = unknown.filter(({ command }) => "parameter" in command);
    refuseAmbiguous(unknownCalls, isUnknown, isOrdered, cut);
    refuseMixedUp(cut, work, (step) => step.index < cut.before || isUnknown.has(step));
    yield* refuseRenamed(tables, cut.edit, unknown, () => true);
  }
  const found = yield* callsOf(tables, unknown, isOrdered, function* (_, callee) {
    if (cut.depth >= DEPTH_MAX || callee.result?.kind === "value") return undefined;
    const called = yield* readHistory(tables, callee);
    const inherited = yield* unknownOutcomesOf(tables, called, below(cut));
    if (called.row.status !== "completed") return { callee: callee.id, inherited: inherited ?? NOTHING };
    return inherited === undefined ? undefined : { inherited };
  });
  const calls = found.filter((call) => call.inherited.seedId === undefined);
  const keys = yield* keysOf(history, cut, (step) => undone.has(step), unknown);
  return keys.bases.length + keys.steps.length + calls.length === 0 ? undefined : { keys, calls };
}

/** Returns the keys that the restart keeps. `repeated` lists the steps after the cut that run again with their old keys. */
function* keysOf(
  history: History,
  cut: Cut,
  isNew: (step: Step) => boolean,
  repeated: readonly Step[],
): Work<KeptKeys> {
  const { row, steps, counts } = history;
  const old = keptKeysOf(row) ?? { bases: [], steps: [] };
  const kept = steps.slice(0, cut.before);
  const last = kept.findLast(({ command }) => completionIdsOf(command).length > 0);
  const lastId = last === undefined ? 0 : (completionIdsOf(last.command).at(-1) ?? 0);
  const bases = basesUpTo([...old.bases, [row.id, ALL_STEPS]], cut.isSeamless === true ? ALL_STEPS : lastId);
  const usual = new StepKeys(cut.newId, { bases, steps: [] });
  const named: Array<KeptKeys["steps"][number]> = [];
  for (const step of [...kept, ...repeated]) {
    yield 1;
    const { command, occurrence, index } = step;
    if (command.type !== MessageType.Run) continue;
    const { name = "", completionId } = command;
    const key = isNew(step) ? stepKey(cut.newId, completionId) : step.key;
    if (index >= cut.before || key !== usual.next(name, completionId)) named.push([name, occurrence, key]);
  }
  const notReached = old.steps.filter(([name, occurrence]) => occurrence >= (counts.get(name) ?? 0));
  return { bases, steps: [...named, ...notReached] };
}

function basesUpTo(bases: KeptKeys["bases"], lastId: number): KeptKeys["bases"] {
  if (lastId === 0) return [];
  const needed = bases.slice(0, bases.findIndex(([, last]) => last >= lastId) + 1);
  return needed.map(([base, last]) => [base, Math.min(last, lastId)]);
}

/**
 * Returns the calls that the restart inherits. Workflows and calls with an idempotency key are omitted, because their keys
 * already resolve to the same invocation. A callee that has been deleted is repeated with its original step keys.
 */
function* callsOf(
  tables: Tables,
  steps: readonly Step[],
  isOrdered: (step: Step) => boolean,
  decide: (
    step: Step,
    callee: Readonly<Invocation>,
  ) => Work<Pick<InheritedCall, "callee" | "inherited"> | undefined>,
): Work<readonly InheritedCall[]> {
  const calls: InheritedCall[] = [];
  for (const step of steps) {
    const { command, callee } = step;
    if (!("parameter" in command) || callee === undefined || command.idempotencyKey !== undefined) continue;
    yield 3 * ROW_COST;
    const row = tables.invocations.get(callee);
    if (row?.target.kind === "run") continue;
    const gone: Inheritance = {
      keys: { bases: [[callee, ALL_STEPS]], steps: [] },
      calls: [],
      seedId: callee,
    };
    const decided = row === undefined ? { inherited: gone } : yield* decide(step, newestOf(tables, row));
    if (decided !== undefined)
      calls.push({ ...fingerprintOf(command), takesAnyInput: isOrdered(step), ...decided });
  }
  return calls;
}

/**
 * Returns a predicate that is true if a command can be identified by its order. Steps with the same name, and calls to the
 * same handler, are distinguished by order. The order can change if the handler takes a different path after a failure, or
 * if the commands depend on results that arrive in a different order.
 */
function* orderedIn({ cause, work }: Diagnosis): Work<(step: Step) => boolean> {
  const raced = new Set<string>();
  let [round, busyUntil, busyBefore] = [0, 0, 0];
  const effects = work.filter(hasEffect);
  for (const step of effects) {
    yield 1;
    if (step.issuedAt > round) [round, busyBefore] = [step.issuedAt, busyUntil];
    if (busyBefore > step.issuedAt) raced.add(nameOf(step));
    busyUntil = Math.max(busyUntil, step.doneAt);
  }
  const namesakes = yield* countNames(effects);
  return (step) =>
    namesakes.get(nameOf(step)) === 1 || (step.issuedAt < cause.since && !raced.has(nameOf(step)));
}

/**
 * Rejects the restart if one step could get another step's idempotency key. Also rejects it if a call cannot be matched by
 * its input, because that input may contain the current time or an edited value.
 */
function refuseAmbiguous(
  tail: readonly Step[],
  repeated: ReadonlySet<Step>,
  isOrdered: (step: Step) => boolean,
  { edit }: Cut,
): void {
  const clockAt = edit === undefined ? (tail.find(readsClock)?.index ?? Infinity) : 0;
  const ambiguous = tail.find((step) => {
    if (!repeated.has(step) || isOrdered(step) || wasRefused(step)) return false;
    return step.command.type === MessageType.Run || ("parameter" in step.command && step.index > clockAt);
  });
  if (ambiguous !== undefined)
    throw new UnsafeRestart(
      `${nameOf(ambiguous)} would run again and cannot be distinguished from others with the same name`,
    );
}

function refuseMixedUp({ edit }: Cut, steps: readonly Step[], isTakenOver: (step: Step) => boolean): void {
  const reason = edit?.whyMixedUp(steps, isTakenOver);
  if (reason !== undefined) throw new UnsafeRestart(reason);
}
