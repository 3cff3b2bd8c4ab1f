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
import { FetchSession } from "./fetch-session.ts";
import type { DeploymentSigner } from "./native-dial.ts";
import { hostHeaderFor } from "./request-signer.ts";
import type { HttpExchangeHead, HttpTransport } from "./restate/http-exchange.ts";
import { createHttpTransport } from "./restate/leader-fenced-transport.ts";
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
  readonly #options: FetchTransportOptions;
  readonly #base: URL;
  readonly #transport: HttpTransport;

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
    const request = this.#request(start, body, trace());
    return new FetchSession({ clock, transport: this.#transport, request, body, messageBytesMax }, listener);
  }

  #bodyOf(start: StartMessage, journal: readonly JournalEntry[]): Uint8Array {
    const { messageBytesMax } = this.#options;
    const writer = new FrameWriter({ maxBodyBytes: Math.max(messageBytesMax, FRAME_BODY_BYTES_MAX) });
    writer.appendMessage(SESSION, boundedStartMessage(start, messageBytesMax));
    for (const { type, body } of journal) writer.append(type, SESSION, body);
    return writer.take();
  }

  #request(
    { service, handler }: StartMessage,
    body: Uint8Array,
    trace: Readonly<Record<string, string>>,
  ): HttpExchangeHead {
    const { headers, identity } = this.#options;
    const method = "POST";
    const path = `${this.#base.pathname.replace(/\/$/, "")}/invoke/${service}/${handler}${this.#base.search}`;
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
