/** Compares the values that completed steps take from the handler's variables, between the current code and the new code. */
import type { StepValues } from "./outlook.ts";
import type { Objection } from "./verdict.ts";

/** A minifier assigns such names anew in each build. */
const MINIFIED_LENGTH_MAX = 2;

/**
 * The verdict is unknown, not incompatible: the difference is harmless if nothing after the step depends on the value.
 *
 * @param again The values of a second trial of the new code. Those that differ from `now` are not compared.
 */
export function stepValueObjection(
  now: readonly StepValues[],
  before: readonly StepValues[],
  again: readonly StepValues[],
): Objection | undefined {
  for (const step of now) {
    const hashesIn = (steps: readonly StepValues[]): Map<string, number> =>
      new Map(steps.find(({ name, index }) => name === step.name && index === step.index)?.hashes);
    const [hashes, old] = [new Map(step.hashes), hashesIn(before)];
    for (const [path, hash] of hashesIn(again)) {
      if (hashes.get(path) === hash) continue;
      hashes.delete(path);
      old.delete(path);
    }
    const path = changedPath(hashes, old);
    if (path === undefined) continue;
    return {
      kind: "cannot-tell",
      cause: "other-values",
      at: `\`${step.name}\``,
      reason: `the step has completed with another value of \`${variableOf(path)}\` than the new code computes, so later steps and undo functions may act on other items or ids`,
      edit: 'Begin the handler with const isNew = ctx.since("…"), and compute the value as before unless isNew. If nothing after the step depends on the value: holdfast invocations move ID --unchecked',
      detail: `${path} differs`,
    };
  }
  return undefined;
}

type Hashes = ReadonlyMap<string, number>;

/** A value that only one version uses is not a change, unless its variable replaces one of the other version, as after a rename. */
function changedPath(now: Hashes, before: Hashes): string | undefined {
  for (const [path, hash] of now) {
    const old = before.get(path) ?? hash;
    if (old !== hash && !(hasMinified(now, path, old) && hasMinified(before, path, hash))) return path;
  }
  return unmatchedPath(before, now) === undefined ? undefined : unmatchedPath(now, before);
}

/** True if `path` has a minified name, and `hashes` has the value in the same field of another such name. */
function hasMinified(hashes: Hashes, path: string, hash: number): boolean {
  const fieldsOf = (each: string): string | undefined => {
    const { length } = variableOf(each);
    return length <= MINIFIED_LENGTH_MAX ? each.slice(length) : undefined;
  };
  const fields = fieldsOf(path);
  return (
    fields !== undefined && [...hashes].some(([other, own]) => own === hash && fieldsOf(other) === fields)
  );
}

/** The path of a value of `one`, if `other` has neither that value nor its variable. */
function unmatchedPath(one: Hashes, other: Hashes): string | undefined {
  const [hashes, variables] = [new Set(other.values()), new Set(Array.from(other.keys(), variableOf))];
  return [...one].find(([path, hash]) => !hashes.has(hash) && !variables.has(variableOf(path)))?.[0];
}

/** The rest of a path can hold keys from the invocation's data. */
function variableOf(path: string): string {
  return path.replace(/[.[].*/s, "");
}
