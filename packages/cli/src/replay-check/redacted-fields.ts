/**
 * Handles fields that are omitted from an export. Each omitted field is replaced with a marker, and the replay check detects
 * when the handler reads a marker.
 */
import {
  decodeListSlice,
  decodeReceivedEvent,
  encodeListReadResult,
  encodeReceivedEvent,
  EVENTS_HEADER,
  FAILURE_INFO_HEADER,
  encodeEventBatch,
  MessageType,
  parseExactJson,
  decodeEventBatch,
  type EventMetadata,
  type InputCommand,
  type ListTail,
  type ProtocolMessage,
  type StartMessage,
} from "@holdfast/protocol";

import { decodeUtf8 } from "./journal-source.ts";

const MARK_NAME = "$leftOut";
const MARK = { [MARK_NAME]: true };
const MARK_TEXT = JSON.stringify(MARK);
/** The prefix of an error's own fields in the metadata of a failure. */
const ERROR_FIELD = "holdfast.field.";

type Fields = Record<string, unknown>;
type Pairs = ReadonlyArray<readonly [string, string]>;

/** Removes the named fields from messages. Applies to values at any depth, errors, headers, state, lists and events. */
export class FieldRedactor {
  /** The names that have matched at least one field. */
  readonly found: Set<string> = new Set();
  readonly #names: readonly string[];
  #count = 0;

  constructor(names: readonly string[]) {
    this.#names = names;
  }

  has(name: string): boolean {
    if (!this.#names.includes(name)) return false;
    this.found.add(name);
    this.#count += 1;
    return true;
  }

  from(provided: ProtocolMessage): ProtocolMessage {
    const message = provided.type === MessageType.Input ? this.#fromBatch(provided) : provided;
    if ("result" in message && message.result.kind === "value") {
      const value = this.#fromWrapped(message.type, message.result.value);
      if (value !== undefined) return { ...message, result: { kind: "value", value } } as ProtocolMessage;
    }
    // Drop the hashes, because a short omitted value could be guessed from them.
    const { inputHash: _hash, ...rest } = message as ProtocolMessage & { inputHash?: number };
    return this.#fromPart(
      message.type === MessageType.ReadList ? { ...rest, cachedHash: 0 } : rest,
    ) as ProtocolMessage;
  }

