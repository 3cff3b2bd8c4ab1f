/** Converts a schema to JSON Schema, if its library can (Standard JSON Schema: zod from 4.2, arktype, valibot's adapter). */
import type { StandardSchema } from "../standard-schema.ts";

interface JsonSchemaConverter {
  readonly jsonSchema?: {
    readonly input: (options: { readonly target: string }) => unknown;
    readonly output: (options: { readonly target: string }) => unknown;
  };
}

/** Undefined if the library cannot convert, or if the schema has no JSON form. Then only the handler checks the value. */
export function jsonSchemaOf(schema: StandardSchema | undefined, side: "input" | "output"): unknown {
  const converter = (schema?.["~standard"] as JsonSchemaConverter | undefined)?.jsonSchema;
  if (converter === undefined) return undefined;
  try {
    const convert = (): unknown => converter[side]({ target: "draft-2020-12" });
    return withoutDrawnDefaults(convert(), convert());
  } catch {
    return undefined; // A transform, or a type that JSON does not have.
  }
}

/** A default this close to the present time is taken to come from the clock, ms. */
const CLOCK_MS = 60_000;

/**
 * Libraries call the function of a default and write down what it returned. A random id or the time would make the manifest
 * another one with every start, and forms would offer the same id to everybody.
 */
function withoutDrawnDefaults(one: unknown, other: unknown): unknown {
  if (typeof one !== "object" || one === null || typeof other !== "object" || other === null) return one;
  if (Array.isArray(one))
    return one.map((item, index) => withoutDrawnDefaults(item, Reflect.get(other, index)));
  const kept = Object.entries(one).flatMap(([key, value]) => {
    const twin: unknown = Reflect.get(other, key);
    // Below `properties`, "default" is the name of a field, and its value a schema.
    if (key === "default" && "type" in one && typeof one.type === "string" && isDrawn(value, twin)) return [];
    return [[key, withoutDrawnDefaults(value, twin)] as const];
  });
  return Object.fromEntries(kept);
}

function isDrawn(value: unknown, twin: unknown): boolean {
  const time = typeof value === "string" ? Date.parse(value) : value;
  if (typeof time === "number" && Math.abs(time - Date.now()) < CLOCK_MS) return true;
  return JSON.stringify(value) !== JSON.stringify(twin);
}
