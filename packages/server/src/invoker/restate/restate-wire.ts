/** The transport to one deployment that uses a Restate SDK. Each attempt is one HTTP request. */

import type { JournalEntry } from "@holdfast/engine";
import type { RestateEndpoint, StartMessage } from "@holdfast/protocol";

import type { Clock } from "../../base/clock.ts";
import { lowerCased } from "../../base/header-names.ts";
import { unreachable } from "../discovery-errors.ts";
import type { EndpointAddresses } from "../endpoint-address.ts";
import { authorityOf } from "../request-signer.ts";
import { sendableStart } from "../sendable-start.ts";
import {
  unsendableSession,
  type NoWire,
  type RestateAttempt,
  type Session,
  type SessionListener,
  type WhenLeading,
  type Wire,
} from "../wire.ts";
import { CLUSTER_HEADERS } from "./cluster-name.ts";
import type { ExchangeRequest, Transport } from "./exchange.ts";
import type { IdentitySigner } from "./identity-signer.ts";
import { LambdaTransport } from "./lambda-transport.ts";
import { transportOver } from "./leading-transport.ts";
import { unsendableReason } from "./outgoing-journal.ts";
import { sessionMediaType } from "./protocol-versions.ts";
import { RestateSession } from "./restate-session.ts";
import { askWhole, NoAnswer, type WholeAnswer } from "./whole-answer.ts";

export type RestateWireOptions = {
  readonly clock: Clock;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly endpoint: RestateEndpoint;
  readonly addresses: EndpointAddresses;
  readonly messageBytesMax: number;
  /** If omitted, requests are not signed. */
  readonly signer?: IdentitySigner | undefined;
  /** If omitted, the transport assumes that no other server can take over. */
  readonly whenLeading?: WhenLeading | undefined;
};

/** The timeout for requests other than attempts. A client is waiting for these requests. */
const ASK_TIMEOUT_MS = 10_000;

export class RestateWire implements Wire {
  readonly #options: RestateWireOptions;
  readonly #base: URL;
  readonly #transport: Transport;

  constructor(options: RestateWireOptions) {
    this.#options = options;
    this.#base = new URL(options.url);
    this.#transport = this.#makeTransport();
  }

  #makeTransport(): Transport {
    const { clock, addresses, headers, endpoint, whenLeading } = this.#options;
    const options = { clock, addresses, base: this.#base, whenLeading };
    if (endpoint.lambda !== undefined) {
      const host = authorityOf(this.#base, headers);
      const compresses = endpoint.lambda.compression === "zstd";
      return new LambdaTransport({
        ...options,
        headers: { ...lowerCased(Object.entries(headers)), host },
        compresses,
      });
    }
    return transportOver(endpoint.http, options);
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
    attempt: RestateAttempt,
  ): Session {
    const unsendable = unsendableReason(journal);
    if (unsendable !== undefined) return unsendableSession(listener, "protocol-violation", unsendable);
    const { clock, endpoint, messageBytesMax } = this.#options;
    const { version } = attempt;
    return new RestateSession(
      {
        clock,
        transport: this.#transport,
        request: {
          method: "POST",
          path: this.#below(invokePath(start)),
          headers: this.#headers(start, attempt),
        },
        contentType: sessionMediaType(version),
        protocolVersion: version,
        isRequestResponse: endpoint.mode === "request-response" || endpoint.http === "1.1",
        messageBytesMax,
      },
      sendableStart(start, messageBytesMax),
      journal,
      listener,
    );
  }

  /** Sends a request outside of an attempt. `path` is relative to the deployment's URL. Rejects with a `NoAnswer`. */
  ask(path: string, body: Uint8Array, timeoutMs: number): Promise<WholeAnswer> {
    const { clock, headers, signer, messageBytesMax } = this.#options;
    const request: ExchangeRequest = {
      method: "POST",
      path: this.#below(path),
      headers: {
        ...lowerCased(Object.entries(headers)),
        ...CLUSTER_HEADERS,
        host: authorityOf(this.#base, headers),
        "content-type": "application/octet-stream",
        // Except for discovery and attempts, SDKs verify the signature against the full request path.
        ...signer?.headersFor(this.#prefix + path, ""),
      },
    };
    return askWhole(this.#transport, request, body, { clock, timeoutMs, bytesMax: messageBytesMax });
  }

  /** The path of the deployment's URL. Empty for Lambda functions, which receive only the rest of the path. */
  get #prefix(): string {
    return this.#options.endpoint.lambda !== undefined ? "" : this.#base.pathname.replace(/\/$/, "");
  }

  #below(path: string): string {
    return this.#prefix + path + (this.#options.endpoint.lambda === undefined ? this.#base.search : "");
  }

  #headers(start: StartMessage, { version, trace }: RestateAttempt): Readonly<Record<string, string>> {
    const { headers, signer } = this.#options;
    const mediaType = sessionMediaType(version);
    return {
      ...lowerCased(Object.entries(headers)),
      ...CLUSTER_HEADERS,
      host: authorityOf(this.#base, headers),
      "content-type": mediaType,
      accept: mediaType,
      ...trace(),
      "x-restate-invocation-id": start.invocationId,
      ...(start.key === "" ? {} : { "x-restate-service-key": escapedKey(start.key) }),
      ...signer?.headersFor(invokePath(start), start.key),
    };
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
export async function askOnWire(
  wire: Wire | NoWire,
  { url, path, body }: { readonly url: string; readonly path: string; readonly body: Uint8Array },
): Promise<WholeAnswer> {
  if ("isGone" in wire) throw unreachable(url, wire.reason);
  if (!(wire instanceof RestateWire)) throw unreachable(url, "it does not use a Restate SDK");
  try {
    return await wire.ask(path, body, ASK_TIMEOUT_MS);
  } catch (error) {
    throw error instanceof NoAnswer ? unreachable(url, error.message) : error;
  }
}
