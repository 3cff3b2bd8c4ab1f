/**
 * The main thread of the query process. Neither a running SQLite statement nor its thread can be interrupted from outside.
 * Queries therefore run in a worker thread of a separate process. The main thread monitors the worker and kills the process
 * if necessary. This confines a statement to a low-priority process with limited memory and time. The process exits when the
 * engine does.
 */

import { getPriority, setPriority } from "node:os";
import type { Worker } from "node:worker_threads";

import { startWorker } from "@holdfast/storage/internals";

import type { QueryFailure, QueryLimits, QueryProcessReply, QueryTask } from "./query-task.ts";

/** The interval between memory checks. A statement can allocate tens of megabytes between two checks. */
const POLL_MS = 20;
/** The fraction of the memory limit for the JavaScript heap. The rest is for the runtime and SQLite. */
const HEAP_SHARE = 3 / 8;
const MIB = 1024 * 1024;
/** The nice value of the query process, which gives it a lower priority than the processes that serve callers. */
const LOW_PRIORITY = 10;

/** Serves queries until the parent process disconnects. */
export function superviseQueries(): void {
  if (process.send === undefined)
    throw new Error("Cannot run queries: this process must be started by a Holdfast server");
  // Only lower the priority. The inherited priority may already be lower, and raising it requires root.
  if (getPriority() < LOW_PRIORITY) setPriority(LOW_PRIORITY);
  const supervisor = new Supervisor((reply, sent) => process.send?.(reply, undefined, undefined, sent));
  process.on("message", (task: QueryTask) => supervisor.start(task));
  process.on("disconnect", die);
}

/** Kills the process immediately. A normal exit would wait for the worker thread. */
function die(): void {
  process.kill(process.pid, "SIGKILL");
}

class Supervisor {
  readonly #send: (reply: QueryProcessReply, sent: () => void) => void;
  /** Resolves when the worker thread has started. Its startup does not count toward the query's timeout. */
  readonly #ready = Promise.withResolvers<void>();
  #worker: Worker | undefined;
  #stopWatching: (() => void) | undefined;

  constructor(send: (reply: QueryProcessReply, sent: () => void) => void) {
    this.#send = send;
  }

  /** Starts a query. Only one query runs at a time. */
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
      // Limit the heap, so that garbage is collected before the process exceeds its memory limit.
      resourceLimits: { maxOldGenerationSizeMb: Math.floor((memoryBytesMax * HEAP_SHARE) / MIB) },
    });
    worker.on("message", (reply: QueryProcessReply) => this.#onReply(reply));
    worker.on("error", (error: Error) => this.#failAndExit(failureOf(error, memoryBytesMax)));
    return worker;
  }

  #onReply(reply: QueryProcessReply): void {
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
      this.#failAndExit({ kind: "limit", what: "The query", name: "query.timeLimit", limit: timeMs });
    }, timeMs);
    const look = setInterval(() => {
      if (process.memoryUsage.rss() <= memoryBytesMax) return;
      this.#failAndExit(memoryFailure(memoryBytesMax));
    }, POLL_MS);
    this.#stopWatching = (): void => {
      clearTimeout(late);
      clearInterval(look);
    };
  }

  /** Reports the failure and kills the process, because the worker thread cannot be stopped. */
  #failAndExit(failure: QueryFailure): void {
    this.#stopWatching?.();
    this.#send({ kind: "refused", failure }, die);
  }
}

function failureOf(error: Error, memoryBytesMax: number): QueryFailure {
  if ("code" in error && error.code === "ERR_WORKER_OUT_OF_MEMORY") return memoryFailure(memoryBytesMax);
  return { kind: "failed", message: String(error) };
}

function memoryFailure(limit: number): QueryFailure {
  return { kind: "limit", what: "The query's memory usage", name: "query.memoryBytesMax", limit };
}
