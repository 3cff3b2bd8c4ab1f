/**
 * Sends spans to a collector in batches, one request at a time. The exporter must never slow down the engine, so it drops
 * spans when the queue is full and does not retry failed batches. Both kinds of loss are counted and logged periodically.
 */

import { describeError } from "@holdfast/protocol";

import type { Clock } from "../../base/index.ts";
import type { SpanSink } from "./invocation-tracer.ts";
import { encodeSpans, type Span, type OtlpServiceInfo } from "./otlp-encoder.ts";

export interface SpanSender {
  /** Rejects if the collector does not accept the request, or shortly after `signal` aborts. */
  send(request: Uint8Array, signal: AbortSignal): Promise<void>;
  close(): void;
}

export type SpanExporterOptions = {
  readonly clock: Clock;
  readonly service: OtlpServiceInfo;
  readonly sender: SpanSender;
  readonly onWarning: (message: string) => void;
};

/** The maximum number of queued spans, which is roughly ten megabytes. */
const WAITING_MAX = 10_000;
/** The maximum number of spans per batch. Encoding a batch takes one or two milliseconds on the engine's thread. */
const BATCH_MAX = 500;
const INTERVAL_MS = 1_000;
const REQUEST_TIMEOUT_MS = 10_000;
/** The maximum time by which a slow collector can delay the server's shutdown. */
const CLOSE_MS = 2_000;
const WARNING_INTERVAL_MS = 60_000;

export class SpanExporter implements SpanSink {
  readonly #options: SpanExporterOptions;
  #waiting: Span[] = [];
  #stopTimer: (() => void) | undefined;
  #sending: Promise<void> | undefined;
  #isClosed = false;
  /** Aborted when the close timeout expires. */
  readonly #end = new AbortController();
  /** The number of spans lost since the last warning. */
  #lost = 0;
  #reason = "";
  /** The error of the last request, or undefined if that request succeeded. */
  #failure: string | undefined;
  #reportedAt = Number.NEGATIVE_INFINITY;

  constructor(options: SpanExporterOptions) {
    this.#options = options;
  }

  add(span: Span): void {
    if (this.#waiting.length >= WAITING_MAX) {
      this.#lose(1, this.#failure ?? "the collector cannot keep up");
      return;
    }
    this.#waiting.push(span);
    if (this.#sending !== undefined || this.#isClosed) return;
    if (this.#waiting.length === BATCH_MAX) this.#send();
    else this.#stopTimer ??= this.#options.clock.after(INTERVAL_MS, () => this.#send());
  }

  #send(): void {
    this.#stopTimer?.();
    this.#stopTimer = undefined;
    this.#sending = this.#sendFullBatches().finally(() => {
      this.#sending = undefined;
      if (this.#waiting.length > 0 && !this.#isClosed)
        this.#stopTimer = this.#options.clock.after(INTERVAL_MS, () => this.#send());
    });
  }

  /**
   * Sends one batch, and continues as long as requests succeed and a full batch is waiting. As a result, an unavailable
   * collector is retried only once per interval.
   */
  async #sendFullBatches(): Promise<void> {
    while ((await this.#sendBatch()) && this.#waiting.length >= BATCH_MAX && !this.#isClosed);
  }

  /** Sends the next batch and returns true if the collector accepted it. Never rejects. */
  async #sendBatch(): Promise<boolean> {
    const batch = this.#waiting.splice(0, BATCH_MAX);
    const signal = AbortSignal.any([AbortSignal.timeout(REQUEST_TIMEOUT_MS), this.#end.signal]);
    try {
      await this.#options.sender.send(encodeSpans(this.#options.service, batch), signal);
      this.#failure = undefined;
      return true;
    } catch (error) {
      this.#failure = signal.aborted ? "the request timed out" : describeError(error) || "the request failed";
      this.#lose(batch.length, this.#failure);
      return false;
    }
  }

  #lose(count: number, reason: string): void {
    this.#lost += count;
    this.#reason = reason;
    if (this.#options.clock.elapsed() - this.#reportedAt >= WARNING_INTERVAL_MS) this.#report();
  }

  #report(): void {
    this.#reportedAt = this.#options.clock.elapsed();
    this.#options.onWarning(
      `Dropped ${this.#lost} ${this.#lost === 1 ? "span" : "spans"} for tracing.endpoint: ${this.#reason}`,
    );
    this.#lost = 0;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopTimer?.();
    const rest = this.#sendRest();
    const timeout = Promise.withResolvers<void>();
    const stopWaiting = this.#options.clock.after(CLOSE_MS, timeout.resolve);
    await Promise.race([rest, timeout.promise]);
    stopWaiting();
    this.#end.abort();
    await rest;
    this.#options.sender.close();
    if (this.#waiting.length > 0) this.#reason = this.#failure ?? "the shutdown timeout expired";
    this.#lost += this.#waiting.length;
    this.#waiting = [];
    if (this.#lost > 0) this.#report();
  }

  async #sendRest(): Promise<void> {
    await this.#sending;
    while (!this.#end.signal.aborted && this.#waiting.length > 0 && (await this.#sendBatch()));
  }
}
