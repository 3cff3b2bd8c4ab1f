/**
 * Finds the steps that a failed invocation has undone. They must run again, with new keys. The journal links an undo step to
 * its step only by name, and a wrong match would repeat one step and skip another.
 */
import { isUndoName, MessageType, UNDO_PREFIX } from "@holdfast/protocol";

import { failureOf, hasSucceeded, wasRefused, type History, type Step } from "./history.ts";

/** Given the name of an undo step, returns the name of the step that it undoes. */
export function undoneBy(name = ""): string | undefined {
  return isUndoName(name) ? name.slice(UNDO_PREFIX.length) : undefined;
}

export type Undone = {
  /** The commands before the undo steps. */
  readonly work: readonly Step[];
  /** The steps whose undo succeeded. A step is not included if its undo is ambiguous. */
  readonly undone: ReadonlySet<Step>;
  /** The steps whose undo failed or has no result. */
  readonly undoFailed: ReadonlySet<Step>;
  /** An undo step that may or may not have taken effect. */
  readonly unsure: Step | undefined;
  /** An undo step that could belong to several steps of the same name. */
  readonly ambiguous: Step | undefined;
};

/**
 * Splits off the trailing undo steps, which are named "undo NAME". The SDK runs them after the handler, in reverse order. A
 * handler can also run its own, in any order.
 */
export function withoutUndo({ row, steps, isEndedByHandler }: History): Undone {
  const isUndo = (step: Step): boolean => isRun(step) && undoneBy(step.command.name) !== undefined;
  const work = steps.slice(0, steps.findLastIndex((step) => !isUndo(step)) + 1);
  const undos = steps.slice(work.length);
  const namesakes = Map.groupBy(
    undos.length === 0 ? [] : work.filter(isRun),
    ({ command }) => command.name ?? "",
  );
  const hasUnwound = isEndedByHandler && failureOf(row) !== undefined;
  const candidates = new Map<string | undefined, Step[] | undefined>();
  for (const [name, group] of Map.groupBy(undos, ({ command }) => undoneBy(command.name)))
    candidates.set(name, candidatesFor(group, namesakes.get(name ?? "") ?? [], hasUnwound));

  const [undone, undoFailed] = [new Set<Step>(), new Set<Step>()];
  let unsure: Step | undefined;
  let ambiguous: Step | undefined;
  let before = Infinity;
  for (const undo of undos) {
    const left = candidates.get(undoneBy(undo.command.name));
    if (left?.length === 0) continue;
    if (!hasSucceeded(undo) && !wasRefused(undo)) unsure ??= undo;
    // Prefer the step that the SDK's order implies. If there is none, the index is -1, which selects the latest step.
    const [step] =
      left?.splice(
        left.findLastIndex(({ index }) => index < before),
        1,
      ) ?? [];
    if (step === undefined) ambiguous ??= undo;
    else if (hasSucceeded(undo)) undone.add(step);
    else undoFailed.add(step);
    before = step?.index ?? before;
  }
  return { work, undone, undoFailed, unsure, ambiguous };
}

/**
 * Returns the steps that the undo steps of one name belong to, or undefined if the journal does not determine them.
 * `hasUnwound` is true if the SDK has run every `undo` option that applies.
 */
function candidatesFor(
  undos: readonly Step[],
  namesakes: readonly Step[],
  hasUnwound: boolean,
): Step[] | undefined {
  const bySdk = namesakes.filter(isUndoneBySdk);
  const all = namesakes.filter((step) => isUndoneBySdk(step) || mayBeUndoneByHandler(step));
  if (all.length === bySdk.length || all.length === 1) return all;
  // The SDK's undo steps account for all of them, so the handler ran none of its own.
  if (hasUnwound && undos.length === bySdk.length && bySdk.every(({ doneAt }) => doneAt < Infinity))
    return bySdk;
  // The handler's order is unknown, so it must not matter which undo step belongs to which step.
  return undos.length >= all.length && undos.every(hasSucceeded) ? all : undefined;
}

function isRun({ command }: Step): boolean {
  return command.type === MessageType.Run;
}

/**
 * The SDK does not undo a failed step, unless the step may have timed out. Older SDKs and Restate's SDKs do not record whether
 * a step has an `undo` option, so all of their steps are assumed to have one.
 */
function isUndoneBySdk({ command, failure }: Step): boolean {
  if (command.hasNoUndo === true) return false;
  return (
    failure === undefined || failure.metadata?.some(([key]) => key === "holdfast.may-have-happened") === true
  );
}

function mayBeUndoneByHandler(step: Step): boolean {
  return step.command.hasNoUndo === true && !wasRefused(step);
}
