/**
 * Serves a large state to one attempt, entry by entry. See `fetched-state.ts` in the protocol package.
 *
 * A read returns the snapshot from the start of the attempt, plus the writes that the handler has sent before it. The snapshot
 * was durable before the attempt started, so a response need not wait for the log. Nothing here outlives the attempt.
 */

import { LARGE_STATE_SIZE, type StateSnapshot } from "@holdfast/engine";
import {
  type EagerStateRead,
  encodeMessage,
  type FetchedStateMessage,
  MessageType,
  type SdkMessage,
  type StartMessage,
} from "@holdfast/protocol";

import { entriesFitInMessage, FIELDS_PER_ENTRY, STATE_FIELDS_MAX } from "./state-delivery.ts";
import type { LostAttemptRetry, SessionListener, SessionLoss } from "./transport.ts";

/** The number of round trips that every attempt may make before it receives the rest of the state. */
const ROUND_TRIPS_MIN = 2;
/** So many reads that arrive together do not count as a round trip. The rest would duplicate the reads that are still in flight. */
const LARGE_BATCH_READS = 256;
/**
 * Up to this average size, the entries are sent with a list of their keys. The handler may read them all at once, and a request for
 * each would cost more than its transfer.
 */
const SMALL_ENTRY_BYTES_MAX = 512;
/**
 * A small request can add a large value to the journal, which the session's flow control does not limit. After this many added
 * bytes, further messages wait until the earlier ones are durable.
 */
const ADDED_BYTES_MAX = 4 * 1024 * 1024;

/** An upper bound for the tag and the length that precede a field. */
const FIELD_HEADER_BYTES = 5;

const NONE: readonly never[] = [];

type Mutable<Message> = { -readonly [Field in keyof Message]: Message[Field] };
type Received = readonly [message: SdkMessage, body: Uint8Array, bytes: number];

export type StateServerOptions = {
  readonly messageBytesMax: number;
  readonly send: (message: FetchedStateMessage) => void;
  /** Ends the session because a response is too large. */
  readonly failTooLarge: (reason: string) => void;
};

export class StateServer implements SessionListener {
  readonly #snapshot: StateSnapshot;
  readonly #next: SessionListener;
  readonly #options: StateServerOptions;
  /** The entries that the handler has fetched or written. `undefined` marks an entry that does not exist. */
  readonly #known = new Map<string, Uint8Array | undefined>();
  #isCleared = false;
  /** True once the SDK knows every entry. */
  #isComplete = false;
  /** False if the rest is too large for one message. Every read is then a request. */
  #canSendRest: boolean;
  #hasFailed = false;
  /** The rest is sent once the round trips have cost about as much as sending it would. */
  #roundTripsLeft: number;
  #readsInRoundTrip = 0;
  /** The flow-control size of the forwarded messages that are not durable yet. */
  #unconsumedBytes = 0;
  #addedBytes = 0;
  /** Undefined unless `ADDED_BYTES_MAX` is exceeded. */
  #waiting: Received[] | undefined;

  constructor(snapshot: StateSnapshot, next: SessionListener, options: StateServerOptions) {
    this.#snapshot = snapshot;
    this.#next = next;
    this.#options = options;
    this.#canSendRest = entriesFitInMessage(snapshot, options.messageBytesMax);
    this.#roundTripsLeft = ROUND_TRIPS_MIN + Math.floor(snapshot.size / LARGE_STATE_SIZE);
  }

