/** Configures V8 for a process that runs only a server. An embedded engine must not change V8 flags. */
import { flushCompileCache } from "node:module";
import { setFlagsFromString } from "node:v8";

/** Each value is the opposite of V8's default. */
const FLAGS: Readonly<Record<string, boolean>> = {
  // With pretenuring, after a burst in which many invocations stay in memory, V8 would allocate all later ones in the old
  // generation. Everything that they refer to would then survive until a full collection, which lengthens every pause.
  "allocation-site-pretenuring": false,
  // Node 24 counts new buffers against a limit that follows only the size of the heap, so every 10 MB of payloads would cause a
  // full collection. Other versions may lack the flag, or have a different default.
  ...(process.versions.v8.startsWith("13.6.") && { "external-memory-accounted-in-global-limit": true }),
};

export function tuneV8(): void {
  setFlags(true);
  detachFirstBuffer();
}

/** Stores compiled code after `tuneV8`. V8 records its flags with the code, and the next start loads it with the defaults. */
export function saveCompiledCode(): void {
  setFlags(false);
  flushCompileCache();
  setFlags(true);
}

/**
 * V8 optimizes on the assumption that no buffer is ever detached, and discards all code that uses typed arrays when the first
 * one is. The first checkpoint would cause that under load, by transferring its buffers to the store's thread.
 */
function detachFirstBuffer(): void {
  new ArrayBuffer(1).transfer();
}

/** Sets the tuned or the default values, except for flags that the user has set. */
function setFlags(isTuned: boolean): void {
  const userFlags = process.execArgv.map((flag) => flag.replaceAll("_", "-"));
  // V8 aborts the process if a flag changes after the user has frozen the flags.
  if (userFlags.some((flag) => flag.startsWith("--freeze-flags"))) return;
  for (const [name, value] of Object.entries(FLAGS)) {
    if (!userFlags.some((flag) => flag.endsWith(name)))
      setFlagsFromString(`--${value === isTuned ? "" : "no-"}${name}`);
  }
}
