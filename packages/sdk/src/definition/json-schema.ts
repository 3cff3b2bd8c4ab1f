/**
 * Converts a schema to JSON Schema if its library supports Standard JSON Schema (zod 4.2 and later, arktype, valibot's
 * adapter).
 */
import type { StandardSchema } from "../standard-schema.ts";

interface JsonSchemaConverter {
  readonly jsonSchema?: {
    readonly input: (options: { readonly target: string }) => unknown;
    readonly output: (options: { readonly target: string }) => unknown;
  };
}

/**
 * Returns undefined if the library does not support conversion or the schema has no JSON form. In that case only the handler
 * validates the value.
 */
export function toJsonSchema(
  schema: StandardSchema | undefined,
  side: "input" | "output",
  libraryOptions?: object,
): unknown {
  const converter = (schema?.["~standard"] as JsonSchemaConverter | undefined)?.jsonSchema;
  if (converter === undefined) return undefined;
  try {
    const convert = (): unknown =>
      converter[side]({ target: "draft-2020-12", ...(libraryOptions && { libraryOptions }) });
    return omitDynamicDefaults(convert(), convert());
  } catch {
    return undefined; // The schema contains a transform, or a type that JSON cannot represent.
  }
}

/** A default within this many milliseconds of the current time is assumed to come from the clock. */
const CLOCK_MS = 60_000;

/**
 * Removes generated defaults, such as random ids and timestamps. Libraries call a default's function and embed the result in
 * the JSON Schema. If such a value were kept, it would change the manifest on every start, and prefill every user's input
 * form with the same id.
 */
function omitDynamicDefaults(one: unknown, other: unknown): unknown {
  if (typeof one !== "object" || one === null || typeof other !== "object" || other === null) return one;
  if (Array.isArray(one))
    return one.map((item, index) => omitDynamicDefaults(item, Reflect.get(other, index)));
  const kept = Object.entries(one).flatMap(([key, value]) => {
    const twin: unknown = Reflect.get(other, key);
    // Inside `properties`, "default" is a field name and its value is a schema.
    if (key === "default" && "type" in one && typeof one.type === "string" && isDynamic(value, twin))
      return [];
    return [[key, omitDynamicDefaults(value, twin)] as const];
  });
  return Object.fromEntries(kept);
}

function isDynamic(value: unknown, twin: unknown): boolean {
  const time = typeof value === "string" ? Date.parse(value) : value;
  if (typeof time === "number" && Math.abs(time - Date.now()) < CLOCK_MS) return true;
  return JSON.stringify(value) !== JSON.stringify(twin);
}
