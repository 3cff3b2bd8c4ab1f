// Recognizes the providers' rate limits, and calculates how long they last.

import type { IncomingHttpHeaders } from "node:http";

import { parseRetryAfterMs } from "@holdfast/primitives/retry-after";

import { asRecord } from "../model/as-record.ts";
import type { ApiResponse } from "./api-transport.ts";

const WAIT_MS_MIN = 1000;
/** Keeps an invalid header from disabling a connection permanently. */
const WAIT_MS_MAX = 24 * 3_600_000;
const BACKOFF_MS_MIN = 60_000;
const BACKOFF_MS_MAX = 3_600_000;

export function isRateLimited({ status, headers, json }: ApiResponse): boolean {
  if (status !== 403) return status === 429;
  if (headers["retry-after"] !== undefined || headers["x-ratelimit-remaining"] === "0") return true;
  // GitHub documents only the message as the difference between a secondary limit and a missing permission.
  const { message } = asRecord(json);
  return typeof message === "string" && /rate limit/i.test(message);
}

/** `earlierLimits` counts the consecutive rate-limited responses before this one. */
export function rateLimitWaitMs(headers: IncomingHttpHeaders, now: number, earlierLimits: number): number {
  // Times in headers refer to the provider's clock, which may differ from ours.
  const providerNow = Date.parse(headers.date ?? "") || now;
  const waits = [
    parseRetryAfterMs(headers["retry-after"], providerNow) ?? -1,
    // Every response has a reset time, which matters only if that quota is exhausted.
    ...["x-ratelimit", "ratelimit"]
      .filter((prefix) => headers[`${prefix}-remaining`] === "0")
      .map((prefix) => Number(headers[`${prefix}-reset`]) * 1000 - providerNow),
  ].filter((ms) => ms >= 0);
  if (waits.length === 0) return Math.min(BACKOFF_MS_MIN * 2 ** earlierLimits, BACKOFF_MS_MAX);
  return Math.min(Math.max(WAIT_MS_MIN, ...waits), WAIT_MS_MAX);
}
