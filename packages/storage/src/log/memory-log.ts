import { joinByteParts, bytePartsLength } from "@holdfast/engine/byte-parts";

import {
  LogFailedError,
  LogTrimmedError,
  type AppendOutcome,
  type LogBatch,
  type BatchToAppend,
  type PartitionLog,
  checkAppendPosition,
} from "./log.ts";
import { queueMicrotask } from "./unmocked-microtask.ts";

/** The "disk" of a memory log. Reopening a log on it recovers the durable batches in a later epoch, as after a crash. */
export class MemoryLogData {
  epoch = 0;
  head = 1;
  readonly payloads: Uint8Array[] = [];
  /** The maximum number of stored bytes. Appends beyond it return "full". */
  capacityBytes: number = Number.POSITIVE_INFINITY;
  usedBytes = 0;
}

export type MemoryLogOptions = {
  readonly memory?: MemoryLogData;
  /** Schedules the completion of an append. Defaults to a microtask. A test can pass its own scheduler. */
  readonly defer?: (run: () => void) => void;
};

type Waiting = { readonly batch: BatchToAppend; readonly resolve: (outcome: AppendOutcome) => void };

/** An in-memory log for tests and the test engine. It implements the whole contract without files. */
export class MemoryLog implements PartitionLog {
  readonly epoch: number;
  readonly #memory: MemoryLogData;
  readonly #defer: (run: () => void) => void;
  #next: number;
  #waiting: Waiting[] = [];
  #closed = false;

  static open(options: MemoryLogOptions = {}): Promise<MemoryLog> {
    return Promise.resolve(new MemoryLog(options));
  }

  private constructor(options: MemoryLogOptions) {
    this.#memory = options.memory ?? new MemoryLogData();
    this.#defer = options.defer ?? queueMicrotask;
    this.#memory.epoch += 1;
    this.epoch = this.#memory.epoch;
    this.#next = this.tail() + 1;
  }

  tail(): number {
    const { head, payloads } = this.#memory;
    return head - 1 + payloads.length;
  }

  head(): number {
    return this.#memory.head;
  }

  append(batch: BatchToAppend, expectedTail: number): Promise<AppendOutcome> {
    const { position } = batch;
    if (this.#closed) return Promise.reject(new LogFailedError("Cannot append to the log: it is closed"));
    const rejection = checkAppendPosition(position, expectedTail, this.#next);
    if (rejection !== undefined) return Promise.reject(rejection);
    this.#next += 1;
    const { promise, resolve } = Promise.withResolvers<AppendOutcome>();
    this.#waiting.push({ batch, resolve });
    if (this.#waiting.length === 1) this.#defer(() => this.#store());
    return promise;
  }

  async *read(from: number): AsyncIterable<LogBatch> {
    if (!Number.isSafeInteger(from) || from < 1) throw new Error(`Cannot read the log from position ${from}`);
    const to = this.tail();
    for (let position = from; position <= to; position++) {
      if (position < this.head()) throw new LogTrimmedError(position, this.head());
      const payload = this.#memory.payloads[position - this.head()];
      if (payload === undefined)
        throw new Error(`Cannot read position ${position} of the log: it ends at ${this.tail()}`);
      yield { position, payload: payload.slice() };
    }
  }

  trim(upTo: number): Promise<void> {
    if (upTo > this.tail()) {
      return Promise.reject(
        new Error(`Cannot trim the log up to ${upTo}: it is durable only up to ${this.tail()}`),
      );
    }
    const count = Math.max(0, upTo + 1 - this.head());
    for (const payload of this.#memory.payloads.splice(0, count)) this.#memory.usedBytes -= payload.length;
    this.#memory.head += count;
    return Promise.resolve();
  }

  close(): Promise<void> {
    this.#store();
    this.#closed = true;
    return Promise.resolve();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Stores all pending appends as one group, like a single sync. */
  #store(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    const memory = this.#memory;
    if (memory.epoch !== this.epoch) {
      this.#closed = true;
      for (const { resolve } of waiting) resolve("fenced");
      return;
    }
    let full = false;
    for (const { batch, resolve } of waiting) {
      full ||= memory.usedBytes + bytePartsLength(batch.payload) > memory.capacityBytes;
      if (!full) {
        memory.payloads.push(joinByteParts(batch.payload).slice());
        memory.usedBytes += bytePartsLength(batch.payload);
      }
      resolve(full ? "full" : "ok");
    }
    if (full) this.#next = this.tail() + 1;
  }
}
