/** Helpers for HTTP header names and values, and the list of headers that must not be forwarded. */

/** Headers that apply to a single connection (RFC 9110, 7.6.1). */
export const HOP_BY_HOP_HEADERS: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-authenticate",
  "proxy-connection",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
]);

/** Headers that control how a request is transferred. Each sender sets its own. */
const FRAMING: ReadonlySet<string> = new Set(["content-length", "expect", "http2-settings"]);

/** Returns true for a hop-by-hop or framing header. Each sender sets these headers itself, so they are never forwarded. */
export function isConnectionHeader(name: string): boolean {
  const lowerCase = name.toLowerCase();
  return HOP_BY_HOP_HEADERS.has(lowerCase) || FRAMING.has(lowerCase);
}

/**
 * Normalizes headers for HTTP/2: lowercases the names and trims the values. Servers ignore headers whose values have
 * surrounding whitespace.
 */
export function normalizeHeaders(
  headers: Iterable<readonly [name: string, value: string]>,
): Record<string, string> {
  return Object.fromEntries(
    Array.from(headers, ([name, value]) => [name.toLowerCase(), trimHeaderValue(value)]),
  );
}

/**
 * Strips surrounding whitespace from a value (RFC 9110, 5.5). Avoids a regular expression, which would take quadratic time
 * on long runs of spaces.
 */
export function trimHeaderValue(value: string): string {
  let [start, end] = [0, value.length];
  while (start < end && isBlank(value.charCodeAt(start))) start += 1;
  while (end > start && isBlank(value.charCodeAt(end - 1))) end -= 1;
  return value.slice(start, end);
}

/** Returns true for a space or a tab. */
function isBlank(code: number): boolean {
  return code === 0x20 || code === 0x09;
}

/**
 * Converts request headers for HTTP/2, where the host is the `:authority` pseudo-header (RFC 9113, 8.3.1). Names must be
 * lowercase.
 */
export function toHttp2Headers({
  host,
  ...others
}: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  return host === undefined ? others : { ":authority": host, ...others };
}
