/** Reads the input of an invocation that events started. A codec binds each value to its event, not to the handler. */
import {
  EVENTS_HEADER,
  decodeEventBatch,
  type EventMetadata,
  type InputCommand,
  replaceUnsafeIntegers,
  type StartMessage,
} from "@holdfast/protocol";

import { PauseError } from "../errors.ts";
import type { Environment } from "./environment.ts";
import type { InvocationRules } from "./invocation-rules.ts";
import { optionalScopeField } from "./session-codec.ts";

type Attempt = {
  readonly environment: Environment;
  readonly start: StartMessage;
  readonly rules?: Pick<InvocationRules, "exactIntegers">;
};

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
  { environment: { codec }, start, rules }: Attempt,
  events: readonly EventMetadata[],
  input: Uint8Array,
): Array<() => unknown> {
  const lengths = events.map(([, , , bytes = 0]) => bytes);
  const values = isEventBatch(events)
    ? (decodeEventBatch(input, lengths) ?? splitEdited(input, rules?.exactIntegers !== undefined))
    : [input];
  return values.map((value, index) => () => {
    const [name = "", key = ""] = events[index] ?? events.at(-1) ?? [];
    return codec.decode(value, { kind: "event", name, key, ...optionalScopeField(start) });
  });
}

/** Splits a batch that an operator has edited for a restart, or from which an export has omitted fields. */
function splitEdited(input: Uint8Array, isExact: boolean): Uint8Array[] {
  const text = new TextDecoder().decode(input);
  const items: unknown = JSON.parse(isExact ? replaceUnsafeIntegers(text) : text);
  if (!Array.isArray(items)) throw new PauseError("the edited input of a batch must be an array");
  return items.map((item) => new TextEncoder().encode(JSON.stringify(item)));
}
