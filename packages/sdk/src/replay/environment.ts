/** The dependencies of a session that are not derived from the journal: clocks, timers, logging and codecs. */
import {
  decodeValue,
  encodeValue,
  FRAME_BODY_BYTES_MAX,
  DEV_MODE_SYMBOL,
  readLimitOption,
  type LogEntry,
  formatLogLine,
  type LogSink,
  type OptionNames,
  escapeLine,
  type Interceptor,
} from "@holdfast/protocol";

import { systemAsyncContexts, type AsyncContexts } from "./async-contexts.ts";
import type { JournalMismatch } from "./journal-mismatch.ts";
import { ListCache } from "./list-cache.ts";
import { trackMicrotaskDrain, pickDeferFunction, type Turns } from "./microtask-drain.ts";
import { OrphanedExecutions } from "./step-executions.ts";

export interface Environment {
  readonly turns: Turns;
  /** The wall clock, in epoch milliseconds. Use it only for user-specified times, because it can be adjusted at any moment. */
  readonly now: () => number;
  /** True if `now` is the time of a test server, which does not pass during an attempt. See `StartMessage.testTime`. */
  readonly isClockStopped?: true;
  /** Whole milliseconds since an arbitrary point in this process. Used to measure all durations. */
  readonly elapsed: () => number;
  /**
   * Per-endpoint state. `startedAt` is the endpoint's creation time on the `elapsed` clock. `firstFence` is set by
   * `ValidationNoteTracker.process` and shared by all attempts.
   */
  readonly process: { readonly startedAt: number; firstFence?: number };
  readonly timers: Timers;
  /** The timers for replay checks, interceptors and step output. They keep running while a test has paused the clock. */
  readonly trialTimers: Timers;
  /** Sets a real-time timer that does not keep the process alive. Undefined if all time is simulated. */
  readonly inBackground: ((ms: number, callback: () => void) => void) | undefined;
  readonly codec: ValueCodec;
  readonly log: LogSink;
  /** The maximum size of a value in one message, in bytes. */
  readonly messageBytesMax: number;
  /**
   * If a handler is waiting only for sleeps of at least this many milliseconds, it suspends without being asked to by the
   * engine.
   */
  readonly suspendSleepMs: number;
  /** Replaces `suspendSleepMs` for sleeps, but not for backoffs, in an attempt with a long journal. */
  readonly heldSleepMs?: number;
  /**
   * How long the code may take to issue the remaining recorded commands after all notifications have been replayed. The
   * delay is needed because the code may be awaiting a non-`ctx` promise.
   */
  readonly replayGraceMs: number;
  /** True if commands record the line of code that issued them. */
  readonly callSites: boolean;
  /**
   * True if the engine acknowledges step results within the attempt. False if each attempt is a single HTTP request. In that
   * case the engine sends nothing after the journal, and the handler's process may stop once it has responded.
   */
  readonly acknowledges: boolean;
  /** Undefined if the runtime has no asynchronous contexts. The use of `ctx` in a step is then rejected only before its first `await`. */
  readonly contexts: AsyncContexts | undefined;
  /**
   * The step executions that have outlived their attempt. Shared by all handlers in a process, regardless of which engine
   * drives them.
   */
  readonly left: OrphanedExecutions;
  readonly listCache: ListCache;
  /** See `EmbeddedHostDeps.awaitedSchemas`. */
  readonly awaitedSchemas?: Set<unknown> | undefined;
  /** See `EmbeddedHostDeps.isWatched`. */
  readonly isWatched?: boolean | undefined;
  /** True in `holdfast dev` and in the test engine. */
  readonly isDevelopment?: boolean;
  /** @deprecated Ignored. The SDK no longer derives labels from source code. */
  readonly labels?: unknown;
  /** @deprecated Use an interceptor. Receives the name and the user function of each step. */
  readonly onStep?: (name: string, fn: unknown) => void;
  /** Reports a journal mismatch to a replay check. */
  readonly onMismatch?: (mismatch: JournalMismatch) => void;
  /**
   * Returns the kind of block from which the handler is calling `entry`. Only `holdfast check FILE` sets this, because a
   * serving process never reads source files.
   */
  readonly errorBlockOf?: (entry: (...args: never[]) => unknown) => "catch" | "finally" | undefined;
  /** Returns true if an export has omitted fields of the stored value. Only `holdfast check FILE` sets this. */
  readonly isRedacted?: (bytes: Uint8Array) => boolean;
  /**
   * Called in a replay check before the attempt suspends. Returns true if the check has delivered a notification, in which
   * case the attempt continues.
   */
  readonly wake?: () => boolean;
}

export interface Timers {
  /** Calls `callback` once after `ms`. The returned function cancels the timer. */
  set(ms: number, callback: () => void): () => void;
}

/**
 * The location of a value, for codecs that bind the encoded bytes to their location. The location is the same on write and
 * on read, except that a reader omits the fields that it does not know. `scope` is present only if the invocation has one.
 */
export type ValuePlace =
  /** The input of a call to a handler. */
  | {
      readonly kind: "input";
      readonly service: string;
      readonly handler: string;
      readonly key: string;
      readonly scope?: string;
    }
  /** The result of a handler. */
  | {
      readonly kind: "output";
      readonly invocationId?: string;
      readonly service?: string;
      readonly handler?: string;
      readonly key?: string;
      readonly scope?: string;
    }
  /** The result of a step. `journal` is the same for an invocation and for restarts that keep part of its journal. */
  | { readonly kind: "step"; readonly journal: string; readonly completionId: number }
  | {
      readonly kind: "state" | "promise" | "list";
      readonly service: string;
      readonly key: string;
      readonly name: string;
      readonly scope?: string;
    }
  /** An item of a stream. */
  | { readonly kind: "stream"; readonly name: string; readonly scope?: string }
  /** The payload of an event. `key` is "" if the event has none. */
  | { readonly kind: "event"; readonly name: string; readonly key: string; readonly scope?: string }
  | { readonly kind: "awakeable"; readonly id: string }
  | { readonly kind: "signal"; readonly invocationId: string; readonly name: string };

