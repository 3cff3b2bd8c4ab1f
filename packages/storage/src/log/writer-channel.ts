import { once } from "node:events";
import type { Worker } from "node:worker_threads";

import { packLogFrameGroup } from "./frame-group.ts";
import { takeLogThread } from "./log-thread.ts";
import { LogWriter } from "./log-writer.ts";
import { LogFailedError, type BatchToAppend } from "./log.ts";
import type { LogWriterOptions } from "./open-log-directory.ts";
import { queueMicrotask } from "./unmocked-microtask.ts";
import { LOG_MAILBOX_SLOTS, LogWriterMailboxSender } from "./writer-mailbox.ts";
import {
  serializeWriterError,
  LogWriterRequestHandler,
  type LogWriterReply,
  type LogWriterRequest,
} from "./writer-request-handler.ts";

/** The connection to the writer, which replies to requests in order. */
export interface LogWriterLink {
  /** True if `append` may be called. Each reply can change this. */
  readonly canAppend: boolean;
  /** Sends one request to append consecutive batches. The batches are copied. */
  append(batches: readonly BatchToAppend[]): void;
  post(request: LogWriterControlRequest): void;
  /** Keeps the process alive until `release`. */
  hold(): void;
  release(): void;
  /** Stops the writer after it has replied to all earlier requests. Resolves when its thread has exited. */
  close(): Promise<void>;
}

export type LogWriterControlRequest = Exclude<LogWriterRequest, { readonly kind: "append" }>;

/**
 * A message from the thread: either a reply, or just the number of completed append requests if there is nothing else to
 * report. Sending a number costs a third as much as sending an object.
 */
export type LogWorkerReply = LogWriterReply | number;

export type LogWorkerOptions = Omit<LogWriterOptions, "disk" | "crc32" | "nonce"> & {
  readonly mailbox: SharedArrayBuffer;
};

/** Runs the writer in its own thread, so that a slow disk blocks only the log. */
export class ThreadLogWriter implements LogWriterLink {
  readonly #worker: Worker;
  readonly #mailbox = new LogWriterMailboxSender();
  readonly #exited: Promise<unknown>;
  #isHeld = true;

  constructor(options: Omit<LogWorkerOptions, "mailbox">, onReply: (reply: LogWriterReply) => void) {
    this.#worker = takeLogThread();
    this.#worker.postMessage({ ...options, mailbox: this.#mailbox.memory } satisfies LogWorkerOptions);
    this.#exited = once(this.#worker, "exit").catch(() => undefined);
    this.#worker.on("message", (message: LogWorkerReply) => {
      const reply: LogWriterReply =
        typeof message === "number"
          ? { kind: "appended", groups: message, outcome: "ok", segments: undefined }
          : message;
      if (reply.kind === "appended") this.#mailbox.freed(reply.groups);
      onReply(reply);
    });
    this.#worker.on("error", (cause) => {
      const error = new LogFailedError(`The log writer thread failed: ${String(cause)}`, { cause });
      onReply({ kind: "failed", failure: serializeWriterError(error) });
    });
    this.#worker.on("exit", () => {
      const error = new LogFailedError("The log writer thread has exited");
      onReply({ kind: "failed", failure: serializeWriterError(error) });
    });
  }

  get canAppend(): boolean {
    return this.#mailbox.hasFreeSlot;
  }

  append(batches: readonly BatchToAppend[]): void {
    const group = this.#mailbox.send(batches);
    if (group !== undefined) {
      const request: LogWriterRequest = { kind: "append", group };
      this.#worker.postMessage(request, [group.bytes.buffer as ArrayBuffer]);
    }
    this.#mailbox.ring();
  }

  post(request: LogWriterControlRequest): void {
    this.#worker.postMessage(request);
    this.#mailbox.ring();
  }

  hold(): void {
    if (this.#isHeld) return;
    this.#isHeld = true;
    this.#worker.ref();
  }

  release(): void {
    if (!this.#isHeld) return;
    this.#isHeld = false;
    this.#worker.unref();
  }

  async close(): Promise<void> {
    this.hold();
    this.post({ kind: "close" });
    await this.#exited;
  }
}

/** Schedules a function to run later. Functions run in the order in which they were scheduled. */
export type DeferFn = (run: () => void) => void;

/** The maximum number of requests in flight. It matches `ThreadLogWriter`, so that both links behave alike. */
const LOCAL_REQUESTS_MAX = LOG_MAILBOX_SLOTS;

/**
 * Runs the writer in the caller's thread, for determinism and for a disk that cannot be sent to another thread. `defer`
 * schedules the requests and the replies.
 */
export class InlineLogWriter implements LogWriterLink {
  readonly #host: LogWriterRequestHandler | undefined;
  readonly #defer: DeferFn;
  #requests: LogWriterRequest[] = [];
  #unanswered = 0;

  constructor(
    options: LogWriterOptions,
    onReply: (reply: LogWriterReply) => void,
    defer: DeferFn | undefined,
  ) {
    this.#defer = defer ?? queueMicrotask;
    const deliver = (reply: LogWriterReply): void => {
      if (reply.kind === "appended") this.#unanswered -= reply.groups;
      onReply(reply);
    };
    try {
      this.#host = new LogWriterRequestHandler(LogWriter.open(options), (reply) => {
        if (defer === undefined || reply.kind === "opened") deliver(reply);
        else defer(() => deliver(reply));
      });
    } catch (error) {
      onReply({ kind: "failed", failure: serializeWriterError(error) });
    }
  }

  get canAppend(): boolean {
    return this.#unanswered < LOCAL_REQUESTS_MAX;
  }

  append(batches: readonly BatchToAppend[]): void {
    this.#unanswered += 1;
    this.#push({ kind: "append", group: packLogFrameGroup(batches) });
  }

  post(request: LogWriterControlRequest): void {
    this.#push(request);
  }

  #push(request: LogWriterRequest): void {
    this.#requests.push(request);
    if (this.#requests.length === 1) this.#defer(() => this.#drain());
  }

  hold(): void {}

  release(): void {}

  async close(): Promise<void> {
    this.post({ kind: "close" });
    this.#drain();
  }

  #drain(): void {
    const requests = this.#requests;
    if (requests.length === 0) return;
    this.#requests = [];
    this.#host?.handle(requests);
    if (requests.every((request) => request.kind === "append")) this.#host?.prepare();
  }
}
