/**
 * The part of Standard Schema (version 1) that this package uses. zod, valibot, arktype and others implement it, so no library is a
 * dependency.
 */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly "~standard": StandardSchemaProps<Input, Output>;
}

export interface StandardSchemaProps<Input = unknown, Output = Input> {
  /**
   * Returns a `StandardResult` or a promise of one. Typed as `unknown`, because comparing the real type would double the cost of
   * a schema for the type checker.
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

/** What a caller passes to a schema. */
export type InputOf<Schema extends StandardSchema> = NonNullable<Schema["~standard"]["types"]>["input"];

/** What the schema turns it into. */
export type OutputOf<Schema extends StandardSchema> = NonNullable<Schema["~standard"]["types"]>["output"];

/** Schemas by name: a workflow's promises, an object's state. */
export type SchemaRecord = Readonly<Record<string, StandardSchema>>;

/** Validates a value: returns the schema's output or its issues. A promise only if the schema is asynchronous. */
export function validate(
  schema: StandardSchema,
  value: unknown,
): StandardResult<unknown> | Promise<StandardResult<unknown>> {
  return schema["~standard"].validate(value) as StandardResult<unknown> | Promise<StandardResult<unknown>>;
}

/** E.g. "items[2].price: expected number". */
export function describeIssues(issues: readonly StandardIssue[]): string {
  return issues
    .map(({ message, path }) =>
      path === undefined || path.length === 0 ? message : `${pathText(path)}: ${message}`,
    )
    .join("; ");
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
