/** Finds the steps that a failed invocation has undone. They must run again, with new keys. */
import { isUndoName, MessageType, UNDO_PREFIX } from "@holdfast/protocol";

import { hasSucceeded, wasRefused, type Step } from "./history.ts";

/** Given the name of an undo step, returns the name of the step that it undoes. */
export function undoneBy(name = ""): string | undefined {
  return isUndoName(name) ? name.slice(UNDO_PREFIX.length) : undefined;
}

export type Undone = {
  /** The commands before the undo steps. */
  readonly work: readonly Step[];
  /** The steps whose undo succeeded. Each undo step is matched to the latest remaining candidate with its name. */
  readonly undone: ReadonlySet<Step>;
  /** An undo step that may or may not have taken effect. */
  readonly unsure: Step | undefined;
  /** An undo step that may reverse either a failed step without an `undo` option or an earlier step of the same name. */
  readonly ambiguous: Step | undefined;
};

/** Splits off the trailing undo steps. The SDK runs them after the handler, in reverse order, as steps named "undo NAME". */
export function withoutUndo(steps: readonly Step[]): Undone {
  const isUndo = ({ command }: Step): boolean =>
    command.type === MessageType.Run && undoneBy(command.name) !== undefined;
  const work = steps.slice(0, steps.findLastIndex((step) => !isUndo(step)) + 1);
  const undone = new Set<Step>();
  let unsure: Step | undefined;
  let ambiguous: Step | undefined;
  const undoable = Map.groupBy(
    work.length === steps.length ? [] : work.filter(isUndoable),
    ({ command }) => command.name ?? "",
  );
  const undos = steps.slice(work.length);
  const undosOf = Map.groupBy(undos, ({ command }) => undoneBy(command.name));
  // If every candidate of a name has an undo step, only one match is possible.
  const partlyUndone = new Set(
    [...undoable.keys()].filter(
      (name) => (undosOf.get(name)?.length ?? 0) < (undoable.get(name)?.length ?? 0),
    ),
  );
  const ambiguousNames = new Set<string>();
  let before = Infinity;
  for (const undo of undos) {
    const name = undoneBy(undo.command.name) ?? "";
    const namesakes = undoable.get(name) ?? [];
    let step = namesakes.pop();
    while (step !== undefined && step.index >= before) step = namesakes.pop();
    if (step === undefined) continue;
    before = step.index;
    if (failedWithoutUndo(step) && namesakes.length > 0 && partlyUndone.has(name)) {
      ambiguous ??= undo;
      // The later matches of this name depend on this one.
      ambiguousNames.add(name);
    }
    if (!hasSucceeded(undo) && !wasRefused(undo)) unsure ??= undo;
    if (hasSucceeded(undo) && !ambiguousNames.has(name)) undone.add(step);
  }
  return { work, undone, unsure, ambiguous };
}

function failedWithoutUndo({ command, failure }: Step): boolean {
  return failure !== undefined && command.type === MessageType.Run && command.hasNoUndo === true;
}

/**
 * Returns true if the step is a candidate for an undo. A failed step is a candidate only if it may have timed out. The step
 * needs no `undo` option, because a handler can run its own step named "undo NAME".
 */
function isUndoable({ command, failure }: Step): boolean {
  if (command.type !== MessageType.Run) return false;
  return (
    failure === undefined || failure.metadata?.some(([key]) => key === "holdfast.may-have-happened") === true
  );
}
