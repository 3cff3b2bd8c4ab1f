/** The program of a `BodyTaskThread`. An unexpected error ends the thread, which fails only the current task. */

import { parentPort } from "node:worker_threads";

import { HoldfastError } from "@holdfast/protocol";

import { runPayloadParseTask, type BodyTaskReply, type BodyTaskRequest } from "./body-tasks.ts";

/** Smaller arrays are copied, because they may share their buffer with other arrays. */
const TRANSFERRED_BYTES_MIN = 128 * 1024;

parentPort?.on("message", (request: BodyTaskRequest) => {
  try {
    const result = runPayloadParseTask(request);
    parentPort?.postMessage({ result } satisfies BodyTaskReply, largeBuffersOf(result));
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    const { code, message, redactedMessage, hint, details } = error;
    const rejection = { code, message, redactedMessage, hint, details };
    parentPort?.postMessage({ rejection } satisfies BodyTaskReply, []);
  }
});

// Replies are matched to tasks by their order, so the thread must not skip a task that it cannot read.
parentPort?.on("messageerror", (error) => {
  throw error;
});

function largeBuffersOf(result: unknown): ArrayBuffer[] {
  return Object.values(result ?? {}).flatMap((field) =>
    field instanceof Uint8Array && field.length >= TRANSFERRED_BYTES_MIN ? [field.buffer as ArrayBuffer] : [],
  );
}
