/** Parses the path of a request. The path is split before it is decoded, so that a key can contain any character. */

import { HoldfastError } from "@holdfast/protocol";

export type RequestPath = {
  /** The decoded segments. There is always at least one: the path "/" has one empty segment. */
  readonly segments: readonly string[];
  /** The query string, without the question mark. */
  readonly query: string;
};

const SLASH = 0x2f;
/** These characters are separators in table keys, so names and keys must not contain them. */
const FORBIDDEN = ["\u0000", "\uffff"];
const DISPLAY_LENGTH = 200;

/**
 * Splits off the host of an absolute-form request target. Such targets are meant for proxies, but every server must accept
 * them (RFC 9112, section 3.2.2).
 */
export function splitAbsoluteTarget(target: string): {
  readonly authority: string | undefined;
  readonly url: string;
} {
  if (target.charCodeAt(0) === SLASH) return { authority: undefined, url: target };
  const full = /^https?:\/\/([^/?#]*)(.*)$/i.exec(target);
  const [, authority, url = target] = full ?? [];
  return { authority, url };
}

/**
 * Parses a request target. Accepts one trailing slash and several leading slashes, because clients append paths to a base
 * URL that may end with a slash. Throws `path-invalid`.
 */
export function parseUrlPath(target: string): RequestPath {
  const { url } = splitAbsoluteTarget(target);
  const mark = url.indexOf("?");
  let path = mark === -1 ? url : url.slice(0, mark);
  if (path.charCodeAt(0) !== SLASH) throw invalidPathError(path, "it must start with a slash");
  let start = 1;
  while (path.charCodeAt(start) === SLASH) start++;
  if (path.length > start && path.charCodeAt(path.length - 1) === SLASH) path = path.slice(0, -1);
  const segments = splitSegments(path, start);
  // Both parsers accept only printable ASCII in a target, so only percent-encoded paths need decoding and checking.
  if (path.includes("%")) {
    for (const [index, segment] of segments.entries()) segments[index] = decodeSegment(segment, path);
  }
  return { segments, query: mark === -1 ? "" : url.slice(mark + 1) };
}

/** Faster than `split`, which leaves optimized code. */
function splitSegments(path: string, start: number): string[] {
  const segments: string[] = [];
  let from = start;
  for (let to = path.indexOf("/", from); to >= 0; to = path.indexOf("/", from)) {
    segments.push(path.slice(from, to));
    from = to + 1;
  }
  segments.push(path.slice(from));
  return segments;
}

export function pathNotFound(
  segments: readonly string[],
  options: { readonly hint?: string } = {},
): HoldfastError {
  return new HoldfastError("not-found", { path: truncatePath(`/${segments.join("/")}`) }, options);
}

export function invalidPathError(path: string, reason: string): HoldfastError {
  const details = { path: truncatePath(path) };
  return new HoldfastError("path-invalid", details, {
    message: `The path "${details.path}" is invalid: ${reason}`,
  });
}

function decodeSegment(segment: string, path: string): string {
  let decoded: string;
  try {
    decoded = decodeURIComponent(segment);
  } catch {
    throw invalidPathError(path, "it is not valid percent-encoded UTF-8");
  }
  if (FORBIDDEN.some((character) => decoded.includes(character)))
    throw invalidPathError(path, "it contains a character that is not allowed in names and keys");
  return decoded;
}

function truncatePath(path: string): string {
  return path.length <= DISPLAY_LENGTH ? path : `${path.slice(0, DISPLAY_LENGTH)}…`;
}

const STREAM_PATH = /^\/+restate\/(?:scope\/[^/?]+\/)?streams\//;

/** Returns true if the response may be server-sent events, which neither a plain connection nor a call link can carry. */
export function isEventStreamRequest(method: string | undefined, target = ""): boolean {
  return method === "GET" && STREAM_PATH.test(splitAbsoluteTarget(target).url);
}
