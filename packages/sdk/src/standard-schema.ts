import { describeArg } from "./errors.ts";

/**
 * The subset of Standard Schema (version 1) that this package uses. zod, valibot, arktype and others implement it, so the
 * SDK does not depend on any schema library.
 */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly "~standard": StandardSchemaProps<Input, Output>;
}

export interface StandardSchemaProps<Input = unknown, Output = Input> {
  /**
   * Returns a `StandardResult` or a promise of one. It is typed as `unknown`, because the precise type would double the
   * type-checking cost of a schema.
   */
  readonly validate: (value: unknown) => unknown;
  readonly types?: { readonly input: Input; readonly output: Output } | undefined;
}

export type StandardResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly StandardIssue[] };

export interface StandardIssue {
  readonly message: string;
  readonly path?: ReadonlyArray<PropertyKey | { readonly key: PropertyKey }> | undefined;
}

/** The type that a schema accepts as input. */
export type InputOf<Schema extends StandardSchema> = NonNullable<Schema["~standard"]["types"]>["input"];

/** The type that a schema produces as output. */
export type OutputOf<Schema extends StandardSchema> = NonNullable<Schema["~standard"]["types"]>["output"];

/** Schemas by name, for a workflow's promises or an object's state. */
export type SchemaRecord = Readonly<Record<string, StandardSchema>>;

/** Validates a value, and returns the schema's output or its issues. Returns a promise only if the schema is asynchronous. */
export function validateWithSchema(
  schema: StandardSchema,
  value: unknown,
): StandardResult<unknown> | Promise<StandardResult<unknown>> {
  return schema["~standard"].validate(value) as StandardResult<unknown> | Promise<StandardResult<unknown>>;
}

/** The number of issues that an error reports. A large input can have millions. */
const REPORTED_ISSUES_MAX = 1_000;

/** Returns the issues that an error reports. It avoids `slice`, which would run the constructor of a library's array subclass. */
export function firstIssues(issues: readonly StandardIssue[]): StandardIssue[] {
  const length = Math.min(issues.length, REPORTED_ISSUES_MAX);
  return Array.from({ length }, (_, index) => issues[index] as StandardIssue);
}

/** Formats issues, e.g. "items[2].price: expected number". */
export function schemaIssuesText(issues: readonly StandardIssue[]): string {
  const texts = firstIssues(issues).map(({ message, path }) =>
    path === undefined || path.length === 0 ? message : `${pathText(path)}: ${message}`,
  );
  if (issues.length > texts.length) texts.push(`and ${issues.length - texts.length} more`);
  return texts.join("; ");
}

function pathText(path: NonNullable<StandardIssue["path"]>): string {
  let text = "";
  for (const part of path) {
    const key = typeof part === "object" ? part.key : part;
    if (typeof key === "number") text += `[${key}]`;
    else text += text === "" ? String(key) : `.${String(key)}`;
  }
  return text;
}

/** Throws a TypeError if `schema` does not implement Standard Schema. */
export function requireSchema(schema: StandardSchema | undefined, what: string): StandardSchema | undefined {
  if (schema === undefined || schema === null) return undefined;
  if (typeof schema["~standard"]?.validate === "function") return schema;
  throw new TypeError(
    `The ${what} is ${describeArg(schema)}, which is not a schema. Pass a schema from a library that implements Standard Schema, ` +
      "such as zod 3.24 or later, valibot or arktype.",
  );
}
