/** Configures V8 for a process that runs only a server. An embedded engine must not change V8 flags. */
import { flushCompileCache } from "node:module";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";

type FlagValue = boolean | number;

/** The value that `node --print-flag-values` shows, by Node's major version. `--v8-options` shows another one. */
const TURBOFAN_COUNTS: Readonly<Record<number, number>> = { 24: 10_000, 26: 16_000 };
const TURBOFAN_COUNT = TURBOFAN_COUNTS[Number.parseInt(process.versions.node, 10)];

const FLAGS: Readonly<Record<string, { readonly tuned: FlagValue; readonly default: FlagValue }>> = {
  // With pretenuring, after a burst in which many invocations stay in memory, V8 would allocate all later ones in the old
  // generation. Everything that they refer to would then survive until a full collection, which lengthens every pause.
  "allocation-site-pretenuring": { tuned: false, default: true },
  // Other versions may lack these flags, or have different defaults.
  ...(TURBOFAN_COUNT !== undefined && {
    // A call runs hundreds of functions once each, so a restarted server needs tens of thousands of calls to reach full speed.
    "invocation-count-for-turbofan": { tuned: 1_000, default: TURBOFAN_COUNT },
    // New buffers count toward the heap's limit, so a small heap would be collected after every 10 MB of bodies. A large heap
    // keeps V8's own growth factor, which saves memory.
    "heap-growing-percent": {
      get tuned(): number {
        return oldGenerationBytes() <= SMALL_HEAP_BYTES_MAX ? 300 : 0;
      },
      default: 0,
    },
  }),
};

const SMALL_HEAP_BYTES_MAX = 48 * 1024 * 1024;
const HEAP_CHECK_MS = 1_000;

const appliedValues = new Map<string, FlagValue>();

export function tuneV8(): void {
  setFlags("tuned");
  if ("heap-growing-percent" in FLAGS) setInterval(setFlags, HEAP_CHECK_MS, "tuned").unref();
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

function oldGenerationBytes(): number {
  return getHeapSpaceStatistics()
    .filter(({ space_name: name }) => name === "old_space" || name === "large_object_space")
    .reduce((sum, space) => sum + space.space_used_size, 0);
}

/** Sets the tuned or the default values, except for flags that the user has set. */
function setFlags(kind: "tuned" | "default"): void {
  const userFlags = process.execArgv.map((flag) => flag.replaceAll("_", "-"));
  // V8 aborts the process if a flag changes after the user has frozen the flags.
  if (userFlags.some((flag) => flag.startsWith("--freeze-flags"))) return;
  for (const [name, { [kind]: value }] of Object.entries(FLAGS)) {
    if (appliedValues.get(name) === value || userFlags.some((flag) => flag.includes(name))) continue;
    appliedValues.set(name, value);
    setFlagsFromString(typeof value === "number" ? `--${name}=${value}` : `--${value ? "" : "no-"}${name}`);
  }
}
