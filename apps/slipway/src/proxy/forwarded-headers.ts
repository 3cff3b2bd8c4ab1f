import type { IncomingMessage } from "node:http";

import type { HostPort } from "../model/interfaces/region.ts";
import { correctLocation } from "./instance-location.ts";
import type { RequestOrigin } from "./request-origin.ts";

type Head = Pick<IncomingMessage, "headers"> & { readonly rawHeaders: readonly string[] };
type Fields = Record<string, string | string[]>;

/** Hop-by-hop headers, which apply to a single connection and are not forwarded. */
const HOP_BY_HOP = new Set([
  "connection",
  "keep-alive",
  "proxy-authenticate",
  "proxy-authorization",
  "proxy-connection",
  "te",
  "transfer-encoding",
  "upgrade",
]);

/**
 * Headers that are forwarded even if the `Connection` header lists them. The next hop needs them to route the message and to
 * determine the length of its body.
 */
const INDISPENSABLE = new Set(["host", "content-length"]);

/** The header with which an internal request selects a specific deployment. */
export const SMOKE_TEST_HEADER = "x-slipway-visit";

/**
 * Headers that identify a request's origin. The edge proxy drops the client's values and sets its own, because an
 * application cannot tell which values to trust. That includes a trusted proxy's values unless the operator has listed the
 * header, because a proxy usually forwards the headers that it does not set itself.
 */
const OWN = /^(x-forwarded-.*|forwarded|x-real-ip|x-slipway-visit)$/;

/** Headers that the edge proxy sets itself, or needs in order to forward a request. */
const RESERVED = /^(x-forwarded-(for|host|proto)|forwarded|x-slipway-.*)$/;

/** Parses a list of header names into lowercase names. Throws if an entry cannot be a trusted header. */
export function parseTrustedHeaders(list: string): readonly string[] {
  const entries = list.split(/[\s,]+/).filter((entry) => entry !== "");
  return entries.map((entry) => {
    const name = entry.toLowerCase();
    if (!/^[a-z0-9-]+$/.test(name))
      throw new RangeError(
        `"${entry}" is not a header name of letters, digits and hyphens, such as X-Forwarded-Email`,
      );
    if (RESERVED.test(name) || HOP_BY_HOP.has(name) || INDISPENSABLE.has(name))
      throw new RangeError(`the edge proxy manages "${entry}" itself. Remove it from the list`);
    return name;
  });
}

function isRemoved(name: string, { isFromProxy, trustedHeaders }: RequestOrigin): boolean {
  if (trustedHeaders.length === 0) return OWN.test(name);
  if (trustedHeaders.includes(name)) return !isFromProxy;
  // CGI, WSGI and Rack give `X_User` and `X-User` the same name, but a proxy overwrites only the second.
  return OWN.test(name) || trustedHeaders.includes(name.replaceAll(/[_.]/g, "-"));
}

/**
 * Returns the request's path. Removes the scheme and host if the request target is an absolute URL, as it is in requests
 * sent to a proxy.
 */
export function requestPath({ url = "/" }: IncomingMessage): string {
  const path = url.replace(/^https?:\/\/[^/?#]*/i, "");
  return path.startsWith("/") || path === "*" ? path : `/${path}`;
}

/**
 * Returns the headers for the instance as a flat list of names and values. A body without a length must be declared as
 * chunked. Node does not do that for methods that usually have no body, and the instance would then parse the body as the
 * next request.
 */
export function upstreamRequestHeaders(request: IncomingMessage, origin: RequestOrigin): string[] {
  const isChunked = request.headers["transfer-encoding"] !== undefined;
  return [
    ...(isChunked ? ["Transfer-Encoding", "chunked"] : []),
    ...forwarded(request, (name) => isRemoved(name, origin)),
    "X-Forwarded-For",
    origin.addresses,
    "X-Forwarded-Host",
    origin.host,
    "X-Forwarded-Proto",
    origin.protocol,
    "Forwarded",
    origin.forwarded,
  ];
}

/** Like `upstreamRequestHeaders`, for an upgrade request. The upgrade headers must reach the instance. */
export function upstreamUpgradeHeaders(request: IncomingMessage, origin: RequestOrigin): string[] {
  const protocol = request.headers.upgrade ?? "";
  return [...upstreamRequestHeaders(request, origin), "Connection", "Upgrade", "Upgrade", protocol];
}

/** Like `upstreamRequestHeaders`, for an HTTP/2 instance. The edge proxy handles `Expect` itself. */
export function upstreamHttp2Headers(request: IncomingMessage, origin: RequestOrigin): Fields {
  const fields = headersByName(upstreamRequestHeaders(request, origin));
  for (const name of ["host", "transfer-encoding", "expect", "http2-settings"]) delete fields[name];
  if (/\btrailers\b/i.test(String(request.headers["te"]))) fields["te"] = "trailers";
  fields[":method"] = request.method ?? "GET";
  fields[":authority"] = request.headers.host ?? "";
  fields[":path"] = requestPath(request);
  return fields;
}

/**
 * Returns the headers keyed by lowercase name, without HTTP/2 pseudo-headers. Repeated values are not joined, because that
 * would alter gRPC metadata.
 */
export function headersByName(raw: readonly string[]): Fields {
  const fields = Object.create(null) as Fields;
  for (let index = 0; index + 1 < raw.length; index += 2) {
    const [name, value] = [raw[index]?.toLowerCase() ?? "", raw[index + 1] ?? ""];
    const known = fields[name];
    if (!name.startsWith(":")) fields[name] = known === undefined ? value : [known, value].flat();
  }
  return fields;
}

/** Returns the headers for the client as a flat list of names and values. `instance` is the response's sender. */
export function proxiedHeaders(
  response: Head,
  {
    additions,
    origin,
  }: { readonly additions: Readonly<Record<string, string>>; readonly origin: RequestOrigin },
  instance: HostPort,
): string[] {
  const headers = forwarded(response, () => false);
  if (response.headers.location !== undefined)
    for (let index = 0; index < headers.length; index += 2)
      if (headers[index]?.toLowerCase() === "location")
        headers[index + 1] = correctLocation(headers[index + 1] ?? "", instance, origin);
  return [...headers, ...Object.entries(additions).flat()];
}

/** Returns a message's headers without the hop-by-hop headers. */
function forwarded({ rawHeaders, headers }: Head, isLeftOut: (name: string) => boolean): string[] {
  const { connection = "close" } = headers;
  const isStandard = connection === "keep-alive" || connection === "close";
  const named = isStandard ? undefined : connection.split(",").map((name) => name.trim().toLowerCase());
  const retained: string[] = [];
  for (let index = 0; index + 1 < rawHeaders.length; index += 2) {
    const name = rawHeaders[index] ?? "";
    const lower = name.toLowerCase();
    if (named?.includes(lower) === true && !INDISPENSABLE.has(lower)) continue;
    if (!HOP_BY_HOP.has(lower) && !isLeftOut(lower)) retained.push(name, rawHeaders[index + 1] ?? "");
  }
  return retained;
}
