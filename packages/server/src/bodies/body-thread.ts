/** A worker thread that runs body tasks one at a time, in order. It starts on demand, and exits when it is idle. */

import { once } from "node:events";
import { clearTimeout, setTimeout } from "node:timers";
import type { Worker } from "node:worker_threads";

import { HoldfastError } from "@holdfast/protocol";
import { copyInSlices, startWorker } from "@holdfast/storage";

import type { TaskReply, TaskRequest } from "./body-tasks.ts";

/** The idle time after which the thread exits, which frees the values that it has parsed. */
const IDLE_MS = 10_000;

export class BodyThread {
  #worker: Worker | undefined;
  #idleTimer: NodeJS.Timeout | undefined;
  #last: Promise<unknown> = Promise.resolve();
  #pendingBytes = 0;

  /** The total size of the bodies that are queued or being processed. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  run(request: TaskRequest): Promise<unknown> {
    const { length } = request.body;
    const release = (): void => void (this.#pendingBytes -= length);
    this.#pendingBytes += length;
    const result = this.#last.then(() => this.#execute(request));
    this.#last = result.then(release, release);
    return result;
  }

  async #execute(request: TaskRequest): Promise<unknown> {
    clearTimeout(this.#idleTimer);
    const body = await copyInSlices([request.body]);
    const worker = (this.#worker ??= this.#start());
    worker.ref();
    try {
      worker.postMessage({ ...request, body }, [body.buffer]);
      // `once` rejects if the thread fails, for example because it runs out of memory.
      const [reply] = (await once(worker, "message")) as [TaskReply];
      if ("result" in reply) return reply.result;
      const { code, details, ...texts } = reply.rejection;
      throw new HoldfastError(code, details, texts);
    } finally {
      worker.unref();
      this.#exitWhenIdle();
    }
  }

  #start(): Worker {
    const worker = startWorker(new URL("./body-worker.ts", import.meta.url), { name: "holdfast-bodies" });
    return worker.on("error", () => {
      if (this.#worker === worker) this.#worker = undefined;
    });
  }

  #exitWhenIdle(): void {
    this.#idleTimer = setTimeout(() => {
      void this.#worker?.terminate();
      this.#worker = undefined;
    }, IDLE_MS).unref();
  }
}