  onMessage(message: SdkMessage, body: Uint8Array, bytes = body.length): void {
    if (this.#hasFailed) return;
    if (this.#waiting !== undefined) {
      this.#waiting.push([message, body, bytes]);
      return;
    }
    this.#unconsumedBytes += bytes;
    const isRead =
      message.type === MessageType.GetEagerState || message.type === MessageType.GetEagerStateKeys;
    if (isRead && message.isFetched === true) return this.#serve(message, bytes);
    if (message.type === MessageType.SetState) this.#known.set(message.key, message.value);
    else if (message.type === MessageType.ClearState) this.#known.set(message.key, undefined);
    else if (message.type === MessageType.ClearAllState) {
      this.#known.clear();
      this.#isCleared = this.#isComplete = true;
    }
    this.#next.onMessage(message, body, bytes);
  }

  /** Drops the waiting messages, as if the connection had broken before them. */
  onLost(code: SessionLoss, reason: string, reached: boolean, next?: LostAttemptRetry): void {
    this.#waiting = undefined;
    this.#next.onLost(code, reason, reached, next);
  }

  /** Call with every `SdkSession.consumed`. */
  consumed(bytes: number): void {
    this.#unconsumedBytes -= bytes;
    if (this.#unconsumedBytes > 0) return;
    this.#addedBytes = 0;
    if (this.#waiting === undefined) return;
    // The listener must not be called synchronously.
    queueMicrotask(() => {
      const waiting = this.#waiting ?? [];
      this.#waiting = undefined;
      for (const received of waiting) this.onMessage(...received);
    });
  }

  #serve(read: Mutable<EagerStateRead>, bytes: number): void {
    const listsSmallEntries = read.type === MessageType.GetEagerStateKeys && this.#hasSmallEntries;
    const wantsRest = (this.#countRoundTrip() || listsSmallEntries) && !this.#isComplete;
    const response: Mutable<FetchedStateMessage> = {
      type: MessageType.FetchedState,
      keys: NONE,
      rest: NONE,
      isComplete: false,
    };
    // The transport decoded the message for this call, and copying it would cost more than the read.
    if (read.type === MessageType.GetEagerState) {
      read.value = this.#value(read.key);
      if (read.value !== undefined) response.value = read.value;
    } else {
      response.keys = read.keys = this.#keys();
      // The read must not be recorded, because no replay could receive it.
      if (!this.#fits(response)) return this.#failListing(read.keys.length);
    }
    this.#options.send(wantsRest && this.#canSendRest ? this.#withRest(read, response) : response);
    const body = encodeMessage(read);
    this.#addedBytes += body.length;
    if (this.#addedBytes > ADDED_BYTES_MAX) this.#waiting = [];
    this.#next.onMessage(read, body, bytes);
  }

  /** Returns `response` unchanged if the rest does not fit. */
  #withRest(read: EagerStateRead, response: FetchedStateMessage): FetchedStateMessage {
    const keys = read.type === MessageType.GetEagerState ? NONE : this.#knownKeys();
    const complete = { ...response, keys, rest: this.#rest(), isComplete: true };
    this.#isComplete = this.#canSendRest = this.#fits(complete);
    return this.#isComplete ? complete : response;
  }

  /** The snapshot's size is not sufficient, because it counts characters and excludes the handler's writes. */
  #fits({ value, keys, rest }: FetchedStateMessage): boolean {
    const fields = keys.length + FIELDS_PER_ENTRY * rest.length;
    if (fields > STATE_FIELDS_MAX) return false;
    // The two other fields are `value` and `isComplete`.
    let bytes = FIELD_HEADER_BYTES * (fields + 2) + (value?.length ?? 0);
    for (const key of keys) bytes += Buffer.byteLength(key);
    for (const [key, stored] of rest) bytes += Buffer.byteLength(key) + stored.length;
    return bytes <= this.#options.messageBytesMax;
  }

  #failListing(count: number): void {
    this.#hasFailed = true;
    const { messageBytesMax, failTooLarge } = this.#options;
    failTooLarge(
      `The names of ${count} state entries do not fit in one message, which is limited to ${STATE_FIELDS_MAX} names and to session.messageBytesMax (${messageBytesMax}). Read the entries by name instead of listing them`,
    );
  }

  /** Returns true if the handler has used up its round trips. Reads that arrive together count as one. */
  #countRoundTrip(): boolean {
    this.#readsInRoundTrip += 1;
    if (this.#readsInRoundTrip === LARGE_BATCH_READS) this.#roundTripsLeft += 1;
    if (this.#readsInRoundTrip > 1) return false;
    queueMicrotask(() => (this.#readsInRoundTrip = 0));
    this.#roundTripsLeft -= 1;
    return this.#roundTripsLeft < 0;
  }

  get #hasSmallEntries(): boolean {
    return this.#snapshot.bytes <= SMALL_ENTRY_BYTES_MAX * this.#snapshot.entryCount;
  }

  #value(key: string): Uint8Array | undefined {
    if (!this.#known.has(key) && !this.#isCleared) this.#known.set(key, this.#snapshot.get(key));
    return this.#known.get(key);
  }

  #keys(): string[] {
    // Listing the keys has already cost a large part of sending the rest.
    this.#roundTripsLeft = Math.min(this.#roundTripsLeft, ROUND_TRIPS_MIN);
    const keys = this.#knownKeys();
    for (const [key] of this.#rest()) keys.push(key);
    return keys.toSorted();
  }

  #knownKeys(): string[] {
    const keys: string[] = [];
    for (const [key, value] of this.#known) if (value !== undefined) keys.push(key);
    return keys;
  }

  #rest(): StartMessage["state"] {
    if (this.#isCleared) return NONE;
    const entries = this.#snapshot.entries();
    return this.#known.size === 0 ? entries : entries.filter(([key]) => !this.#known.has(key));
  }
}
