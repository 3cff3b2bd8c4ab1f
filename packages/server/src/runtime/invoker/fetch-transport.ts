/**
 * The transport for handlers that run inside a user's app (`fetchHandler`). Each attempt is one HTTP request, which ends
 * when the handler waits. See `FRAMES_MEDIA_TYPE` in the protocol package's manifest.ts for the format.
 */

import type { JournalEntry } from "@holdfast/engine";
import {
  errorMessage,
  FRAME_BODY_BYTES_MAX,
  FRAMES_MEDIA_TYPE,
  FrameWriter,
  type StartMessage,
} from "@holdfast/protocol";

import { normalizeHeaders } from "../../base/index.ts";
import type { EndpointResolver } from "./endpoint-address.ts";
import { FetchSession, type FetchSessionOptions } from "./fetch-session.ts";
import type { DeploymentSigner } from "./native-dial.ts";
import { hostHeaderFor } from "./request-signer.ts";
import type { HttpExchangeHead, HttpTransport } from "./restate/http-exchange.ts";
import { createHttpTransport } from "./restate/leader-fenced-transport.ts";
import { redirectsTo, routePath } from "./route-path.ts";
import {
  boundedStartMessage,
  toSessionLoss,
  type RemoteTransportOptions,
  type RestateAttemptInfo,
  type SdkSession,
  type SessionListener,
  type DeploymentLink,
  failedSession,
} from "./transport.ts";

export type FetchTransportOptions = RemoteTransportOptions & {
  readonly http: "1.1" | "2";
  readonly addresses: EndpointResolver;
  /** If omitted, requests are not signed. */
  readonly identity?: DeploymentSigner | undefined;
};

/** Each request carries a single session. */
const SESSION = 1;

export class FetchTransport implements DeploymentLink {
  readonly endsAtWaits = true;
  readonly #options: FetchTransportOptions;
  readonly #base: URL;
  readonly #transport: HttpTransport;
  /** Learned from the last redirect. It is not stored, because an app can change the setting without a new registration. */
  #hasTrailingSlash = false;

  constructor(options: FetchTransportOptions) {
    const { clock, url, addresses, http, whenLeading } = options;
    this.#options = options;
    this.#base = new URL(url);
    this.#transport = createHttpTransport(http, { clock, addresses, base: this.#base, whenLeading });
  }

  get isReachable(): boolean {
    return this.#transport.isReachable;
  }

  /** Does nothing, because requests are sent immediately. */
  send(): void {}

  open(
    start: StartMessage,
    journal: readonly JournalEntry[],
    listener: SessionListener,
    { trace }: Pick<RestateAttemptInfo, "trace">,
  ): SdkSession {
    const { clock, messageBytesMax } = this.#options;
    let body: Uint8Array;
    try {
      body = this.#bodyOf(start, journal);
    } catch (error) {
      // A journal entry exceeds the current size limits.
      return failedSession(listener, toSessionLoss(error), errorMessage(error));
    }
    const route = `/invoke/${start.service}/${start.handler}`;
    const hasSlash = this.#hasTrailingSlash;
    const traceHeaders = trace();
    const request = this.#request(routePath(this.#base, route, hasSlash), body, traceHeaders);
    const redirect: FetchSessionOptions["redirect"] = (status, headers) => {
      const path = routePath(this.#base, route, !hasSlash);
      if (!redirectsTo({ status, headers }, this.#base, path)) return undefined;
      this.#hasTrailingSlash = !hasSlash;
      return this.#request(path, body, traceHeaders);
    };
    return new FetchSession(
      { clock, transport: this.#transport, request, redirect, body, messageBytesMax },
      listener,
    );
  }

  #bodyOf(start: StartMessage, journal: readonly JournalEntry[]): Uint8Array {
    const { messageBytesMax } = this.#options;
    const writer = new FrameWriter({ maxBodyBytes: Math.max(messageBytesMax, FRAME_BODY_BYTES_MAX) });
    writer.appendMessage(SESSION, boundedStartMessage(start, messageBytesMax));
    for (const { type, body } of journal) writer.append(type, SESSION, body);
    return writer.take();
  }

  #request(path: string, body: Uint8Array, trace: Readonly<Record<string, string>>): HttpExchangeHead {
    const { headers, identity } = this.#options;
    const method = "POST";
    const authority = hostHeaderFor(this.#base, headers);
    return {
      method,
      path,
      headers: {
        ...normalizeHeaders(Object.entries(headers)),
        ...trace,
        host: authority,
        "content-type": FRAMES_MEDIA_TYPE,
        "content-length": String(body.length),
        accept: FRAMES_MEDIA_TYPE,
        ...identity?.signer.sign({ method, authority, path }, identity.deployment, body),
      },
    };
  }

  close(): void {
    this.#transport.close();
  }
}
