/**
 * Delivers one receiver's queue in order, with retries. Delivery is at least once: if the server crashes before it records
 * the response, the alert is sent again with the same ID.
 *
 * An alert that keeps failing must not block the queue. Each time a retry of that alert fails, the sender tries the later
 * alerts until one of them fails.
 */

import {
  countNoun,
  formatDuration,
  HoldfastError,
  HOUR,
  MINUTE,
  SECOND,
  type AlertTestResponse,
  type AlertTestResult,
  type HealthInfo,
} from "@holdfast/protocol";

import type { Clock } from "../../base/index.ts";
import type { AlertQueue } from "./alert-queue.ts";
import type { AlertStore } from "./alert-store.ts";
import type { Alert } from "./alert.ts";
import { truncateUtf8 } from "./chat-text.ts";
import { postAlert, type AlertSendResult } from "./post-alert.ts";
import type { AlertReceiver } from "./receivers.ts";

const RETRY_MS_MIN = 2 * SECOND;
const RETRY_MS_MAX = MINUTE;
const CLOSE_GRACE_MS = 2 * SECOND;
/**
 * The number of consecutive failures after which the receiver is reported as a health problem, and later alerts may overtake
 * the failing one.
 */
const FAILURES_REPORTED = 3;
/** A lost alert stays in the health report for at least this long, even if the receiver accepts the next one. */
const REJECTION_REPORTED_MS = HOUR;
const REPORTED_BODY_BYTES_MAX = 200;

export type AlertSenderOptions = {
  readonly clock: Pick<Clock, "after" | "now">;
  readonly onInternalError: (error: unknown) => void;
  /** The timeout of one request. Default: 10 seconds. */
  readonly timeoutMs?: number;
};

export class AlertSender {
  readonly receiver: AlertReceiver;
  readonly queue: AlertQueue;
  /** The incident IDs of the test alerts in flight. */
  readonly testing: Set<string> = new Set();
  /** Called when the receiver has accepted a queued alert. */
  onDelivered: ((alert: Alert) => void) | undefined;
  readonly #store: AlertStore;
  readonly #options: AlertSenderOptions;
  readonly #closing = new AbortController();
  #isClosed = false;
  #sending: Promise<void> | undefined;
  #cancelRetry: (() => void) | undefined;
  #failures = 0;
  /** The number of times that each alert has failed when sent out of order. */
  readonly #overtakeFailures = new WeakMap<Alert, number>();
  /** The latest attempt to deliver the first alert in the queue. */
  #last: AlertSendResult | undefined;
  #rejection:
    | { readonly attempt: AlertSendResult; readonly incident: string; readonly at: number }
    | undefined;

  constructor(receiver: AlertReceiver, queue: AlertQueue, store: AlertStore, options: AlertSenderOptions) {
    this.receiver = receiver;
    this.queue = queue;
    this.#store = store;
    this.#options = options;
  }

