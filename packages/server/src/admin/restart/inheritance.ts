/**
 * Works out which idempotency keys and callees a restart takes over. Commands that it keeps are known by their place. Those that it
 * issues again are recognized: a step by its name, a call by its handler and input.
 */
import {
  fingerprintOf,
  keptKeysOf,
  sameKeysAs,
  type Inheritance,
  type InheritedCall,
  type Invocation,
  type Tables,
} from "@holdfast/engine";
import { ALL_STEPS, MessageType, stepKey, StepKeys, type KeptKeys } from "@holdfast/protocol";

import {
  completionIdsOf,
  failureOf,
  hasEffect,
  hasSucceeded,
  nameOf,
  newestOf,
  readHistory,
  UnsafeRestart,
  wasRefused,
  type History,
  type Step,
} from "./history.ts";
import { diagnose, type Diagnosis } from "./restart-point.ts";
import { withoutUndo } from "./taken-back.ts";

/** Most keys and callees that one invocation inherits. They are stored in its row, and sent with each attempt. */
const INHERITED_MAX = 10_000;
/** Longest chain of failed calls that is followed. */
export const DEPTH_MAX = 100;

/** Where the restart begins. `before`: index of the first command that it does not keep. */
type Cut = {
  readonly before: number;
  /** "" for a callee that is created when its call is issued again. */
  readonly newId: string;
  readonly depth: number;
  /** Also the steps that follow get the keys that they would have had. */
  readonly isSeamless?: boolean;
};

/** For a restart from the failed step: only what was refused or taken back gets a new key. Throws UnsafeRestart. */
export function inheritanceOf(tables: Tables, diagnosis: Diagnosis, cut: Cut): Inheritance {
  const { history, cause, work, takenBack, cleanUps } = diagnosis;
  const failed = new Set(cause.failed);
  const isNew = (step: Step): boolean =>
    takenBack.has(step) || cleanUps.has(step) || (failed.has(step) && wasRefused(step));
  const repeated = work.slice(cut.before).filter((step) => hasEffect(step) && !isNew(step));
  refuseAmbiguous(diagnosis, repeated);
  const calls = callsOf(tables, repeated, (step, callee) => {
    const isOpen = failed.has(step) || (step.command.type === MessageType.Call && step.doneAt === Infinity);
    if (!isOpen || failureOf(callee) === undefined) return {};
    if (callee.journalLength === 0 || cut.depth >= DEPTH_MAX) return { again: sameKeysAs(callee.id) };
    const fromInput = { before: 1, newId: "", depth: cut.depth + 1 };
    return { again: inheritanceOf(tables, diagnose(readHistory(tables, callee)), fromInput) };
  });
  // A step may have begun whose command had not reached the journal when the handler was stopped.
  const isSeamless = cause.kind === "stopped" && cut.before === work.length;
  const keys = keysOf(history, { ...cut, isSeamless }, isNew, repeated);
  const count = keys.steps.length + calls.length;
  if (count > INHERITED_MAX)
    throw new UnsafeRestart(
      `${count} steps and calls would be repeated, and at most ${INHERITED_MAX} can keep their keys`,
    );
  const isWhole =
    takenBack.size === 0 && !work.slice(cut.before).some((step) => hasEffect(step) && hasSucceeded(step));
  return {
    keys,
    calls: [...calls, ...(history.row.inherited?.calls ?? [])],
    seedId: history.row.seedId,
    ...(isWhole && cut.newId !== "" ? { takesSignals: true } : {}),
  };
}

/**
 * For a restart from a command that a person has chosen: all that follows is done once more. Only steps whose outcome is unknown keep
 * their keys, also in callees. Undefined if there is nothing to take over.
 */
export function unknownOutcomesOf(tables: Tables, history: History, cut: Cut): Inheritance | undefined {
  const { work, undone } = withoutUndo(history.steps);
  const unknown = work
    .slice(cut.before)
    .filter((step) => hasEffect(step) && !hasSucceeded(step) && !wasRefused(step) && !undone.has(step))
    .slice(0, INHERITED_MAX);
  const calls = callsOf(tables, unknown, (_, callee) => {
    if (callee.status !== "completed") return {};
    if (failureOf(callee) === undefined || cut.depth >= DEPTH_MAX) return undefined;
    const fromInput = { before: 1, newId: "", depth: cut.depth + 1 };
    const again = unknownOutcomesOf(tables, readHistory(tables, callee), fromInput);
    return again === undefined ? undefined : { again };
  }).filter(({ callee }) => tables.invocations.get(callee) !== undefined);
  const keys = keysOf(history, cut, (step) => undone.has(step), unknown);
  return keys.bases.length + keys.steps.length + calls.length === 0 ? undefined : { keys, calls };
}

/** `repeated`: the steps behind the cut that keep their keys. */
function keysOf(
  history: History,
  cut: Cut,
  isNew: (step: Step) => boolean,
  repeated: readonly Step[],
): KeptKeys {
  const { row, steps, counts } = history;
  const old = keptKeysOf(row) ?? { bases: [], steps: [] };
  const kept = steps.slice(0, cut.before);
  const lastId = kept.flatMap(({ command }) => completionIdsOf(command)).at(-1) ?? 0;
  const bases = basesUpTo([...old.bases, [row.id, ALL_STEPS]], cut.isSeamless === true ? ALL_STEPS : lastId);
  const usual = new StepKeys(cut.newId, { bases, steps: [] });
  const named: Array<KeptKeys["steps"][number]> = [];
  for (const step of [...kept, ...repeated]) {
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

/** Workflows and calls with an idempotency key are left out: their keys lead to the same invocation anyway. */
function callsOf(
  tables: Tables,
  steps: readonly Step[],
  decide: (step: Step, callee: Readonly<Invocation>) => Pick<InheritedCall, "again"> | undefined,
): readonly InheritedCall[] {
  return steps.flatMap((step) => {
    const { command, callee } = step;
    if (!("parameter" in command) || callee === undefined || command.idempotencyKey !== undefined) return [];
    const row = tables.invocations.get(callee);
    if (row?.target.kind === "run") return [];
    const newest = row === undefined ? undefined : newestOf(tables, row);
    const decided = newest === undefined ? {} : decide(step, newest);
    return decided === undefined
      ? []
      : [{ fingerprint: fingerprintOf(command), callee: newest?.id ?? callee, ...decided }];
  });
}

/**
 * Steps with the same name are told apart by their order. That is another one if the handler takes another way after a failure, or if
 * they follow results that come in another order. Then one would get the key of another, and that one a new key.
 */
function refuseAmbiguous({ history: { counts }, cause, work }: Diagnosis, repeated: readonly Step[]): void {
  const raced = new Set<string>();
  let [round, busyUntil, busyBefore] = [0, 0, 0];
  for (const { command, issuedAt, doneAt } of work.filter(hasEffect)) {
    if (issuedAt > round) [round, busyBefore] = [issuedAt, busyUntil];
    if (busyBefore > issuedAt) raced.add(command.name ?? "");
    busyUntil = Math.max(busyUntil, doneAt);
  }
  const ambiguous = repeated.find((step) => {
    const { type, name = "" } = step.command;
    if (type !== MessageType.Run || counts.get(name) === 1 || wasRefused(step)) return false;
    return step.issuedAt > cause.since || raced.has(name);
  });
  if (ambiguous === undefined) return;
  throw new UnsafeRestart(
    `${nameOf(ambiguous)} would be executed again, and cannot be told from other steps with this name`,
  );
}
