import { Worker, type WorkerOptions } from "node:worker_threads";

/**
 * Starts a thread that runs the program at `code`. Write the argument as `new URL("./some-worker.ts", import.meta.url)`. A
 * bundler replaces that expression with the program's text, so that the thread also starts from an application's bundle
 * (docs/operations/packaging.md).
 */
export function startWorker(code: URL | string, options: WorkerOptions): Worker {
  // The main program's flags, such as "--input-type" and "--test", must not apply to the thread.
  return new Worker(code, { ...options, execArgv: [], eval: typeof code === "string" });
}
