/** Parses and validates the body of a request that sends a list of events. */

import {
  type EncodedEvent,
  EVENTS_PER_EMIT_MAX,
  invalidEventError,
  isRawJsonNumber,
  unsafeJsonNumbers,
  requireValidEvent,
  stringifyMarkedJson,
  rethrowWithEventIndex,
} from "@holdfast/protocol";

import { decodeJsonBody, parseBody } from "../http/json-request.ts";
import { exceedsJsonMembers } from "../strict-json.ts";
import { checkInput } from "./input-check.ts";

export type EventListParseOptions = {
  readonly contentType: string | undefined;
  readonly depthMax: number;
  /** The scope in the path, which applies to events that do not have their own. */
  readonly scope: string | undefined;
};

/** `oversized` is the first number in the payload that JavaScript would read as a different one. */
type ListedEvent = EncodedEvent & { readonly oversized?: string };

const TEXT_FIELDS = new Set(["name", "key", "id", "scope", "base64"]);

/** Throws if any event is invalid. `details.index` identifies that event. */
export function parseEventList(body: Uint8Array, request: EventListParseOptions): ListedEvent[] {
  // Count the entries first, because parsing millions of them takes seconds.
  if (exceedsJsonMembers(decodeJsonBody(body, request.contentType), 2, EVENTS_PER_EMIT_MAX))
    throw invalidEventError(
      `the list has too many events: the limit is ${EVENTS_PER_EMIT_MAX}. Send several lists`,
    );
  const list = (parseBody(body, request.contentType) ?? {}) as { readonly events?: unknown };
  const { events } = list;
  if (!Array.isArray(events) || Object.keys(list).length > 1)
    throw invalidEventError('the body must have the form { "events": [...] }, without other fields');
  return events.map((entry: unknown, index) => {
    try {
      const event = eventOf(entry, request);
      requireValidEvent(event);
      return event;
    } catch (error) {
      return rethrowWithEventIndex(error, index);
    }
  });
}

function eventOf(entry: unknown, { depthMax, scope: outer }: EventListParseOptions): ListedEvent {
  if (typeof entry !== "object" || entry === null || isRawJsonNumber(entry))
    throw invalidEventError("an event must be an object");
  const { payload, ...fields } = entry as Record<string, unknown>;
  for (const [field, value] of Object.entries(fields)) {
    if (!TEXT_FIELDS.has(field))
      throw invalidEventError(`the field ${JSON.stringify(field.slice(0, 100))} is unknown`);
    if (typeof value !== "string" || !value.isWellFormed())
      throw invalidEventError(`"${field}" must be a valid string`);
  }
  const { name = "", key = "", id, scope = outer, base64 } = fields as Partial<Record<string, string>>;
  if (outer !== undefined && scope !== outer)
    throw invalidEventError("its scope differs from the scope in the path");
  if (base64 !== undefined) {
    const value = Buffer.from(base64, "base64");
    if (payload !== undefined || value.toString("base64") !== base64)
      throw invalidEventError('"base64" must be padded Base64, and cannot be combined with "payload"');
    return { name, key, id, scope, value: new Uint8Array(value) };
  }
  const text = payload === undefined ? "" : stringifyMarkedJson(payload);
  const value = new TextEncoder().encode(text);
  checkInput(value, undefined, { what: { service: "events", handler: name }, certain: undefined }, depthMax);
  const [oversized] = unsafeJsonNumbers(text);
  return { name, key, id, scope, value, ...(oversized !== undefined && { oversized }) };
}
