/** Retries requests that an overloaded ingress has rejected. Such a request has had no effect, so a retry is always safe. */
import type { AbortSignalLike } from "@holdfast/protocol";

import { parseErrorBody, retryAfterMs } from "./errors.ts";

const TOO_MANY_REQUESTS = 429;
const RETRIES_DEFAULT = 2;

export async function retryOverloaded(
  send: () => Promise<Response>,
  signal: AbortSignal | undefined,
  retries: number = RETRIES_DEFAULT,
): Promise<Response> {
  for (let retry = 0; ; retry++) {
    const response = await send();
    const delayMs =
      response.status === TOO_MANY_REQUESTS && retry < retries ? retryAfterMs(response) : undefined;
    if (delayMs === undefined) return response;
    // A handler can fail with the same status and code.
    const problem = parseErrorBody(await response.clone().text());
    if (problem?.source !== "ingress" || problem.error !== "overloaded") return response;
    // Add jitter, so that callers that were rejected together do not return together.
    await sleep(delayMs * (1 + Math.random()), signal);
    signal?.throwIfAborted();
  }
}

/** Resolves after `ms`, or as soon as the signal is aborted. */
export function sleep(ms: number, signal?: AbortSignalLike): Promise<void> {
  return new Promise((resolve) => {
    const wake = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", wake);
      resolve();
    };
    const timer = setTimeout(wake, signal?.aborted === true ? 0 : ms);
    signal?.addEventListener("abort", wake);
  });
}