  /** Starts delivering the next alert if the sender is idle. Call this after adding to the queue. */
  wake(): void {
    if (this.#isClosed || this.#sending !== undefined || this.#cancelRetry !== undefined) return;
    const alert = this.queue.first();
    if (alert === undefined) return;
    this.#sending = this.#deliver(alert)
      .catch((error: unknown) => {
        this.#options.onInternalError(error);
        this.#retryAfter(RETRY_MS_MAX);
      })
      .finally(() => {
        this.#sending = undefined;
        this.wake();
      });
  }

  /** Sends a test alert immediately, bypassing the queue. */
  async test(alert: Alert): Promise<AlertTestResult> {
    const { name, format } = this.receiver;
    const responses =
      format === "pagerduty"
        ? await this.#triggerAndResolve(alert)
        : [responseOf("message", await this.#post(alert))];
    const accepted = responses.every(({ error }) => error === undefined);
    if (accepted) {
      this.#rejection = undefined;
      if (this.#last?.retryAfterMs === undefined) this.#stopWaiting();
    }
    this.wake();
    return { receiver: name, format, accepted, responses };
  }

  problems(): HealthInfo["problems"] {
    const reason = this.#failure() ?? this.#loss();
    if (reason === undefined) return [];
    const { name } = this.receiver;
    return [{ code: "webhook-fails", message: `Alert receiver "${name}": ${reason}`, receiver: name }];
  }

  /** Stops the sender. A request in flight gets a grace period to complete, so that it is not repeated after the restart. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopWaiting();
    const timer = setTimeout(() => this.#closing.abort(), CLOSE_GRACE_MS);
    await this.#sending;
    clearTimeout(timer);
    this.#closing.abort();
  }

  async #deliver(alert: Alert): Promise<void> {
    const attempt = await this.#send(alert);
    if (attempt === undefined) return this.#retryAfter(RETRY_MS_MIN);
    this.#last = attempt;
    if (attempt.outcome !== "failed") {
      this.#failures = 0;
      return;
    }
    const backoffMs = Math.min(RETRY_MS_MAX, RETRY_MS_MIN * 2 ** this.#failures++);
    const mayOvertake = this.#failures >= FAILURES_REPORTED && attempt.mayAcceptOthers === true;
    const failed = mayOvertake ? await this.#overtake(alert) : attempt;
    if (this.queue.first() === alert) this.#retryAfter(Math.max(backoffMs, failed?.retryAfterMs ?? 0));
    else this.#failures = 0;
  }

  /**
   * Sends later alerts ahead of `first`, and returns the attempt that failed, if any. Alerts with the fewest failures go
   * first, so that several failing alerts cannot block a new one.
   */
  async #overtake(first: Alert): Promise<AlertSendResult | undefined> {
    const failuresOf = (alert: Alert): number => this.#overtakeFailures.get(alert) ?? 0;
    while (!this.#isClosed && this.queue.first() === first) {
      const [next] = this.queue
        .alerts()
        .slice(1)
        .toSorted((a, b) => failuresOf(a) - failuresOf(b));
      if (next === undefined) break;
      const attempt = await this.#send(next);
      if (attempt !== undefined && attempt.outcome !== "failed") continue;
      this.#overtakeFailures.set(next, failuresOf(next) + 1);
      return attempt;
    }
    return undefined;
  }

  /**
   * Makes one delivery attempt, and removes the alert from the queue unless it must be retried. Returns undefined if the
   * alert cannot be sent now.
   */
  async #send(alert: Alert): Promise<AlertSendResult | undefined> {
    const { queue } = this;
    queue.inFlight = alert;
    const attempt = (await this.#store.whenStored(this.#closing.signal))
      ? await this.#post(alert)
      : undefined;
    queue.inFlight = undefined;
    if (attempt === undefined || attempt.outcome === "failed") return attempt;
    const outdated = queue.complete(alert, attempt.outcome === "accepted");
    const cause = attempt.outcome === "rejected" ? attempt : outdated.length > 0 ? this.#last : undefined;
    if (cause !== undefined)
      this.#rejection = { attempt: cause, incident: alert.incident, at: this.#options.clock.now() };
    this.#store.flush();
    if (attempt.outcome === "accepted") this.onDelivered?.(alert);
    return attempt;
  }

  /**
   * Triggers and resolves a PagerDuty test alert. The thread is stored first, so that the alert is resolved even if the
   * server crashes after the trigger.
   */
  async #triggerAndResolve(alert: Alert): Promise<AlertTestResponse[]> {
    const { incident } = alert;
    this.testing.add(incident);
    this.queue.track(alert);
    try {
      if (!(await this.#store.whenStored(this.#closing.signal))) throw new HoldfastError("shutting-down");
      const trigger = await this.#post(alert);
      // Only a rejection with a status below 500 proves that the trigger failed. After a server error or a missing
      // response, the trigger may have taken effect.
      if (trigger.outcome !== "accepted" && (trigger.status ?? 500) < 500) {
        this.queue.forget(incident);
        return [responseOf("trigger", trigger)];
      }
      const resolution: Alert = { ...alert, id: `${incident}-healed`, event: "healed" };
      const resolve = trigger.outcome === "accepted" ? await this.#post(resolution) : undefined;
      if (resolve?.outcome === "accepted") this.queue.forget(incident);
      else this.queue.append(resolution);
      return [
        responseOf("trigger", trigger),
        ...(resolve === undefined ? [] : [responseOf("resolve", resolve)]),
      ];
    } finally {
      this.testing.delete(incident);
      if (!this.#isClosed) this.#store.flush();
    }
  }

  #post(alert: Alert): Promise<AlertSendResult> {
    const { timeoutMs } = this.#options;
    return postAlert(alert, this.receiver, { signal: this.#closing.signal, timeoutMs });
  }

  #retryAfter(ms: number): void {
    if (this.#isClosed) return;
    this.#cancelRetry = this.#options.clock.after(ms, () => {
      this.#cancelRetry = undefined;
      this.wake();
    });
  }

  #stopWaiting(): void {
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
  }

  #failure(): string | undefined {
    const last = this.#last;
    if (last?.outcome !== "failed") return undefined;
    const { retryAfterMs = 0 } = last;
    if (this.#failures < FAILURES_REPORTED && retryAfterMs <= RETRY_MS_MAX) return undefined;
    const { length, dropped } = this.queue;
    return [
      `${countNoun(length, "alert is", "alerts are")} queued and will be retried`,
      ...(retryAfterMs > 0 ? [`The receiver requested a delay of ${formatDuration(retryAfterMs)}`] : []),
      ...(dropped > 0
        ? [`Alerts for ${countNoun(dropped, "resolved incident", "resolved incidents")} were dropped`]
        : []),
      explanation(last),
    ].join(". ");
  }

  #loss(): string | undefined {
    if (this.#rejection === undefined) return undefined;
    const { attempt, incident, at } = this.#rejection;
    if (this.#last !== attempt && this.#options.clock.now() - at >= REJECTION_REPORTED_MS) return undefined;
    return `an alert for incident ${incident} was not delivered and will not be retried. ${explanation(attempt)}`;
  }
}

function explanation({ error = "", body = "" }: AlertSendResult): string {
  return body === "" ? error : `${error}. Response: ${truncateUtf8(body, REPORTED_BODY_BYTES_MAX)}`;
}

function responseOf(request: AlertTestResponse["request"], attempt: AlertSendResult): AlertTestResponse {
  const { outcome: _outcome, retryAfterMs: _retryAfterMs, mayAcceptOthers: _others, ...response } = attempt;
  return { request, ...response };
}
