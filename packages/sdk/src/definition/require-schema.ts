import { formatValue } from "../errors.ts";
import type { StandardSchema } from "../standard-schema.ts";

/** Throws a TypeError if `schema` does not implement Standard Schema. */
export function requireSchema(schema: StandardSchema | undefined, what: string): StandardSchema | undefined {
  if (schema === undefined || schema === null) return undefined;
  if (typeof schema["~standard"]?.validate === "function") return schema;
  throw new TypeError(
    `The ${what} is ${formatValue(schema)}, which is not a schema. Pass a schema from a library that implements Standard Schema, ` +
      "such as zod 3.24 or later, valibot or arktype.",
  );
}
