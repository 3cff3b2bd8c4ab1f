/** Checks the result of a handler against its output schema. */
import { PauseError } from "../errors.ts";
import { describeIssues, type StandardSchema } from "../standard-schema.ts";
import type { SchemaNotes } from "./schema-notes.ts";

/** Resolves with the output of the schema. Rejects with a PauseError if the schema rejects the result. */
export async function validateOutput(
  notes: SchemaNotes,
  schema: StandardSchema,
  value: unknown,
): Promise<{ readonly value: unknown }> {
  const result = notes.validate(schema, value);
  const checked = await (result instanceof Promise ? notes.withTimeout(result, "the result") : result);
  if (checked.issues === undefined) return checked;
  throw new PauseError(
    `the result does not match the handler's output schema: ${describeIssues(checked.issues)}`,
  );
}
