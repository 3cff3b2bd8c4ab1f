/** Configures V8 for a process that runs only a server. An embedded engine must not change V8 flags. */
import { flushCompileCache } from "node:module";
import { setFlagsFromString } from "node:v8";

export function tuneV8(): void {
  setPretenuring(false);
  detachFirstBuffer();
}

/** Stores compiled code after `tuneV8`. V8 records its flags with the code, and the next start loads it with the defaults. */
export function saveCompiledCode(): void {
  setPretenuring(true);
  flushCompileCache();
  setPretenuring(false);
}

/**
 * V8 optimizes on the assumption that no buffer is ever detached, and discards all code that uses typed arrays when the first
 * one is. The first checkpoint would cause that under load, by transferring its buffers to the store's thread.
 */
function detachFirstBuffer(): void {
  new ArrayBuffer(1).transfer();
}

/**
 * With pretenuring, after a burst in which many invocations stay in memory, V8 would allocate all later ones in the old
 * generation. Everything that they refer to would then survive until a full collection, which lengthens every pause.
 */
function setPretenuring(isEnabled: boolean): void {
  // V8 aborts the process if a flag changes after the user has frozen the flags.
  // Also keep a value that the user has chosen.
  if (process.execArgv.some((flag) => /^--freeze[-_]flags|site[-_]pretenuring$/.test(flag))) return;
  setFlagsFromString(`--${isEnabled ? "" : "no-"}allocation-site-pretenuring`);
}
