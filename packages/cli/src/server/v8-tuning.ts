/** Configures V8 for a process that runs only a server. An embedded engine must not change V8 flags. */
import { flushCompileCache } from "node:module";
import { setFlagsFromString } from "node:v8";

type FlagValue = boolean | number;

const FLAGS: Readonly<Record<string, { readonly tuned: FlagValue; readonly default: FlagValue }>> = {
  // With pretenuring, after a burst in which many invocations stay in memory, V8 would allocate all later ones in the old
  // generation. Everything that they refer to would then survive until a full collection, which lengthens every pause.
  "allocation-site-pretenuring": { tuned: false, default: true },
  // Versions other than Node 24 may lack this flag, or have a different default.
  ...(process.versions.v8.startsWith("13.6.") && {
    // A call runs hundreds of functions once each, so a restarted server needs tens of thousands of calls to reach full speed.
    "invocation-count-for-turbofan": { tuned: 1_000, default: 10_000 },
  }),
};

export function tuneV8(): void {
  setFlags("tuned");
  detachFirstBuffer();
}

/** Stores compiled code after `tuneV8`. V8 records its flags with the code, and the next start loads it with the defaults. */
export function saveCompiledCode(): void {
  setFlags("default");
  flushCompileCache();
  setFlags("tuned");
}

/**
 * V8 optimizes on the assumption that no buffer is ever detached, and discards all code that uses typed arrays when the first
 * one is. The first checkpoint would cause that under load, by transferring its buffers to the store's thread.
 */
function detachFirstBuffer(): void {
  new ArrayBuffer(1).transfer();
}

/** Sets the tuned or the default values, except for flags that the user has set. */
function setFlags(kind: "tuned" | "default"): void {
  const userFlags = process.execArgv.map((flag) => flag.replaceAll("_", "-"));
  // V8 aborts the process if a flag changes after the user has frozen the flags.
  if (userFlags.some((flag) => flag.startsWith("--freeze-flags"))) return;
  for (const [name, { [kind]: value }] of Object.entries(FLAGS)) {
    if (userFlags.some((flag) => flag.includes(name))) continue;
    setFlagsFromString(typeof value === "number" ? `--${name}=${value}` : `--${value ? "" : "no-"}${name}`);
  }
}
