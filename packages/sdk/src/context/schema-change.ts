/** Compares a value that a schema accepted with what another schema makes of it. */
import { isOwnCheck } from "../definition/schema-traits.ts";
import type { StandardIssue } from "../standard-schema.ts";

type Path = readonly PropertyKey[];
type Fields = Record<PropertyKey, unknown>;

/**
 * The issues that show that a schema wants another form of value. The others may come from a world that has changed since the
 * value was accepted: a name is taken now, a date is past.
 */
export function issuesOfForm(
  issues: readonly StandardIssue[],
  value: unknown,
  isOtherSchema: boolean,
): readonly StandardIssue[] {
  return issues.filter((issue) => !isOwnCheck(issue) && (isOtherSchema || isMissing(value, issue)));
}

function isMissing(value: unknown, { path = [] }: StandardIssue): boolean {
  let found = value;
  for (const part of path) {
    const key = typeof part === "object" ? part.key : part;
    found = typeof found === "object" && found !== null ? (found as Fields)[key] : undefined;
  }
  return found === undefined;
}

export interface Completion {
  /** The recorded value, with the declared fields that only the new output has. */
  readonly value: unknown;
  readonly added: StandardIssue[];
  /** What else only the new output has. It may differ from run to run, like the random keys of a record. */
  readonly leftOut: StandardIssue[];
  /** Fields that have another type in the new output. */
  readonly misfits: StandardIssue[];
}

/** What was recorded stays, so that a random or clock default does not change. `recorded` is changed in place. */
export function complete(
  recorded: unknown,
  output: unknown,
  isDeclared: (path: Path) => boolean,
): Completion {
  const leftOut: StandardIssue[] = [];
  const added: StandardIssue[] = [];
  const misfits: StandardIssue[] = [];
  const visit = (old: unknown, now: unknown, path: Path): unknown => {
    if (now === undefined || now === null || old === null) return old;
    if (old === undefined) {
      const isField = isDeclared(path);
      (isField ? added : leftOut).push({ path, message: "is new" });
      return isField ? now : old;
    }
    const [was, is] = [typeName(old), typeName(now)];
    if (was !== is) misfits.push({ path, message: `was recorded as ${was}, and is ${is} now` });
    if (was !== is || (is !== "Object" && is !== "Array")) return old;
    const fields = old as Fields;
    const keys = Array.isArray(old) ? [...old.keys()] : Object.keys(now).filter((key) => key !== "__proto__");
    for (const key of keys) {
      const own = Object.hasOwn(fields, key) ? fields[key] : undefined;
      const value = visit(own, (now as Fields)[key], [...path, key]);
      if (value !== undefined) fields[key] = value;
    }
    return old;
  };
  return { value: visit(recorded, output, []), added, leftOut, misfits };
}

function typeName(value: NonNullable<unknown>): string {
  return typeof value === "object" ? (value.constructor?.name ?? "Object") : typeof value;
}
