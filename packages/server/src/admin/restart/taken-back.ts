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
  let before = work.length;
  for (const undo of steps.slice(work.length)) {
    const name = undoneBy(undo.command.name);
    let at = before - 1;
    while (at > 0 && !isUndoable(work[at], name)) at -= 1;
    const step = work[at];
    if (at <= 0 || step === undefined) continue;
    before = at;
    if (failedWithoutUndo(step) && work.slice(0, at).some((earlier) => isUndoable(earlier, name)))
      ambiguous ??= undo;
    if (hasSucceeded(undo)) undone.add(step);
    else if (!wasRefused(undo)) unsure ??= undo;
  }
  return { work, undone, unsure, ambiguous };
}

function failedWithoutUndo({ command, failure }: Step): boolean {
  return failure !== undefined && command.type === MessageType.Run && command.hasNoUndo === true;
}

/**
 * Returns true if `step` has this name and the SDK would undo it. The SDK does not undo a failed step, unless the step timed
 * out.
 */
function isUndoable(step: Step | undefined, name: string | undefined): boolean {
  if (step === undefined || (step.command.name ?? "") !== name || step.command.type !== MessageType.Run)
    return false;
  const { failure } = step;
  return (
    failure === undefined || failure.metadata?.some(([key]) => key === "holdfast.may-have-happened") === true
  );
}
