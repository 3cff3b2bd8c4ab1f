/** Runs one attempt as one HTTP request. Entries appended to the journal during the request are sent with the next attempt. */

import type { IncomingHttpHeaders } from "node:http";

import {
  CANCEL_SIGNAL_INDEX,
  decodeMessage,
  encodeMessage,
  errorMessage,
  FrameDecoder,
  FRAMES_MEDIA_TYPE,
  isUndoStep,
  MessageType,
  type TransportFrame,
  type SdkMessage,
  isFinalAttemptMessage,
} from "@holdfast/protocol";

import type { Clock } from "../../base/index.ts";
import {
  type HttpExchangeEvents,
  type HttpExchangeHead,
  type EndpointStream,
  type HttpTransport,
  MESSAGE_OVERHEAD_BYTES,
  RESPONSE_BACKPRESSURE_BYTES,
} from "./restate/http-exchange.ts";
import { endpointRejectionOf } from "./restate/rejected-attempt.ts";
import type { SessionLoss, LostAttemptRetry, SdkSession, SessionListener } from "./transport.ts";

/** How long to wait for a response to end after its last message. */
const END_TIMEOUT_MS = 5_000;
/**
 * The time without data after which the handler process is considered dead. This timeout applies once a ping has arrived.
 * The endpoint sends a ping every 5 seconds.
 */
const SILENCE_MS_MAX = 60_000;
/**
 * The idle timeout for a response that has not delivered any ping. A proxy may be buffering such a response until it is
 * complete.
 */
const WITHHELD_MS_MAX = 11 * 60_000;

export type FetchSessionOptions = {
  readonly clock: Clock;
  readonly transport: HttpTransport;
  readonly request: HttpExchangeHead;
  /** Returns the request to send instead, if the response is a redirect that may be followed. */
  readonly redirect?: (status: number, headers: IncomingHttpHeaders) => HttpExchangeHead | undefined;
  readonly body: Uint8Array;
  readonly messageBytesMax: number;
};

export class FetchSession implements SdkSession, HttpExchangeEvents {
  readonly #options: FetchSessionOptions;
  readonly #listener: SessionListener;
  readonly #decoder: FrameDecoder;
  #exchange: EndpointStream;
  readonly #startedAt: number;
  #body: Uint8Array | undefined;
  #hasHead = false;
  #isRedirected = false;
  #unconsumed = 0;
  #isPaused = false;
  /** True once the session has ended and the listener is no longer called. The response may still be open. */
  #isOver = false;
  #stopWaiting: () => void;
  #lastReceivedAt: number;
  #hasPings = false;
  /** The completion ids of the steps that have written to a stream. */
  readonly #writingSteps = new Set<number>();
  #hasStartedUndo = false;

  constructor(options: FetchSessionOptions, listener: SessionListener) {
    this.#options = options;
    this.#listener = listener;
    this.#decoder = new FrameDecoder({ maxBodyBytes: options.messageBytesMax, tooLarge: "skip" });
    this.#body = options.body;
    this.#startedAt = options.clock.elapsed();
    this.#lastReceivedAt = this.#startedAt;
    this.#exchange = options.transport.open(options.request, this);
    this.#stopWaiting = options.clock.after(SILENCE_MS_MAX, () => this.#checkIdle());
  }

