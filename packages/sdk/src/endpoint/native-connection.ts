/**
 * The SDK side of the native protocol. One connection carries all sessions of one engine, independent of the underlying
 * transport.
 *
 * All messages sent in one event-loop tick go out in a single write. Credit limits the bytes that a session has in flight in
 * each direction, so a slow reader stalls only that session and does not exhaust the memory of the process.
 */
import {
  HighChurnMap,
  decodeCreditFrame,
  decodeMessage,
  decodeSessionEndReason,
  errorMessage,
  FrameDecoder,
  FrameType,
  FrameWriter,
  INITIAL_SESSION_CREDIT_BYTES,
  MessageType,
  type EngineMessage,
  type TransportFrame,
  type FrameSink,
  type SdkSessionPort,
  type SdkMessage,
  isFinalAttemptMessage,
} from "@holdfast/protocol";

import type { Environment } from "../replay/environment.ts";
import { messageTooLargeError } from "../replay/error-conversion.ts";
import { createTickWaiter } from "../replay/microtask-drain.ts";
import { whenStepsFinished } from "../replay/step-executions.ts";
import type { HandlerRegistry } from "./handler-table.ts";
import { SilenceDetector } from "./silence-detector.ts";

export interface ByteTransport extends FrameSink {
  /** Returns false to signal backpressure. The connection must then stop writing until its `resume` method is called. */
  write(bytes: Uint8Array): boolean;
  /** Closes the transport after all written data has been sent. */
  end(): void;
  /** Closes the transport immediately. */
  destroy(): void;
}

export interface SdkNativeConnectionOptions {
  readonly pipe: ByteTransport;
  readonly programs: HandlerRegistry;
  readonly environment: Environment;
  /** The maximum size of a frame body, in bytes. The connection is closed if the engine announces a larger frame. */
  readonly frameBytesMax: number;
  /** The maximum number of concurrent sessions. Additional sessions are rejected, and the engine retries them. */
  readonly sessionsMax: number;
  /** The deployment for which the engine signed the connection. Attempts for any other deployment are rejected. */
  readonly deployment?: string;
  /**
   * The number of bytes that a session may have in flight in each direction. Both ends must agree. Tests lower it to exhaust
   * the credit.
   */
  readonly creditBytes?: number;
  /**
   * True if the engine requested the identity of this process. In that case, the connection also reports the invocations
   * whose step functions are still executing here after their attempt ended. The engine then routes the next attempts of
   * those invocations to this process.
   */
  readonly saysAtWork?: boolean;
  /**
   * The invocations that have open attempts on connections from other engines. They are reported along with the invocations
   * that still have executing steps. One of the other engines may be this engine before it restarted, if its old connections
   * have not been detected as broken yet.
   */
  readonly openElsewhere?: readonly string[];
  /** Resolves in a later event-loop iteration, in the order of the calls. The simulator replaces the real event loop with it. */
  readonly waitForTick?: () => Promise<void>;
  /** Called with the reason when the connection is dropped because of a problem. */
  readonly onProblem: (message: string) => void;
}

interface OpenSession {
  readonly number: number;
  /** The invocation id, once Start has been read. It is "" for a replay check, which executes nothing. */
  invocationId: string;
  sdk: SdkSessionPort | undefined;
  /** The number of frame body bytes that may still be sent. A single message may take it below zero. */
  credit: number;
  /** Messages that are waiting for credit. */
  readonly waiting: SdkMessage[];
  /** Bytes received for which no credit has been returned yet. */
  received: number;
  /** True once the SDK has sent the last message of this session. */
  hasEnded: boolean;
}

/** The fraction of the credit that must be consumed before it is returned. This avoids a credit frame for every message. */
const CREDIT_PORTION = 1 / 2;
/**
 * The maximum number of sessions that an engine may open while it is not reading from the connection. Credit limits the data
 * per session but not the number of sessions, and each session buffers at least one frame, even if it is rejected. A healthy
 * engine reads before it reaches this limit.
 */
