import { Worker, type WorkerOptions } from "node:worker_threads";

/**
 * Starts a thread with the program at `code`. Write it as `new URL("./some-worker.ts", import.meta.url)`. A bundler replaces that
 * expression by the program's text, so that the thread also starts from the bundle of an application (docs/packaging.md).
 */
export function startWorker(code: URL | string, options: WorkerOptions): Worker {
  // Flags of the main program ("--input-type", "--test") are not meant for the thread.
  return new Worker(code, { ...options, execArgv: [], eval: typeof code === "string" });
}
