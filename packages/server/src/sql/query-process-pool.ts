/**
 * The engine's side of SQL queries. It starts the processes that run queries and forwards their results. The engine's thread
 * neither parses statements nor reads rows.
 */

import { HoldfastError } from "@holdfast/protocol";

import { QueryProcess, type SqlResultChunks } from "./query-process-handle.ts";
import { sqlProcessCommand, type SqlProcessSpawnSpec } from "./query-spawn-command.ts";
import { QueryRefusal, type MultiPartitionSql, type QueryLimits, type QueryTask } from "./query-task.ts";

/** How long an idle process is kept. Starting a process takes about 100 ms. */
const IDLE_MS = 30_000;

export type QueryPoolOptions = {
  readonly limits: QueryLimits;
  readonly runningMax: number;
  readonly waitingMax: number;
  /** The program that runs queries. Defaults to the built-in one. */
  readonly program?: SqlProcessSpawnSpec;
  /** How long an idle process is kept. Defaults to 30 seconds. */
  readonly idleMs?: number;
};

type SlotWaiter = { take(): void; reject(reason: unknown): void };

export class QueryPool {
  readonly #options: QueryPoolOptions;
  readonly #program: SqlProcessSpawnSpec;
  readonly #processes = new Set<QueryProcess>();
  readonly #idle: QueryProcess[] = [];
  /** Waiting queries, in order. */
  readonly #slotWaiters: SlotWaiter[] = [];
  #running = 0;
  #isClosed = false;

  constructor(options: QueryPoolOptions) {
    this.#options = options;
    this.#program = options.program ?? sqlProcessCommand();
  }

  get limits(): QueryLimits {
    return this.#options.limits;
  }

  /**
   * Runs a query. Rejects with a `QueryRefusal` or a `HoldfastError`. `signal` aborts the query.
   *
   * `freshen` brings the store up to date. It is called when the query leaves the queue, so queued queries cost nothing and
   * see the latest data. If `freshen` fails, all queued queries are rejected with the same error, because their calls would
   * fail too. `collect` runs at the same time, so that only running queries hold the rows of other partitions.
   */
  async run(
    task: Omit<QueryTask, "limits">,
    signal: AbortSignal,
    freshen: () => Promise<void>,
    collect?: () => Promise<MultiPartitionSql>,
  ): Promise<SqlResultChunks> {
    await this.#acquireSlot(signal);
    try {
      signal.throwIfAborted();
      const [, partitions] = await Promise.all([this.#freshen(freshen, signal), collect?.()]);
      signal.throwIfAborted();
      if (this.#isClosed) throw new HoldfastError("shutting-down");
      return await this.#run(
        { ...task, ...(partitions === undefined ? {} : { partitions }), limits: this.limits },
        signal,
      );
    } finally {
      this.#running -= 1;
      this.#slotWaiters.shift()?.take();
    }
  }

  /** Aborts all running queries. */
  close(): void {
    this.#isClosed = true;
    for (const process of this.#processes) process.kill();
    for (const next of this.#slotWaiters.splice(0)) next.take();
  }

  async #acquireSlot(signal: AbortSignal): Promise<void> {
    const { runningMax, waitingMax } = this.#options;
    if (this.#running < runningMax) {
      this.#running += 1;
      return;
    }
    if (this.#slotWaiters.length >= waitingMax) {
      const reason = `${runningMax} queries are running and ${waitingMax} are waiting`;
      throw new HoldfastError("overloaded", { reason, name: "query.waitingMax", limit: waitingMax });
    }
    await new Promise<void>((resolve, reject) => {
      const waiter: SlotWaiter = {
        take: () => {
          signal.removeEventListener("abort", leave);
          this.#running += 1;
          resolve();
        },
        reject: (reason) => {
          signal.removeEventListener("abort", leave);
          reject(reason as Error);
        },
      };
      const leave = (): void => {
        this.#slotWaiters.splice(this.#slotWaiters.indexOf(waiter), 1);
        reject(signal.reason as Error);
      };
      this.#slotWaiters.push(waiter);
      signal.addEventListener("abort", leave, { once: true });
    });
  }

  async #freshen(freshen: () => Promise<void>, signal: AbortSignal): Promise<void> {
    try {
      await unlessAborted(freshen(), signal);
    } catch (error) {
      if (!signal.aborted) for (const next of this.#slotWaiters.splice(0)) next.reject(error);
      throw error;
    }
  }

  async #run(task: QueryTask, signal: AbortSignal): Promise<SqlResultChunks> {
    const process = this.#idle.pop() ?? this.#start();
    const stop = (): void => process.kill();
    signal.addEventListener("abort", stop, { once: true });
    try {
      const response = await process.run(task);
      this.#keep(process);
      return response;
    } catch (error) {
      // An invalid statement does not harm the process, so keep it.
      if (error instanceof QueryRefusal && error.failure.kind === "invalid") this.#keep(process);
      else process.kill();
      throw error;
    } finally {
      signal.removeEventListener("abort", stop);
    }
  }

  #start(): QueryProcess {
    const process: QueryProcess = new QueryProcess(this.#program, () => {
      this.#processes.delete(process);
      this.#forget(process);
    });
    this.#processes.add(process);
    return process;
  }

  /** Removes a process from the idle list, so that it receives no more queries. */
  #forget(process: QueryProcess): void {
    const at = this.#idle.indexOf(process);
    if (at !== -1) this.#idle.splice(at, 1);
  }

  #keep(process: QueryProcess): void {
    if (this.#isClosed || !this.#processes.has(process)) return;
    this.#idle.push(process);
    process.killLater(this.#options.idleMs ?? IDLE_MS, () => this.#forget(process));
  }
}

/** Waits for `done`, or rejects when `signal` aborts. Aborting does not cancel the work behind `done`. */
async function unlessAborted(done: Promise<void>, signal: AbortSignal): Promise<void> {
  const aborted = Promise.withResolvers<never>();
  const leave = (): void => aborted.reject(signal.reason as Error);
  signal.addEventListener("abort", leave, { once: true });
  // The signal may have been aborted while the promise was created.
  if (signal.aborted) leave();
  try {
    await Promise.race([done, aborted.promise]);
    signal.throwIfAborted();
  } finally {
    signal.removeEventListener("abort", leave);
  }
}
