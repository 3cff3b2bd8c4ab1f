/**
 * Implements the test engine's `replay: "always"` option. It ends the attempt whenever a result arrives, so the handler can
 * only continue through a replay. It detects handlers that read the clock or randomness outside of a step, and handlers
 * whose replay differs from the previous attempt.
 */

import { AsyncLocalStorage } from "node:async_hooks";

import {
  JOURNAL_MISMATCH_CODE,
  isFinalAttemptMessage,
  ABORT_REASON_SHUTDOWN,
  isCommandType,
  isLoggerFrame,
  MessageType,
  type EngineSessionPort,
  type ErrorMessage,
  type HandlerEndpoint,
  type SdkSessionPort,
  type StartMessage,
  type NondeterministicRead,
  watchNondeterminismStrictly,
} from "@holdfast/protocol";

// Capture the built-in, because a test may replace the global with a fake.
const { queueMicrotask } = globalThis;

/**
 * Matches a stack frame in a dependency or in Node. Tracers read the clock constantly, so a read from such a frame is
 * reported only if a replay differs.
 */
const FOREIGN_FRAME = /[/\\]node_modules[/\\]|\(?node:|<anonymous>\)?$/;

const FRAMES_MAX = 30;

/** Thrown when a handler is not deterministic on replay. */
class ReplayError extends Error {
  override readonly name = "ReplayError";
}

export class AlwaysReplayTestMode {
  /** Rejects with the first detected problem (a finding). */
  readonly #found = Promise.withResolvers<never>();
  #finding: ReplayError | undefined;
  #isReported = false;
  readonly #endpoints: HandlerEndpoint[] = [];
  /**
   * Set while engine or logging code is running. That code runs in the async context of the handler that called it, but its
   * reads must be ignored.
   */
  readonly #inEngine = new AsyncLocalStorage<true>();
  /**
   * Per-invocation state: the number of commands recorded before this engine started, and the last clock or random read made
   * by a dependency.
   */
  readonly #invocations = new Map<string, { commandsBefore: number; foreignRead?: string }>();
  #stopListening: () => void = () => {};

  /** Starts detecting reads. Call this before the engine opens, and always call `stop` afterward. */
  listen(): void {
    this.#found.promise.catch(() => {}); // Avoid an unhandled rejection if nothing awaits it.
    this.#stopListening = watchNondeterminismStrictly((read, entry) => this.#onRead(read, entry));
  }

  stop(): void {
    this.#stopListening();
  }

  /** Wraps `act` so that its reads of the clock and of randomness are ignored. */
  apart<Args extends unknown[]>(act: (...args: Args) => void): (...args: Args) => void {
    return (...args) => this.#inEngine.run(true, act, ...args);
  }

  wrap(endpoint: HandlerEndpoint): HandlerEndpoint {
    this.#endpoints.push(endpoint);
    return {
      manifest: endpoint.manifest,
      ...(endpoint.fetchesState === true && { fetchesState: true }),
      open: (start, engine) =>
        start.isTrial === true ? endpoint.open(start, engine) : this.#open(endpoint, start, engine),
    };
  }

