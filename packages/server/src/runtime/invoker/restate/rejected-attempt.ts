/** Describes responses from an endpoint or its proxy that do not start a session, and decides when to retry. */

import type { IncomingHttpHeaders } from "node:http";

import type { LossCode, RetryOverride } from "../transport.ts";

/**
 * The minimum retry delay that an endpoint can request. These retries do not count as failures, so without a minimum they
 * could run in a tight, endless loop.
 */
const RETRY_AFTER_MS_MIN = 100;
/** The maximum retry delay that an endpoint can request. */
const RETRY_AFTER_MS_MAX: number = 24 * 60 * 60 * 1_000;

export type AttemptRejection = {
  readonly code: LossCode;
  readonly reason: string;
  readonly next: RetryOverride;
};

/**
 * Describes why a response does not start a session, or returns undefined if it does start one. The reason quotes nothing
 * from the response except its status and media type.
 */
export function attemptRejection(
  status: number,
  headers: IncomingHttpHeaders,
  expectedType: string,
  nowMs: number,
): AttemptRejection | undefined {
  const counted = { isCounted: true };
  if (status === 200) {
    const type = headers["content-type"];
    if (type === expectedType) return undefined;
    const shown = formatMediaType(type);
    return toRejection(`The endpoint returned 200 with ${shown} instead of ${expectedType}`, counted);
  }
  switch (status) {
    case 429:
    case 503: {
      const delayMs = retryAfterMs(headers["retry-after"], nowMs);
      return toRejection(
        `The endpoint returned ${status}: it is overloaded or not ready`,
        delayMs === undefined ? counted : { ...counted, delayMs },
      );
    }
    case 502:
    case 504:
      return toRejection(`A gateway returned ${status}: the upstream endpoint is unreachable`, counted);
    case 401:
    case 403:
      return toRejection(
        `The endpoint returned ${status}: add this server's key to the endpoint's identity keys (\`holdfast version --server\` shows the key)`,
        counted,
      );
    case 404:
      return toRejection("The endpoint returned 404: it does not serve this handler at this path", counted);
    case 413:
      return toRejection("The endpoint returned 413: the request is too large", counted);
    case 415:
      // The handler itself did not fail, so this does not count as a failed attempt.
      return toRejection(
        "The endpoint returned 415: its SDK does not support the protocol version that it was registered with; register it again",
        { isCounted: false },
      );
    default:
      if (status >= 300 && status < 400)
        return toRejection(`The endpoint returned ${status}: redirects are not followed`, counted);
      return toRejection(`The endpoint returned ${status} instead of running the handler`, counted);
  }
}

function toRejection(reason: string, next: RetryOverride): AttemptRejection {
  return { code: "endpoint-refused", reason, next };
}

/** Parses a Retry-After header, which holds either seconds or a future date. Returns undefined for any other value. */
export function retryAfterMs(value: string | undefined, nowMs: number): number | undefined {
  if (value === undefined) return undefined;
  const text = value.trim();
  const ms = /^[0-9]{1,9}$/.test(text) ? Number(text) * 1_000 : Date.parse(text) - nowMs;
  // An invalid date gives NaN, which also fails this comparison.
  if (!(ms > 0 || text === "0")) return undefined;
  return Math.max(RETRY_AFTER_MS_MIN, Math.min(Math.ceil(ms), RETRY_AFTER_MS_MAX));
}

/** Formats a content type for an error message. The header is untrusted, so only the type and subtype are included. */
export function formatMediaType(type: string | undefined): string {
  return /^[a-z]{1,20}\/[a-z0-9.+-]{1,80}(?=\s*(?:;|$))/i.exec(type ?? "")?.[0] ?? "no content type";
}
