import { globSync, readFileSync } from "node:fs";

const WAIT_MS_MAX = 30_000;

/**
 * Blocks until every thread of a process has obeyed SIGSTOP. On a busy machine, the other threads keep serving requests until the
 * one that received the signal is scheduled. Returns immediately without `/proc`.
 */
export function waitForStoppedThreads(pid: number): void {
  const deadline = performance.now() + WAIT_MS_MAX;
  while (globSync(`/proc/${pid}/task/*/status`).some(isRunning)) {
    if (performance.now() > deadline) throw new Error(`Process ${pid} did not stop`);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
  }
}

function isRunning(statusFile: string): boolean {
  try {
    return !/^State:\s+[TtZX]/m.test(readFileSync(statusFile, "utf8"));
  } catch {
    // The thread has exited.
    return false;
  }
}
