/**
 * Finds the steps that a failed invocation has taken back: these have to be done again, with new keys. Undo steps say which step they
 * belong to. A clean-up by hand is recognized by its name, and if that leaves a doubt, a person has to decide.
 */
import { MessageType } from "@holdfast/protocol";

import type { Cause } from "./cause.ts";
import { hasEffect, hasSucceeded, nameOf, UnsafeRestart, wasRefused, type Step } from "./history.ts";

const UNDO = "undo ";

/** Words for a clean-up, each with the words for what it takes back. docs/identities.md lists them. */
export const OPPOSITES: Readonly<Record<string, readonly string[]>> = {
  refund: ["charge", "pay", "payment", "bill", "debit"],
  release: ["reserve", "hold", "lock", "acquire", "allocate"],
  cancel: ["book", "reserve", "schedule", "create", "place"],
  delete: ["create", "add", "provision", "upload"],
  remove: ["create", "add", "provision", "upload"],
  void: ["authorize", "charge"],
  unlock: ["lock"],
  undo: [],
  revert: [],
  reverse: [],
  rollback: [],
  back: [],
  restore: [],
  compensate: [],
  cleanup: [],
  clean: [],
};

/** Name of the step that a step with this name undoes. */
export function undoneBy(name = ""): string | undefined {
  return name.startsWith(UNDO) ? name.slice(UNDO.length) : undefined;
}

export type Undone = {
  /** The commands before the undo steps. */
  readonly work: readonly Step[];
  readonly undone: ReadonlySet<Step>;
  /** An undo step that may or may not have had its effect. */
  readonly unsure: Step | undefined;
};

/** Takes the undo steps from the end. The SDK runs them after the handler, last step first, as steps named "undo NAME". */
export function withoutUndo(steps: readonly Step[]): Undone {
  const isUndo = ({ command }: Step): boolean =>
    command.type === MessageType.Run && undoneBy(command.name) !== undefined;
  const work = steps.slice(0, steps.findLastIndex((step) => !isUndo(step)) + 1);
  const undone = new Set<Step>();
  let unsure: Step | undefined;
  let before = work.length;
  for (const undo of steps.slice(work.length)) {
    const name = undoneBy(undo.command.name);
    let at = before - 1;
    while (at > 0 && !isUndoable(work[at], name)) at -= 1;
    const step = work[at];
    if (at <= 0 || step === undefined) continue;
    before = at;
    if (hasSucceeded(undo)) undone.add(step);
    else if (!wasRefused(undo)) unsure ??= undo;
  }
  return { work, undone, unsure };
}

/** The SDK undoes no step that has failed, unless it timed out. */
function isUndoable(step: Step | undefined, name: string | undefined): boolean {
  if (step === undefined || (step.command.name ?? "") !== name || step.command.type !== MessageType.Run)
    return false;
  const { failure } = step;
  return (
    failure === undefined || failure.metadata?.some(([key]) => key === "holdfast.may-have-happened") === true
  );
}

/** The steps of a clean-up by hand, each with the step that it has taken back. Throws UnsafeRestart if that is not clear. */
export function cleanUpsOf({ work, undone }: Undone, { kind, since }: Cause): ReadonlyMap<Step, Step> {
  const cleanUps = new Map<Step, Step>();
  if (kind === "stopped") return cleanUps;
  const effects = work.filter((step) => hasEffect(step) && wordsOf(step) !== undefined);
  // A handler that gives up by itself cleans up last.
  const from =
    kind === "threw" ? (effects.findLast((step) => verbOf(step) === undefined)?.issuedAt ?? 0) : since;
  const earlier = effects.filter(({ issuedAt }) => issuedAt <= from);
  const ordinary = new Set(earlier.map(verbOf));
  const open = new Set(earlier.filter((step) => !undone.has(step) && !wasRefused(step)));
  if (open.size === 0) return cleanUps;
  for (const step of effects.filter(({ issuedAt }) => issuedAt > from)) {
    const verb = verbOf(step);
    const isNameless = wordsOf(step)?.length === 0;
    if ((!isNameless && ordinary.has(verb)) || wasRefused(step) || (verb === undefined && !isNameless))
      continue;
    const taken = hasSucceeded(step) ? takenBackBy(step, [...open]) : undefined;
    if (taken === undefined) throw new UnsafeRestart(`${nameOf(step)} may have taken back an earlier step`);
    cleanUps.set(step, taken);
    open.delete(taken);
  }
  return cleanUps;
}

/** The only step with the opposite word; of several, the only one that shares all other words with the clean-up. */
function takenBackBy(cleanUp: Step, steps: readonly Step[]): Step | undefined {
  const verb = verbOf(cleanUp) ?? "";
  const others = (wordsOf(cleanUp) ?? []).filter((word) => word !== verb);
  const opposed = steps.filter((step) => OPPOSITES[verb]?.some((word) => wordsOf(step)?.includes(word)));
  const fitting =
    opposed.length === 1
      ? opposed
      : opposed.filter((step) => others.every((word) => wordsOf(step)?.includes(word)));
  return fitting.length === 1 ? fitting[0] : undefined;
}

function verbOf(step: Step): string | undefined {
  return wordsOf(step)?.find((word) => Object.hasOwn(OPPOSITES, word));
}

/** The words in the name of a step, or of the handler that a command calls: "refundCard" has two. Undefined for other commands. */
function wordsOf({ command }: Step): readonly string[] | undefined {
  if (command.type !== MessageType.Run && !("handler" in command)) return undefined;
  const name = "handler" in command ? command.handler : (command.name ?? "");
  const spaced = name.replaceAll(/(?<=\p{Ll})(?=\p{Lu})/gu, " ").toLowerCase();
  return spaced.match(/[\p{L}\p{N}]+/gu) ?? [];
}