  /** Awaits `work`, but rejects as soon as there is a finding. */
  async guard<Value>(work: Promise<Value>): Promise<Value> {
    try {
      return await Promise.race([this.#found.promise, work]);
    } catch (error) {
      this.#isReported ||= error === this.#finding;
      throw error;
    }
  }

  /** Throws the finding if it has not been reported to the test yet. */
  requireReported(): void {
    if (this.#finding === undefined || this.#isReported) return;
    this.#isReported = true;
    throw this.#finding;
  }

  #open(endpoint: HandlerEndpoint, start: StartMessage, engine: EngineSessionPort): SdkSessionPort {
    const isNew = !this.#invocations.has(start.invocationId);
    const known = this.#invocations.get(start.invocationId) ?? { commandsBefore: 0 };
    this.#invocations.set(start.invocationId, known);
    let entriesMissing = start.knownEntries;
    let isEnding = false;
    let isOver = false;
    const sdk = endpoint.open(start, {
      receive: this.apart((message) => {
        isOver ||= isFinalAttemptMessage(message);
        if (message.type === MessageType.Error) this.#onError(start, message);
        engine.receive(message);
      }),
      closed: this.apart((reason) => {
        isOver = true;
        engine.closed(reason);
      }),
    });
    // Ends the attempt. Other step functions keep running, and the next attempt picks up their results. That attempt starts
    // immediately, because the awaited result has already arrived.
    const end = (completionId: number): void => {
      if (isOver) return;
      sdk.abort(ABORT_REASON_SHUTDOWN);
      engine.receive({
        type: MessageType.Suspension,
        completions: [completionId],
        signals: [],
        namedSignals: [],
      });
    };
    return {
      receive: (message) => {
        if (isEnding) return;
        const isLive = (entriesMissing -= 1) < 0;
        if (isNew && !isLive && isCommandType(message.type)) known.commandsBefore += 1;
        if (isLive && "completionId" in message && message.type !== MessageType.CallInvocationIdCompletion) {
          isEnding = true;
          queueMicrotask(() => end(message.completionId));
        } else sdk.receive(message);
      },
      abort: (reason) => {
        isOver = true;
        sdk.abort(reason);
      },
    };
  }

  #onRead({ name, of }: NondeterministicRead, entry: () => unknown): void {
    if (this.#finding !== undefined || this.#inEngine.getStore() === true) return;
    for (const endpoint of this.#endpoints) {
      const start = endpoint.callingAttempt?.();
      const known = this.#invocations.get(start?.invocationId ?? "");
      if (start === undefined || known === undefined) continue;
      const frames = callerFrames(entry);
      if (frames.some(isLoggerFrame)) return;
      const advice = of === "clock" ? "Use `await ctx.date.now()`" : "Use ctx.random() or ctx.uuid()";
      const own = frames.findIndex((frame) => !FOREIGN_FRAME.test(frame));
      const location = /([^/\\()\s]+:\d+):\d+\)?$/.exec(frames[own] ?? "")?.[1];
      const text = `reads ${of === "clock" ? "the clock" : "a random value"} outside of a step: ${name}${own === 0 ? "" : " in a package"}${location === undefined ? "" : ` at ${location}`}`;
      if (own === 0)
        this.#find(
          start,
          `${text}. A replay gets a different value. ${advice}, or read the value inside ctx.run.`,
        );
      else known.foreignRead = text;
    }
  }

  #onError(start: StartMessage, { code, message, details, relatedCommandIndex = 0 }: ErrorMessage): void {
    const known = this.#invocations.get(start.invocationId);
    // Ignore mismatches in commands that an earlier engine recorded. A test may deliberately restart with different code.
    if (code !== JOURNAL_MISMATCH_CODE || known === undefined || relatedCommandIndex < known.commandsBefore)
      return;
    const cause =
      known.foreignRead === undefined
        ? "The handler depends on a value that is not recorded, such as a variable set in a step, a global variable, or the environment."
        : `It ${known.foreignRead}.`;
    this.#find(
      start,
      [
        `differs between two replays, starting at ctx call ${relatedCommandIndex}:`,
        ...differenceOf(message),
        ...(details === undefined ? [] : [`    ${details}`]),
        cause,
      ].join("\n"),
    );
  }

  #find({ service, handler }: StartMessage, text: string): void {
    this.#finding ??= new ReplayError(`${service}/${handler} ${text}`);
    this.#found.reject(this.#finding);
  }
}

function callerFrames(entry: () => unknown): readonly string[] {
  const holder = { stack: "" };
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, "stackTraceLimit", FRAMES_MAX);
  Error.captureStackTrace(holder, entry);
  Reflect.set(Error, "stackTraceLimit", limit);
  return holder.stack.split("\n").slice(1);
}

/** Returns the indented lines after the first line of a mismatch message. They compare the recorded command with the new one. */
function differenceOf(message: string): string[] {
  const lines = message.split("\n").slice(1);
  const end = lines.findIndex((line) => !line.startsWith(" "));
  return end < 0 ? lines : lines.slice(0, end);
}
