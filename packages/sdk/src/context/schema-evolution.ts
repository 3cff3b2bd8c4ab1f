/** Compares a value that one schema accepted with the result of validating it against another schema. */
import { isRefinementIssue } from "../definition/schema-traits.ts";
import type { StandardIssue } from "../standard-schema.ts";

type Path = readonly PropertyKey[];
type Fields = Record<PropertyKey, unknown>;

/**
 * Returns the validation issues that show that the schema expects a different shape. Other issues may be caused by external
 * changes since the value was accepted, such as a name that is now taken or a date that has passed.
 */
export function shapeChangeIssues(
  issues: readonly StandardIssue[],
  value: unknown,
  isOtherSchema: boolean,
): readonly StandardIssue[] {
  return issues.filter((issue) => !isRefinementIssue(issue) && (isOtherSchema || isMissing(value, issue)));
}

function isMissing(value: unknown, { path = [] }: StandardIssue): boolean {
  let found = value;
  for (const part of path) {
    const key = typeof part === "object" ? part.key : part;
    found = typeof found === "object" && found !== null ? (found as Fields)[key] : undefined;
  }
  return found === undefined;
}

export interface SchemaDefaultsMerge {
  /** The recorded value, plus the declared fields that exist only in the new output. */
  readonly value: unknown;
  readonly added: StandardIssue[];
  /** Undeclared fields that exist only in the new output. They may differ between runs, like the random keys of a record. */
  readonly omitted: StandardIssue[];
  /** Fields that have a different type in the new output. */
  readonly mismatches: StandardIssue[];
}

/**
 * Adds the new declared fields of `output` to `recorded`, in place. Recorded values are kept, so that a random or time-based
 * default does not change.
 */
export function addNewSchemaDefaults(
  recorded: unknown,
  output: unknown,
  isDeclared: (path: Path) => boolean,
): SchemaDefaultsMerge {
  const omitted: StandardIssue[] = [];
  const added: StandardIssue[] = [];
  const mismatches: StandardIssue[] = [];
  const visit = (old: unknown, now: unknown, path: Path): unknown => {
    if (now === undefined || now === null || old === null) return old;
    if (old === undefined) {
      const isField = isDeclared(path);
      (isField ? added : omitted).push({ path, message: "is new" });
      return isField ? now : old;
    }
    const [was, is] = [typeName(old), typeName(now)];
    if (was !== is) mismatches.push({ path, message: `was recorded as ${was}, but is now ${is}` });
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
  return { value: visit(recorded, output, []), added, omitted, mismatches };
}

function typeName(value: NonNullable<unknown>): string {
  return typeof value === "object" ? (value.constructor?.name ?? "Object") : typeof value;
}
