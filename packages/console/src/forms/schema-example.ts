/**
 * Returns an example value, as JSON, that contains the fields that a JSON Schema requires. Returns an empty string if the
 * schema does not specify a type.
 */
export function schemaExample(schema: unknown): string {
  const example = exampleValue(schema, 0);
  return example === undefined ? "" : JSON.stringify(example, null, 2);
}

const DEPTH_MAX = 5;

type Schema = {
  readonly type?: unknown;
  readonly const?: unknown;
  readonly default?: unknown;
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, unknown>>;
  readonly required?: readonly string[];
  readonly minimum?: number;
};

function exampleValue(provided: unknown, depth: number): unknown {
  if (typeof provided !== "object" || provided === null || depth > DEPTH_MAX) return undefined;
  const schema = provided as Schema;
  const fixed = schema.default ?? schema.const ?? schema.enum?.[0];
  if (fixed !== undefined) return fixed;
  switch (schema.type) {
    case "object": {
      const required = schema.required ?? [];
      return Object.fromEntries(
        required.map((name) => [name, exampleValue(schema.properties?.[name], depth + 1) ?? null]),
      );
    }
    case "boolean":
      return true;
    case "string":
      return "";
    case "number":
    case "integer":
      return schema.minimum ?? 0;
    case "array":
      return [];
    default:
      return undefined;
  }
}
