/** The names, limits and headers of events, and the failure of a wait whose event has expired. */
import type { Failure } from "./failure.ts";

export const EVENT_NAME_PATTERN = /^[A-Za-z][\w./:-]{0,199}$/;
export const EVENT_NAME_RULE_TEXT =
  'an event name is a letter followed by letters, digits, "_", "-", ".", ":" or "/", up to 200 characters in total';
/** The maximum length of an event's key and of its ID, in characters. */
export const EVENT_KEY_LENGTH_MAX = 1_024;
export const EVENT_BYTES_MAX = 1024 * 1024;
export const EVENT_BATCH_SIZE_MAX = 1_000;

/**
 * The header of an invocation that events started. Its value is a JSON array with one `EventMetadata` for each event. The
 * ingress removes this header from requests.
 */
export const EVENTS_HEADER = "x-holdfast-events";

/** `bytes` is present in a batch, and is the length of the event's value in the input. See `encodeEventBatch`. */
export type EventMetadata = readonly [name: string, key: string, id: string, bytes?: number];

/** `index` is the event's position in its batch. */
export type BatchEventIssue = { readonly index: number; readonly message: string };

/** A handler's `batch` option, as it appears in the manifest. */
export type EventBatchRule = { readonly size: number; readonly withinMs: number };

/** An event definition, as the SDK's `event` creates it. A program in another repository can write one by hand. */
export interface EventRef<Input = unknown, Value = Input> {
  readonly name: string;
  /** Derives the event's key from its payload. */
  readonly keyOf?: ((payload: never) => string) | undefined;
  /** Types only, never present at run time. */
  readonly "~types"?: { readonly input: Input; readonly value: Value };
}

/** The fields that identify an event, apart from its scope. */
export type EventIdentity = { readonly name: string; readonly key: string; readonly id?: string | undefined };

/** Returns the reason why an event cannot be sent, or undefined if it can. */
export function eventValidationError({ name, key, id }: EventIdentity, bytes = 0): string | undefined {
  if (!EVENT_NAME_PATTERN.test(name))
    return `${JSON.stringify(name.slice(0, 200))} is not valid: ${EVENT_NAME_RULE_TEXT}`;
  if (id === "") return "The event ID is empty. Omit it, or pass a string that identifies the event";
  if (Math.max(key.length, id?.length ?? 0) > EVENT_KEY_LENGTH_MAX)
    return `The key and the ID of an event can have at most ${EVENT_KEY_LENGTH_MAX} characters each`;
  if (bytes > EVENT_BYTES_MAX)
    return `The event has ${bytes} bytes, but the limit is ${EVENT_BYTES_MAX}. Store large data elsewhere, and send its address`;
  return undefined;
}

/** Takes the place of an empty value in a batch. */
const NULL = Uint8Array.of(0x6e, 0x75, 0x6c, 0x6c);
const [OPEN, COMMA, CLOSE] = [0x5b, 0x2c, 0x5d];

/** Builds the input of a batch. If the values are JSON, the result is a JSON array. */
export function encodeEventBatch(values: readonly Uint8Array[]): Uint8Array {
  const parts = values.map((value) => (value.length === 0 ? NULL : value));
  const input = new Uint8Array(parts.reduce((sum, part) => sum + part.length + 1, 1));
  let at = 0;
  for (const part of parts) {
    input[at] = at === 0 ? OPEN : COMMA;
    input.set(part, at + 1);
    at += part.length + 1;
  }
  input[at] = CLOSE;
  return input;
}

/** Reverses `encodeEventBatch`. Returns undefined if the lengths do not describe the input, because an operator has edited it. */
export function decodeEventBatch(input: Uint8Array, lengths: readonly number[]): Uint8Array[] | undefined {
  const values: Uint8Array[] = [];
  let at = 0;
  for (const length of lengths) {
    if (input[at] !== (at === 0 ? OPEN : COMMA)) return undefined;
    values.push(input.subarray(at + 1, at + 1 + length));
    at += 1 + (length || NULL.length);
  }
  return at === input.length - 1 ? values : undefined;
}

const POSITION_KEY = "holdfast.position";

/** Completes a request whose event has expired. The next request continues after `position`. */
export function expiredEventFailure(name: string, position: number): Failure {
  return {
    code: 410,
    message: `The event "${name}" arrived, but it expired before the handler waited for it. Start the wait earlier, or raise retention.events`,
    metadata: [
      ["holdfast.code", "event-expired"],
      [POSITION_KEY, String(position)],
    ],
  };
}

/** Returns undefined for a failure that `expiredEventFailure` did not create. */
export function expiredPositionOfFailure({ metadata = [] }: Failure): number | undefined {
  const text = metadata.find(([key]) => key === POSITION_KEY)?.[1];
  return text === undefined ? undefined : Number(text);
}
