/** Derives the input schema of a subscriber from the schemas of its events. */
import type { EventMetadata } from "@holdfast/protocol";

import type { EventSubscription } from "../definition/event.ts";
import type { StandardIssue, StandardResult, StandardSchema } from "../standard-schema.ts";

const batchSchemas = new WeakMap<StandardSchema, StandardSchema>();

/** Returns the schema for the input of a subscriber that has no `input` option, if its events have one. */
export function subscriberInputSchema(
  { events: subscribed, batch }: EventSubscription,
  events: readonly EventMetadata[],
): StandardSchema | undefined {
  const schemas = events.map(([name]) => subscribed.find((each) => each.name === name)?.schema);
  const [first] = schemas;
  if (batch === undefined) return first;
  if (schemas.some((schema) => schema !== first)) return arraySchema((index) => schemas[index]);
  if (first === undefined) return undefined;
  if (!batchSchemas.has(first))
    batchSchemas.set(
      first,
      arraySchema(() => first),
    );
  return batchSchemas.get(first);
}

type Validation = StandardResult<unknown> | Promise<StandardResult<unknown>>;

function arraySchema(schemaAt: (index: number) => StandardSchema | undefined): StandardSchema {
  const validate = (input: unknown): Validation => {
    if (!Array.isArray(input)) return { issues: [{ message: "Expected an array of events" }] };
    const results = input.map(
      (value: unknown, index) => (schemaAt(index)?.["~standard"].validate(value) ?? { value }) as Validation,
    );
    return results.some((result) => result instanceof Promise)
      ? Promise.all(results.map(async (result) => await result)).then(mergeResults)
      : mergeResults(results as Array<StandardResult<unknown>>);
  };
  return { "~standard": { validate } };
}

function mergeResults(results: ReadonlyArray<StandardResult<unknown>>): StandardResult<unknown> {
  const issues = results.flatMap(({ issues = [] }, index) =>
    issues.map(({ message, path = [] }): StandardIssue => ({ message, path: [index, ...path] })),
  );
  return issues.length > 0
    ? { issues }
    : { value: results.map((result) => ("value" in result ? result.value : undefined)) };
}