  #checkIdle(): void {
    const { clock } = this.#options;
    const limitMs = this.#hasPings ? SILENCE_MS_MAX : WITHHELD_MS_MAX;
    const silentMs = this.#isPaused ? 0 : clock.elapsed() - this.#lastReceivedAt;
    if (silentMs >= limitMs) {
      this.#lose("connection-lost", `The endpoint did not respond for ${Math.round(silentMs / 1_000)} s`);
      return;
    }
    this.#stopWaiting = clock.after(limitMs - silentMs, () => this.#checkIdle());
  }

  // -- Calls from the engine. Once the request is sent, the engine can only close it. --

  deliver(): void {}

  /**
   * Closes the request, so that a cancellation does not have to wait for a long step. This aborts the step's `AbortSignal`,
   * and the next attempt finds the cancellation in its journal. The handler can no longer report the interrupted steps, so
   * the session reports them. An undo step is executed again, so its output must be withdrawn instead.
   */
  interrupt(): void {
    if (this.#isOver) return;
    this.abort("cancelled");
    const stopped = [...(this.#hasStartedUndo ? [] : this.#writingSteps)].map(
      (completionId) => ({ type: MessageType.StepStopped, completionId }) as const,
    );
    const suspension = {
      type: MessageType.Suspension,
      completions: [],
      signals: [CANCEL_SIGNAL_INDEX],
      namedSignals: [],
    } as const;
    queueMicrotask(() => {
      for (const message of [...stopped, suspension])
        this.#listener.onMessage(message, encodeMessage(message), 0);
    });
  }

  ackRun(): void {}

  requestSuspend(): void {}

  get mayHideSteps(): boolean {
    return !this.#hasPings;
  }

  requestAwaited(): boolean {
    return false;
  }

  abort(_reason: string): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#stopWaiting();
    this.#exchange.cancel();
  }

  consumed(bytes: number): void {
    this.#unconsumed -= bytes;
    if (!this.#isPaused || this.#unconsumed > RESPONSE_BACKPRESSURE_BYTES / 2) return;
    this.#isPaused = false;
    this.#lastReceivedAt = this.#options.clock.elapsed();
    this.#exchange.resume();
  }

  // -- Events from the endpoint --

  onWritable(): void {
    const body = this.#body;
    if (body === undefined) return;
    this.#body = undefined;
    this.#exchange.write(body);
    this.#exchange.end();
  }

  onHead(status: number, headers: IncomingHttpHeaders): void {
    if (status !== 200 && this.#followRedirect(status, headers)) return;
    this.#hasHead = true;
    const rejection = endpointRejectionOf(status, headers, FRAMES_MEDIA_TYPE, this.#options.clock.now());
    if (rejection === undefined) return;
    const { code, reason, next } = rejection;
    if (status === 413) {
      // The request was too large, and a retry would send the same body.
      const size = `The request, which contains the journal, is too large for the endpoint: ${this.#options.body.length} bytes`;
      this.#lose(
        code,
        `${size} (413). Increase bodyBytesMax of fetchHandler, or the body size limit of the proxy in front of it`,
      );
    } else if (status === 409) {
      this.#lose(
        code,
        "The endpoint already received this attempt (409): a proxy may be repeating requests",
        {
          isCounted: false,
        },
      );
    } else this.#lose(code, reason, next);
  }

  /** Follows at most one redirect. The handler has not seen the first request, so the attempt still runs once. */
  #followRedirect(status: number, headers: IncomingHttpHeaders): boolean {
    const request = this.#isRedirected ? undefined : this.#options.redirect?.(status, headers);
    if (request === undefined) return false;
    this.#isRedirected = true;
    this.#exchange.cancel();
    this.#body = this.#options.body;
    this.#exchange = this.#options.transport.open(request, this);
    return true;
  }

  onData(chunk: Uint8Array): void {
    if (this.#isOver) return;
    this.#lastReceivedAt = this.#options.clock.elapsed();
    try {
      for (const frame of this.#decoder.push(chunk)) this.#take(frame);
    } catch (error) {
      this.#lose("protocol-violation", errorMessage(error));
    }
    if (this.#isOver || this.#isPaused || this.#unconsumed <= RESPONSE_BACKPRESSURE_BYTES) return;
    this.#isPaused = true;
    this.#exchange.pause();
  }

  #take({ session, type, body: view, skippedBytes }: TransportFrame): void {
    if (this.#isOver) return;
    if (session === 0) {
      this.#hasPings = true;
      return;
    }
    if (skippedBytes !== undefined) {
      const limit = `session.messageBytesMax (${this.#options.messageBytesMax})`;
      this.#lose("message-too-large", `A message of ${skippedBytes} bytes exceeds the limit ${limit}`);
      return;
    }
    // Copy the body. Otherwise the journal entry would keep the whole chunk in memory.
    const body = new Uint8Array(view);
    const message = decodeMessage(type, body) as SdkMessage;
    const bytes = MESSAGE_OVERHEAD_BYTES + body.length;
    this.#unconsumed += bytes;
    if (message.type === MessageType.StepOutput) this.#writingSteps.add(message.completionId);
    if (message.type === MessageType.Run) this.#hasStartedUndo ||= isUndoStep(message);
    if (isFinalAttemptMessage(message)) {
      this.#isOver = true;
      if (this.#isPaused) this.#exchange.resume();
      this.#stopWaiting();
      this.#stopWaiting = this.#options.clock.after(END_TIMEOUT_MS, () => this.#exchange.cancel());
    }
    this.#listener.onMessage(message, body, bytes);
  }

  #lose(code: SessionLoss, reason: string, next?: LostAttemptRetry): void {
    if (this.#isOver) return;
    this.abort(reason);
    this.#listener.onLost(code, reason, true, next);
  }

  onEnd(): void {
    this.#stopWaiting();
    const where = this.#decoder.isBetweenFrames
      ? "without reporting the attempt's outcome"
      : "in the middle of a message";
    this.#lose("connection-lost", `The endpoint ended its response ${where}${this.#after()}`);
  }

  onBroken(reason: string, isReached: boolean): void {
    this.#stopWaiting();
    if (this.#isOver) return;
    this.#isOver = true;
    const what = this.#hasHead
      ? `The response was interrupted${this.#after()}`
      : "The endpoint is unreachable";
    this.#listener.onLost("connection-lost", `${what}: ${reason}`, isReached);
  }

  /** Formats the request's duration for error messages, because many platforms terminate requests after a fixed time. */
  #after(): string {
    const seconds = Math.round((this.#options.clock.elapsed() - this.#startedAt) / 1_000);
    return seconds === 0 ? "" : ` after ${seconds} s`;
  }
}
