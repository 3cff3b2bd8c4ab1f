/** Sends `GET /discover` over HTTP/1.1 and returns the response without validating it. */

import {
  request as httpRequest,
  type ClientRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
} from "node:http";
import { request as httpsRequest } from "node:https";

import { errorMessage, HoldfastError } from "@holdfast/protocol";

import { INCOMPLETE_RESPONSE_CODE, incompatibleError, unreachableError } from "./discovery-errors.ts";
import type { EndpointResolver } from "./endpoint-address.ts";

export const DISCOVERY_TIMEOUT_MS = 10_000;
export const MANIFEST_BYTES_MAX: number = 1024 * 1024;

export type DiscoveryRequest = {
  /** The URL as the operator entered it. Used in error messages. */
  readonly url: string;
  readonly base: URL;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly addresses: EndpointResolver;
};

export type DiscoveryResponse = {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** The content type of the response, or "" if it has none. */
  readonly type: string;
  /** The SDK name from the `x-restate-server` header, or "" if the header is missing. */
  readonly server: string;
  readonly text: string;
  readonly http: "1.1" | "2";
};

function send({ base, path, url, headers, addresses }: DiscoveryRequest): ClientRequest {
  const to = addresses.connectOptions(base);
  try {
    return (base.protocol === "https:" ? httpsRequest : httpRequest)({
      ...to,
      path,
      method: "GET",
      headers,
      signal: AbortSignal.timeout(DISCOVERY_TIMEOUT_MS),
    });
  } catch (error) {
    // The headers come from the operator, and Node throws on an invalid name or value.
    throw unreachableError(url, errorMessage(error));
  }
}

/** Rejects with a `HoldfastError` if the endpoint does not respond. The caller validates the response. */
export function discoverOverHttp1(discovery: DiscoveryRequest): Promise<DiscoveryResponse> {
  const { url } = discovery;
  return new Promise((resolve, reject) => {
    const request = send(discovery);
    request.on("response", (response) => readResponse(url, response, resolve, reject));
    request.on("error", (error: NodeJS.ErrnoException) => {
      if (error instanceof HoldfastError) {
        reject(error);
        return;
      }
      const isTimeout = error.name === "TimeoutError" || error.code === "ABORT_ERR";
      const reason = isTimeout
        ? `no response within ${DISCOVERY_TIMEOUT_MS} ms`
        : (error.code ?? error.message);
      reject(unreachableError(url, reason, error.code));
    });
    request.end();
  });
}

function readResponse(
  url: string,
  response: IncomingMessage,
  resolve: (response: DiscoveryResponse) => void,
  reject: (reason: Error) => void,
): void {
  const { "content-type": type = "", "x-restate-server": server } = response.headers;
  const chunks: Uint8Array[] = [];
  let size = 0;
  response.on("data", (chunk: Uint8Array) => {
    size += chunk.length;
    chunks.push(chunk);
    if (size > MANIFEST_BYTES_MAX) {
      response.destroy();
      reject(manifestTooLarge(url));
    }
  });
  response.on("end", () =>
    resolve({
      status: response.statusCode ?? 0,
      headers: response.headers,
      type,
      server: typeof server === "string" ? server : "",
      text: Buffer.concat(chunks).toString("utf8"),
      http: "1.1",
    }),
  );
  response.on("error", (error) =>
    reject(
      unreachableError(
        url,
        `the connection was lost during GET /discover: ${error.message}`,
        INCOMPLETE_RESPONSE_CODE,
      ),
    ),
  );
}

export function manifestTooLarge(url: string): HoldfastError {
  return incompatibleError(url, `its manifest is larger than ${MANIFEST_BYTES_MAX} bytes`);
}
