/**
 * One attempt of a Restate SDK handler. The attempt is an HTTP request: the request body carries the engine's messages, and
 * the response body carries the SDK's.
 *
 * Ending the request body asks the SDK to suspend, and the engine cannot send anything after that. In request/response mode,
 * the body ends right after the journal. When the suspension arrives, the state machine checks for entries that were added
 * in the meantime.
 */

import type { IncomingHttpHeaders } from "node:http";

import { isCancelSignal, type JournalEntry } from "@holdfast/engine";
import {
  encodeMessage,
  encodeRestateStart,
  isFinalAttemptMessage,
  errorMessage,
  MessageType,
  type StartMessage,
  isCommandType,
} from "@holdfast/protocol";

import type { Clock } from "../../../base/index.ts";
import {
  type SessionLoss,
  toSessionLoss,
  type LostAttemptRetry,
  type SdkSession,
  type SessionListener,
} from "../transport.ts";
import {
  type HttpExchangeEvents,
  type HttpExchangeHead,
  type EndpointStream,
  type HttpTransport,
  MESSAGE_OVERHEAD_BYTES,
  RESPONSE_BACKPRESSURE_BYTES,
} from "./http-exchange.ts";
import { isAwaitingOnFrame, decodeAwaitingOn, decodeRestate, WANTS_ACK_FLAG } from "./incoming-message.ts";
import { toRestateEntryBody } from "./outgoing-journal.ts";
import { supportsFutures } from "./protocol-versions.ts";
import { endpointRejectionOf } from "./rejected-attempt.ts";
import {
  FRAME_HEADER_SIZE,
  RestateFrameReader,
  writeRestateFrame,
  type RestateFrame,
} from "./restate-frame.ts";
import { SentNotifications } from "./sent-notifications.ts";

/** Small frames are combined up to this size. */
const CHUNK_BYTES = 64 * 1024;
/** How long to wait for the response to end. An SDK ends the response after it has read the end of the request. */
const DRAIN_TIMEOUT_MS = 5_000;
const RESOLVED = Promise.resolve();

export type RestateSessionOptions = {
  readonly clock: Clock;
  readonly transport: HttpTransport;
  readonly request: HttpExchangeHead;
  /** The media type of both the request and the response. */
  readonly contentType: string;
  readonly protocolVersion: number;
  /** True in request/response mode, where the request ends after the journal. */
  readonly isRequestResponse: boolean;
  readonly messageBytesMax: number;
};

export class RestateSession implements SdkSession, HttpExchangeEvents {
  missesCancel = false;
  readonly #options: RestateSessionOptions;
  readonly #listener: SessionListener;
  readonly #reader: RestateFrameReader;
  readonly #exchange: EndpointStream;
  /** The frames to write, in order. The first `#sent` frames have already been written. */
  #queue: Array<Pick<JournalEntry, "type" | "body">>;
  #sent = 0;
  #isWritable = false;
  #isPumpScheduled = false;
  /** True if the request ends once the queue has been written. */
  #isHalfClosed: boolean;
  #hasEnded = false;
  readonly #sentNotifications: SentNotifications;
  readonly #steps: StepActivity;
  /** The completion ids of proposals that need a separate acknowledgement. */
  readonly #wantAck = new Set<number>();
  /** The latest report of what the handler is waiting for, still encoded. */
  #awaitingOn: Uint8Array | undefined;
  #unconsumed = 0;
  #isPaused = false;
  #hasHead = false;
  /** True once the listener considers the session ended. The exchange may still be draining. */
  #isOver = false;
  #stopDraining: (() => void) | undefined;

