import { randomBytes } from "node:crypto";
import { crc32 } from "node:zlib";

import { bytePartsLength } from "@holdfast/engine/byte-parts";

import type { Disk } from "./disk.ts";
import { NONCE_BYTES, LOG_PAYLOAD_BYTES_MAX, alignUp } from "./frame.ts";
import { readLogBatches, type ReadableSegment } from "./log-reader.ts";
import {
  LogFailedError,
  LogTrimmedError,
  type AppendOutcome,
  type LogBatch,
  type BatchToAppend,
  type PartitionLog,
  checkAppendPosition,
} from "./log.ts";
import { NodeDisk } from "./node-disk.ts";
import type { LogOpenReport } from "./open-log-directory.ts";
import type { DurableTailFile } from "./recover.ts";
import { SEGMENT_BYTES_DEFAULT, SEGMENT_BYTES_MIN } from "./segment.ts";
import { queueMicrotask } from "./unmocked-microtask.ts";
import { InlineLogWriter, ThreadLogWriter, type DeferFn, type LogWriterLink } from "./writer-channel.ts";
import { deserializeWriterError, type LogWriterReply } from "./writer-request-handler.ts";

/** The maximum payload bytes in one request. A larger batch is sent in a request of its own. */
const REQUEST_BYTES_MAX = 1024 * 1024;

export type EmbeddedLogOptions = {
  /** A directory that contains only the log. It is created if it does not exist. */
  readonly dir: string;
  readonly segmentBytes?: number;
  /** The position that the newest checkpoint reflects. The log is damaged if it cannot continue from this position. */
  readonly minimumTail?: number;
  readonly tailWitness?: DurableTailFile | undefined;
  readonly onDurable?: (tail: number) => void;
  /**
   * A substitute disk, for tests. The writer then runs in this thread, because a disk object cannot be sent to another
   * thread.
   */
  readonly disk?: Disk;
  /** Returns an 8-byte nonce on each call. Tests set this to make the files reproducible. Used only with `disk`. */
  readonly nonce?: () => Uint8Array;
  /** Schedules the writer's work and its replies. Defaults to a microtask. Used only with `disk`. */
  readonly defer?: DeferFn;
};

type Outstanding = BatchToAppend & {
  /** The length of the payload. */
  readonly bytes: number;
  readonly resolve: (outcome: AppendOutcome) => void;
  readonly reject: (reason: Error) => void;
};

type Waiting = { readonly resolve: () => void; readonly reject: (reason: Error) => void };

/** A log stored as a directory of segment files and written by a dedicated thread. */
export class EmbeddedLog implements PartitionLog {
  readonly epoch: number;
  readonly report: LogOpenReport;
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #link: LogWriterLink;
  readonly #onDurable: EmbeddedLogOptions["onDurable"];
  #segments: readonly ReadableSegment[];
  #tail: number;

  /** The position that the next append must have. */
  #next: number;
  /** Appends that have not yet been sent to the writer. */
  #gathered: Outstanding[] = [];
  /** Appends sent to the writer, one element per request. */
  #posted: Outstanding[][] = [];
  /**
   * The number of requests that were in flight when an earlier request found the disk full. The writer also responds to each
   * of them with "full".
   */
  #rejected = 0;
  #flushScheduled = false;
  /** Called once no request is in flight. Set only while closing. */
  #whenIdle: (() => void) | undefined;

  /** Pending trim and seal requests. The writer responds to them in order. */
  readonly #waiting: Waiting[] = [];
  #failure: Error | undefined;
  #failureListener: ((reason: Error) => void) | undefined;
  #closing: Promise<void> | undefined;

  /** Recovers the log and starts a new epoch. Fails with `LogCorruptError` or `LogVersionError`. */
  static async open(options: EmbeddedLogOptions): Promise<EmbeddedLog> {
    const opened = Promise.withResolvers<EmbeddedLog>();
    let log: EmbeddedLog | undefined;
    const early: { link?: LogWriterLink; reply?: Extract<LogWriterReply, { kind: "opened" }> } = {};
    const onReply = (reply: LogWriterReply): void => {
      if (log !== undefined) log.#onReply(reply);
      else if (reply.kind === "failed") opened.reject(deserializeWriterError(reply.failure));
      else if (reply.kind === "opened") {
        early.reply = reply;
        start();
      }
    };
    // If the writer runs without a thread, its reply can arrive before `createLink` returns.
    const start = (): void => {
      if (early.link === undefined || early.reply === undefined) return;
      log = new EmbeddedLog(options, early.link, early.reply);
      opened.resolve(log);
    };
    early.link = createLink(options, onReply);
    start();
    try {
      return await opened.promise;
    } catch (error) {
      await early.link.close();
      throw error;
    }
  }

