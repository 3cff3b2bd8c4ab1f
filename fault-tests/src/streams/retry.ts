import { setTimeout as wait } from "node:timers/promises";

import { HoldfastClientError } from "@holdfast/client";

const RETRY_MS = 50;
/** The errors that a kill can cause. Any other error fails the experiment. */
const TRANSIENT = new Set(["unreachable", "not-ready", "outcome-unknown", "overloaded"]);

/** Retries a request after the errors that a kill can cause, for as long as `mayRetry` allows. */
export async function retry<Result>(
  request: () => Promise<Result>,
  signal: AbortSignal,
  mayRetry: () => boolean = () => true,
): Promise<Result> {
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof HoldfastClientError && TRANSIENT.has(error.code) && mayRetry())) throw error;
    }
    await wait(RETRY_MS, undefined, { signal });
  }
}