  /** Omits fields from each event of a batch, and corrects the lengths in its header. Returns other inputs unchanged. */
  #fromBatch(input: InputCommand): InputCommand {
    const { at, events, values } = readBatch(input);
    if (values === undefined) return input;
    const retained = this.#fromPart(values) as Uint8Array[];
    const header = JSON.stringify(
      events.map(([name, key, id], index) => [name, key, id, retained[index]?.length]),
    );
    return {
      ...input,
      value: encodeEventBatch(retained),
      headers: input.headers.with(at, [EVENTS_HEADER, header]),
    };
  }

  /** Handles the completions whose values are inside a binary message. Returns undefined for all other types. */
  #fromWrapped(type: number, bytes: Uint8Array): Uint8Array | undefined {
    if (type === MessageType.RequestEventCompletion) {
      const event = decodeReceivedEvent(bytes);
      return encodeReceivedEvent({ ...event, value: this.#fromPart(event.value) as Uint8Array });
    }
    if (type !== MessageType.ReadListCompletion) return undefined;
    const range = decodeListSlice(bytes);
    const items = this.#fromPart(range.items) as Uint8Array[];
    return encodeListReadResult({ ...range, items, hash: 0, cachedHash: 0 });
  }

  #fromPart(part: unknown, name = ""): unknown {
    if (part instanceof Uint8Array) {
      if (name === "received") return this.#fromWrapped(MessageType.RequestEventCompletion, part);
      const text = decodeUtf8(part);
      return text === undefined ? part : Buffer.from(this.#fromJson(text));
    }
    if (name === "headers") return (part as Pairs).map(([key, text]) => [key, this.#fromHeader(key, text)]);
    if (name === "metadata")
      return (part as Pairs).map(([key, text]) => [
        key,
        this.has(key.replace(ERROR_FIELD, "")) ? MARK_TEXT : this.#fromJson(text),
      ]);
    if (name === "state")
      return (part as StartMessage["state"]).map(([key, value]) => [
        key,
        this.has(key) ? Buffer.from(MARK_TEXT) : this.#fromPart(value),
      ]);
    if (name === "lists") return (part as ListTail[]).map((list) => this.#fromList(list));
    if (Array.isArray(part)) return part.map((item) => this.#fromPart(item));
    if (!isRecord(part)) return part;
    return Object.fromEntries(Object.entries(part).map(([key, value]) => [key, this.#fromPart(value, key)]));
  }

  /** A look-ahead copies the items that it reads, so their markers cannot be watched. The items are dropped instead. */
  #fromList(list: ListTail): ListTail {
    const newest = list.items.findLastIndex((item) => {
      const before = this.#count;
      this.#fromPart(item);
      return this.#count > before;
    });
    return { ...list, items: this.has(list.name) ? [] : list.items.slice(newest + 1) };
  }

  #fromHeader(key: string, text: string): string {
    // The input of a failure handler has the error's data and fields in this header.
    if (key === FAILURE_INFO_HEADER) return JSON.stringify(this.#fromPart(JSON.parse(text)));
    return this.#names.some((name) => name.toLowerCase() === key.toLowerCase() && this.has(name))
      ? MARK_TEXT
      : text;
  }

  #fromJson(text: string): string {
    const before = this.#count;
    try {
      const value: unknown = JSON.parse(
        text,
        (name, inner: unknown, { source = "" }: { source?: string } = {}) => {
          if (this.has(name)) return MARK;
          if (typeof inner === "number") return parseExactJson(source);
          if (name !== "$map" || !Array.isArray(inner)) return inner;
          return inner.map((entry: unknown) =>
            Array.isArray(entry) && this.has(String(entry[0])) ? [entry[0], MARK] : entry,
          );
        },
      );
      return this.#count === before ? text : JSON.stringify(value);
    } catch {
      return text;
    }
  }
}

/**
 * Maps the memory of each stored value that contains a marker to the callback to run when the code reads the marker. The SDK
 * decodes an event or a list item from a view of that memory. No two replays share memory.
 */
const listeners = new WeakMap<ArrayBufferLike, () => void>();

/** Calls `onRead` when a replay of these messages reads an omitted field. The replay's codec must call `trapRedactedFieldReads`. */
export function watchRedactedFieldReads(part: object, onRead: () => void): void {
  if (isEditedBatch(part) && countMarkers(part.value) > 0) onRead();
  for (const [name, value] of Object.entries(part) as Array<[string, unknown]>) {
    if (value instanceof Uint8Array) {
      if (countMarkers(value) > 0) listeners.set(value.buffer, onRead);
    } else if (name === "headers" || name === "metadata") {
      if ((value as Pairs).some(([, text]) => hasRedactionMarker(text))) guard(part, name, value, onRead);
    } else if (isRecord(value)) watchRedactedFieldReads(value, onRead);
  }
}

/** The SDK copies the events of an edited batch, so their markers cannot be watched. */
function isEditedBatch(part: object): part is InputCommand {
  if (!("type" in part) || part.type !== MessageType.Input) return false;
  const { lengths, values } = readBatch(part as InputCommand);
  return lengths.length > 0 && values === undefined;
}

function readBatch({ headers, value }: InputCommand) {
  const at = headers.findIndex(([name]) => name === EVENTS_HEADER);
  const events = JSON.parse(headers[at]?.[1] ?? "[]") as EventMetadata[];
  const lengths = events.flatMap(([, , , bytes]) => bytes ?? []);
  return { at, events, lengths, values: lengths.length === 0 ? undefined : decodeEventBatch(value, lengths) };
}

/** Returns `value`, which was decoded from `bytes`, with each marker replaced by a getter. */
export function trapRedactedFieldReads(value: unknown, bytes: Uint8Array): unknown {
  const onRead = listeners.get(bytes.buffer);
  if (onRead === undefined || countMarkers(bytes) === 0) return value;
  let guarded = 0;
  const visit = (part: unknown): void => {
    if (!isRecord(part)) return;
    for (const [name, inner] of Object.entries(part)) {
      if (isRecord(inner) && inner[MARK_NAME] === true) {
        guard(part, name, undefined, onRead);
        guarded += 1;
      } else visit(inner);
    }
  };
  visit(value);
  // A getter cannot replace a Map entry, so an unguarded marker counts as read.
  if (guarded < countMarkers(bytes)) onRead();
  return value;
}

/**
 * Returns true if the text contains a marker. For example, the diff of two payloads contains a marker if they differ in an
 * omitted field.
 */
export function hasRedactionMarker(text: string | Buffer | undefined): boolean {
  return text?.includes(MARK_NAME) === true;
}

export function hasRedactedFields(bytes: Uint8Array): boolean {
  return countMarkers(bytes) > 0;
}

function guard(owner: object, name: string, value: unknown, onRead: () => void): void {
  const get = (): unknown => {
    onRead();
    return value;
  };
  Object.defineProperty(owner, name, { get, set: onRead, enumerable: true, configurable: true });
}

function countMarkers({ buffer, byteOffset, length }: Uint8Array): number {
  const bytes = Buffer.from(buffer, byteOffset, length);
  return bytes.includes(MARK_TEXT) ? bytes.toString().split(MARK_TEXT).length - 1 : 0;
}

function isRecord(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !ArrayBuffer.isView(value);
}
