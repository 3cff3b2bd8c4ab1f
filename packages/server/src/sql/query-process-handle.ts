/**
 * The engine's handle to a query process, which runs one query at a time. The handle does not keep the engine's process
 * alive.
 */

import { spawn, type ChildProcess } from "node:child_process";
import { lstatSync } from "node:fs";
import module from "node:module";
import { dirname } from "node:path";

import type { SqlProcessSpawnSpec } from "./query-spawn-command.ts";
import { QueryRefusal, type QueryProcessReply, type QueryTask } from "./query-task.ts";

/**
 * The query process enforces the timeout itself. If it has not responded this long after the timeout, it is considered hung
 * and is killed.
 */
const GRACE_MS = 30_000;

export type SqlResultChunks = { readonly chunks: readonly Uint8Array[]; readonly rows: number };

type Waiting = {
  readonly chunks: Uint8Array[];
  readonly resolve: (response: SqlResultChunks) => void;
  readonly reject: (reason: Error) => void;
  readonly late: NodeJS.Timeout;
};

/** The query process does not inherit this process's environment, which may contain secrets. It shares only the compile cache. */
function environment(): NodeJS.ProcessEnv {
  // Node appends a version-specific directory to the configured path. Other runtimes may lack this function.
  const cache = module.getCompileCacheDir?.();
  return {
    ...(cache === undefined || !isOwnDirectory(cache) ? {} : { NODE_COMPILE_CACHE: dirname(cache) }),
    ...(process.platform === "win32" ? { SystemRoot: process.env["SystemRoot"] } : {}),
  };
}

/** Since the start, the system may have deleted the cache as an old temporary file, and another user may have recreated it. */
function isOwnDirectory(path: string): boolean {
  try {
    return lstatSync(path).uid === (process.geteuid?.() ?? 0);
  } catch {
    return false; // The query process runs without a cache.
  }
}

export class QueryProcess {
  readonly #child: ChildProcess;
  readonly #onEnded: () => void;
  #waiting: Waiting | undefined;
  #idleTimer: NodeJS.Timeout | undefined;

  constructor({ file, args }: SqlProcessSpawnSpec, onEnded: () => void) {
    this.#onEnded = onEnded;
    this.#child = spawn(file, args, {
      // The process writes to stderr only to report its own failure.
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      serialization: "advanced",
      env: environment(),
      windowsHide: true,
    });
    this.#child.on("message", (reply: QueryProcessReply) => this.#onReply(reply));
    this.#child.on("error", (error) => this.#ended(`it could not be started: ${error.message}`));
    this.#child.on("exit", (code, signal) => this.#ended(`it exited with ${signal ?? `code ${code}`}`));
    this.#child.unref();
    this.#child.channel?.unref();
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  run(task: QueryTask): Promise<SqlResultChunks> {
    clearTimeout(this.#idleTimer);
    this.#child.channel?.ref();
    const { promise, resolve, reject } = Promise.withResolvers<SqlResultChunks>();
    const late = setTimeout(() => this.kill(), task.limits.timeMs + GRACE_MS);
    this.#waiting = { chunks: [], resolve, reject, late };
    this.#child.send(task, (error) => {
      if (error !== null) this.#ended(`the query could not be sent to it: ${error.message}`);
    });
    return promise;
  }

  kill(): void {
    this.#child.kill("SIGKILL");
  }

  /** Kills the process after `ms`, and calls `killed` at that time without waiting for the process to exit. */
  killLater(ms: number, killed: () => void): void {
    clearTimeout(this.#idleTimer);
    this.#idleTimer = setTimeout(() => {
      killed();
      this.kill();
    }, ms);
    this.#idleTimer.unref();
  }

  #onReply(reply: QueryProcessReply): void {
    const waiting = this.#waiting;
    if (waiting === undefined) return;
    switch (reply.kind) {
      case "ready":
        return;
      case "chunk":
        waiting.chunks.push(reply.bytes);
        return;
      case "done":
        this.#settle();
        waiting.resolve({ chunks: waiting.chunks, rows: reply.rows });
        return;
      case "refused":
        this.#settle();
        waiting.reject(new QueryRefusal(reply.failure));
    }
  }

  #ended(reason: string): void {
    this.#onEnded();
    const waiting = this.#waiting;
    if (waiting === undefined) return;
    this.#settle();
    const message = `The query process failed: ${reason}`;
    waiting.reject(new QueryRefusal({ kind: "failed", message }));
  }

  #settle(): void {
    clearTimeout(this.#waiting?.late);
    this.#waiting = undefined;
    this.#child.channel?.unref();
  }
}
