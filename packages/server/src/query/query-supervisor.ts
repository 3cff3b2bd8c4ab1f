/**
 * The query process. A running SQLite statement cannot be interrupted from outside, and neither can its thread. So queries run in
 * a thread of a separate process, which this main thread watches and kills. A statement can therefore use no more than a
 * low-priority process with limited memory for a limited time. The process ends when the engine does.
 */

import { getPriority, setPriority } from "node:os";
import type { Worker } from "node:worker_threads";

import { startWorker } from "@holdfast/storage/internals";

import type { QueryFailure, QueryLimits, QueryReply, QueryTask } from "./query-task.ts";

/** Interval for checking the memory, ms. In between, a statement can allocate some tens of megabytes more. */
const LOOK_MS = 20;
/** Part of the memory limit for the JavaScript heap. The rest is for the runtime and SQLite. */
const HEAP_SHARE = 3 / 8;
const MIB = 1024 * 1024;
/** Lower priority than processes that serve callers. */
const LOW_PRIORITY = 10;

/** Serves queries until the parent process disconnects. */
export function superviseQueries(): void {
  if (process.send === undefined) throw new Error("Cannot run queries: nobody is there to ask them");
  // The engine's own priority may be lower, and only root may raise it.
  if (getPriority() < LOW_PRIORITY) setPriority(LOW_PRIORITY);
  const supervisor = new Supervisor((reply, sent) => process.send?.(reply, undefined, undefined, sent));
  process.on("message", (task: QueryTask) => supervisor.start(task));
  process.on("disconnect", die);
}

/** Ends the process at once. An orderly exit would wait for the thread. */
function die(): void {
  process.kill(process.pid, "SIGKILL");
}

class Supervisor {
  readonly #send: (reply: QueryReply, sent: () => void) => void;
  /** Resolves when the thread has started, which does not count as the query's time. */
  readonly #ready = Promise.withResolvers<void>();
  #worker: Worker | undefined;
  #stopWatching: (() => void) | undefined;

  constructor(send: (reply: QueryReply, sent: () => void) => void) {
    this.#send = send;
  }

  /** Starts a query. There is only one at a time. */
  start(task: QueryTask): void {
    this.#worker ??= this.#startWorker(task.limits);
    void this.#ready.promise.then(() => {
      this.#watch(task);
      this.#worker?.postMessage(task);
    });
  }

  #startWorker({ memoryBytesMax }: QueryLimits): Worker {
    const worker = startWorker(new URL("./query-worker.ts", import.meta.url), {
      name: "holdfast-query",
      // Limits the heap so that garbage is collected before the process exceeds its memory.
      resourceLimits: { maxOldGenerationSizeMb: Math.floor((memoryBytesMax * HEAP_SHARE) / MIB) },
    });
    worker.on("message", (reply: QueryReply) => this.#onReply(reply));
    worker.on("error", (error: Error) => this.#refuse(failureOf(error, memoryBytesMax)));
    return worker;
  }

  #onReply(reply: QueryReply): void {
    if (reply.kind === "ready") {
      this.#ready.resolve();
      return;
    }
    if (reply.kind !== "chunk") this.#stopWatching?.();
    this.#send(reply, () => undefined);
  }

  #watch({ limits }: QueryTask): void {
    const { timeMs, memoryBytesMax } = limits;
    const late = setTimeout(() => {
      this.#refuse({ kind: "limit", what: "The query", name: "query.timeLimit", limit: timeMs });
    }, timeMs);
    const look = setInterval(() => {
      if (process.memoryUsage.rss() <= memoryBytesMax) return;
      this.#refuse(memoryFailure(memoryBytesMax));
    }, LOOK_MS);
    this.#stopWatching = (): void => {
      clearTimeout(late);
      clearInterval(look);
    };
  }

  /** Reports the failure and ends the process, because the thread cannot be stopped. */
  #refuse(failure: QueryFailure): void {
    this.#stopWatching?.();
    this.#send({ kind: "refused", failure }, die);
  }
}

function failureOf(error: Error, memoryBytesMax: number): QueryFailure {
  if ("code" in error && error.code === "ERR_WORKER_OUT_OF_MEMORY") return memoryFailure(memoryBytesMax);
  return { kind: "failed", message: String(error) };
}

function memoryFailure(limit: number): QueryFailure {
  return { kind: "limit", what: "The memory of the query", name: "query.memoryBytesMax", limit };
}
