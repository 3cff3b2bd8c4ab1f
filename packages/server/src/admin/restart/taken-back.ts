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
};

/** Splits off the trailing undo steps. The SDK runs them after the handler, in reverse order, as steps named "undo NAME". */
export function withoutUndo(steps: readonly Step[]): Undone {
  const isUndo = ({ command }: Step): boolean =>
    command.type === MessageType.Run && undoneBy(command.name) !== undefined;
  const work = steps.slice(0, steps.findLastIndex((step) => !isUndo(step)) + 1);
  const undone = new Set<Step>();
  let unsure: Step | undefined;
  let before = work.length;
  for (const undo of steps.slice(work.length)) {
    const name = undoneBy(undo.command.name);
    const at = undoneAt(work, before, name);
    const step = work[at];
    if (at <= 0 || step === undefined) continue;
    before = at;
    if (hasSucceeded(undo)) undone.add(step);
    else if (!wasRefused(undo)) unsure ??= undo;
  }
  return { work, undone, unsure };
}

/**
 * Returns the position of the last step before `before` that an undo step of this name reverses, or 0 if there is none. A
 * step with an `undo` option takes precedence, because only a hand-written undo step can reverse a step without one.
 */
function undoneAt(work: readonly Step[], before: number, name: string | undefined): number {
  let withoutOption = 0;
  for (let at = before - 1; at > 0; at--) {
    const step = work[at];
    if (step?.command.type !== MessageType.Run || !isUndoable(step, name)) continue;
    if (step.command.hasNoUndo !== true) return at;
    withoutOption ||= at;
  }
  return withoutOption;
}

/**
 * Returns true if `step` has this name and the SDK would undo it. The SDK does not undo a failed step, unless the step timed
 * out.
 */
function isUndoable({ command, failure }: Step, name: string | undefined): boolean {
  if ((command.name ?? "") !== name) return false;
  return (
    failure === undefined || failure.metadata?.some(([key]) => key === "holdfast.may-have-happened") === true
  );
}
