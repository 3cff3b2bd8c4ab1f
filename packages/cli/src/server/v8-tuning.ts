/** Configures V8 for a process that runs only a server. An embedded engine must not change V8 flags. */
import { setFlagsFromString } from "node:v8";

export function tuneV8(): void {
  disablePretenuring();
  detachFirstBuffer();
}

/**
 * V8 optimizes on the assumption that no buffer is ever detached, and discards all code that uses typed arrays when the first
 * one is. The first checkpoint would cause that under load, by transferring its buffers to the store's thread.
 */
function detachFirstBuffer(): void {
  new ArrayBuffer(1).transfer();
}

/**
 * Disables pretenuring. After a burst in which many invocations stay in memory, V8 would allocate all later ones in the old
 * generation. Everything that they refer to would then survive until a full collection, which lengthens every pause.
 */
function disablePretenuring(): void {
  // V8 aborts the process if a flag changes after the user has frozen the flags.
  if (process.execArgv.some((flag) => /^--freeze[-_]flags/.test(flag))) return;
  setFlagsFromString("--no-allocation-site-pretenuring");
}
