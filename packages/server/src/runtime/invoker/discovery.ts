/**
 * Fetches and validates the manifest of an endpoint.
 *
 * Endpoints that use Holdfast's SDK respond over HTTP/1.1. Many endpoints that use Restate's SDKs support only cleartext
 * HTTP/2 with prior knowledge, so discovery falls back to HTTP/2 if there is no HTTP/1.1 response.
 *
 * If the endpoint responds over HTTP/1.1 and uses one request per attempt, as Restate's SDKs do, discovery also probes
 * HTTP/2. Many of these endpoints need HTTP/2 to receive notifications during an attempt.
 */

import { setTimeout as sleep } from "node:timers/promises";

import {
  ACCEPTS_OPTIONS_HEADER,
  ACCEPTS_RELEASE_HEADER,
  type EndpointManifest,
  HoldfastError,
  isRestateEndpoint,
  tagLossyIntegers,
  MANIFEST_MEDIA_TYPE,
  HANDLER_OPTIONS,
  NEW_SEEDS_MANIFEST_FIELD,
  STATE_MANIFEST_FIELD,
} from "@holdfast/protocol";

import { jsonLimitReason, normalizeHeaders, systemClock } from "../../base/index.ts";
import { INCOMPLETE_RESPONSE_CODE, incompatibleError, unreachableError } from "./discovery-errors.ts";
import { discoverOverHttp1, type DiscoveryRequest, type DiscoveryResponse } from "./discovery-request.ts";
import type { EndpointResolver } from "./endpoint-address.ts";
import { checkManifest } from "./manifest-check.ts";
import { RESTATE_ENDPOINT_HEADERS } from "./restate/http-exchange.ts";
import { discoverLambda, discoverOverHttp2 } from "./restate/http2-lambda-discovery.ts";
import { RESTATE_PROTOCOL_DEFAULT } from "./restate/protocol-versions.ts";
import {
  isRestateManifestMediaType,
  RESTATE_MANIFEST_MEDIA_TYPES,
  translateRestateManifest,
  type ManifestOrigin,
} from "./restate/restate-manifest.ts";
import { redirectsTo, routePath } from "./route-path.ts";
import { explainSignatureProblem } from "./signature-problems.ts";

// Retries the manifest request after transient errors, so that a registration does not fail while the endpoint is starting.
// A starting endpoint refuses connections, or its proxy returns an error status. All other errors are reported immediately.

/** The delay before each retry. */
const PAUSES_MS = [100, 200, 400];
/** The retry deadline, measured from the first attempt, in ms. */
const TRY_UNTIL_MS = 5_000;

const TEMPORARY_STATUSES: ReadonlySet<number> = new Set([408, 429, 500, 502, 503, 504]);

/** Transient errors, such as a refused or reset connection, no route to the host, or a failed DNS lookup. */
const TRANSIENT_ERRORS: ReadonlySet<string> = new Set([
  "EAI_AGAIN",
  "ECONNABORTED",
  "ECONNREFUSED",
  "ECONNRESET",
  "EHOSTDOWN",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "ENOTFOUND",
  "EPIPE",
  "ETIMEDOUT",
]);

/** Calls `send`, retries transient failures a limited number of times, and returns the last response. */
async function retryDiscovery(send: () => Promise<DiscoveryResponse>): Promise<DiscoveryResponse> {
  const start = systemClock.elapsed();
  for (const pauseMs of PAUSES_MS) {
    if (systemClock.elapsed() - start + pauseMs > TRY_UNTIL_MS) break;
    try {
      const response = await send();
      if (!TEMPORARY_STATUSES.has(response.status)) return response;
    } catch (error) {
      if (!isTransientError(error)) throw error;
    }
    await sleep(pauseMs);
  }
  return await send();
}

function isTransientError(error: unknown): boolean {
  const isUnreachable = error instanceof HoldfastError && error.code === "deployment-unreachable";
  return isUnreachable && typeof error.cause === "string" && TRANSIENT_ERRORS.has(error.cause);
}

export { checkManifest } from "./manifest-check.ts";

const NEGOTIATED_FIELDS = HANDLER_OPTIONS.filter(({ isNegotiated }) => isNegotiated).map(
  ({ field }) => field,
);

/** The maximum nesting depth of a manifest. JSON schemas nest deeper than the values that they describe. */
const MANIFEST_DEPTH_MAX = 256;
/** The `Accept` header. It has no quality values, because one of Restate's SDKs compares the elements literally. */
const ACCEPT: string = [MANIFEST_MEDIA_TYPE, ...RESTATE_MANIFEST_MEDIA_TYPES].join(", ");
/**
 * Status codes that suggest that the server expects another HTTP version or another form of request. Node responds with 403
 * to a TLS client that does not offer HTTP/2.
 */
const FALLBACK_STATUSES: ReadonlySet<number> = new Set([400, 403, 415, 426, 505]);

