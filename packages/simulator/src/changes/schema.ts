/** The input schema of each code version. Every version has a different schema that treats some inputs differently. */

import type { StandardSchema } from "@holdfast/sdk";

import type { Program } from "../programs/program.ts";
import type { WithDefault } from "../programs/schemas.ts";

export const SCHEMA_CHANGES = ["requires a field", "adds a default", "converts a field"] as const;
export type SchemaChange = (typeof SCHEMA_CHANGES)[number];

/**
 * Returns the input schema of a code version. `changes` maps the JSON of an input to the schema change that applies to that
 * input.
 */
export function changedSchema(
  version: number,
  changes: ReadonlyMap<string, SchemaChange>,
): StandardSchema<Program, WithDefault> {
  const added = `since ${version}`;
  const describe = (): object => ({
    type: "object",
    properties: { drawn: {}, [added]: { type: "boolean" } },
  });
  const standard = {
    validate(given: unknown) {
      const change = changes.get(JSON.stringify(given));
      if (change === "requires a field") return { issues: [{ message: "is required", path: [added] }] };
      const value = { ...(given as Program), drawn: `by ${version}` };
      if (change === "adds a default") return { value: { ...value, [added]: true } };
      return {
        value: change === undefined ? value : ({ ...value, drawn: version } as unknown as WithDefault),
      };
    },
    jsonSchema: { input: describe, output: describe },
  };
  return { "~standard": standard };
}
