import type { IncomingMessage } from "node:http";

import type { Origin } from "./origin.ts";

type Head = Pick<IncomingMessage, "headers"> & { readonly rawHeaders: readonly string[] };
type Fields = Record<string, string | string[]>;

/** Headers that concern a single connection, and are not forwarded. */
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

/** `Connection` cannot take these away: without them the next hop would not know where a message goes, or where it ends. */
const INDISPENSABLE = new Set(["host", "content-length"]);

/** Header with which the edge requests one deployment from itself. */
export const VISIT_HEADER = "x-slipway-visit";

/** What says where a request comes from. Only the edge says that: an application cannot know whom to believe. */
const OWN = /^(x-forwarded-.*|forwarded|x-real-ip|x-slipway-visit)$/;

/** What is asked for, without the host name that clients of proxies put before it. */
export function pathOf({ url = "/" }: IncomingMessage): string {
  const path = url.replace(/^https?:\/\/[^/?#]*/i, "");
  return path.startsWith("/") || path === "*" ? path : `/${path}`;
}

/**
 * Headers for the instance, as a flat list of names and values. A body without a length is sent in chunks, and has to be said to
 * be: for methods that have no body as a rule Node says nothing by itself, and the instance would take it for the next request.
 */
export function requestHeaders(request: IncomingMessage, origin: Origin): string[] {
  const isChunked = request.headers["transfer-encoding"] !== undefined;
  return [
    ...(isChunked ? ["Transfer-Encoding", "chunked"] : []),
    ...forwarded(request, (name) => OWN.test(name)),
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

/** The same for a request that asks for another protocol: the request for it has to arrive. */
export function upgradeHeaders(request: IncomingMessage, origin: Origin): string[] {
  const protocol = request.headers.upgrade ?? "";
  return [...requestHeaders(request, origin), "Connection", "Upgrade", "Upgrade", protocol];
}

/** The same for an instance that speaks HTTP/2. The edge answers `Expect` itself. */
export function http2Headers(request: IncomingMessage, origin: Origin): Fields {
  const fields = fieldsOf(requestHeaders(request, origin));
  for (const name of ["host", "transfer-encoding", "expect", "http2-settings"]) delete fields[name];
  if (/\btrailers\b/i.test(String(request.headers["te"]))) fields["te"] = "trailers";
  fields[":method"] = request.method ?? "GET";
  fields[":authority"] = request.headers.host ?? "";
  fields[":path"] = pathOf(request);
  return fields;
}

/** By their names in lower case, without HTTP/2's own. Values are not joined: gRPC's metadata would change by that. */
export function fieldsOf(raw: readonly string[]): Fields {
  const fields = Object.create(null) as Fields;
  for (let index = 0; index + 1 < raw.length; index += 2) {
    const [name, value] = [raw[index]?.toLowerCase() ?? "", raw[index + 1] ?? ""];
    const known = fields[name];
    if (!name.startsWith(":")) fields[name] = known === undefined ? value : [known, value].flat();
  }
  return fields;
}

/** Headers for the visitor. */
export function responseHeaders(response: Head, additions: Readonly<Record<string, string>>): string[] {
  return [...forwarded(response, () => false), ...Object.entries(additions).flat()];
}

/** The headers of a message without those of its connection. */
function forwarded({ rawHeaders, headers }: Head, isLeftOut: (name: string) => boolean): string[] {
  const { connection = "close" } = headers;
  const isUsual = connection === "keep-alive" || connection === "close";
  const named = isUsual ? undefined : connection.split(",").map((name) => name.trim().toLowerCase());
  const kept: string[] = [];
  for (let index = 0; index + 1 < rawHeaders.length; index += 2) {
    const name = rawHeaders[index] ?? "";
    const lower = name.toLowerCase();
    if (named?.includes(lower) === true && !INDISPENSABLE.has(lower)) continue;
    if (!HOP_BY_HOP.has(lower) && !isLeftOut(lower)) kept.push(name, rawHeaders[index + 1] ?? "");
  }
  return kept;
}