export type DiscoveryOptions = {
  /** Never use HTTP/2 with this endpoint. */
  readonly http11Only?: boolean;
  /** True if the endpoint is a Lambda function. See `RestateProtocolSupport.lambda`. */
  readonly isLambda?: boolean;
  /** Creates the authentication headers. Called for each request, because endpoints accept a signature only once. */
  readonly sign?: (path: string) => Readonly<Record<string, string>>;
  readonly restateVersionMax?: number;
};

/** Returns the manifest of the endpoint at `url`. Every failure is a `HoldfastError` that names the endpoint and the cause. */
export async function discoverManifest(
  url: string,
  headers: Readonly<Record<string, string>>,
  addresses: EndpointResolver,
  options: DiscoveryOptions = {},
): Promise<EndpointManifest> {
  const base = parseUrl(url);
  // Lowercase the names, so that headers that differ only in case are not sent twice.
  const named = normalizeHeaders(Object.entries(headers));
  let path = routePath(base, "/discover", false);
  const request = (): DiscoveryRequest => ({
    url,
    base,
    path,
    headers: {
      ...named,
      ...options.sign?.(path),
      ...RESTATE_ENDPOINT_HEADERS,
      accept: ACCEPT,
      [ACCEPTS_RELEASE_HEADER]: "1",
      [ACCEPTS_OPTIONS_HEADER]: [...NEGOTIATED_FIELDS, STATE_MANIFEST_FIELD, NEW_SEEDS_MANIFEST_FIELD].join(),
    },
    addresses,
  });
  const read = (response: DiscoveryResponse): EndpointManifest => readResponse(url, response, options);
  if (options.isLambda === true) {
    // AWS function URLs wrap requests in Lambda events themselves, so a function behind such a URL acts as an ordinary
    // endpoint.
    const unwrapped = { ...options, isLambda: false };
    return await discoverAsLambda(request, read, () => discoverManifest(url, headers, addresses, unwrapped));
  }
  let first = await retryDiscovery(() => discoverOnce(request, options));
  const pathWithSlash = routePath(base, "/discover", true);
  if (redirectsTo(first, base, pathWithSlash)) {
    path = pathWithSlash;
    first = await retryDiscovery(() => discoverOnce(request, options));
  }
  if (first.http === "2" || options.http11Only === true) return read(first);
  const manifest = read(first);
  if (!isDrivenByRequests(manifest)) return manifest;
  // The endpoint has just responded over HTTP/1.1. If it does not support HTTP/2, keep using HTTP/1.1.
  const second = await retryDiscovery(() => discoverOverHttp2(request())).catch(() => first);
  const isManifest = isRestateManifestMediaType(second.type) || second.type === MANIFEST_MEDIA_TYPE;
  return second.status === 200 && isManifest ? read(second) : manifest;
}

/** Returns true if each attempt is a separate HTTP request. With HTTP/2, many such requests share one connection. */
function isDrivenByRequests(manifest: EndpointManifest): boolean {
  return isRestateEndpoint(manifest) || manifest.wires[0] === "request-response";
}

/**
 * Runs discovery against a Lambda function. Falls back to `otherwise` if the response is not from a function that serves
 * handlers.
 */
async function discoverAsLambda(
  request: () => DiscoveryRequest,
  read: (response: DiscoveryResponse) => EndpointManifest,
  otherwise: () => Promise<EndpointManifest>,
): Promise<EndpointManifest> {
  let reason: string;
  try {
    const response = await retryDiscovery(() => discoverLambda(request()));
    if (response.status === 200) return read(response);
    reason = `the endpoint returned status ${response.status}`;
  } catch (error) {
    // If there was no response at all, `otherwise` would also fail.
    if (!(error instanceof HoldfastError) || error.cause !== INCOMPLETE_RESPONSE_CODE) throw error;
    reason = String(error.details["reason"]);
  }
  try {
    return await otherwise();
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    const both = `with "use_lambda": ${reason}; without it: ${String(error.details["reason"])}`;
    throw new HoldfastError(error.code, { ...error.details, reason: both });
  }
}

/** Tries HTTP/1.1, then HTTP/2 if the endpoint may need it. */
async function discoverOnce(
  request: () => DiscoveryRequest,
  options: DiscoveryOptions,
): Promise<DiscoveryResponse> {
  if (options.http11Only === true) return await discoverOverHttp1(request());
  const first = await discoverOverHttp1(request()).catch((error: unknown) => {
    if (!mayNeedHttp2(error)) throw error;
    return retryOverHttp2(request(), error as HoldfastError);
  });
  const isRejection = first.http === "1.1" && FALLBACK_STATUSES.has(first.status);
  return isRejection ? await discoverOverHttp2(request()).catch(() => first) : first;
}

/** Returns true for errors that an HTTP/1.1 client gets from an HTTP/2 server: an unparsable response or a closed connection. */
function mayNeedHttp2(error: unknown): boolean {
  const code = error instanceof HoldfastError ? error.cause : undefined;
  if (typeof code !== "string") return false;
  return /^(HPE_|ERR_SSL_)/.test(code) || code === "ECONNRESET" || code === "EPIPE" || code === "EPROTO";
}

