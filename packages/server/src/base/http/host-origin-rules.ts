/**
 * Decides which requests a listener accepts. Any web page that the user opens can reach a server on a loopback address,
 * either directly or under a name that an attacker's DNS resolves to it (DNS rebinding). The Host header must therefore
 * contain one of the server's names, and cross-origin browser requests are rejected.
 */

import { HoldfastError } from "@holdfast/protocol";

import type { HttpRequest } from "./http-messages.ts";
import { isJsonType } from "./json-request.ts";
import { splitAbsoluteTarget } from "./request-path.ts";
import { malformedRequest } from "./response.ts";

export type OriginRules = {
  /**
   * The accepted values of the Host header: "name" for any port, or "name:port" for one port. An empty list accepts any
   * name.
   */
  readonly hosts: readonly string[];
  /** If true, cross-origin browser requests are rejected. */
  readonly refuseCrossSite: boolean;
  /** The origins that are allowed despite `refuseCrossSite`. "*" allows all. */
  readonly origins: readonly string[];
};

/** Matches a host name or an IP address, with an optional port. */
export const HOST_PORT_PATTERN: RegExp = /^([\w.-]+|\[[0-9a-fA-F:.]+\])(?::\d{1,5})?$/;
const DISPLAY_LENGTH = 200;
const LOOPBACK_HOSTS = ["localhost", "127.0.0.1", "[::1]"];

export function isLoopbackAddress(host: string): boolean {
  return host === "localhost" || host === "::1" || host === "[::1]" || /^127(\.\d{1,3}){3}$/.test(host);
}

/**
 * Returns the hosts that a listener accepts: the configured names, plus its own names if it is bound to a loopback address.
 * An empty list accepts any host.
 */
export function allowedHosts(bind: string, configured: readonly string[]): readonly string[] {
  if (!isLoopbackAddress(bind)) return configured.map((name) => name.toLowerCase());
  const own = bind.includes(":") && !bind.startsWith("[") ? `[${bind}]` : bind;
  return [...new Set([...LOOPBACK_HOSTS, own, ...configured].map((name) => name.toLowerCase()))];
}

/** Checks a request against the rules. Throws `host-not-allowed`, `request-malformed` or `origin-not-allowed`. */
export function verifyOrigin(rules: OriginRules, req: HttpRequest): void {
  // The server that forwarded the request has already checked it.
  if (req.forwarded !== undefined) return;
  const { host } = req.headers;
  if (host === undefined ? req.httpVersion !== "1.0" : host.includes(","))
    throw malformedRequest("it must have exactly one Host header");
  const authority = HOST_PORT_PATTERN.exec(host ?? "");
  if (authority === null && host !== undefined && rules.hosts.length === 0)
    throw malformedRequest("the Host header must be a host name with an optional port");
  if (rules.hosts.length > 0 && !isOneOf(rules.hosts, authority)) {
    throw new HoldfastError("host-not-allowed", { host: (host ?? "").slice(0, DISPLAY_LENGTH) });
  }
  const { authority: addressed } = splitAbsoluteTarget(req.url ?? "/");
  if (addressed !== undefined && addressed.toLowerCase() !== host?.toLowerCase())
    throw malformedRequest("the request target and the Host header specify different hosts");
  if (rules.refuseCrossSite) checkOrigin(rules, req);
}

export function isOriginAllowed(rules: OriginRules, origin: string): boolean {
  return rules.origins.includes(origin) || rules.origins.includes("*");
}

function checkOrigin(rules: OriginRules, req: HttpRequest): void {
  const { origin, host } = req.headers;
  const site = req.headers["sec-fetch-site"];
  const isOtherPage = site === "cross-site" || site === "same-site";
  const isOtherOrigin = origin !== undefined && !isOwnOrigin(origin, host ?? "");
  if (!isOtherPage && !isOtherOrigin) return;
  if (origin !== undefined && isOriginAllowed(rules, origin)) return;
  throw new HoldfastError("origin-not-allowed", { origin: origin ?? `another site (${site})` });
}

/** Returns true if `origin` matches `host`. Both HTTP and HTTPS are accepted, because a reverse proxy may terminate TLS. */
function isOwnOrigin(origin: string, host: string): boolean {
  return origin.replace(/^https?:\/\//, "").toLowerCase() === host.toLowerCase();
}

function isOneOf(hosts: readonly string[], authority: RegExpExecArray | null): boolean {
  if (authority === null) return false;
  const [full, name = ""] = authority;
  return hosts.includes(name.toLowerCase()) || hosts.includes(full.toLowerCase());
}

/**
 * Rejects a POST that a web page can send without a CORS preflight, that is, one with a form content type or no content
 * type. `verifyOrigin` already checks the origin if the browser sends it. This check covers browsers that do not. Throws
 * `media-type-unsupported`.
 */
export function rejectCsrfPost(req: HttpRequest): void {
  if (req.method !== "POST" || isJsonType(req.headers["content-type"] ?? "")) return;
  // Only Bearer tokens count, because browsers send Basic credentials automatically.
  if (/^bearer /i.test(req.headers.authorization ?? "")) return;
  const contentType = req.headers["content-type"] ?? "";
  throw new HoldfastError(
    "media-type-unsupported",
    { contentType: contentType.slice(0, DISPLAY_LENGTH) },
    {
      hint: "Send content-type: application/json, even without a body. This protects against cross-site requests.",
    },
  );
}
