/** Configures V8 for a process that runs only a server. An embedded engine must not change V8 flags. */
import { setFlagsFromString } from "node:v8";

/**
 * Disables pretenuring. After a burst in which many invocations stay in memory, V8 would allocate all later ones in the old
 * generation. Everything that they refer to would then survive until a full collection, which lengthens every pause.
 */
export function tuneGarbageCollector(): void {
  // V8 aborts the process if a flag changes after the user has frozen the flags.
  if (process.execArgv.some((flag) => /^--freeze[-_]flags/.test(flag))) return;
  setFlagsFromString("--no-allocation-site-pretenuring");
}