const OPENED_UNREAD_MAX = 10_000;
/** The output of steps waits this long for other messages, so that many streams share one write and one log append. */
const OUTPUT_DELAY_MS = 5;

export class SdkNativeConnection {
  readonly #options: SdkNativeConnectionOptions;
  readonly #decoder: FrameDecoder;
  readonly #writer: FrameWriter;
  readonly #creditBytes: number;
  readonly #silence: SilenceDetector;
  readonly #sessions = new HighChurnMap<number, OpenSession>();
  /**
   * Spreads replay checks over event-loop ticks. Hundreds can arrive in one read, and running them together would block real
   * attempts for seconds.
   */
  readonly #waitForTick: () => Promise<void>;
  /** The payload of the most recent unanswered ping. Only one is kept, so that a ping flood uses no additional memory. */
  #owedPong: Uint8Array | undefined = undefined;
  #isWriteScheduled = false;
  #isOutputWaiting = false;
  #isHeldBack = false;
  /** The number of sessions opened since the pipe last accepted bytes. */
  #openedUnread = 0;
  #isClosed = false;
  #isDraining = false;
  #whenDrained: (() => void) | undefined = undefined;

  constructor(options: SdkNativeConnectionOptions) {
    this.#options = options;
    this.#waitForTick = options.waitForTick ?? createTickWaiter();
    this.#creditBytes = options.creditBytes ?? INITIAL_SESSION_CREDIT_BYTES;
    this.#silence = new SilenceDetector(options.environment.elapsed);
    this.#decoder = new FrameDecoder({ maxBodyBytes: options.frameBytesMax });
    this.#writer = new FrameWriter({ maxBodyBytes: options.frameBytesMax });
    if (options.saysAtWork !== true) return;
    this.#writer.appendAtWork(
      [...options.environment.left.invocationIds(), ...(options.openElsewhere ?? [])],
      { sessionsMax: options.sessionsMax, fetchesState: true, keepsResults: true },
    );
    this.#scheduleWrite();
  }

  get sessionCount(): number {
    return this.#sessions.size;
  }

  get invocationIds(): readonly string[] {
    return Array.from(this.#sessions.values(), ({ invocationId }) => invocationId).filter((id) => id !== "");
  }

  /** Processes bytes received from the engine. */
  receive(chunk: Uint8Array): void {
    if (this.#isClosed) return;
    let frames: readonly TransportFrame[];
    try {
      frames = this.#decoder.push(chunk);
    } catch (error) {
      // The decoder can no longer find the next frame, so every session on this connection is lost.
      const problem = errorMessage(error);
      this.#giveUp(problem, "the connection received data that is not valid in the native protocol");
      return;
    }
    for (let index = 0; index < frames.length && !this.#isClosed; index++)
      this.#handleFrame(frames[index] as TransportFrame);
  }

  #giveUp(problem: string, reason: string): void {
    this.#options.onProblem(problem);
    this.lost(reason);
    this.#options.pipe.destroy();
  }

  /** Call when the transport accepts bytes again. */
  resume(): void {
    this.#isHeldBack = false;
    this.#openedUnread = 0;
    this.#scheduleWrite();
  }

  /** Call when the transport has closed. Running attempts are aborted, and the engine starts new ones. */
  lost(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const session of this.#sessions.values()) session.sdk?.abort(reason);
    this.#sessions.clear();
    this.#whenDrained?.();
  }

  /** Rejects new sessions and lets open sessions finish their running steps. Resolves when no sessions remain. */
  drain(reason: string): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    this.#isDraining = true;
    this.#writer.appendGoAway(reason);
    this.#scheduleWrite();
    if (this.#sessions.size === 0) return Promise.resolve();
    for (const { sdk } of this.#sessions.values())
      sdk?.receive({ type: MessageType.SuspendRequest, drains: true });
    return new Promise((resolve) => {
      this.#whenDrained = resolve;
    });
  }

  /** Aborts the remaining sessions and closes the transport. */
  close(reason: string): void {
    if (this.#isClosed) return;
    for (const { number } of this.#sessions.values()) this.#writer.appendCloseSession(number, reason);
    if (this.#writer.length > 0) this.#writer.writeTo(this.#options.pipe);
    this.lost(reason);
    this.#options.pipe.end();
  }

  #handleFrame(frame: TransportFrame): void {
    if (frame.session === 0) {
      if (frame.type !== FrameType.Ping) return;
      this.#silence.recordPing();
      this.#owedPong = new Uint8Array(frame.body);
      this.#scheduleWrite();
      return;
    }
    if (frame.type === MessageType.Start) {
      this.#open(frame);
      return;
    }
    const session = this.#sessions.get(frame.session);
    if (session === undefined) return; // The session ended while this frame was in flight.
    try {
      this.#dispatch(session, frame);
    } catch (error) {
      this.#abortSession(session, errorMessage(error));
    }
  }

  #dispatch(session: OpenSession, frame: TransportFrame): void {
    if (frame.type === FrameType.CloseSession) {
      this.#sessions.delete(session.number);
      session.sdk?.abort(decodeSessionEndReason(frame.body));
      this.#onSessionEnd();
    } else if (frame.type === FrameType.Credit) {
      session.credit += decodeCreditFrame(frame.body);
      this.#sendWaiting(session);
    } else {
      this.#countReceived(session, frame.body.length);
      session.sdk?.receive(decodeMessage(frame.type, frame.body) as EngineMessage);
    }
  }

  #open(frame: TransportFrame): void {
    const number = frame.session;
    if (this.#sessions.has(number)) return;
    if (this.#isHeldBack) this.#openedUnread += 1;
    if (this.#openedUnread > OPENED_UNREAD_MAX) {
      const problem = `The engine opened more than ${OPENED_UNREAD_MAX} sessions in a row without reading the responses`;
      this.#giveUp(problem, "the engine is not reading from the connection");
      return;
    }
    const rejection = this.#isDraining
      ? "this process is shutting down"
      : this.#sessions.size >= this.#options.sessionsMax
        ? `this process is running ${this.#sessions.size} attempts and has reached sessionsMax`
        : undefined;
    if (rejection !== undefined) {
      this.#writer.appendCloseSession(number, rejection);
      this.#scheduleWrite();
      return;
    }
    const session: OpenSession = {
      number,
      invocationId: "",
      sdk: undefined,
      credit: this.#creditBytes,
      waiting: [],
      received: 0,
      hasEnded: false,
    };
    this.#sessions.set(number, session);
    try {
      const start = decodeMessage(frame.type, frame.body);
      if (start.type !== MessageType.Start) return;
      const { deployment } = this.#options;
      if (deployment !== undefined && start.deployment !== deployment) {
        this.#abortSession(
          session,
          `this connection is for deployment ${deployment}, not ${start.deployment}`,
        );
        return;
      }
      if (start.isTrial !== true) session.invocationId = start.invocationId;
      this.#countReceived(session, frame.body.length);
      const engine = {
        receive: (message: SdkMessage) => this.#send(session, message),
        closed: (reason: string) => this.#abortSession(session, reason),
        wasSilent: this.#silence.wasSilent,
      };
      const { programs, environment } = this.#options;
      session.sdk = programs.open(start, engine, environment, this.#waitForTick);
    } catch (error) {
      this.#abortSession(session, errorMessage(error));
    }
  }

  #send(session: OpenSession, message: SdkMessage): void {
    if (this.#isClosed || session.hasEnded) return;
    if (this.#isDraining && message.type === MessageType.Error && this.#deferFailure(session, message))
      return;
    if (isFinalAttemptMessage(message)) session.hasEnded = true;
    if (message.type === MessageType.Error) this.#reportIfExecuting(session.invocationId);
    if (session.waiting.length === 0 && session.credit > 0) {
      this.#write(session, message);
      if (message.type === MessageType.StepOutput) this.#scheduleOutputWrite();
      else this.#scheduleWrite();
    } else session.waiting.push(message);
    if (session.hasEnded || session.waiting.length > 0) this.#sendWaiting(session);
  }

  /**
   * Delays reporting a failure while timed-out step functions are still running in this process. The next attempt goes to
   * another process, which cannot wait for those functions. The failure is therefore delayed for as long as a local attempt
   * would have waited. Returns false if there are no such functions.
   */
  #deferFailure(session: OpenSession, failure: SdkMessage): boolean {
    const { left, timers, elapsed } = this.#options.environment;
    const now = elapsed();
    const blocking = left.blocking(session.invocationId, now);
    if (blocking.length === 0) return false;
    const ms = Math.max(...blocking.map(({ blocksUntil }) => blocksUntil)) - now;
    const abort = whenStepsFinished(blocking, ms, timers, () => this.#send(session, failure));
    session.sdk = { receive: () => {}, abort };
    return true;
  }

  /**
   * Reports that step functions of the invocation are still executing here. This must precede the error, because the error
   * starts the next attempt.
   */
  #reportIfExecuting(invocationId: string): void {
    const { saysAtWork, environment } = this.#options;
    if (saysAtWork === true && environment.left.isExecuting(invocationId))
      this.#writer.appendAtWork([invocationId]);
  }

  #sendWaiting(session: OpenSession): void {
    const { waiting } = session;
    let sent = 0;
    for (; sent < waiting.length && session.credit > 0; sent++) {
      const message = waiting[sent];
      if (message !== undefined) this.#write(session, message);
    }
    if (sent === waiting.length) waiting.length = 0;
    else waiting.splice(0, sent);
    if (sent > 0) this.#scheduleWrite();
    if (!session.hasEnded || waiting.length > 0) return;
    this.#sessions.delete(session.number);
    this.#onSessionEnd();
  }

  #write(session: OpenSession, message: SdkMessage): void {
    try {
      session.credit -= this.#writer.appendMessage(session.number, message);
    } catch (error) {
      this.#failTooLarge(session, message, error);
    }
  }

  #failTooLarge(session: OpenSession, message: SdkMessage, error: unknown): void {
    session.hasEnded = true;
    session.waiting.length = 0;
    session.sdk?.abort("a message was too large");
    this.#reportIfExecuting(session.invocationId);
    this.#writer.appendMessage(session.number, messageTooLargeError(error, message));
  }

  #countReceived(session: OpenSession, bytes: number): void {
    session.received += bytes;
    if (session.received < this.#creditBytes * CREDIT_PORTION) return;
    this.#writer.appendCredit(session.number, session.received);
    session.received = 0;
    this.#scheduleWrite();
  }

  /** Closes a session from this side, without a final SDK message. */
  #abortSession(session: OpenSession, reason: string): void {
    if (!this.#sessions.delete(session.number)) return;
    session.hasEnded = true;
    session.sdk?.abort(reason);
    this.#writer.appendCloseSession(session.number, reason);
    this.#scheduleWrite();
    this.#onSessionEnd();
  }

  #onSessionEnd(): void {
    if (this.#sessions.size === 0) this.#whenDrained?.();
  }

  #scheduleOutputWrite(): void {
    if (this.#isOutputWaiting) return;
    this.#isOutputWaiting = true;
    this.#options.environment.trialTimers.set(OUTPUT_DELAY_MS, () => {
      this.#isOutputWaiting = false;
      this.#scheduleWrite();
    });
  }

  #scheduleWrite(): void {
    if (this.#isWriteScheduled || this.#isHeldBack || this.#isClosed) return;
    this.#isWriteScheduled = true;
    this.#options.environment.turns.whenQuiet(this.#flush);
  }

  readonly #flush = (): void => {
    this.#isWriteScheduled = false;
    if (this.#isClosed || this.#isHeldBack) return;
    if (this.#owedPong !== undefined) this.#writer.appendPong(this.#owedPong);
    this.#owedPong = undefined;
    if (this.#writer.length === 0) return;
    this.#isHeldBack = !this.#writer.writeTo(this.#options.pipe);
  };
}
