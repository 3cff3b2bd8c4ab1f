/**
 * Normalizes hosts and origins from the way operators write them in the configuration to the form that requests use. The
 * functions return undefined for a value that no request can match.
 */

import { AUTHORITY_PATTERN } from "../http/access.ts";

const SCHEME = /^[a-z][a-z\d+.-]*:\/\//i;
/**
 * The ports that are removed from a host. Clients omit their scheme's default port, and behind a reverse proxy the client's
 * scheme can differ from the server's.
 */
const UNSAID_PORTS = new Set(["80", "443"]);

/** Normalizes a host. For example, "https://Jobs.example.com/" becomes "jobs.example.com". */
export function normalizeHost(written: string): string | undefined {
  const url = parsed(written);
  if (url === null || url.pathname !== "/" || url.search !== "" || url.hash !== "") return undefined;
  const host = UNSAID_PORTS.has(url.port) ? url.hostname : url.host;
  return AUTHORITY_PATTERN.test(host) ? host : undefined;
}

/** Normalizes an origin. For example, "https://App.example.com/" becomes "https://app.example.com". */
export function normalizeOrigin(written: string): string | undefined {
  if (written === "*" || written === "null") return written;
  const url = SCHEME.test(written) ? URL.parse(written) : null;
  if (url === null || url.pathname.length > 1 || url.search !== "" || url.hash !== "") return undefined;
  // `URL` reports no origin for the schemes that browser extensions use.
  return url.origin === "null" ? `${url.protocol}//${url.host}` : url.origin;
}

/** Parses a value as a URL. A bare host name needs a scheme, and an IPv6 address also needs brackets. */
function parsed(written: string): URL | null {
  if (SCHEME.test(written)) return URL.parse(written);
  return URL.parse(`http://${written}`) ?? URL.parse(`http://[${written}]`);
}
