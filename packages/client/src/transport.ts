/** Sends requests. Builds URLs and headers, and converts unsuccessful responses to errors. */
import {
  stringifyFiniteJson,
  requireRawBytes,
  stringifyExactJson,
  type AnyHandlerRef,
} from "@holdfast/protocol";

import { errorFromResponse, HoldfastClientError } from "./errors.ts";
import type { ClientServerSelector } from "./failover-server-selector.ts";
import { retryOverloaded } from "./overload-retry.ts";
import type { ClientCodec } from "./value-codec.ts";

export interface ClientTransportOptions {
  readonly servers: ClientServerSelector;
  /** See the option of `connect`. */
  readonly overloadRetries?: number | undefined;
  readonly values: ClientCodec;
  /** Headers to send with every request. */
  readonly headers: Readonly<Record<string, string>>;
}

export interface RequestOptions {
  readonly method?: string;
  /** The query parameters. Undefined values are omitted. */
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** A value in its stored form, which is JSON, or the input of a raw handler. */
  readonly body?: Uint8Array;
  /** The content type of the body, unless `headers` has one. Default: JSON. */
  readonly contentType?: string;
  /** Stops waiting when aborted. Work that has already started continues. */
  readonly signal?: AbortSignal | undefined;
  /** True if the request is idempotent. Default: true for GET. */
  readonly isRepeatable?: boolean;
}

export class ClientTransport {
  readonly values: ClientCodec;
  readonly #options: ClientTransportOptions;

  constructor(options: ClientTransportOptions) {
    this.#options = options;
    this.values = options.values;
  }

  /** Returns a copy that adds these headers to every request. */
  with(headers: Readonly<Record<string, string>>): ClientTransport {
    return new ClientTransport({ ...this.#options, headers: { ...this.#options.headers, ...headers } });
  }

  /** Sends a request. Throws HoldfastClientError if the response is unsuccessful or there is no response. */
  async send(segments: readonly string[], request: RequestOptions = {}): Promise<Response> {
    const response = await this.receive(segments, request);
    if (response.ok) return response;
    throw await errorFromResponse(response, this.values.parse);
  }

  /** Sends a request and returns the response, regardless of its status. Throws HoldfastClientError if there is no response. */
  async receive(segments: readonly string[], request: RequestOptions = {}): Promise<Response> {
    const { method = "GET", body, signal, isRepeatable = method === "GET" } = request;
    const { contentType = "application/json" } = request;
    const hasType = Object.keys(request.headers ?? {}).some(
      (name) => /^content-type$/i.test(name) && request.headers?.[name],
    );
    const headers = sendable({
      ...this.#options.headers,
      ...(body === undefined || body.length === 0 || hasType ? {} : { "content-type": contentType }),
      ...request.headers,
    });
    const init = {
      method,
      headers,
      ...(body === undefined ? {} : { body: body as Uint8Array<ArrayBuffer> }),
      ...(signal === undefined || signal === null ? {} : { signal }),
    };
    const path = encodePath(segments) + encodeQuery(request.query ?? {});
    const { servers, overloadRetries } = this.#options;
    return retryOverloaded(() => servers.send({ path, init, isRepeatable }), signal, overloadRetries);
  }

  /** Sends a request and decodes the value in the response. */
  async value(segments: readonly string[], request?: RequestOptions): Promise<unknown> {
    const response = await this.send(segments, request);
    return this.values.decode(new Uint8Array(await response.arrayBuffer()));
  }

  /** Sends a request and parses the JSON response. */
  async json<Body>(segments: readonly string[], request?: RequestOptions): Promise<Body> {
    const response = await this.send(segments, request);
    return this.values.parse(await response.text()) as Body;
  }

  /** Sends a JSON body and parses the JSON response. */
  async exchange<Body>(
    method: string,
    segments: readonly string[],
    body: object,
    query?: RequestOptions["query"],
  ): Promise<Body> {
    const bytes = encodeAdminJsonBody(body);
    return this.json(segments, { method, body: bytes, ...(query === undefined ? {} : { query }) });
  }
}

/** `fetch` derives these from the body. A length that was copied from another request would truncate the input. */
const FRAMING_HEADER = /^(content-length|transfer-encoding)$/i;

/**
 * Drops framing headers and headers that have no value. If names differ only in case, keeps the last header, because
 * `fetch` would join their values. Throws a TypeError for characters that are invalid in a header, because `fetch` would
 * otherwise fail as if the server were unreachable.
 */
function sendable(headers: Readonly<Record<string, string>>): Record<string, string> {
  const provided = Object.entries(headers).filter(
    ([name, value]) => value !== undefined && value !== null && !FRAMING_HEADER.test(name),
  );
  for (const [name, value] of provided) {
    const odd = /[^\t\x20-\x7e\x80-\xff]/u.exec(value)?.[0];
    if (odd === undefined) continue;
    throw new TypeError(
      `The header ${JSON.stringify(name)} cannot contain ${JSON.stringify(odd)}. Encode the value, for example with encodeURIComponent.`,
    );
  }
  return Object.fromEntries(new Map(provided.map((header) => [header[0].toLowerCase(), header])).values());
}

export function bearerHeader(token: string | undefined): Record<string, string> {
  return token === undefined || token === null ? {} : { authorization: `Bearer ${token.trim()}` };
}

/** Returns the body of a call to the handler. A raw handler receives the input's bytes without encoding. */
export function encodeCallBody(
  { values }: ClientTransport,
  { isRaw }: AnyHandlerRef,
  input: unknown,
): Pick<RequestOptions, "body" | "contentType"> {
  if (isRaw !== true) return { body: values.encode(input, "input") };
  const contentType = typeof input === "string" ? "text/plain; charset=utf-8" : "application/octet-stream";
  return { body: requireRawBytes(input), contentType };
}

function encodePath(segments: readonly string[]): string {
  return segments.map((segment) => `/${encodeSegment(segment)}`).join("");
}

function encodeSegment(segment: string): string {
  if (typeof segment !== "string" && !Number.isFinite(segment)) {
    throw new TypeError(
      `An ID, key or name must be a string, but got ${segment === null || typeof segment === "number" ? String(segment) : typeof segment}.`,
    );
  }
  // A lone surrogate has no UTF-8 encoding. It becomes U+FFFD, as it does in a handler.
  const text = String(segment).toWellFormed();
  if (text !== "" && text !== "." && text !== "..") return encodeURIComponent(text);
  throw new TypeError(`"${segment}" cannot be used in a URL path. A key must not be empty, "." or "..".`);
}

function encodeQuery(query: NonNullable<RequestOptions["query"]>): string {
  const pairs = Object.entries(query).filter(([, value]) => value !== undefined && value !== null);
  if (pairs.length === 0) return "";
  return `?${new URLSearchParams(pairs.map(([name, value]) => [name, String(value)]))}`;
}

/**
 * Encodes a string as UTF-8 with one character per byte, as headers require. The server decodes idempotency keys and reasons
 * as UTF-8.
 */
export function toUtf8Header(text: string): string {
  return String.fromCharCode(...new TextEncoder().encode(text));
}

/** Encodes the body of an admin request. Throws `request-invalid` for a value that JSON would turn into null. */
export function encodeAdminJsonBody(body: object): Uint8Array {
  stringifyFiniteJson(
    body,
    (details, hint) =>
      new HoldfastClientError(`The request is invalid: ${details.reason}`, {
        code: "request-invalid",
        status: 400,
        hint,
        details,
        source: "admin",
      }),
  );
  return new TextEncoder().encode(stringifyExactJson(body));
}
