/**
 * `replay: "always"` of the test engine. It ends the attempt whenever a result arrives, so that the handler goes on only by a replay.
 * It finds a handler that reads the clock or chance outside of its steps, and one whose replay differs from the attempt before.
 */

import { AsyncLocalStorage } from "node:async_hooks";

import {
  JOURNAL_MISMATCH,
  endsAttempt,
  HANDED_OVER,
  isCommandType,
  MessageType,
  type EngineEnd,
  type ErrorMessage,
  type HandlerEndpoint,
  type SdkEnd,
  type StartMessage,
} from "@holdfast/protocol";

import { listenToReads, type OutsideRead } from "./outside-reads.ts";

// The runtime's own, also in a test that replaces the global by a fake one.
const { queueMicrotask } = globalThis;

/** Lines of a mismatch that say what differs. */
const DIFFERENCE = /^ {2}(?:recorded:|now:|they differ)/;
/** A frame of a package or of Node. Loggers read the clock all the time, so such a read counts only when a replay differs. */
const FOREIGN_FRAME = /[/\\]node_modules[/\\]|\(?node:|<anonymous>\)?$/;

const INSTEAD: Readonly<Record<OutsideRead["of"], string>> = {
  "the clock": "Write `await ctx.date.now()`",
  chance: "Write ctx.random() or ctx.uuid()",
};

/** A handler does not do the same in a replay. */
class ReplayError extends Error {
  override readonly name = "ReplayError";
}

export class ReplayAlways {
  /** Rejects with the first finding. */
  readonly #found = Promise.withResolvers<never>();
  #finding: ReplayError | undefined;
  #isTold = false;
  readonly #endpoints: HandlerEndpoint[] = [];
  /** The engine and the log run in the asynchronous context of the handler that calls them. */
  readonly #inEngine = new AsyncLocalStorage<true>();
  /** By invocation: the number of commands that it had before this engine, and the last read in a package. */
  readonly #invocations = new Map<string, { commandsBefore: number; foreignRead?: string }>();
  #stopListening: () => void = () => {};

  /** Call before the engine opens. `stop` has to follow. */
  listen(): void {
    this.#found.promise.catch(() => {}); // Nothing may be waiting.
    this.#stopListening = listenToReads((read, callers) => this.#onRead(read, callers));
  }

  stop(): void {
    this.#stopListening();
  }

  /** What `act` reads does not count. */
  apart<Args extends unknown[]>(act: (...args: Args) => void): (...args: Args) => void {
    return (...args) => this.#inEngine.run(true, act, ...args);
  }

  wrap(endpoint: HandlerEndpoint): HandlerEndpoint {
    this.#endpoints.push(endpoint);
    return {
      manifest: endpoint.manifest,
      open: (start, engine) =>
        start.isTrial === true ? endpoint.open(start, engine) : this.#open(endpoint, start, engine),
    };
  }

  /** Like `work`, but rejects with the finding as soon as there is one. */
  async guard<Value>(work: Promise<Value>): Promise<Value> {
    try {
      return await Promise.race([this.#found.promise, work]);
    } catch (error) {
      this.#isTold ||= error === this.#finding;
      throw error;
    }
  }

  /** Throws a finding that the test has not got yet. */
  requireTold(): void {
    if (this.#finding === undefined || this.#isTold) return;
    this.#isTold = true;
    throw this.#finding;
  }

  #open(endpoint: HandlerEndpoint, start: StartMessage, engine: EngineEnd): SdkEnd {
    const isNew = !this.#invocations.has(start.invocationId);
    const known = this.#invocations.get(start.invocationId) ?? { commandsBefore: 0 };
    this.#invocations.set(start.invocationId, known);
    let entriesMissing = start.knownEntries;
    let isEnding = false;
    let isOver = false;
    const sdk = endpoint.open(start, {
      receive: this.apart((message) => {
        isOver ||= endsAttempt(message);
        if (message.type === MessageType.Error) this.#onError(start, message);
        engine.receive(message);
      }),
      closed: this.apart((reason) => {
        isOver = true;
        engine.closed(reason);
      }),
    });
    // Functions of other steps go on, and the next attempt takes their results. It begins at once, because the result has arrived.
    const end = (completionId: number): void => {
      if (isOver) return;
      sdk.abort(HANDED_OVER);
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

  #onRead({ name, of }: OutsideRead, callers: () => readonly string[]): void {
    if (this.#finding !== undefined || this.#inEngine.getStore() === true) return;
    for (const endpoint of this.#endpoints) {
      const start = endpoint.callingAttempt?.();
      const known = this.#invocations.get(start?.invocationId ?? "");
      if (start === undefined || known === undefined) continue;
      const frames = callers();
      const own = frames.findIndex((frame) => !FOREIGN_FRAME.test(frame));
      const place = /([^/\\()\s]+:\d+):\d+\)?$/.exec(frames[own] ?? "")?.[1];
      const text = `reads ${of} outside of a step: ${name}${own === 0 ? "" : " in a package"}${place === undefined ? "" : ` at ${place}`}`;
      if (own === 0)
        this.#find(
          start,
          `${text}. A replay gets another value. ${INSTEAD[of]}, or read it inside of ctx.run.`,
        );
      else known.foreignRead = text;
    }
  }

  #onError(start: StartMessage, { code, message, relatedCommandIndex = 0 }: ErrorMessage): void {
    const known = this.#invocations.get(start.invocationId);
    // What an earlier engine has recorded may come from other code, which a test does on purpose.
    if (code !== JOURNAL_MISMATCH || known === undefined || relatedCommandIndex < known.commandsBefore)
      return;
    const cause =
      known.foreignRead === undefined
        ? "It depends on something that is not recorded, such as a variable that a step sets, a global one, or the environment."
        : `It ${known.foreignRead}.`;
    const difference = message.split("\n").filter((line) => DIFFERENCE.test(line));
    this.#find(
      start,
      [
        `differs between two replays, first in call ${relatedCommandIndex} of ctx:`,
        ...difference,
        cause,
      ].join("\n"),
    );
  }

  #find({ service, handler }: StartMessage, text: string): void {
    this.#finding ??= new ReplayError(`${service}/${handler} ${text}`);
    this.#found.reject(this.#finding);
  }
}
