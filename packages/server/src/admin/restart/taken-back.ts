/**
 * Finds the steps that a failed invocation has undone. They must run again, with new keys. Matching an undo step to the wrong
 * step would repeat one effect and skip another.
 */
import { isUndoName, MessageType, UNDO_PREFIX, type RunCommand } from "@holdfast/protocol";

import { endsCalls, hasSucceeded, wasRefused, type Step } from "./history.ts";

/** Given the name of an undo step, returns the name of the step that it undoes. */
export function undoneBy(name = ""): string | undefined {
  return isUndoName(name) ? name.slice(UNDO_PREFIX.length) : undefined;
}

export type Undone = {
  /** The commands before the undo steps. */
  readonly work: readonly Step[];
  /** The steps that are known to have been undone. */
  readonly undone: ReadonlySet<Step>;
  /** The steps whose undo failed or has an unknown outcome. */
  readonly undoFailed: ReadonlySet<Step>;
  /** An undo step that may or may not have taken effect. */
  readonly unsure: Step | undefined;
  /** An undo step that cannot be matched to one step with certainty. */
  readonly ambiguous: Step | undefined;
};

type RunStep = Step & { readonly command: RunCommand };

/** Maps an undo step to the step that it reverses. An undo step that reverses no step has no entry. */
type Matches = Map<RunStep, RunStep | "ambiguous">;

/** Splits off the trailing undo steps, which are named "undo NAME", and the commands among them that end calls. */
export function withoutUndo(steps: readonly Step[]): Undone {
  const isUndo = (step: Step): boolean => isRun(step) && undoneBy(step.command.name) !== undefined;
  const work = steps.slice(0, steps.findLastIndex((step) => !isUndo(step) && !endsCalls(step)) + 1);
  const undos = steps.slice(work.length).filter(isRun);
  const [undone, undoFailed] = [new Set<Step>(), new Set<Step>()];
  let unsure: Step | undefined;
  let ambiguous: Step | undefined;
  for (const [undo, step] of matchesOf(undos, undos.length === 0 ? [] : work.filter(isRun))) {
    if (step === "ambiguous") ambiguous ??= undo;
    else if (hasSucceeded(undo) && !mayHaveBeenSkipped(undo, step)) undone.add(step);
    else {
      undoFailed.add(step);
      if (!wasRefused(undo)) unsure ??= undo;
    }
  }
  return { work, undone, undoFailed, unsure, ambiguous };
}

/**
 * Returns the first undo step from index `from` on that may have reversed a step of `work`. Such an undo step is followed by
 * other commands, so `withoutUndo` does not match it.
 */
export function undoWithin(work: readonly Step[], from: number): Step | undefined {
  if (from >= work.length) return undefined;
  const names = new Set<string | undefined>();
  for (const step of work.filter(isRun)) {
    if (wasRefused(step)) continue;
    if (step.index >= from && names.has(undoneBy(step.command.name))) return step;
    names.add(stepName(step));
  }
  return undefined;
}

function matchesOf(undos: readonly RunStep[], steps: readonly RunStep[]): Matches {
  const matches: Matches = new Map();
  const left = new Map(steps.map((step) => [step.command.completionId, step]));
  // The undo of a transaction is repeated if its ticket was lost, so the last undo step decides.
  for (const undo of undos.toReversed()) {
    const step = left.get(undo.command.undoes ?? 0);
    // Compare the names too, because the undo of a transaction has a second step that only issues a ticket.
    if (step === undefined || stepName(step) !== undoneBy(undo.command.name)) continue;
    matches.set(undo, step);
    left.delete(step.command.completionId);
  }
  // An SDK that records `hasNoUndo` also records `undoes`, so such a step without `undoes` is the handler's own.
  const unlinked = undos.filter(({ command }) => command.undoes === undefined);
  const own = unlinked.filter(({ command }) => command.hasNoUndo === true);
  const older = unlinked.filter(({ command }) => command.hasNoUndo !== true);
  return new Map([...matches, ...matchByCount(own, steps), ...matchByOrder(older, [...left.values()])]);
}

/**
 * Matches the handler's own undo steps, which can run in any order. If several steps of one name may have taken effect, each
 * of them must have been undone, or none. Otherwise, the journal does not show which ones were.
 */
function matchByCount(undos: readonly RunStep[], steps: readonly RunStep[]): Matches {
  const matches: Matches = new Map();
  const namesakes = Map.groupBy(steps, stepName);
  for (const [name = "", group] of Map.groupBy(undos, ({ command }) => undoneBy(command.name))) {
    const candidates = namesakes.get(name)?.filter((step) => !wasRefused(step)) ?? [];
    const isCertain =
      (candidates.length === 1 && group.length === 1) ||
      group.every(wasRefused) ||
      (group.length >= candidates.length && group.every(hasSucceeded));
    for (const [at, undo] of group.entries()) {
      const step = candidates[at];
      if (step !== undefined) matches.set(undo, isCertain ? step : "ambiguous");
    }
  }
  return matches;
}

/** Matches the undo steps of older SDKs and of Restate's SDKs, on the assumption that the latest steps were undone first. */
function matchByOrder(undos: readonly RunStep[], steps: readonly RunStep[]): Matches {
  const matches: Matches = new Map();
  const namesakes = Map.groupBy(steps.filter(isDueForUndo), stepName);
  const undosOf = Map.groupBy(undos, ({ command }) => undoneBy(command.name));
  const partlyUndone = new Set(
    [...namesakes].flatMap(([name, { length }]) => (length > (undosOf.get(name)?.length ?? 0) ? [name] : [])),
  );
  let before = Infinity;
  for (const undo of undos) {
    const name = undoneBy(undo.command.name) ?? "";
    const candidates = namesakes.get(name) ?? [];
    const at = candidates.findLastIndex(({ index }) => index < before);
    // If no candidate precedes the previous match, the handler did not undo its steps in reverse order.
    const step = at < 0 ? candidates.pop() : candidates.splice(at, 1)[0];
    if (step === undefined) continue;
    matches.set(undo, at < 0 && partlyUndone.has(name) ? "ambiguous" : step);
    before = step.index;
  }
  return matches;
}

/**
 * The SDK can issue an undo step before it receives the failure of the step. It skips the undo function if the failure then
 * arrives in time, and the journal does not show whether it did. This does not matter if the step had no effect.
 */
function mayHaveBeenSkipped(undo: RunStep, step: RunStep): boolean {
  return undo.command.undoes !== undefined && !isDueForUndo(step) && !wasRefused(step);
}

/** The SDK does not undo a failed step, unless the step may have timed out. */
function isDueForUndo(step: Step): boolean {
  return step.failure === undefined || step.failure.mayHaveHappened;
}

function isRun(step: Step): step is RunStep {
  return step.command.type === MessageType.Run;
}

function stepName({ command }: RunStep): string {
  return command.name ?? "";
}
