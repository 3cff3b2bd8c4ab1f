/** Corrects redirects in which an instance names its own address, which clients cannot reach. */

import type { HostPort } from "../model/interfaces/region.ts";
import { unbracketedHost, urlPort } from "../network/proxy-choice.ts";
import type { RequestOrigin } from "./request-origin.ts";

/** Splits an absolute or scheme-relative URL without normalizing its path, query or fragment. */
const ABSOLUTE_URL = /^(https?:)?\/\/([^/\\?#]+)(.*)$/is;
const LOOPBACK = /^(localhost|127\.\d+\.\d+\.\d+|::1)$/;
const ALL_INTERFACES = new Set(["0.0.0.0", "::"]);

/**
 * Returns the `Location` header for the client. A URL of the instance itself becomes a path, which the client resolves
 * against the URL that it requested. That is correct even behind a proxy that changes the scheme, host or port.
 */
export function correctLocation(
  location: string,
  instance: HostPort,
  origin: Pick<RequestOrigin, "protocol">,
): string {
  const [, scheme = "", authority, rest = ""] = ABSOLUTE_URL.exec(location) ?? [];
  const url = authority === undefined ? null : URL.parse(`${scheme || "http:"}//${authority}`);
  const isDowngrade = scheme.toLowerCase() === "http:" && /^https\b/i.test(origin.protocol);
  if (url === null || !isInstanceUrl(url, instance, isDowngrade)) return location;
  const path = rest.startsWith("/") ? rest : `/${rest}`;
  // A client would read the segment after two slashes as a host. Browsers treat "\" as "/", and ignore tabs.
  return /^\/[/\\\t]/.test(path) ? `/.${path}` : path;
}

function isInstanceUrl(url: URL, instance: HostPort, isDowngrade: boolean): boolean {
  const host = unbracketedHost(url);
  const port = urlPort(url);
  if (port !== (instance.ownPort ?? instance.port)) return false;
  if (ALL_INTERFACES.has(host) || host === instance.ownHost) return true;
  if (!LOOPBACK.test(host)) return host === instance.host;
  // An application may choose a common port such as 8080, which a program on the client's machine may use too. A redirect from
  // HTTPS to plain HTTP on loopback is how a sign-in returns to such a program (RFC 8252), so it must stay intact.
  return instance.ownPort === undefined || !isDowngrade;
}
