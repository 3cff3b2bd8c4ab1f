/** Compares the values that completed steps capture from the handler's variables, between the current code and the new code. */
import type { Outlook, StepValues } from "./outlook.ts";
import type { Objection, Verdict } from "./verdict.ts";

/** Names up to this length are assumed to come from a minifier, which reassigns them in each build. */
const MINIFIED_LENGTH_MAX = 2;

const NO_BASELINE: Objection = {
  kind: "cannot-tell",
  cause: "no-baseline",
  reason:
    "the current code is unreachable or was removed, so the values used by completed steps cannot be compared",
  edit: "Restart the current code. Alternatively, if no loop was reordered and no id has changed, run: holdfast invocations move ID",
};

type Notes = Pick<Verdict, "valuesNotCompared" | "valuesDiffer">;

/**
 * Compares step values, and returns the fields to add to a verdict in which no other problem has been found.
 *
 * @param repeated A second replay check of the new code. Only values that are equal in both checks are compared with the
 * baseline. A value that differs between the checks comes from a clock or a random source, such as a span id. A value that
 * is missing from the second check belongs to an object that both checks share, such as a client.
 */
export function compareStepValues(
  now: Outlook,
  baseline: Outlook | "incompatible" | "unreachable" | undefined,
  repeated: Outlook | undefined,
): Notes | (Objection & Notes) {
  const notCompared = { valuesNotCompared: true } as const;
  if (now.stepValues === undefined) return {};
  if (now.stepValues === "unreadable") return notCompared;
  if (baseline === "unreachable") return { ...NO_BASELINE, ...notCompared };
  if (typeof baseline !== "object" || baseline.isReplacement === true || baseline.stepValues === "unreadable")
    return notCompared;
  const hasReadLess = repeated?.hasUnreadSteps === true && now.hasUnreadSteps !== true;
  const again =
    repeated === undefined || repeated.stepValues === "unreadable" || hasReadLess
      ? now.stepValues
      : repeated.stepValues;
  const objection = objectionTo(now.stepValues, baseline.stepValues ?? [], again ?? []);
  if (objection !== undefined) return { ...objection, valuesDiffer: true };
  return (now.hasUnreadSteps ?? baseline.hasUnreadSteps) ? notCompared : {};
}

/**
 * Returns an objection if a completed step would use a different value. The verdict is unknown instead of incompatible,
 * because the difference is harmless if no later code depends on the value.
 */
function objectionTo(
  now: readonly StepValues[],
  before: readonly StepValues[],
  again: readonly StepValues[],
): Objection | undefined {
  for (const step of now) {
    const hashesIn = (steps: readonly StepValues[]): Map<string, number> =>
      new Map(steps.find(({ name, index }) => name === step.name && index === step.index)?.hashes);
    const [hashes, old, repeated] = [new Map(step.hashes), hashesIn(before), hashesIn(again)];
    for (const [path, hash] of step.hashes) {
      if (repeated.get(path) === hash) continue;
      hashes.delete(path);
      old.delete(path);
    }
    const path = changedPath(hashes, old);
    if (path === undefined) continue;
    return {
      kind: "cannot-tell",
      cause: "other-values",
      at: `\`${step.name}\``,
      reason: `the new code computes a different value for \`${/^this\.#?[\w$]+/.exec(path)?.[0] ?? variableOf(path)}\` than the completed step used, so later steps and undo functions may act on different items or ids`,
      edit: 'Start the handler with const isNew = ctx.since("…"), and keep the old computation unless isNew. If nothing after the step depends on the value, run: holdfast invocations move ID --unchecked',
      detail: `${path} differs`,
    };
  }
  return undefined;
}

type Hashes = ReadonlyMap<string, number>;

/**
 * Returns the path of a value that changed. A value that only one code version uses is ignored, unless the other version
 * also has an unmatched variable. That case suggests that a variable was renamed and its value changed.
 */
function changedPath(now: Hashes, before: Hashes): string | undefined {
  for (const [path, hash] of now) {
    const old = before.get(path) ?? hash;
    if (old !== hash && !(hasMinified(now, path, old) && hasMinified(before, path, hash))) return path;
  }
  return unmatchedPath(before, now) === undefined ? undefined : unmatchedPath(now, before);
}

/**
 * Returns true if `path` starts with a minified variable name, and `hashes` has the same hash in the same field of a
 * minified variable.
 */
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

/** Returns the path of a value in `one` whose hash and variable name are both absent from `other`. */
function unmatchedPath(one: Hashes, other: Hashes): string | undefined {
  const [hashes, variables] = [new Set(other.values()), new Set(Array.from(other.keys(), variableOf))];
  return [...one].find(([path, hash]) => !hashes.has(hash) && !variables.has(variableOf(path)))?.[0];
}

/** Returns the variable name of a path. The rest of the path can contain keys from the invocation's data. */
function variableOf(path: string): string {
  return path.replace(/[.[].*/s, "");
}
