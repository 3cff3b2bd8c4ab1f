/** Reads the input of an invocation that events started. A codec binds each value to its event, not to the handler. */
import {
  EVENTS_HEADER,
  decodeEventBatch,
  type EventMetadata,
  type InputCommand,
  type StartMessage,
} from "@holdfast/protocol";

import type { EventSubscription } from "../definition/event.ts";
import { PauseError } from "../errors.ts";
import type { Environment } from "../replay/environment.ts";
import { optionalScopeField } from "../replay/session-codec.ts";
import type { StandardIssue, StandardResult, StandardSchema } from "../standard-schema.ts";

type Attempt = { readonly environment: Environment; readonly start: StartMessage };

/** Returns the events that started an invocation, or undefined if it was called. */
export function triggeringEvents({ headers }: InputCommand): readonly EventMetadata[] | undefined {
  const header = headers.find(([name]) => name === EVENTS_HEADER);
  return header === undefined ? undefined : (JSON.parse(header[1]) as EventMetadata[]);
}

export function isEventBatch(events: readonly EventMetadata[] | undefined): boolean {
  return events?.[0]?.[3] !== undefined;
}

/** Returns the payload, or an array of payloads if the handler takes batches. */
export function decodeEvents(
  session: Attempt,
  takesBatches: boolean,
  events: readonly EventMetadata[],
  input: Uint8Array,
): unknown {
  if (isEventBatch(events) && !takesBatches)
    throw new PauseError("the input is a batch of events, but the handler no longer has the option batch");
  const payloads = eventPayloadDecoders(session, events, input).map((decode) => decode());
  return takesBatches ? payloads : payloads[0];
}

export function eventPayloadDecoders(
  { environment: { codec }, start }: Attempt,
  events: readonly EventMetadata[],
  input: Uint8Array,
): Array<() => unknown> {
  const lengths = events.map(([, , , bytes = 0]) => bytes);
  const values = isEventBatch(events) ? (decodeEventBatch(input, lengths) ?? splitEdited(input)) : [input];
  return values.map((value, index) => () => {
    const [name = "", key = ""] = events[index] ?? events.at(-1) ?? [];
    return codec.decode(value, { kind: "event", name, key, ...optionalScopeField(start) });
  });
}

/** Splits a batch that an operator has edited for a restart, or from which an export has omitted fields. */
function splitEdited(input: Uint8Array): Uint8Array[] {
  const items: unknown = JSON.parse(new TextDecoder().decode(input));
  if (!Array.isArray(items)) throw new PauseError("the edited input of a batch must be an array");
  return items.map((item) => new TextEncoder().encode(JSON.stringify(item)));
}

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
