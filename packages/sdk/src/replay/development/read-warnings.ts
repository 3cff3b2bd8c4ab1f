/** Warns when a handler reads the clock or randomness, or sends a request, outside a step. */
import {
  type EngineSessionPort,
  type LogSink,
  type NondeterministicRead,
  watchNondeterminism,
} from "@holdfast/protocol";

import { systemAsyncContexts as contexts } from "../async-contexts.ts";
import { warnOnce } from "../development-warnings.ts";
import type { Environment } from "../environment.ts";
import type { LogContext } from "../error-conversion.ts";
import { captureCallSite, describeFrame, stackFrames } from "./call-site.ts";
import { createsCurrentDate, DateReferenceWatcher } from "./date-references.ts";
import { findReadOrigin, type ReadOrigin } from "./read-origin.ts";

interface WatchedAttempt extends LogContext {
  readonly isOver: boolean;
  progressAtOutsideWait(): number | undefined;
}

interface Watch {
  readonly attempt: WatchedAttempt;
  /** Counts the stacks that have been read, by the name of the read. */
  readonly inspections: Map<string, number>;
  /** Whether a reference to `Date` reads the clock, by the text of its stack frame. */
  readonly dateReferences: Map<unknown, boolean>;
}

const FRAMES_MAX = 50;
/** The limit for one function in one attempt. Reading a stack for each call would stall a loop over `Math.random()`. */
const INSPECTIONS_MAX = 500;
const DATE_REFERENCE: NondeterministicRead = { name: "new Date()", of: "clock" };

const ADVICE: Readonly<Record<NondeterministicRead["of"], string>> = {
  clock:
    "reads the clock outside a step, so a replay gets a different time. Use await ctx.date.now(), or move it into ctx.run.",
  randomness:
    "creates a random value outside a step, so a replay gets a different value. Use ctx.random() or ctx.uuid(), or move it into ctx.run.",
  network: "sends a request outside a step, so every replay sends it again. Move it into ctx.run.",
};

/** Each sink has one wrapper, because other warnings are deduplicated by the identity of the sink. */
const unwatchedLogs = new WeakMap<LogSink, LogSink>();
const watches = new Map<unknown, Watch>();
/** Set while any attempt is watched. Between attempts the globals are unchanged, even if an engine is never closed. */
let detectors: { readonly dates: DateReferenceWatcher; readonly stop: () => void } | undefined;

/** Calls a handler, and watches its code until `stopWatchingReads`. */
export function watchReads(attempt: WatchedAttempt, invoke: () => unknown): unknown {
  if (contexts === undefined) return invoke();
  detectors ??= {
    stop: watchNondeterminism(onRead),
    dates: new DateReferenceWatcher(
      () => currentWatch() !== undefined,
      (entry) => onRead(DATE_REFERENCE, entry),
    ),
  };
  watches.set(attempt, { attempt, inspections: new Map(), dateReferences: new Map() });
  detectors.dates.enter();
  try {
    return invoke();
  } finally {
    detectors?.dates.leave();
  }
}

export function stopWatchingReads(attempt: WatchedAttempt): void {
  if (!watches.delete(attempt) || watches.size > 0) return;
  detectors?.dates.close();
  detectors?.stop();
  detectors = undefined;
}

/** Returns true while any attempt in this process is watched. Otherwise `ignoreReads` has no effect. */
export function isWatchingReads(): boolean {
  return detectors !== undefined;
}

/** Runs code that a handler calls, but that a replay does not depend on. The work that the code starts is also ignored. */
export function ignoreReads<Result>(callback: () => Result): Result {
  if (detectors === undefined || contexts === undefined) return callback();
  const wasInHandler = detectors.dates.leave();
  try {
    return contexts.runUnwatched(callback);
  } finally {
    if (wasInHandler) detectors?.dates.enter();
  }
}

/** A request can be unauthenticated, so it must not enable warnings in a production process. */
export function isProductionProcess(): boolean {
  const { process } = globalThis as { readonly process?: { readonly env: { readonly NODE_ENV?: string } } };
  try {
    return process?.env.NODE_ENV === "production";
  } catch {
    return false; // Deno can deny access to the environment.
  }
}

/** Enables warnings, except for the SDK's own dependencies. In a bundle, their stack frames look like the application's. */
export function toDevelopmentEnvironment(environment: Environment): Environment {
  const { now, elapsed, log, codec } = environment;
  const unwatchedLog: LogSink = unwatchedLogs.get(log) ?? ((entry) => ignoreReads(() => log(entry)));
  unwatchedLogs.set(log, unwatchedLog);
  return {
    ...environment,
    isDevelopment: true,
    now: () => ignoreReads(now),
    elapsed: () => ignoreReads(elapsed),
    log: unwatchedLog,
    codec: { ...codec, encode: (...args) => ignoreReads(() => codec.encode(...args)) },
  };
}

/** An engine or a transport runs in the asynchronous context of the handler that sends it a message. */
export function toUnwatchedPort(engine: EngineSessionPort): EngineSessionPort {
  return {
    receive: (message) => ignoreReads(() => engine.receive(message)),
    closed: (reason) => ignoreReads(() => engine.closed(reason)),
  };
}

function currentWatch(): Watch | undefined {
  const watch = watches.get(contexts?.handler());
  if (watch === undefined || contexts?.isUnwatched() === true) return undefined;
  return (contexts?.step() ?? contexts?.abortListener()) === undefined ? watch : undefined;
}

function onRead(read: NondeterministicRead, entry: object): void {
  const watch = currentWatch();
  const count = watch?.inspections.get(read.name) ?? 0;
  if (watch === undefined || count >= INSPECTIONS_MAX) return;
  const { attempt, inspections } = watch;
  inspections.set(read.name, count + 1);
  runDetector(() => {
    if (read === DATE_REFERENCE && !isClockReference(watch, entry)) return;
    const frames = stackFrames(captureCallSite(entry, FRAMES_MAX));
    const origin = findReadOrigin(read, frames);
    if (origin === undefined) return;
    if (read.of !== "network" || origin.packageName === undefined) return warn(attempt, read, origin);
    // Exporters of logs and spans also send requests, but the handler does not wait for those.
    attempt.environment.turns.whenQuiet(() => {
      if (!attempt.isOver && attempt.progressAtOutsideWait() !== undefined)
        runDetector(() => warn(attempt, read, origin));
    });
  });
}

/** Formatting a stack can run a test runner's code, which may read the clock or throw. */
function runDetector(detect: () => void): void {
  try {
    contexts?.runUnwatched(detect);
  } catch {
    // A failed warning must not change what the handler does.
  }
}

/** Correct handlers refer to `Date` in loops, so this reads only one frame, and reads its source once. */
function isClockReference({ dateReferences }: Watch, entry: object): boolean {
  const site = captureCallSite(entry, 1);
  const readsClock = dateReferences.get(site.stack) ?? stackFrames(site).some(createsCurrentDate);
  dateReferences.set(site.stack, readsClock);
  return readsClock;
}

function warn(attempt: LogContext, read: NondeterministicRead, { frame, packageName }: ReadOrigin): void {
  const subject = packageName === undefined ? read.name : `the package ${packageName}`;
  warnOnce(attempt, subject, `${subject} ${ADVICE[read.of]}`, frame && describeFrame(frame));
}
