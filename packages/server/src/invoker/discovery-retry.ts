/**
 * Retries the manifest request after transient errors, so that a registration does not fail while the endpoint is starting.
 * A starting endpoint refuses connections, or its proxy returns an error status. All other errors are reported immediately.
 */

import { setTimeout as sleep } from "node:timers/promises";

import { HoldfastError } from "@holdfast/protocol";

import { systemClock } from "../base/clock.ts";
import type { DiscoveryResponse } from "./discovery-request.ts";

/** The delay before each retry. */
const PAUSES_MS = [100, 200, 400];
/** The retry deadline, measured from the first attempt, in ms. */
const TRY_UNTIL_MS = 5_000;

const TEMPORARY_STATUSES: ReadonlySet<number> = new Set([408, 429, 500, 502, 503, 504]);

/** Transient errors, such as a refused or reset connection, no route to the host, or a failed DNS lookup. */
const TRANSIENT_ERRORS: ReadonlySet<string> = new Set([
  "EAI_AGAIN",
  "ECONNABORTED",
  "ECONNREFUSED",
  "ECONNRESET",
  "EHOSTDOWN",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "ENOTFOUND",
  "EPIPE",
  "ETIMEDOUT",
]);

/** Calls `ask`, retries transient failures a limited number of times, and returns the last response. */
export async function retryDiscovery(ask: () => Promise<DiscoveryResponse>): Promise<DiscoveryResponse> {
  const start = systemClock.elapsed();
  for (const pauseMs of PAUSES_MS) {
    if (systemClock.elapsed() - start + pauseMs > TRY_UNTIL_MS) break;
    try {
      const response = await ask();
      if (!TEMPORARY_STATUSES.has(response.status)) return response;
    } catch (error) {
      if (!isTransientError(error)) throw error;
    }
    await sleep(pauseMs);
  }
  return await ask();
}

export function isTransientError(error: unknown): boolean {
  const isUnreachable = error instanceof HoldfastError && error.code === "deployment-unreachable";
  return isUnreachable && typeof error.cause === "string" && TRANSIENT_ERRORS.has(error.cause);
}