async function retryOverHttp2(request: DiscoveryRequest, first: HoldfastError): Promise<DiscoveryResponse> {
  try {
    return await discoverOverHttp2(request);
  } catch (error) {
    if (!(error instanceof HoldfastError) || error.code !== "deployment-unreachable") throw error;
    const [over1, over2] = [first, error].map(({ details }) => String(details["reason"]));
    const { cause } = isTransientError(error) ? error : first;
    throw unreachableError(request.url, `over HTTP/1.1: ${over1}; over HTTP/2: ${over2}`, String(cause));
  }
}

function readResponse(url: string, response: DiscoveryResponse, options: DiscoveryOptions): EndpointManifest {
  const { status, type, text } = response;
  // Never quote the response body of an unknown server. The status code is enough to diagnose the problem.
  if (status !== 200) {
    throw incompatibleError(url, `GET /discover returned status ${status}${statusHint(response)}`);
  }
  if (type === MANIFEST_MEDIA_TYPE) {
    const { http: _, ...manifest } = parseEndpointManifest(url, text);
    return response.http === "2" && isDrivenByRequests(manifest) ? { ...manifest, http: "2" } : manifest;
  }
  if (isRestateManifestMediaType(type)) {
    const { restateVersionMax: versionMax = RESTATE_PROTOCOL_DEFAULT, isLambda = false } = options;
    return parseRestateManifest(url, text, { ...response, versionMax, isLambda });
  }
  throw incompatibleError(
    url,
    `GET /discover returned ${formatContentType(type)}, expected ${MANIFEST_MEDIA_TYPE}`,
  );
}

function statusHint({ status, headers }: DiscoveryResponse): string {
  const problem = explainSignatureProblem(headers);
  if (problem !== undefined) return `: ${problem}`;
  if (status >= 300 && status < 400)
    return ". Redirects to another address are not followed. Register the final URL, and exempt it from login redirects";
  if (status >= 500) return ". Check the endpoint's log for the error";
  if (status === 404)
    return ". Check that this is the address of an SDK endpoint. If the endpoint sets basePath, it must be the whole path of this URL. Without identityKeys, you can omit basePath";
  if (status !== 401 && status !== 403) return ". Check that this is the address of an SDK endpoint";
  return ". The endpoint may require additional headers, or this server's key in its identityKeys (`holdfast version --server` shows the key)";
}

export function parseEndpointManifest(url: string, text: string): EndpointManifest {
  const manifest = checkManifest(url, parseJson(url, text));
  // Only `parseRestateManifest` may set this field. An endpoint that uses Holdfast's SDK must not send it.
  if (manifest.restate !== undefined)
    throw incompatibleError(url, 'its manifest has the unknown field "restate"');
  return withExactSchedules(manifest, text);
}

/** A manifest is stored with JavaScript numbers, so a large integer in the input of a declared schedule becomes a `$bigint`. */
function withExactSchedules(manifest: EndpointManifest, text: string): EndpointManifest {
  const tagged = tagLossyIntegers(text);
  if (tagged === text) return manifest;
  const exact = JSON.parse(tagged) as EndpointManifest;
  for (const [s, service] of manifest.services.entries())
    for (const [h, handler] of service.handlers.entries())
      for (const [at, schedule] of (handler.schedules ?? []).entries())
        if (schedule.input !== undefined)
          Object.assign(schedule, { input: exact.services[s]?.handlers[h]?.schedules?.[at]?.input });
  return manifest;
}

export function parseRestateManifest(url: string, text: string, response: ManifestOrigin): EndpointManifest {
  return checkManifest(url, translateRestateManifest(url, parseJson(url, text), response));
}

function parseJson(url: string, text: string): unknown {
  // A deeply nested manifest would overflow the stack when it is written to the log.
  const excess = jsonLimitReason(text, MANIFEST_DEPTH_MAX);
  if (excess !== undefined) throw incompatibleError(url, `its manifest ${excess}`);
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw incompatibleError(url, "the response to GET /discover is not valid JSON", cause);
  }
}

function parseUrl(url: string): URL {
  const parsed = URL.parse(url);
  if (parsed === null) throw unreachableError(url, "the address is not a valid URL");
  if (parsed.protocol !== "http:" && parsed.protocol !== "https:") {
    throw unreachableError(url, `the scheme "${parsed.protocol}" is not supported; use http: or https:`);
  }
  if (parsed.username !== "" || parsed.password !== "")
    throw unreachableError(url, "the URL must not contain credentials; use headers instead");
  return parsed;
}

/** Formats a content type for an error message. The header is untrusted, so only the type and subtype are included. */
function formatContentType(type: string): string {
  const name = /^[a-z]{1,20}\/[a-z0-9.+-]{1,60}(?=\s*(?:;|$))/i.exec(type)?.[0];
  return name === undefined ? "no content type" : `content type ${name}`;
}
