/**
 * Finds webhooks that reject every delivery, for example after a secret was changed on one side only. Anyone can send a forged
 * request, so a single accepted delivery proves that the webhook works. The counts are kept in memory.
 */

import { DAY, HoldfastError, MINUTE, truncateText } from "@holdfast/protocol";

import { addRejectionCounts, MissedDeliveries, type RejectionCounts } from "./missed-deliveries.ts";

type Handler = { readonly service: string; readonly handler: string };

export type WebhookRejectionCounts = Handler & RejectionCounts;

type Webhook = Handler & {
  /** The rejections since the last accepted delivery. */
  series: RejectionCounts | undefined;
  readonly missed: MissedDeliveries;
};

/** A series is reported once it has this many rejections, and the first of them is at least this old. */
const [COUNT_MIN, AGE_MS_MIN] = [3, MINUTE];
/** A series ends this long after its last rejection. */
const IDLE_MS_MAX = DAY;
const MESSAGE_LENGTH_MAX = 250;

export class WebhookRejections {
  /** Keyed by "service/handler". Only registered handlers are counted, which bounds the size. */
  readonly #webhooks = new Map<string, Webhook>();

  recordAccepted(handler: Handler, now: number, headerNames: readonly string[]): void {
    const webhook = this.#webhookOf(handler);
    webhook.missed.recordAccepted(headerNames, isOutage(webhook.series, now));
    webhook.series = undefined;
  }

  /** Omit `headerNames` if the queue retains the request, which is then not missed. */
  recordRejected(handler: Handler, error: unknown, now: number, headerNames?: readonly string[]): void {
    // An operator has asked for the rejections of a pause.
    if (!(error instanceof HoldfastError) || error.code === "paused") return;
    const webhook = this.#webhookOf(handler);
    const isOversized = error.code === "body-too-large";
    const message =
      truncateText(error.redactedMessage, MESSAGE_LENGTH_MAX) +
      (isOversized ? " (ingress.bodyBytesMax)" : "");
    const added = { count: 1, firstAt: now, lastAt: now, message };
    webhook.series = addRejectionCounts(currentSeries(webhook, now), added);
    if (headerNames !== undefined) webhook.missed.recordRejected({ headerNames, isOversized }, added);
  }

  /** Returns the series that must be reported. */
  persistent(now: number): WebhookRejectionCounts[] {
    return this.#collect((webhook) =>
      isOutage(webhook.series, now) ? currentSeries(webhook, now) : undefined,
    );
  }

  /** Returns the deliveries that each webhook has missed since the last call. */
  takeMissed(now: number): WebhookRejectionCounts[] {
    return this.#collect(({ missed, series }) => missed.take(isOutage(series, now)));
  }

  #collect(countsOf: (webhook: Webhook) => RejectionCounts | undefined): WebhookRejectionCounts[] {
    return [...this.#webhooks.values()].flatMap((webhook) => {
      const counts = countsOf(webhook);
      return counts === undefined ? [] : { service: webhook.service, handler: webhook.handler, ...counts };
    });
  }

  #webhookOf({ service, handler }: Handler): Webhook {
    const name = `${service}/${handler}`;
    const webhook = this.#webhooks.get(name) ?? {
      service,
      handler,
      series: undefined,
      missed: new MissedDeliveries(),
    };
    this.#webhooks.set(name, webhook);
    return webhook;
  }
}

function currentSeries({ series }: Webhook, now: number): RejectionCounts | undefined {
  return series !== undefined && now - series.lastAt < IDLE_MS_MAX ? series : undefined;
}

function isOutage(series: RejectionCounts | undefined, now: number): boolean {
  return series !== undefined && series.count >= COUNT_MIN && now - series.firstAt >= AGE_MS_MIN;
}
