/**
 * Finds webhooks that reject every delivery, for example after a secret was changed on one side only. Anyone can send a forged
 * request, so a single accepted delivery proves that the webhook works. The counts are kept in memory.
 */

import { DAY, HoldfastError, MINUTE, truncateText } from "@holdfast/protocol";

type Handler = { readonly service: string; readonly handler: string };

/** The consecutive rejections of one handler. Times are in epoch milliseconds. */
export type WebhookRejectionStreak = Handler & {
  readonly count: number;
  readonly firstAt: number;
  readonly lastAt: number;
  /** The error of the last rejection. */
  readonly message: string;
};

/** A series is reported once it has this many rejections, and the first of them is at least this old. */
const [COUNT_MIN, AGE_MS_MIN] = [3, MINUTE];
/** A series ends this long after its last rejection. */
const IDLE_MS_MAX = DAY;
const MESSAGE_LENGTH_MAX = 250;

export class WebhookRejections {
  /** Keyed by "service/handler". Only registered handlers are counted, which bounds the size. */
  readonly #series = new Map<string, WebhookRejectionStreak>();

  recordAccepted({ service, handler }: Handler): void {
    this.#series.delete(`${service}/${handler}`);
  }

  recordRejected({ service, handler }: Handler, error: unknown, now: number): void {
    // An operator has asked for the rejections of a pause.
    if (!(error instanceof HoldfastError) || error.code === "paused") return;
    const name = `${service}/${handler}`;
    const known = this.#series.get(name);
    const { count, firstAt } =
      known !== undefined && now - known.lastAt < IDLE_MS_MAX ? known : { count: 0, firstAt: now };
    const message = truncateText(error.message, MESSAGE_LENGTH_MAX);
    this.#series.set(name, { service, handler, count: count + 1, firstAt, lastAt: now, message });
  }

  /** Returns the series that must be reported. */
  persistent(now: number): WebhookRejectionStreak[] {
    return [...this.#series.values()].filter(
      ({ count, firstAt, lastAt }) =>
        count >= COUNT_MIN && now - firstAt >= AGE_MS_MIN && now - lastAt < IDLE_MS_MAX,
    );
  }
}