  private constructor(
    options: EmbeddedLogOptions,
    link: LogWriterLink,
    opened: Extract<LogWriterReply, { kind: "opened" }>,
  ) {
    this.#disk = options.disk ?? new NodeDisk();
    this.#directory = options.dir;
    this.#link = link;
    this.#onDurable = options.onDurable;
    this.#segments = opened.segments;
    this.#tail = opened.tail;
    this.#next = opened.tail + 1;
    this.epoch = opened.epoch;
    this.report = opened.report;
    this.#holdWhileBusy();
  }

  tail(): number {
    return this.#tail;
  }

  head(): number {
    return this.#segments[0]?.firstPosition ?? this.#tail + 1;
  }

  append(batch: BatchToAppend, expectedTail: number): Promise<AppendOutcome> {
    const { position, payload } = batch;
    const bytes = bytePartsLength(payload);
    const rejection = this.#rejection(position, bytes, expectedTail);
    if (rejection !== undefined) return Promise.reject(rejection);
    this.#next += 1;
    const { promise, resolve, reject } = Promise.withResolvers<AppendOutcome>();
    this.#gathered.push({ position, payload, bytes, resolve, reject });
    this.#scheduleFlush();
    return promise;
  }

  async *read(from: number): AsyncIterable<LogBatch> {
    if (!Number.isSafeInteger(from) || from < 1) throw new Error(`Cannot read the log from position ${from}`);
    const to = this.#tail;
    if (from < this.head()) throw new LogTrimmedError(from, this.head());
    const head = (): number => this.head();
    yield* readLogBatches({
      disk: this.#disk,
      directory: this.#directory,
      crc32,
      segments: this.#segments,
      from,
      to,
      head,
    });
  }

  trim(upTo: number): Promise<void> {
    if (upTo > this.#tail) {
      return Promise.reject(
        new Error(`Cannot trim the log up to ${upTo}: it is durable only up to ${this.#tail}`),
      );
    }
    return this.#request({ kind: "trim", upTo });
  }

  reclaimSpace(): void {
    if (this.#failure === undefined && this.#closing === undefined) this.#link.post({ kind: "make-room" });
  }

  onFailed(listener: (reason: Error) => void): void {
    this.#failureListener = listener;
    if (this.#failure !== undefined) listener(this.#failure);
  }

  /**
   * Writes a seal now. The log's thread does this automatically when idle. If the writer runs without a thread, the caller
   * must call this method instead.
   */
  seal(): Promise<void> {
    return this.#request({ kind: "seal" });
  }

  /** Closes the log. Appends that were made before this call still complete. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#flush();
    if (!this.#isIdle) {
      await new Promise<void>((resolve) => {
        this.#whenIdle = resolve;
      });
    }
    await this.#link.close();
  }

  get #isIdle(): boolean {
    return this.#posted.length === 0 && this.#gathered.length === 0;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #rejection(position: number, bytes: number, expectedTail: number): Error | undefined {
    if (this.#closing !== undefined) return new LogFailedError("Cannot append to the log: it is closed");
    if (this.#failure !== undefined) return this.#failure;
    const positionError = checkAppendPosition(position, expectedTail, this.#next);
    if (positionError !== undefined) return positionError;
    if (bytes > LOG_PAYLOAD_BYTES_MAX) {
      return new Error(
        `Cannot append ${bytes} bytes to the log: the maximum batch size is ${LOG_PAYLOAD_BYTES_MAX}`,
      );
    }
    return undefined;
  }

  #request(request: { kind: "trim"; upTo: number } | { kind: "seal" }): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#closing !== undefined)
      return Promise.reject(new LogFailedError(`Cannot ${request.kind} the log: it is closed`));
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#waiting.push({ resolve, reject });
    this.#flush();
    this.#link.post(request);
    this.#holdWhileBusy();
    return promise;
  }

  /** Flushes in a microtask, so that all appends of one tick go into one request. */
  #scheduleFlush(): void {
    if (this.#flushScheduled || !this.#link.canAppend) return;
    this.#flushScheduled = true;
    queueMicrotask(this.#onFlushDue);
  }

  readonly #onFlushDue = (): void => {
    this.#flushScheduled = false;
    this.#flush();
  };

  /**
   * Sends the gathered appends to the writer. While the link is not accepting requests, appends accumulate, so the next
   * request is larger.
   */
  #flush(): void {
    while (this.#gathered.length > 0 && this.#link.canAppend) {
      const appends = this.#takeBuffered();
      this.#posted.push(appends);
      this.#link.append(appends);
    }
    this.#holdWhileBusy();
  }

  #takeBuffered(): Outstanding[] {
    let bytes = 0;
    let count = 0;
    for (const append of this.#gathered) {
      bytes += append.bytes;
      if (count > 0 && bytes > REQUEST_BYTES_MAX) break;
      count += 1;
    }
    if (count === this.#gathered.length) {
      const all = this.#gathered;
      this.#gathered = [];
      return all;
    }
    return this.#gathered.splice(0, count);
  }

