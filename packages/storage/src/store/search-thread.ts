import { once } from "node:events";
import type { Worker } from "node:worker_threads";

import { startWorker } from "../start-worker.ts";
import { StoreCorruptError } from "./checkpoint-store.ts";
import type {
  StoreSearchTypeMap,
  StoreSearchKind,
  SearchWorkerReply,
  SearchWorkerRequest,
  StoreSearchResult,
  SearchWorkerOptions,
} from "./search-worker.ts";

type Waiting = {
  readonly resolve: (result: StoreSearchResult) => void;
  readonly reject: (reason: Error) => void;
};
/** A running thread. `waiting` has one element per pending request, in order. */
type Running = { readonly worker: Worker; readonly waiting: Waiting[] };

/**
 * Sends requests to a search thread, which is started by the first request. The thread keeps the process alive only while
 * requests are pending.
 */
export class SearchThread {
  readonly #options: SearchWorkerOptions;
  #running: Running | undefined;
  #isClosed = false;

  constructor(options: SearchWorkerOptions) {
    this.#options = options;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#running === undefined) return;
    const { worker } = this.#running;
    const exited = once(worker, "exit");
    worker.ref();
    worker.postMessage({ kind: "close" } satisfies SearchWorkerRequest);
    await exited;
  }

  async run<Kind extends StoreSearchKind>(
    kind: Kind,
    query: StoreSearchTypeMap[Kind]["query"],
  ): Promise<StoreSearchResult<Kind>> {
    if (this.#isClosed) throw new Error("Cannot search the store: it is closed");
    const { worker, waiting } = (this.#running ??= this.#start());
    const { promise, resolve, reject } = Promise.withResolvers<StoreSearchResult>();
    waiting.push({ resolve, reject });
    worker.ref();
    worker.postMessage({ kind, query });
    return promise;
  }

  #start(): Running {
    const worker = startWorker(new URL("./search-worker.ts", import.meta.url), {
      workerData: this.#options,
      name: "holdfast-search",
    });
    const waiting: Waiting[] = [];
    const running = { worker, waiting };
    worker.on("message", (reply: SearchWorkerReply) => {
      const first = waiting.shift();
      // Do not unref the worker while closing. It might be the only thing that keeps the process alive until the thread
      // exits.
      if (waiting.length === 0 && !this.#isClosed) worker.unref();
      if (reply.kind !== "failed") first?.resolve(reply.result);
      else if (reply.damage === undefined) first?.reject(this.#failure(reply.message));
      else first?.reject(new StoreCorruptError(reply.message, reply.damage));
    });
    worker.on("error", (error) => this.#onEnded(running, `its thread failed: ${String(error)}`));
    worker.on("exit", () => this.#onEnded(running, "its thread has exited"));
    return running;
  }

  /**
   * Handles a thread's failure or exit. The next request starts a new thread, possibly before this one has emitted both
   * "error" and "exit".
   */
  #onEnded(ended: Running, reason: string): void {
    if (this.#running === ended) this.#running = undefined;
    for (const { reject } of ended.waiting.splice(0)) reject(this.#failure(reason));
  }

  #failure(reason: string): Error {
    return new Error(`Cannot search the store ${this.#options.path}: ${reason}`);
  }
}
