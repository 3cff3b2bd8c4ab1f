/**
 * The SDK's end of the native wire: one connection carries all sessions of one engine, whatever transports the bytes.
 *
 * Everything that is sent in one round of the event loop goes out in one write. Credit bounds the bytes of a session that are on
 * their way, in each direction: a slow reader stalls that session, and does not fill the memory of the process.
 */
import {
  BusyMap,
  decodeCredit,
  decodeMessage,
  decodeReason,
  FrameDecoder,
  FrameType,
  FrameWriter,
  INITIAL_SESSION_CREDIT_BYTES,
  MessageType,
  type EngineMessage,
  type Frame,
  type FrameSink,
  type SdkEnd,
  type SdkMessage,
  endsAttempt,
} from "@holdfast/protocol";

import type { Environment } from "../replay/environment.ts";
import { whenAllAtRest } from "../replay/executions.ts";
import { messageTooLarge } from "../replay/failure.ts";
import { createLoopQueue } from "../replay/turns.ts";
import type { ProgramTable } from "./program-table.ts";

/** The transport of the connection. */
export interface BytePipe extends FrameSink {
  /** Returns false if the connection must not write again until its `resume` is called. */
  write(bytes: Uint8Array): boolean;
  /** Ends the transport after everything that was written has been sent. */
  end(): void;
  /** Ends the transport at once. */
  destroy(): void;
}

export interface NativeConnectionOptions {
  readonly pipe: BytePipe;
  readonly programs: ProgramTable;
  readonly environment: Environment;
  /** Largest body of a frame, in bytes. An engine that announces a larger one loses the connection. */
  readonly frameBytesMax: number;
  /** Most sessions at the same time. Further ones are refused, and the engine retries them. */
  readonly sessionsMax: number;
  /** Deployment for which the engine signed the connection. Attempts for any other are refused. */
  readonly deployment?: string;
  /** Bytes that a session may have on their way, in each direction. Both ends must agree. Tests set less, to exhaust it. */
  readonly creditBytes?: number;
  /**
   * The engine asked for the identity of this process. It then also learns for which invocations this process still executes
   * functions of steps after their attempt has ended, and sends their next attempts here.
   */
  readonly saysAtWork?: boolean;
  /**
   * Invocations with attempts that other engines have open. One of those engines may be this one before it restarted, whose
   * connections have not been found broken yet. They are reported together with the rest.
   */
  readonly openElsewhere?: readonly string[];
  /** Called with the reason when the connection is given up. */
  readonly onProblem: (message: string) => void;
}

interface OpenSession {
  readonly number: number;
  /** Id of the invocation, once Start has been read; "" for a trial, which executes nothing. */
  invocationId: string;
  sdk: SdkEnd | undefined;
  /** Messages of the stored journal that have not arrived yet. */
  entriesMissing: number;
  /** Bytes of frame bodies that may still be sent. One message may take it below zero. */
  credit: number;
  /** Messages that wait for credit. */
  readonly waiting: SdkMessage[];
  /** Bytes received for which no credit has been returned yet. */
  received: number;
  /** The SDK has sent the last message of this session. */
  hasEnded: boolean;
}

/** Part of the credit that is used up before it is returned, so that not every message returns some. */
const CREDIT_PORTION = 1 / 2;
/**
 * Sessions that an engine may open without reading. Credit bounds what each session sends but not their number, and each leaves
 * at least a refusal in memory. An engine that works reads in between.
 */
const OPENED_UNREAD_MAX = 10_000;

export class NativeConnection {
  readonly #options: NativeConnectionOptions;
  readonly #decoder: FrameDecoder;
  readonly #writer: FrameWriter;
  readonly #creditBytes: number;
  readonly #sessions = new BusyMap<number, OpenSession>();
  /** Hundreds of trials can arrive in one read. Without the queue, they would block the process's real attempts for seconds. */
  readonly #waitForTrialTurn = createLoopQueue();
  /** Payload of the newest ping that has not been answered. Only one is kept, so that a flood of pings costs no memory. */
  #owedPong: Uint8Array | undefined = undefined;
  #isWriteScheduled = false;
  #isHeldBack = false;
  /** Sessions opened since the pipe last took bytes. */
  #openedUnread = 0;
  #isClosed = false;
  #isDraining = false;
  #whenDrained: (() => void) | undefined = undefined;