  #onReply(reply: LogWriterReply): void {
    switch (reply.kind) {
      case "appended":
        this.#onAppended(reply);
        return;
      case "trimmed":
        this.#onTrimmed(reply);
        break;
      case "shrunk":
        this.#segments = reply.segments;
        break;
      case "sealed":
        this.#waiting.shift()?.resolve();
        break;
      case "failed":
        this.#onFailed(deserializeWriterError(reply.failure));
        break;
      case "opened":
        throw new Error("Cannot open the log twice");
    }
    this.#holdWhileBusy();
  }

  #onAppended(reply: Extract<LogWriterReply, { kind: "appended" }>): void {
    if (reply.segments !== undefined) this.#segments = reply.segments;
    if (this.#rejected > 0) {
      this.#rejected -= reply.groups;
      return;
    }
    if (reply.outcome === "full") {
      this.#onFull(reply.groups);
      return;
    }
    for (let left = reply.groups; left > 0; left--) {
      // The callers continue in microtasks, so they see the state after this method.
      for (const { position, resolve } of this.#posted.shift() ?? []) {
        this.#tail = position;
        resolve("ok");
      }
    }
    this.#onDurable?.(this.#tail);
    this.#flush();
  }

  #onTrimmed(reply: Extract<LogWriterReply, { kind: "trimmed" }>): void {
    this.#segments = reply.segments;
    const waiting = this.#waiting.shift();
    if (reply.failure === undefined) waiting?.resolve();
    else waiting?.reject(deserializeWriterError(reply.failure));
  }

  /**
   * Handles a full disk. Appends after the rejected one cannot be stored either, so the caller restarts at the position
   * after the tail.
   */
  #onFull(groups: number): void {
    this.#rejected = this.#posted.length - groups;
    this.#next = this.#tail + 1;
    for (const append of this.#takeAll()) append.resolve("full");
    this.#holdWhileBusy();
  }

  #onFailed(failure: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = failure;
    for (const append of this.#takeAll()) append.reject(failure);
    for (const waiting of this.#waiting.splice(0)) waiting.reject(failure);
    this.#failureListener?.(failure);
  }

  #takeAll(): Outstanding[] {
    const all = [...this.#posted.flat(), ...this.#gathered];
    this.#posted = [];
    this.#gathered = [];
    return all;
  }

  /** Keeps the process alive while a response is outstanding, but not while the log is idle. */
  #holdWhileBusy(): void {
    if (this.#closing !== undefined) {
      if (this.#isIdle) this.#whenIdle?.();
      return;
    }
    if (this.#posted.length > 0 || this.#gathered.length > 0 || this.#waiting.length > 0) this.#link.hold();
    else this.#link.release();
  }
}

function createLink(options: EmbeddedLogOptions, onReply: (reply: LogWriterReply) => void): LogWriterLink {
  const { dir: directory, minimumTail, tailWitness, disk } = options;
  const segmentBytes = alignUp(options.segmentBytes ?? SEGMENT_BYTES_DEFAULT);
  if (segmentBytes < SEGMENT_BYTES_MIN) {
    throw new Error(
      `Cannot create log segments of ${segmentBytes} bytes: the minimum size is ${SEGMENT_BYTES_MIN}`,
    );
  }
  if (disk === undefined)
    return new ThreadLogWriter({ directory, segmentBytes, minimumTail, tailWitness }, onReply);
  const nonce = options.nonce ?? ((): Uint8Array => randomBytes(NONCE_BYTES));
  return new InlineLogWriter(
    { disk, directory, segmentBytes, minimumTail, tailWitness, crc32, nonce },
    onReply,
    options.defer,
  );
}
