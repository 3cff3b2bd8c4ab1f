/** The transport to one deployment that uses a Restate SDK. Each attempt is one HTTP request. */

import type { JournalEntry } from "@holdfast/engine";
import type { RestateProtocolSupport, StartMessage } from "@holdfast/protocol";

import { normalizeHeaders } from "../../../base/index.ts";
import { unreachableError } from "../discovery-errors.ts";
import type { EndpointResolver } from "../endpoint-address.ts";
import { hostHeaderFor } from "../request-signer.ts";
import {
  boundedStartMessage,
  type TransportDown,
  type RemoteTransportOptions,
  type RestateAttemptInfo,
  type SdkSession,
  type SessionListener,
  type DeploymentLink,
  failedSession,
} from "../transport.ts";
import { requestBuffered, NoAnswer, type BufferedEndpointResponse } from "./buffered-request.ts";
import { RESTATE_ENDPOINT_HEADERS, type HttpExchangeHead, type HttpTransport } from "./http-exchange.ts";
import type { RestateRequestSigner } from "./identity-signer.ts";
import { LambdaTransport } from "./lambda-transport.ts";
import { createHttpTransport } from "./leader-fenced-transport.ts";
import { whyRestateCannotReplay } from "./outgoing-journal.ts";
import { restateProtocolMediaType } from "./protocol-versions.ts";
import { RestateSession } from "./restate-session.ts";

export type RestateTransportOptions = RemoteTransportOptions & {
  readonly endpoint: RestateProtocolSupport;
  readonly addresses: EndpointResolver;
  /** If omitted, requests are not signed. */
  readonly signer?: RestateRequestSigner | undefined;
};

/** The timeout for requests other than attempts. A client is waiting for these requests. */
const REQUEST_TIMEOUT_MS = 10_000;

export class RestateTransport implements DeploymentLink {
  readonly #options: RestateTransportOptions;
  readonly #base: URL;
  readonly #commonHeaders: Readonly<Record<string, string>>;
  readonly #transport: HttpTransport;

  constructor(options: RestateTransportOptions) {
    this.#options = options;
    this.#base = new URL(options.url);
    this.#commonHeaders = {
      ...normalizeHeaders(Object.entries(options.headers)),
      ...RESTATE_ENDPOINT_HEADERS,
      host: hostHeaderFor(this.#base, options.headers),
    };
    this.#transport = this.#createHttpTransport();
  }

  #createHttpTransport(): HttpTransport {
    const { clock, addresses, headers, endpoint, whenLeading } = this.#options;
    const options = { clock, addresses, base: this.#base, whenLeading };
    if (endpoint.lambda !== undefined) {
      const host = hostHeaderFor(this.#base, headers);
      const compresses = endpoint.lambda.compression === "zstd";
      return new LambdaTransport({
        ...options,
        headers: { ...normalizeHeaders(Object.entries(headers)), host },
        compresses,
      });
    }
    return createHttpTransport(endpoint.http, options);
  }

  get isReachable(): boolean {
    return this.#transport.isReachable;
  }

  get sessionsMax(): number | undefined {
    return this.#transport.exchangesMax;
  }

  /** Does nothing, because sessions flush automatically at the end of each tick. */
  send(): void {}

  open(
    start: StartMessage,
    journal: readonly JournalEntry[],
    listener: SessionListener,
    attempt: RestateAttemptInfo,
  ): SdkSession {
    const unsendable = whyRestateCannotReplay(journal);
    if (unsendable !== undefined) return failedSession(listener, "protocol-violation", unsendable);
    const { clock, endpoint, messageBytesMax } = this.#options;
    const { version } = attempt;
    return new RestateSession(
      {
        clock,
        transport: this.#transport,
        request: {
          method: "POST",
          path: this.#fullPath(invokePath(start)),
          headers: this.#headers(start, attempt),
        },
        contentType: restateProtocolMediaType(version),
        protocolVersion: version,
        isRequestResponse: endpoint.mode === "request-response" || endpoint.http === "1.1",
        messageBytesMax,
      },
      boundedStartMessage(start, messageBytesMax),
      journal,
      listener,
    );
  }

  /** Sends a request outside of an attempt. `path` is relative to the deployment's URL. Rejects with a `NoAnswer`. */
  post(path: string, body: Uint8Array, timeoutMs: number): Promise<BufferedEndpointResponse> {
    const { clock, signer, messageBytesMax } = this.#options;
    const request: HttpExchangeHead = {
      method: "POST",
      path: this.#fullPath(path),
      headers: {
        ...this.#commonHeaders,
        "content-type": "application/octet-stream",
        // Except for discovery and attempts, SDKs verify the signature against the full request path.
        ...signer?.headersFor(this.#prefix + path, ""),
      },
    };
    return requestBuffered(this.#transport, request, body, { clock, timeoutMs, bytesMax: messageBytesMax });
  }

  /** The path of the deployment's URL. Empty for Lambda functions, which receive only the rest of the path. */
  get #prefix(): string {
    return this.#options.endpoint.lambda !== undefined ? "" : this.#base.pathname.replace(/\/$/, "");
  }

  #fullPath(path: string): string {
    return this.#prefix + path + (this.#options.endpoint.lambda === undefined ? this.#base.search : "");
  }

  #headers(start: StartMessage, { version, trace }: RestateAttemptInfo): Readonly<Record<string, string>> {
    const mediaType = restateProtocolMediaType(version);
    // Several spreads in one object literal would take V8's slow path for every attempt.
    const headers: Record<string, string> = Object.assign({}, this.#commonHeaders, trace());
    headers["content-type"] = mediaType;
    headers.accept = mediaType;
    headers["x-restate-invocation-id"] = start.invocationId;
    if (start.key !== "") headers["x-restate-service-key"] = escapedKey(start.key);
    return Object.assign(headers, this.#options.signer?.headersFor(invokePath(start), start.key));
  }

  close(): void {
    this.#transport.close();
  }
}

/** Service and handler names need no escaping. */
function invokePath({ service, handler }: StartMessage): string {
  return `/invoke/${service}/${handler}`;
}

/** Escapes a key for a header. Unpaired surrogates are replaced, as they are in the Start message. */
function escapedKey(key: string): string {
  return encodeURIComponent(key.toWellFormed());
}

/** Like `ask`, but accepts any transport. Rejects with a `HoldfastError`. */
export async function requestOverTransport(
  transport: DeploymentLink | TransportDown,
  { url, path, body }: { readonly url: string; readonly path: string; readonly body: Uint8Array },
): Promise<BufferedEndpointResponse> {
  if ("isGone" in transport) throw unreachableError(url, transport.reason);
  if (!(transport instanceof RestateTransport)) throw unreachableError(url, "it does not use a Restate SDK");
  try {
    return await transport.post(path, body, REQUEST_TIMEOUT_MS);
  } catch (error) {
    throw error instanceof NoAnswer ? unreachableError(url, error.message) : error;
  }
}
