import { once } from "node:events";
import { setImmediate as nextTick } from "node:timers/promises";
import type { Worker } from "node:worker_threads";

import type { CheckpointBlock } from "@holdfast/engine/packed-writes";

import { startWorker } from "../start-worker.ts";
import { sliceBlock } from "./block-slices.ts";
import { StoreCorruptError } from "./checkpoint-store.ts";
import type { StoreWorkerReply, StoreWorkerRequest, StoreWorkerOptions } from "./store-worker.ts";

/**
 * Bounds the copies that wait for the thread, and thereby the bytes that a commit copies per event loop tick. The ingress admits
 * 1 MiB per tick, and results add to that. With a smaller queue, a commit would fall behind while the store's thread is idle.
 */
export const STORE_QUEUE_BYTES_MAX: number = 2 * 1024 * 1024;

type Waiting = {
  readonly resolve: (reply: StoreWorkerReply) => void;
  readonly reject: (reason: Error) => void;
  readonly what: string;
};
type ReplyOf<Kind extends StoreWorkerReply["kind"]> = Extract<StoreWorkerReply, { readonly kind: Kind }>;

/** Starts the store's thread and sends it requests. The thread keeps the process alive only between `hold` and `release`. */
export class StoreThread {
  readonly #path: string;
  readonly #worker: Worker;
  /** One element per pending request. */
  readonly #waiting: Waiting[] = [];
  #queuedBytes = 0;
  #onQueueChange: (() => void) | undefined;
  #hasEnded = false;
  #holds = 0;

  constructor(options: StoreWorkerOptions) {
    this.#path = options.path;
    this.#worker = startWorker(new URL("./store-worker.ts", import.meta.url), {
      workerData: options,
      name: "holdfast-store",
    });
    this.#worker.on("message", (reply: StoreWorkerReply) => this.#onReply(reply));
    this.#worker.on("error", (error) => this.#onEnded(`its thread failed: ${String(error)}`));
    this.#worker.on("exit", () => this.#onEnded("its thread has exited"));
  }

  /** True if the thread itself has failed. The next commit then starts a new one. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  hold(): void {
    this.#holds += 1;
    this.#worker.ref();
  }

  release(): void {
    this.#holds -= 1;
    if (this.#holds === 0) this.#worker.unref();
  }

  /** Sends a copy of the block as fast as the thread takes it. Calls must not overlap. `commit` reports any failure. */
  async write(block: CheckpointBlock): Promise<void> {
    for (const slice of sliceBlock(block)) {
      if (this.#hasEnded) return;
      this.#queuedBytes += slice.bytes.length;
      this.#post({ kind: "write", slice }, [slice.bytes.buffer]);
      while (this.#queuedBytes >= STORE_QUEUE_BYTES_MAX && !this.#hasEnded) {
        await new Promise<void>((resolve) => (this.#onQueueChange = resolve));
        // Node would otherwise keep delivering the replies of a fast thread within one tick.
        await nextTick();
      }
    }
  }

  async commit(appliedPosition: number, format = 0): Promise<void> {
    await this.#request({ kind: "commit", appliedPosition, format }, "commit to");
  }

  abandon(): void {
    this.#post({ kind: "abandon" });
  }

  /** Moves the write-ahead log into the database if that is due. Never rejects. */
  async settle(): Promise<void> {
    await this.#request({ kind: "settle" }, "commit to").catch(() => undefined);
  }

  reclaimSpace(): void {
    this.#post({ kind: "make-room" });
  }

  /** Starts a copy. Resolves with undefined if a query currently prevents it. */
  async beginCopy(file: number): Promise<ReplyOf<"copy">["started"]> {
    return ((await this.#request({ kind: "copy", file }, "copy")) as ReplyOf<"copy">).started;
  }

  /** Returns the next block of the copy, or the hash of the whole copy at the end. */
  async copyNext(): Promise<ReplyOf<"copied">["next"]> {
    return ((await this.#request({ kind: "copy-next" }, "copy")) as ReplyOf<"copied">).next;
  }

  endCopy(): void {
    this.#post({ kind: "copy-end" });
  }

  async close(): Promise<void> {
    if (this.#hasEnded) return;
    const exited = once(this.#worker, "exit");
    this.hold();
    this.#post({ kind: "close" });
    await exited;
  }

  #post(request: StoreWorkerRequest, transfer: ArrayBuffer[] = []): void {
    this.#worker.postMessage(request, transfer);
  }

  #request(request: StoreWorkerRequest, what: string): Promise<StoreWorkerReply> {
    if (this.#hasEnded) return Promise.reject(this.#failure(what, "its thread has exited"));
    const { promise, resolve, reject } = Promise.withResolvers<StoreWorkerReply>();
    this.#waiting.push({ resolve, reject, what });
    this.#post(request);
    return promise;
  }

  #onReply(reply: StoreWorkerReply): void {
    if (reply.kind === "written") {
      this.#queuedBytes -= reply.bytes;
      return this.#onQueueChange?.();
    }
    const waiting = this.#waiting.shift();
    if (reply.kind === "failed") {
      const { message, damage } = reply;
      waiting?.reject(
        damage === undefined ? this.#failure(waiting.what, message) : new StoreCorruptError(message, damage),
      );
    } else waiting?.resolve(reply);
  }

  #onEnded(reason: string): void {
    this.#hasEnded = true;
    this.#onQueueChange?.();
    for (const { reject, what } of this.#waiting.splice(0)) reject(this.#failure(what, reason));
  }

  #failure(what: string, reason: string): Error {
    return new Error(`Cannot ${what} the store ${this.#path}: ${reason}`);
  }
}
