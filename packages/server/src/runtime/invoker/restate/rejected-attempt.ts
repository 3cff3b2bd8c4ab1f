/** Describes responses from an endpoint or its proxy that do not start a session, and decides when to retry. */

import type { IncomingHttpHeaders } from "node:http";

import { parseRetryAfterMs } from "@holdfast/primitives/retry-after";

import { explainSignatureProblem } from "../signature-problems.ts";
import type { SessionLoss, LostAttemptRetry } from "../transport.ts";

/**
 * The minimum retry delay that an endpoint can request. These retries do not count as failures, so without a minimum they
 * could run in a tight, endless loop.
 */
const RETRY_AFTER_MS_MIN = 100;
const RETRY_AFTER_MS_MAX: number = 24 * 60 * 60 * 1_000;

export type EndpointRejection = {
  readonly code: SessionLoss;
  readonly reason: string;
  readonly next: LostAttemptRetry;
};

/**
 * Describes why a response does not start a session, or returns undefined if it does start one. The reason quotes nothing
 * from the response except its status and media type.
 */
export function endpointRejectionOf(
  status: number,
  headers: IncomingHttpHeaders,
  expectedType: string,
  nowMs: number,
): EndpointRejection | undefined {
  const type = headers["content-type"];
  if (status === 200 && type === expectedType) return undefined;
  const reason =
    status === 200
      ? `The endpoint returned 200 with ${formatMediaType(type)} instead of ${expectedType}`
      : describeStatus(status, headers);
  const delayMs =
    status === 429 || status === 503 ? parseRetryAfter(headers["retry-after"], nowMs) : undefined;
  // After 415, the handler itself has not failed.
  const next = { isCounted: status !== 415, ...(delayMs === undefined ? {} : { delayMs }) };
  return { code: "endpoint-refused", reason, next };
}

function describeStatus(status: number, headers: IncomingHttpHeaders): string {
  if (status === 502 || status === 504)
    return `A gateway returned ${status}: the upstream endpoint is unreachable`;
  const returned = `The endpoint returned ${status}`;
  if (status === 429 || status === 503) return `${returned}: it is overloaded or not ready`;
  const problem = explainSignatureProblem(headers);
  if (problem !== undefined) return `${returned}: ${problem}`;
  if (status === 401 || status === 403)
    return `${returned}: add this server's key to the endpoint's identity keys (\`holdfast version --server\` shows the key)`;
  if (status === 404) return `${returned}: it does not serve this handler at this path`;
  if (status === 413) return `${returned}: the request is too large`;
  if (status === 415)
    return `${returned}: its SDK does not support the protocol version that it was registered with; register it again`;
  if (status >= 300 && status < 400) return `${returned}: redirects are not followed`;
  return `${returned} instead of running the handler`;
}

/** Parses a Retry-After header, which holds either up to nine digits of seconds, or a future date. Returns undefined for any other value. */
export function parseRetryAfter(value: string | undefined, nowMs: number): number | undefined {
  if (value === undefined || /^\s*(\d+\.|\d{10})/.test(value)) return undefined;
  const ms = parseRetryAfterMs(value, nowMs);
  if (ms === undefined || ms < 0) return undefined;
  return Math.max(RETRY_AFTER_MS_MIN, Math.min(Math.ceil(ms), RETRY_AFTER_MS_MAX));
}

/** Formats a content type for an error message. The header is untrusted, so only the type and subtype are included. */
export function formatMediaType(type: string | undefined): string {
  return /^[a-z]{1,20}\/[a-z0-9.+-]{1,80}(?=\s*(?:;|$))/i.exec(type ?? "")?.[0] ?? "no content type";
}
