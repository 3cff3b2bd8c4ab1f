/**
 * Starts the log's thread. The thread touches no file until its first message names a log, so a server can start it while the
 * rest of its code loads. This module must therefore import no large module.
 */

import { once } from "node:events";
import type { Worker } from "node:worker_threads";

import { startWorker } from "../start-worker.ts";

let spare: { readonly worker: Worker; readonly started: Promise<unknown> } | undefined;

/** Starts a thread for the next log that is opened. Until then, the thread does not keep the process alive. */
export function startSpareLogThread(): void {
  const worker = takeLogThread();
  worker.unref();
  // If the spare thread fails, the log starts another thread, and reports that thread's failure.
  worker.once("error", () => (spare = undefined));
  spare = { worker, started: once(worker, "online").catch(() => undefined) };
}

/** Waits until the spare thread runs, if there is one. Disposing the result stops the thread, unless a log has taken it. */
export async function holdSpareLogThread(): Promise<Disposable> {
  spare?.worker.ref();
  await spare?.started;
  return {
    [Symbol.dispose]() {
      void spare?.worker.terminate();
      spare = undefined;
    },
  };
}

/** Returns the spare thread, or a new one. The thread keeps the process alive. */
export function takeLogThread(): Worker {
  const worker =
    spare?.worker ?? startWorker(new URL("./log-worker.ts", import.meta.url), { name: "holdfast-log" });
  spare = undefined;
  worker.ref();
  return worker;
}
