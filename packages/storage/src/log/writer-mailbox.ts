/**
 * Sends append requests to the log's thread through shared memory and a futex. Posting a message would cost the two threads
 * more than the write itself. The sender lays out the frames in shared memory, and the writer completes them there and
 * passes them to the kernel. The writer sleeps on the futex instead of in an event loop.
 *
 * There is one producer (`LogWriterMailboxSender`) and one consumer (`LogWriterMailboxReceiver`). A slot belongs to the producer until it is
 * sent. It then belongs to the consumer until the producer receives the response and calls `freed`. Words that both threads
 * write or wait on are accessed only with Atomics. The producer writes the other words of a slot first, and then publishes
 * them with an atomic store to the `SENT` counter.
 *
 * `BELL` is a wake-up counter that is incremented for every notification, including those for requests that are sent as
 * messages. The consumer must read this counter (`listen`) before it checks for requests. It then cannot miss a wake-up.
 */

import { frameGroupBytes, packLogFrameGroup, type LogFrameGroup } from "./frame-group.ts";
import type { BatchToAppend } from "./log.ts";

/** The maximum number of requests in flight. */
export const LOG_MAILBOX_SLOTS = 4;
/**
 * The size of a slot, which is enough for batches of the usual maximum size. Only the used part of a slot takes up memory
 * and CPU cache.
 */
const SLOT_BYTES = 1280 * 1024;
/**
 * The size of the overflow area, which holds the frames of one request that exceeds its slot. The area has the same owner as
 * that slot. If the area is in use or too small, the request is sent as a message with a newly allocated buffer.
 */
const OVERFLOW_BYTES = 12 * 1024 * 1024;
const BATCHES_MAX = 32;

/** The words that describe a slot: the batch count, the first position as a low and a high word, and the payload lengths. */
const SLOT_WORDS = 3 + BATCHES_MAX;
const HEADER_WORDS = 2;
const BELL = 0;
const SENT = 1;
const WORD_BYTES = 4;
const FRAMES_AT = Math.ceil((HEADER_WORDS + LOG_MAILBOX_SLOTS * SLOT_WORDS) / 128) * 128 * WORD_BYTES;
const TWO_32 = 2 ** 32;
const OVERFLOW_AT = FRAMES_AT + LOG_MAILBOX_SLOTS * SLOT_BYTES;

export const LOG_MAILBOX_BYTES: number = OVERFLOW_AT + OVERFLOW_BYTES;

function slotBytes(memory: SharedArrayBuffer, slot: number): Uint8Array {
  return new Uint8Array(memory, FRAMES_AT + slot * SLOT_BYTES, SLOT_BYTES);
}

export class LogWriterMailboxSender {
  readonly memory = new SharedArrayBuffer(LOG_MAILBOX_BYTES);
  readonly #words = new Int32Array(this.memory, 0, FRAMES_AT / WORD_BYTES);
  readonly #slots: Uint8Array[] = [];
  readonly #overflow = new Uint8Array(this.memory, OVERFLOW_AT);
  /** The overflow area is free once this many requests have been freed. */
  #overflowFreeAt = 0;
  #sent = 0;
  #freed = 0;

  constructor() {
    for (let slot = 0; slot < LOG_MAILBOX_SLOTS; slot++) this.#slots.push(slotBytes(this.memory, slot));
  }

  get hasFreeSlot(): boolean {
    return this.#sent - this.#freed < LOG_MAILBOX_SLOTS;
  }

  /**
   * Puts the batches into the next slot, which must be free. If they do not fit, returns them as a group. The slot then only
   * reserves their place in the order, and the caller must send the group as a message before calling `ring`.
   */
  send(batches: readonly BatchToAppend[]): LogFrameGroup | undefined {
    const slot = this.#sent % LOG_MAILBOX_SLOTS;
    const group = packLogFrameGroup(batches, batches.length <= BATCHES_MAX ? this.#memoryFor : undefined);
    const fits = group.bytes === this.#slots[slot] || group.bytes === this.#overflow;
    const words = this.#words;
    let at = HEADER_WORDS + slot * SLOT_WORDS;
    words[at++] = fits ? batches.length : 0;
    words[at++] = group.firstPosition % TWO_32;
    words[at++] = Math.floor(group.firstPosition / TWO_32);
    if (fits) words.set(group.payloadBytes, at);
    this.#sent += 1;
    if (group.bytes === this.#overflow) this.#overflowFreeAt = this.#sent;
    return fits ? undefined : group;
  }

  readonly #memoryFor = (bytes: number): Uint8Array => {
    const slot = this.#slots[this.#sent % LOG_MAILBOX_SLOTS];
    if (slot !== undefined && bytes <= SLOT_BYTES) return slot;
    const fitsOverflow = bytes <= OVERFLOW_BYTES && this.#freed >= this.#overflowFreeAt;
    return fitsOverflow ? this.#overflow : new Uint8Array(bytes);
  };

  /** Makes the queued requests visible to the consumer thread and wakes it. Also call this after sending a message. */
  ring(): void {
    Atomics.store(this.#words, SENT, this.#sent | 0);
    Atomics.add(this.#words, BELL, 1);
    Atomics.notify(this.#words, BELL);
  }

  /** Frees the slots of the oldest `requests` requests. Call this when their responses have arrived. */
  freed(requests: number): void {
    this.#freed += requests;
  }
}

export class LogWriterMailboxReceiver {
  readonly #words: Int32Array;
  readonly #slots: Uint8Array[] = [];
  readonly #overflow: Uint8Array;
  #taken = 0;
  #heard = 0;

  constructor(memory: SharedArrayBuffer) {
    this.#overflow = new Uint8Array(memory, OVERFLOW_AT);
    this.#words = new Int32Array(memory, 0, FRAMES_AT / WORD_BYTES);
    for (let slot = 0; slot < LOG_MAILBOX_SLOTS; slot++) this.#slots.push(slotBytes(memory, slot));
  }

  /**
   * Sleeps until the producer calls `ring`. Returns immediately if `ring` was called since the last `listen`. Returns false
   * on timeout.
   */
  wait(timeoutMs: number): boolean {
    return Atomics.wait(this.#words, BELL, this.#heard, timeoutMs) !== "timed-out";
  }

  /** Call this before checking for requests, so that any later notification ends the next `wait` immediately. */
  listen(): void {
    this.#heard = Atomics.load(this.#words, BELL);
  }

  /**
   * Returns the next request, "message" if the request was sent as a message, or undefined if there is none. The returned
   * group is valid until the writer responds to the request.
   */
  take(): LogFrameGroup | "message" | undefined {
    if (Atomics.load(this.#words, SENT) === (this.#taken | 0)) return undefined;
    const slot = this.#taken % LOG_MAILBOX_SLOTS;
    this.#taken += 1;
    const words = this.#words;
    const at = HEADER_WORDS + slot * SLOT_WORDS;
    const count = words[at] ?? 0;
    if (count === 0) return "message";
    const firstPosition = ((words[at + 1] ?? 0) >>> 0) + (words[at + 2] ?? 0) * TWO_32;
    const payloadBytes = Array.from(words.subarray(at + 3, at + 3 + count));
    const bytes = frameGroupBytes(payloadBytes) <= SLOT_BYTES ? this.#slots[slot] : this.#overflow;
    return { firstPosition, payloadBytes, bytes: bytes ?? new Uint8Array(0) };
  }
}
