/** Why orders of certificates fail, and how long the next one waits. */

import { reasonOf } from "../../model/error-reason.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
/** The longest rate limit of Let's Encrypt. A later time is taken for a mistake. */
const ASKED_MS_MAX = 7 * DAY_MS;
const WAIT_MS_MIN = 30_000;
const REASON_CHARACTERS_MAX = 500;

/** The first wait after each kind of failure, which each further one doubles, and the longest one. */
const WAITS = {
  /** Authorities allow about five failed checks of a host name in an hour. */
  refused: { firstMs: HOUR_MS, lastMs: DAY_MS },
  /** The authority does not work, so it has counted nothing. */
  outage: { firstMs: 5 * MINUTE_MS, lastMs: HOUR_MS },
  /** The authority has named a time. These waits count only if that time is earlier. */
  later: { firstMs: MINUTE_MS, lastMs: HOUR_MS },
} as const;

interface OrderTrouble {
  readonly kind: keyof typeof WAITS;
  /** What somebody can do about it. */
  readonly hint: string;
  /** How long the authority wants to be left alone. */
  readonly askedMs?: number | undefined;
}

export class OrderError extends Error {
  override readonly name = "OrderError";
  readonly trouble: OrderTrouble;

  constructor(message: string, trouble: OrderTrouble) {
    super(message);
    this.trouble = trouble;
  }
}

/** Orders for one host name that failed, one after the other. */
export interface OrderFailure {
  readonly count: number;
  /** Ms since the epoch. */
  readonly retryAt: number;
  /** Of the last one. */
  readonly reason?: string;
  readonly hint?: string;
  /** The account whose orders these were. */
  readonly account?: string | undefined;
}

/** What stands for an order while it is under way, and stays if Slipway ends. A first one is made again at once. */
export function interrupted(failures: number, now: number): OrderFailure {
  return {
    count: failures + 1,
    retryAt: failures === 0 ? now : now + doubled("later", failures),
    reason: "Slipway ended while it was being ordered.",
    hint: "Nothing has to be done.",
  };
}

/** What follows from an error after `failures` others. `validUntil` is of the certificate that was to be renewed. */
export function failed(error: unknown, failures: number, now: number, validUntil = Infinity): OrderFailure {
  const trouble = error instanceof OrderError ? error.trouble : undefined;
  const usual = doubled(trouble?.kind ?? "refused", failures + 1);
  // Several attempts fit into the rest of a short life. They do not make the waits after it longer.
  const wait = Math.min(usual, Math.max((validUntil - now) / 2, WAIT_MS_MIN));
  const text = reasonOf(error).slice(0, REASON_CHARACTERS_MAX);
  return {
    count: wait < usual ? failures : failures + 1,
    retryAt: now + Math.ceil(Math.max(wait, Math.min(trouble?.askedMs ?? 0, ASKED_MS_MAX))),
    reason: /[.!?]$/.test(text) ? text : `${text}.`,
    ...(trouble && { hint: trouble.hint }),
  };
}

function doubled(kind: keyof typeof WAITS, count: number): number {
  const { firstMs, lastMs } = WAITS[kind];
  return Math.min(firstMs * 2 ** (count - 1), lastMs);
}
