import type { StandardSchema } from "@holdfast/sdk";

/** Creates a schema from one type check. Input from outside is checked with it before a handler gets it. */
export function schema<Value>(what: string, fits: (value: unknown) => value is Value): StandardSchema<Value> {
  return {
    "~standard": {
      validate: (value: unknown) => (fits(value) ? { value } : { issues: [{ message: `is not ${what}` }] }),
    },
  };
}

/** The properties of a value. Empty if it is no object. */
export function properties(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? (value as Readonly<Record<string, unknown>>) : {};
}
