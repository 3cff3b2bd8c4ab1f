/** The worker thread of the query process. It runs one query at a time and may block forever. See `query-supervisor.ts`. */

import module from "node:module";
import { parentPort } from "node:worker_threads";

import { QueryRefusal, type QueryFailure, type QueryProcessReply, type QueryTask } from "./query-task.ts";
import { runQuery } from "./run-query.ts";

const port = parentPort;
if (port === null) throw new Error("Cannot run queries: not in a worker thread");
const reply = (message: QueryProcessReply): void => port.postMessage(message);
// Flush the compile cache now. Node writes it only on a normal exit, and this process is always killed.
module.flushCompileCache?.();
reply({ kind: "ready" });
port.on("message", (task: QueryTask) => {
  try {
    const rows = runQuery(task, (bytes) => reply({ kind: "chunk", bytes }));
    reply({ kind: "done", rows });
  } catch (error) {
    reply({ kind: "refused", failure: failureOf(error) });
  }
});

function failureOf(error: unknown): QueryFailure {
  if (error instanceof QueryRefusal) return error.failure;
  const message = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return { kind: "failed", message };
}
