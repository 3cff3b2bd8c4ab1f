/**
 * Selects the headers of a call that are stored in the journal and passed to the handler. It uses an allowlist, because the
 * journal outlives the request and must not contain credentials.
 */

import type { IncomingHttpHeaders } from "node:http";

import { HoldfastError, type HeaderPair } from "@holdfast/protocol";

import { HOP_BY_HOP_HEADERS } from "../header-names.ts";

/** Selects headers by name. Caches its decisions. */
export type HeaderFilter = (headers: IncomingHttpHeaders) => HeaderPair[];

/** These headers are never stored, regardless of the configuration. */
const SECRET = ["authorization", "proxy-authorization", "cookie", "set-cookie"];
/** Patterns of credential headers that are stored only if the configuration allows it. */
export const SECRET_HEADER_PATTERNS: readonly string[] = ["x-api-key", "x-auth-*"];
const CREDENTIALS = [...SECRET, ...SECRET_HEADER_PATTERNS].map(matcher);
/**
 * Headers with these prefixes are never stored either. They are reserved for the server, and a handler must not mistake a
 * caller's value for the server's.
 */
const RESERVED_PREFIXES = ["x-restate-", "x-holdfast-"];
const NONE: readonly string[] = [];
/**
 * The maximum number of cached decisions. The cache is bounded because clients can send arbitrary header names. Once it is
 * full, decisions for new names are not cached.
 */
const REMEMBERED_MAX = 1_000;

/**
 * Creates a filter from patterns of the form "name", "prefix*", "*suffix" and "*". A pattern that starts with "!" excludes
 * headers, and takes precedence regardless of its position. Throws `config-invalid` for an invalid pattern.
 */
export function headerFilter(patterns: readonly string[]): HeaderFilter {
  for (const pattern of patterns) requirePattern(pattern);
  const requested = patterns.filter((pattern) => !pattern.startsWith("!")).map(matcher);
  const excluded = patterns
    .filter((pattern) => pattern.startsWith("!"))
    .map((pattern) => matcher(pattern.slice(1)));
  const decisions = new Map<string, boolean>();
  const decide = (name: string): boolean =>
    !SECRET.includes(name) &&
    // These headers only apply to the connection.
    !HOP_BY_HOP_HEADERS.has(name) &&
    !isReservedHeader(name) &&
    requested.some((matches) => matches(name)) &&
    !excluded.some((matches) => matches(name));
  return (headers) => {
    const stored: HeaderPair[] = [];
    const { connection = "keep-alive" } = headers;
    // The Connection header can name additional hop-by-hop headers.
    const named = connection === "keep-alive" ? NONE : connection.toLowerCase().split(/[\s,]+/);
    for (const name in headers) {
      let isStored = decisions.get(name);
      if (isStored === undefined) {
        isStored = decide(name);
        if (decisions.size < REMEMBERED_MAX) decisions.set(name, isStored);
      }
      const value = headers[name];
      if (isStored && typeof value === "string" && !named.includes(name)) stored.push([name, value]);
    }
    return stored;
  };
}

/** `name` must be lowercase. */
export function isReservedHeader(name: string): boolean {
  return RESERVED_PREFIXES.some((prefix) => name.startsWith(prefix));
}

/** `name` must be lowercase. */
export function isCredentialHeader(name: string): boolean {
  return CREDENTIALS.some((matches) => matches(name));
}

function requirePattern(pattern: string): void {
  const name = pattern.replace(/^!/, "").toLowerCase();
  const problem = !/^(?:[a-z0-9-]+\*?|\*[a-z0-9-]*)$/.test(name)
    ? `"${pattern}" must be a header name, optionally with a leading or trailing *`
    : !pattern.startsWith("!") && SECRET.includes(name)
      ? `"${name}" contains credentials and is never stored`
      : undefined;
  if (problem !== undefined)
    throw new HoldfastError("config-invalid", { key: "ingress.storedHeaders", reason: problem });
}

function matcher(pattern: string): (name: string) => boolean {
  const lower = pattern.toLowerCase();
  if (lower.startsWith("*")) return (name) => name.endsWith(lower.slice(1));
  if (!lower.endsWith("*")) return (name) => name === lower;
  const prefix = lower.slice(0, -1);
  return (name) => name.startsWith(prefix);
}