  constructor(
    options: RestateSessionOptions,
    start: StartMessage,
    journal: readonly JournalEntry[],
    listener: SessionListener,
  ) {
    this.#options = options;
    this.#listener = listener;
    this.#reader = new RestateFrameReader(options.messageBytesMax);
    this.#sentNotifications = new SentNotifications(options.protocolVersion);
    this.#steps = new StepActivity(options.protocolVersion, journal);
    this.#queue = [
      { type: MessageType.Start, body: encodeRestateStart(start, options.protocolVersion) },
      ...journal,
    ];
    this.#isHalfClosed = options.isRequestResponse;
    this.#exchange = options.transport.open(options.request, this);
  }

  // -- Calls from the engine --

  deliver(entry: JournalEntry): void {
    if (this.#isHalfClosed && isCancelSignal(entry)) this.missesCancel = true;
    if (this.#isHalfClosed || this.#isOver) return;
    this.#steps.sent(entry);
    this.#queue.push(entry);
    this.#schedulePump();
  }

  /**
   * Acknowledges a step by sending its completion. If the SDK requested a short acknowledgement because it already has the
   * result, sends that instead.
   */
  ackRun(completionId: number, entry: JournalEntry): void {
    if (!this.#wantAck.delete(completionId)) {
      this.deliver(entry);
      return;
    }
    if (this.#isHalfClosed || this.#isOver) return;
    this.#steps.sent(entry);
    this.#sentNotifications.recordCompletion(completionId);
    const ack = { type: MessageType.RunAck, completionId } as const;
    this.#queue.push({ type: ack.type, body: encodeMessage(ack) });
    this.#schedulePump();
  }

  requestSuspend(): void {
    if (this.#isHalfClosed || this.#isOver) return;
    this.#isHalfClosed = true;
    this.#schedulePump();
  }

  get mayHideSteps(): boolean {
    return !this.#hasHead;
  }

  mustStayOpen(openSteps: ReadonlySet<number>): boolean {
    return !this.#isHalfClosed && this.#steps.awaitsAny(openSteps);
  }

  /** Restate's SDKs have their own combinators, so they suspend only on operations that the handler still needs. */
  suspendEarly(): void {
    this.requestSuspend();
  }

  /**
   * Passes the SDK's latest report of what the handler awaits to the listener. No request is needed, because SDKs report
   * every change automatically since protocol version 7.
   */
  requestAwaited(): boolean {
    const body = this.#awaitingOn;
    const awaiting = body === undefined || this.#isOver ? undefined : decodeAwaitingOn(body);
    if (body === undefined || awaiting === undefined) return false;
    queueMicrotask(() => {
      if (!this.#isOver) this.#listener.onMessage(awaiting, body, 0);
    });
    return true;
  }

  abort(_reason: string): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#exchange.cancel();
  }

  consumed(bytes: number): void {
    this.#unconsumed -= bytes;
    if (!this.#isPaused || this.#unconsumed > RESPONSE_BACKPRESSURE_BYTES / 2) return;
    this.#isPaused = false;
    this.#exchange.resume();
  }

  /** Batches all messages of one tick into a single write. */
  #schedulePump(): void {
    if (this.#isPumpScheduled) return;
    this.#isPumpScheduled = true;
    // Unlike a promise, `queueMicrotask` creates an async resource for every call.
    void RESOLVED.then(() => {
      this.#isPumpScheduled = false;
      this.#pump();
    });
  }

  #pump(): void {
    while (this.#isWritable && this.#sent < this.#queue.length) {
      this.#isWritable = this.#exchange.write(this.#nextChunk());
    }
    if (this.#sent < this.#queue.length) return;
    this.#queue = [];
    this.#sent = 0;
    if (!this.#isHalfClosed || this.#hasEnded || !this.#isWritable) return;
    this.#hasEnded = true;
    this.#exchange.end();
  }

  /**
   * Returns a chunk that contains as many queued frames as fit, and always at least one. Entries are converted here, so that
   * backpressure spreads the work for a long journal over many ticks.
   */
  #nextChunk(): Uint8Array {
    const frames: Array<Pick<JournalEntry, "type" | "body">> = [];
    let bytes = 0;
    for (let next = this.#queue[this.#sent]; next !== undefined; next = this.#queue[++this.#sent]) {
      const body = toRestateEntryBody(next, this.#options.protocolVersion);
      const more = FRAME_HEADER_SIZE + body.length;
      if (bytes > 0 && bytes + more > CHUNK_BYTES) break;
      bytes += more;
      this.#sentNotifications.record(next);
      frames.push({ type: next.type, body });
    }
    // Small buffers come from a pool, which avoids a native allocation per write. The frames overwrite every byte.
    const chunk = Buffer.allocUnsafe(bytes);
    let at = 0;
    for (const { type, body } of frames) at = writeRestateFrame(chunk, at, type, body);
    return chunk;
  }

  // -- Events from the SDK --

  onWritable(): void {
    this.#isWritable = true;
    this.#pump();
  }

  onHead(status: number, headers: IncomingHttpHeaders): void {
    this.#hasHead = true;
    const { contentType, clock } = this.#options;
    const rejection = endpointRejectionOf(status, headers, contentType, clock.now());
    if (rejection !== undefined) this.#lose(rejection.code, rejection.reason, rejection.next);
  }

  onData(chunk: Uint8Array): void {
    // Nothing is expected after the last message. Keep reading, so that the response can end.
    if (this.#isOver) return;
    try {
      this.#reader.push(chunk, (frame) => this.#take(frame));
    } catch (error) {
      const code = toSessionLoss(error);
      // A message that is too large is not retried, because the same code would send it again.
      this.#lose(code, errorMessage(error), code === "message-too-large" ? undefined : { isCounted: true });
    }
    if (this.#isOver || this.#isPaused || this.#unconsumed <= RESPONSE_BACKPRESSURE_BYTES) return;
    this.#isPaused = true;
    this.#exchange.pause();
  }

  #take(frame: RestateFrame): void {
    if (this.#isOver) return;
    const { protocolVersion } = this.#options;
    if (isAwaitingOnFrame(frame, protocolVersion)) {
      // These messages can be very frequent, so they are decoded only on request.
      this.#awaitingOn = frame.body;
      this.#steps.reported(this.#awaitingOn);
      return;
    }
    let { message, body } = decodeRestate(frame, protocolVersion);
    if (message.type === MessageType.Suspension) {
      message = this.#sentNotifications.withoutSent(message, this.#hasEnded);
      body = encodeMessage(message);
    } else if (message.type === MessageType.ProposeRunCompletion && frame.flags === WANTS_ACK_FLAG) {
      this.#wantAck.add(message.completionId);
    }
    this.#steps.received(message.type);
    const bytes = MESSAGE_OVERHEAD_BYTES + body.length;
    this.#unconsumed += bytes;
    if (isFinalAttemptMessage(message)) this.#drain();
    this.#listener.onMessage(message, body, bytes);
  }

  /** Ends the request, because the SDK reads the whole request before it ends its response. */
  #drain(): void {
    this.#isOver = true;
    this.#isHalfClosed = true;
    this.#queue = [];
    this.#sent = 0;
    if (!this.#hasEnded) {
      this.#hasEnded = true;
      this.#exchange.end();
    }
    if (this.#isPaused) this.#exchange.resume();
    this.#stopDraining = this.#options.clock.after(DRAIN_TIMEOUT_MS, () => this.#exchange.cancel());
  }

  #lose(code: SessionLoss, reason: string, next?: LostAttemptRetry): void {
    if (this.#isOver) return;
    this.abort(reason);
    this.#listener.onLost(code, reason, true, next);
  }

  onEnd(): void {
    this.#stopDraining?.();
    const where = this.#reader.isBetweenFrames
      ? "without reporting the attempt's outcome"
      : "in the middle of a message";
    this.#lose("connection-lost", `The endpoint ended its response ${where}`);
  }

  onBroken(reason: string, isReached: boolean): void {
    this.#stopDraining?.();
    if (this.#isOver) return;
    this.#isOver = true;
    const what = this.#hasHead ? "The session was interrupted" : "The endpoint is unreachable";
    this.#listener.onLost("connection-lost", `${what}: ${reason}`, isReached);
  }
}

/**
 * Tracks whether a Restate SDK handler is waiting for a step that a cancellation could interrupt.
 *
 * A step without a result is not enough, because these SDKs execute a step only once the handler awaits it. For example, a
 * replay does not execute a step that has lost a race, and that handler must still suspend.
 */
class StepActivity {
  readonly #hasReports: boolean;
  /** The SDK's encoded report of what the handler is waiting for, unless a later message may have ended that wait. */
  #report: Uint8Array | undefined;
  /** True if the only notifications since the latest step was issued are step results. */
  #isStepLatest = false;
  #isCancelled = false;

  constructor(protocolVersion: number, journal: readonly JournalEntry[]) {
    this.#hasReports = supportsFutures(protocolVersion);
    for (const entry of journal) this.sent(entry);
  }

  sent(entry: JournalEntry): void {
    this.#report = undefined;
    if (entry.type === MessageType.Run) this.#isStepLatest = true;
    else if (!isCommandType(entry.type) && entry.type !== MessageType.RunCompletion)
      this.#isStepLatest = false;
    this.#isCancelled ||= isCancelSignal(entry);
  }

  received(type: number): void {
    if (type !== MessageType.Run) return;
    this.#report = undefined;
    this.#isStepLatest = true;
  }

  reported(report: Uint8Array): void {
    this.#report = report;
  }

  /** `openSteps` has the completion IDs of the steps that have no result. */
  awaitsAny(openSteps: ReadonlySet<number>): boolean {
    // A repeated cancellation is delivered after a suspension.
    if (openSteps.size === 0 || this.#isCancelled) return false;
    if (!this.#hasReports) return this.#isStepLatest;
    // SDKs may omit the report while a step is executing.
    if (this.#report === undefined) return true;
    return decodeAwaitingOn(this.#report)?.completions.some((id) => openSteps.has(id)) === true;
  }
}