/**
 * Converts values to and from bytes. Implement encryption here, because the engine and its disk store only the bytes that
 * `encode` returns.
 */
export interface ValueCodec {
  /** Throws UnstorableValueError if the value cannot be stored. The error message starts with `root`. */
  encode(value: unknown, root: string, location: ValuePlace): Uint8Array;
  /**
   * Throws PauseError if the value may become readable later, e.g. when a key is missing. The invocation then waits for an
   * operator.
   */
  decode(bytes: Uint8Array, location: ValuePlace): unknown;
  /** Set this if equal values can have different bytes, e.g. because of a nonce. A replay then does not compare payloads. */
  readonly isRandomized?: boolean;
}

/** Options common to all endpoints. */
export interface SessionOptions {
  /** Receives handler logs and the SDK's messages about failed attempts. Default: the console. */
  readonly log?: LogSink;
  /** Converts values to bytes. Default: JSON with extensions for dates, maps, bigints, bytes and errors. */
  readonly codec?: ValueCodec;
  /** Record which line of code issued each command. Default true. */
  readonly callSites?: boolean;
  /** The maximum size of a value in one message, in bytes. Default: 32 MiB. */
  readonly messageBytesMax?: number;
  /** Code that runs around every attempt and step, outermost first. */
  readonly interceptors?: readonly Interceptor[] | undefined;
}

export const SESSION_OPTION_KEYS: OptionNames<SessionOptions> = {
  log: true,
  codec: true,
  callSites: true,
  messageBytesMax: true,
  interceptors: true,
};

const SUSPEND_SLEEP_MS = 5_000;
const REPLAY_GRACE_MS = 250;
/** The number of bytes in a frame body that are reserved for fields other than the value. */
const MESSAGE_FIELDS_BYTES = 64 * 1024;
/** The maximum delay of setTimeout, in milliseconds. Longer waits are split. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

const systemTurns = trackMicrotaskDrain(pickDeferFunction());
export const systemTimers: Timers = { set: setTimer };
const systemOrphans = new OrphanedExecutions();

const OWN_CODEC: ValueCodec = { encode: encodeValue, decode: decodeValue };

/** Copies the codec's output, because a codec may reuse one buffer, and large values are sent later without being copied. */
function withOwnedBytes(codec: ValueCodec): ValueCodec {
  return {
    encode: (value, root, location) => new Uint8Array(codec.encode(value, root, location)),
    decode: (bytes, location) => codec.decode(bytes, location),
    isRandomized: codec.isRandomized === true,
  };
}

export function defaultSessionEnvironment(
  options: SessionOptions = {},
  overrides: Partial<Environment> = {},
): Environment {
  const elapsed = overrides.elapsed ?? (() => Math.floor(performance.now()));
  return {
    turns: systemTurns,
    now: Date.now,
    elapsed,
    process: { startedAt: elapsed() },
    timers: systemTimers,
    trialTimers: overrides.timers ?? systemTimers,
    inBackground: overrides.timers === undefined ? setBackgroundTimer : undefined,
    codec: options.codec === undefined ? OWN_CODEC : withOwnedBytes(options.codec),
    log: options.log ?? logToConsole,
    messageBytesMax:
      readLimitOption(options.messageBytesMax, "messageBytesMax", "bytes") ??
      FRAME_BODY_BYTES_MAX - MESSAGE_FIELDS_BYTES,
    suspendSleepMs: SUSPEND_SLEEP_MS,
    replayGraceMs: REPLAY_GRACE_MS,
    callSites: options.callSites ?? true,
    acknowledges: true,
    isDevelopment: DEV_MODE_SYMBOL in options,
    contexts: systemAsyncContexts,
    left: systemOrphans,
    listCache: new ListCache(),
    ...overrides,
  };
}

/** Applies `StartMessage.suspendSleepMs`, unless the environment has its own value. */
export function withSuspendSleep(environment: Environment, suspendSleepMs = 0): Environment {
  const applies = suspendSleepMs > SUSPEND_SLEEP_MS && environment.suspendSleepMs === SUSPEND_SLEEP_MS;
  return applies ? { ...environment, heldSleepMs: suspendSleepMs } : environment;
}

// Capture the built-in, because a repeating fake timer would never let a test run out of timers.
const { setTimeout: setRealTimeout } = globalThis;

export function setBackgroundTimer(ms: number, callback: () => void): void {
  (setRealTimeout(callback, ms) as { unref?(): void }).unref?.();
}

function setTimer(ms: number, callback: () => void): () => void {
  let handle: unknown;
  let rest = ms;
  const arm = (): void => {
    const part = Math.min(rest, TIMEOUT_MS_MAX);
    rest -= part;
    handle = setTimeout(rest > 0 ? arm : callback, part);
  };
  arm();
  return () => clearTimeout(handle as ReturnType<typeof setTimeout>);
}

function logToConsole(entry: LogEntry): void {
  // Escape the line for terminals. Keys come from callers, and messages often contain caller input.
  const line = escapeLine(formatLogLine(entry));
  if (entry.fields === undefined) console[entry.level](line);
  else console[entry.level](line, entry.fields);
}

/** Reads the clock that measures the delays between step retries, in milliseconds. */
export function backoffTime({ isClockStopped, elapsed }: Environment): number {
  return isClockStopped === true ? 0 : elapsed();
}