  constructor(options: NativeConnectionOptions) {
    this.#options = options;
    this.#creditBytes = options.creditBytes ?? INITIAL_SESSION_CREDIT_BYTES;
    this.#decoder = new FrameDecoder({ maxBodyBytes: options.frameBytesMax });
    this.#writer = new FrameWriter({ maxBodyBytes: options.frameBytesMax });
    if (options.saysAtWork !== true) return;
    this.#writer.appendAtWork([
      ...options.environment.left.invocationIds(),
      ...(options.openElsewhere ?? []),
    ]);
    this.#scheduleWrite();
  }

  get sessionCount(): number {
    return this.#sessions.size;
  }

  /** Invocations of the attempts that are open. */
  get invocationIds(): readonly string[] {
    return Array.from(this.#sessions.values(), ({ invocationId }) => invocationId).filter((id) => id !== "");
  }

  /** Bytes from the engine. */
  receive(chunk: Uint8Array): void {
    if (this.#isClosed) return;
    let frames: readonly Frame[];
    try {
      frames = this.#decoder.push(chunk);
    } catch (error) {
      // The decoder cannot find the next frame any more, so every session of this connection is lost.
      const problem = error instanceof Error ? error.message : String(error);
      this.#giveUp(problem, "the connection carried data that is not in the native wire's format");
      return;
    }
    for (const frame of frames) {
      this.#take(frame);
      if (this.#isClosed) return;
    }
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

  /** Call when the transport has closed. Running attempts end; the engine starts new ones. */
  lost(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const session of this.#sessions.values()) session.sdk?.abort(reason);
    this.#sessions.clear();
    this.#whenDrained?.();
  }

  /** Refuses new sessions, lets the open ones end their running steps, and resolves when none is left. */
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

  /** Aborts the sessions that are left, and ends the transport. */
  close(reason: string): void {
    if (this.#isClosed) return;
    for (const { number } of this.#sessions.values()) this.#writer.appendCloseSession(number, reason);
    if (this.#writer.length > 0) this.#writer.writeTo(this.#options.pipe);
    this.lost(reason);
    this.#options.pipe.end();
  }

  #take(frame: Frame): void {
    if (frame.session === 0) {
      if (frame.type !== FrameType.Ping) return;
      this.#owedPong = frame.body.slice();
      this.#scheduleWrite();
      return;
    }
    if (frame.type === MessageType.Start) {
      this.#open(frame);
      return;
    }
    const session = this.#sessions.get(frame.session);
    if (session === undefined) return; // The session has ended: this frame was already on its way.
    try {
      this.#dispatch(session, frame);
    } catch (error) {
      this.#breakOff(session, error instanceof Error ? error.message : String(error));
    }
  }

  #dispatch(session: OpenSession, frame: Frame): void {
    if (frame.type === FrameType.CloseSession) {
      this.#sessions.delete(session.number);
      session.sdk?.abort(decodeReason(frame.body));
      this.#noteEnd();
    } else if (frame.type === FrameType.Credit) {
      session.credit += decodeCredit(frame.body);
      this.#sendWaiting(session);
    } else {
      this.#noteReceived(session, frame.body.length);
      if (session.entriesMissing > 0) session.entriesMissing -= 1;
      session.sdk?.receive(decodeMessage(frame.type, frame.body) as EngineMessage);
    }
  }

  #open(frame: Frame): void {
    const number = frame.session;
    if (this.#sessions.has(number)) return;
    if (this.#isHeldBack) this.#openedUnread += 1;
    if (this.#openedUnread > OPENED_UNREAD_MAX) {
      const problem = `The engine opened more than ${OPENED_UNREAD_MAX} sessions in a row without reading what it is sent`;
      this.#giveUp(problem, "the engine does not read");
      return;
    }
    const refusal = this.#isDraining
      ? "this process is shutting down"
      : this.#sessions.size >= this.#options.sessionsMax
        ? `this process runs ${this.#sessions.size} attempts, and sessionsMax allows no more`
        : undefined;
    if (refusal !== undefined) {
      this.#writer.appendCloseSession(number, refusal);
      this.#scheduleWrite();
      return;
    }
    const session: OpenSession = {
      number,
      invocationId: "",
      sdk: undefined,
      entriesMissing: 0,
      credit: this.#creditBytes,
      waiting: [],
      received: 0,
      hasEnded: false,
    };
    this.#sessions.set(number, session);
    try {
      const start = decodeMessage(frame.type, frame.body.slice());
      if (start.type !== MessageType.Start) return;
      const { deployment } = this.#options;
      if (deployment !== undefined && start.deployment !== deployment) {
        this.#breakOff(session, `this connection is for deployment ${deployment}, not ${start.deployment}`);
        return;
      }
      if (start.isTrial !== true) session.invocationId = start.invocationId;
      session.entriesMissing = start.knownEntries;
      this.#noteReceived(session, frame.body.length);
      const engine = {
        receive: (message: SdkMessage) => this.#send(session, message),
        closed: (reason: string) => this.#breakOff(session, reason),
      };
      const { programs, environment } = this.#options;
      session.sdk = programs.open(start, engine, environment, this.#waitForTrialTurn);
    } catch (error) {
      this.#breakOff(session, error instanceof Error ? error.message : String(error));
    }
  }

  #send(session: OpenSession, message: SdkMessage): void {
    if (this.#isClosed || session.hasEnded) return;
    if (this.#isDraining && message.type === MessageType.Error && this.#holdBack(session, message)) return;
    if (endsAttempt(message)) session.hasEnded = true;
    if (message.type === MessageType.Error) this.#tellIfAtWork(session.invocationId);
    session.waiting.push(message);
    this.#sendWaiting(session);
  }

  /**
   * The attempt behind this failure goes to another process, which knows nothing of functions that have timed out here and still
   * run. So the failure waits for them, as long as that attempt would have here. False if there are none.
   */
  #holdBack(session: OpenSession, failure: SdkMessage): boolean {
    const { left, timers, elapsed } = this.#options.environment;
    const now = elapsed();
    const blocking = left.blocking(session.invocationId, now);
    if (blocking.length === 0) return false;
    const ms = Math.max(...blocking.map(({ blocksUntil }) => blocksUntil)) - now;
    const abort = whenAllAtRest(blocking, ms, timers, () => this.#send(session, failure));
    session.sdk = { receive: () => {}, abort };
    return true;
  }

  /**
   * Sent before the error, because the error starts the next attempt, and functions of other steps may still be executing here.
   */
  #tellIfAtWork(invocationId: string): void {
    const { saysAtWork, environment } = this.#options;
    if (saysAtWork === true && environment.left.isAtWork(invocationId))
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
    this.#noteEnd();
  }

  #write(session: OpenSession, message: SdkMessage): void {
    try {
      session.credit -= this.#writer.appendMessage(session.number, message);
    } catch (error) {
      this.#failTooLarge(session, error);
    }
  }

  #failTooLarge(session: OpenSession, error: unknown): void {
    session.hasEnded = true;
    session.waiting.length = 0;
    session.sdk?.abort("a message was too large");
    this.#tellIfAtWork(session.invocationId);
    this.#writer.appendMessage(session.number, messageTooLarge(error));
  }

  #noteReceived(session: OpenSession, bytes: number): void {
    session.received += bytes;
    if (session.received < this.#creditBytes * CREDIT_PORTION) return;
    this.#writer.appendCredit(session.number, session.received);
    session.received = 0;
    this.#scheduleWrite();
  }

  /** Ends a session from this side, without a message of the SDK. */
  #breakOff(session: OpenSession, reason: string): void {
    if (!this.#sessions.delete(session.number)) return;
    session.hasEnded = true;
    session.sdk?.abort(reason);
    this.#writer.appendCloseSession(session.number, reason);
    this.#scheduleWrite();
    this.#noteEnd();
  }

  #noteEnd(): void {
    if (this.#sessions.size === 0) this.#whenDrained?.();
  }

  #scheduleWrite(): void {
    if (this.#isWriteScheduled || this.#isHeldBack || this.#isClosed) return;
    this.#isWriteScheduled = true;
    this.#options.environment.turns.whenQuiet(() => {
      this.#isWriteScheduled = false;
      if (this.#isClosed || this.#isHeldBack) return;
      if (this.#owedPong !== undefined) this.#writer.appendPong(this.#owedPong);
      this.#owedPong = undefined;
      if (this.#writer.length === 0) return;
      this.#isHeldBack = !this.#writer.writeTo(this.#options.pipe);
    });
  }
}
