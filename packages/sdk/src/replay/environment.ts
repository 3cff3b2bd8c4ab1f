/** Everything that a session needs and that is not a function of the journal: time, timers, logging, codecs. */
import {
  decodeValue,
  encodeValue,
  FRAME_BODY_BYTES_MAX,
  logLine,
  shownLine,
  type LogEntry,
  type LogSink,
} from "@holdfast/protocol";

import { systemContexts, type AsyncContexts } from "./async-contexts.ts";
import { CallLabels, readSourceFile } from "./call-labels.ts";
import { LeftExecutions } from "./executions.ts";
import type { Mismatch } from "./mismatch.ts";
import { createTurns, systemDefer, type Turns } from "./turns.ts";

export interface Environment {
  readonly turns: Turns;
  /** Wall clock: milliseconds since the Unix epoch. Only for moments that users name, because it may be set while work goes on. */
  readonly now: () => number;
  /** Whole milliseconds since some moment of this process. Measures every duration. */
  readonly elapsed: () => number;
  /** When the endpoint was made, as `elapsed` counts, and what `SchemaNotes.process` keeps for all its attempts. */
  readonly process: { readonly startedAt: number; firstFence?: number };
  readonly timers: Timers;
  /** The timers of trials. They run also while a test holds the clock. */
  readonly trialTimers: Timers;
  readonly codec: ValueCodec;
  readonly log: LogSink;
  /** Largest value that goes into one message, in bytes. */
  readonly messageBytesMax: number;
  /** A handler that only waits for sleeps of at least this length suspends without a request of the engine. */
  readonly suspendSleepMs: number;
  /**
   * How long the code may take, after the replay, to issue the remaining recorded commands: it may await something of its own.
   */
  readonly replayGraceMs: number;
  /** True if commands carry the line of code that issued them. */
  readonly callSites: boolean;
  readonly labels: CallLabels;
  /**
   * True if the engine acknowledges the results of steps within the attempt. False if an attempt is one request: the engine sends
   * nothing after the journal, and the process may stop with the response.
   */
  readonly acknowledges: boolean;
  /** Undefined if the runtime has none. Then uses of `ctx` inside a step are noticed only in its synchronous part. */
  readonly contexts: AsyncContexts | undefined;
  /** Shared by all handlers of a process, whichever engine drives them. */
  readonly left: LeftExecutions;
  /** See `EndpointHost.awaitedSchemas`. */
  readonly awaitedSchemas?: Set<unknown> | undefined;
  /** See `EndpointHost.isWatched`. */
  readonly isWatched?: boolean | undefined;
  /** Tells a trial what differs from the journal. */
  readonly onMismatch?: (mismatch: Mismatch) => void;
  /** Tells a trial the name and the user's function of each step. */
  readonly onStep?: (name: string, fn: unknown) => void;
  /** Called in a trial before the attempt suspends. True means that the trial has delivered a notification, so the attempt continues. */
  readonly wake?: () => boolean;
}

export interface Timers {
  /** Calls back once after `ms`. The returned function cancels the timer. */
  set(ms: number, callback: () => void): () => void;
}

/**
 * Place of a value, for codecs that bind its bytes to it. It is the same when the value is written and when it is read, except
 * that fields are left out that the reader does not know. `scope` is present only if the invocation has one.
 */
export type ValuePlace =
  /** Input of calls to a handler. */
  | {
      readonly kind: "input";
      readonly service: string;
      readonly handler: string;
      readonly key: string;
      readonly scope?: string;
    }
  /** Result of a handler. */
  | {
      readonly kind: "output";
      readonly invocationId?: string;
      readonly service?: string;
      readonly handler?: string;
      readonly key?: string;
      readonly scope?: string;
    }
  /** Result of a step. `journal` is the same for an invocation and for restarts that keep part of its journal. */
  | { readonly kind: "step"; readonly journal: string; readonly completionId: number }
  | {
      readonly kind: "state" | "promise";
      readonly service: string;
      readonly key: string;
      readonly name: string;
      readonly scope?: string;
    }
  | { readonly kind: "awakeable"; readonly id: string }
  | { readonly kind: "signal"; readonly invocationId: string; readonly name: string };

/** Converts values to bytes and back. Encryption goes here: engine and disk hold only the bytes that `encode` returns. */
export interface ValueCodec {
  /** Throws UnstorableValueError for a value without a stored form. Its message begins with `root`. */
  encode(value: unknown, root: string, place: ValuePlace): Uint8Array;
  /**
   * Throws PauseError for a value that may be readable later, e.g. with a missing key. The invocation then waits for an operator.
   */
  decode(bytes: Uint8Array, place: ValuePlace): unknown;
  /** Set this if equal values can have different bytes, e.g. because of a nonce. A replay then does not compare payloads. */
  readonly isRandomized?: boolean;
}

/** Options of every endpoint. */
export interface SessionOptions {
  /** Receives the log of handlers, and the SDK's messages about failed attempts. Default: the console. */
  readonly log?: LogSink;
  /** Converts values to bytes. Default: JSON with extensions for dates, maps, bigints, bytes and errors. */
  readonly codec?: ValueCodec;
  /** Record which line of code issued each command. Default true. */
  readonly callSites?: boolean;
  /** Largest value in one message, in bytes. Default: 32 MiB. */
  readonly messageBytesMax?: number;
}

const SUSPEND_SLEEP_MS = 5_000;
const REPLAY_GRACE_MS = 250;
/** Part of a frame's body that is kept for the fields beside the value, in bytes. */
const MESSAGE_FIELDS_BYTES = 64 * 1024;
/** Longest delay of setTimeout, ms. Longer waits are split. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

const systemTurns = createTurns(systemDefer());
export const systemTimers: Timers = { set: setTimer };
const systemLeft = new LeftExecutions();
const systemLabels = new CallLabels(readSourceFile);

const OWN_CODEC: ValueCodec = { encode: encodeValue, decode: decodeValue };

/** A codec may use one buffer for all its values, and large values are sent later without a copy. */
function withBytesOfItsOwn(codec: ValueCodec): ValueCodec {
  return {
    encode: (value, root, place) => new Uint8Array(codec.encode(value, root, place)),
    decode: (bytes, place) => codec.decode(bytes, place),
    isRandomized: codec.isRandomized === true,
  };
}

export function systemEnvironment(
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
    codec: options.codec === undefined ? OWN_CODEC : withBytesOfItsOwn(options.codec),
    log: options.log ?? logToConsole,
    messageBytesMax: options.messageBytesMax ?? FRAME_BODY_BYTES_MAX - MESSAGE_FIELDS_BYTES,
    suspendSleepMs: SUSPEND_SLEEP_MS,
    replayGraceMs: REPLAY_GRACE_MS,
    callSites: options.callSites ?? true,
    labels: systemLabels,
    acknowledges: true,
    contexts: systemContexts,
    left: systemLeft,
    ...overrides,
  };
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
  // Made safe for a terminal: keys come from callers, and messages are often built from what callers sent.
  const line = shownLine(logLine(entry));
  if (entry.fields === undefined) console[entry.level](line);
  else console[entry.level](line, entry.fields);
}
