/**
 * Preloaded into a server or a handler process. It answers each IPC message with the work of the main thread since the previous
 * message. The process must run in V8's interpreter, because compilers inline calls and remove allocations.
 */
import { Session } from "node:inspector/promises";
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers";
import { GCProfiler, getHeapStatistics, promiseHooks } from "node:v8";
import { isMainThread } from "node:worker_threads";

export interface ProbeReport {
  /** The number of calls of each function of the product, by file and name. */
  readonly calls: ReadonlyMap<string, number>;
  readonly promises: number;
  readonly heapBytes: number;
}

/** A timer with this delay or more does housekeeping, whose amount per operation depends on the speed of the machine. */
const HOUSEKEEPING_MS_MIN = 20;
const PRODUCT_FILE = /\/packages\/(?!testkit\/)([\w-]+\/src\/.*)$/;

/** Undefined until the first message, so that timers work during startup. */
let collections: GCProfiler | undefined;
let promises = 0;
let usedBytesBefore = 0;

if (isMainThread) {
  const session = new Session();
  session.connect();
  await session.post("Profiler.enable");
  await session.post("Profiler.startPreciseCoverage", { callCount: true });
  promiseHooks.onInit(() => void promises++);
  if (!new URL(import.meta.url).searchParams.has("keep-timers")) {
    globalThis.setTimeout = timers.setTimeout = withoutHousekeeping(timers.setTimeout);
    globalThis.setInterval = timers.setInterval = withoutHousekeeping(timers.setInterval);
    syncBuiltinESMExports();
  }
  process.on("message", () => void report(session, promises));
}

function withoutHousekeeping<Start extends typeof timers.setInterval>(start: Start): Start {
  return new Proxy(start, {
    apply(_start, _this, [run, ms = 0, ...args]: [(...args: unknown[]) => void, number?, ...unknown[]]) {
      return start(() => {
        if (collections === undefined || ms < HOUSEKEEPING_MS_MIN) run(...args);
      }, ms);
    },
  });
}

/** Reads the counters first and resets them last, so that the report's own work is not counted. */
async function report(session: Session, created: number): Promise<void> {
  let heapBytes = getHeapStatistics().used_heap_size - usedBytesBefore;
  for (const { beforeGC, afterGC } of collections?.stop().statistics ?? [])
    heapBytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
  const calls = new Map<string, number>();
  const result: ProbeReport = { calls, promises: created, heapBytes };
  for (const { url, functions } of (await session.post("Profiler.takePreciseCoverage")).result) {
    const file = PRODUCT_FILE.exec(url)?.[1];
    if (file === undefined) continue;
    for (const { functionName, ranges } of functions) {
      const name = `${file} ${functionName}`;
      calls.set(name, (calls.get(name) ?? 0) + (ranges[0]?.count ?? 0));
    }
  }
  process.send?.(result);
  collections = new GCProfiler();
  collections.start();
  promises = 0;
  usedBytesBefore = getHeapStatistics().used_heap_size;
}
