import {
  request as httpRequest,
  type Agent,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type InformationEvent,
  type ServerResponse,
} from "node:http";
import { Transform, type Readable } from "node:stream";

import { HEADERS_BYTES_MAX } from "../network/headers-limit.ts";
import { requestPath, upstreamRequestHeaders, proxiedHeaders } from "./forwarded-headers.ts";
import {
  RAW_FRAMING,
  SseFraming,
  relayStream,
  type RelayCloser,
  type RelayFraming,
} from "./frame-aware-relay.ts";
import type { InFlightRequest } from "./in-flight-tracker.ts";
import type { RequestOrigin } from "./request-origin.ts";
import type { Upstream } from "./routing-snapshot.ts";

/** The idle timeout before the response starts, in milliseconds. There is no idle timeout after that. */
export const UPSTREAM_IDLE_MS = 60_000;
/** The timeout for connecting to an instance, in milliseconds. */
export const DIAL_TIMEOUT_MS = 1_000;
/**
 * How long a request with `Expect: 100-continue` waits for the instance's reply before the body is sent anyway, in
 * milliseconds.
 */
const CONTINUE_MS_MAX = 1_000;
/** How long the body of a declined response may take, in milliseconds. */
const DISCARD_MS_MAX = 1_000;
/** The lowest status code of a final response. Lower codes are informational (1xx). */
const FINAL_STATUS_MIN = 200;
const EARLY_HINTS = 103;
/** Content types of responses that stream indefinitely. */
const STREAM = /^(text\/event-stream|multipart\/x-mixed-replace)/i;
const EVENTS = /^text\/event-stream/i;

export interface ProxyExchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly origin: RequestOrigin;
  /** Headers that the edge proxy adds to the response. */
  readonly additions: Readonly<Record<string, string>>;
  readonly tracked: InFlightRequest;
  /** Called after the headers of a streaming response have been forwarded. */
  readonly onStream: (close: RelayCloser) => void;
  /** Called first when the instance responds. Returns true if the response must be discarded. */
  readonly declines: (status: number, contentType: string | undefined) => boolean;
  /** Called when the response starts. */
  readonly onHead: () => void;
  /** Called when the result is known, with its HTTP status. The result of a gRPC call is known only at its end. */
  readonly onStatus: (status: number) => void;
  /** Called after `onStatus` if the instance aborts the response body. */
  readonly onCutOff: () => void;
  /** Called immediately before a body is forwarded, unless the response is an event stream or a gRPC response. */
  readonly onBody: (source: Readable) => void;
}

export type ProxyOutcome =
  /** The client received a response or disconnected. */
  | { readonly kind: "over" }
  /** The instance's response was discarded, and nothing was sent to the client. */
  | { readonly kind: "declined" }
  /** The attempt failed before anything was sent to the client. */
  | {
      readonly kind: "failed";
      readonly reason: string;
      /** True if the instance may have received the request. */
      readonly isSent: boolean;
      /**
       * True if the connection was lost. False if the instance timed out or sent an invalid response, which a retry would
       * not fix.
       */
      readonly isBrokenOff: boolean;
    };

export function classifyProxyError({
  code = "",
  message,
}: NodeJS.ErrnoException): [reason: string, isBrokenOff: boolean] {
  if (code === "HPE_HEADER_OVERFLOW") return [`its headers exceed ${HEADERS_BYTES_MAX / 1_024} KiB`, false];
  return [message, !code.startsWith("HPE_")];
}

/** Streams a request to an instance, and the response back to the client. */
export function proxyRequest(
  exchange: ProxyExchange,
  { address }: Upstream,
  agent: Agent,
): Promise<ProxyOutcome> {
  const { request, response, origin, tracked, onHead, onStatus } = exchange;
  const outgoing = httpRequest({
    host: address.host,
    port: address.port,
    method: request.method,
    path: requestPath(request),
    headers: upstreamRequestHeaders(request, origin),
    agent,
    timeout: UPSTREAM_IDLE_MS,
    maxHeaderSize: HEADERS_BYTES_MAX,
  });
  tracked.cut = () => outgoing.destroy(new Error("its version was stopped"));
  return new Promise((resolve) => {
    let isSent = false;
    let hasResponded = false;
    const fail = (reason: string, isBrokenOff = false): void => {
      if (hasResponded) return; // The instance may close its side to decline the rest of the body.
      outgoing.destroy();
      response.off("close", onClientGone);
      resolve(response.destroyed ? { kind: "over" } : { kind: "failed", reason, isSent, isBrokenOff });
    };
    const onClientGone = (): void => {
      outgoing.destroy();
      resolve({ kind: "over" });
    };
    response.once("close", onClientGone);
    tracked.abandon = (reason) => fail(reason, true);
    outgoing.on("error", (error) => fail(...classifyProxyError(error))); // Not `once`: a failed request may emit more errors.
    outgoing.once("timeout", () => fail("silence"));
    outgoing.on("information", (information) => forwardEarlyHints(information, exchange));
    outgoing.once("upgrade", (_, socket) => {
      socket.destroy();
      fail("it switched protocols without an upgrade request");
    });
    outgoing.once("response", (incoming) => {
      outgoing.setTimeout(0);
      incoming.on("error", () => undefined); // "close" follows.
      const { statusCode = 0 } = incoming;
      // Node's parser accepts some status codes that cannot be written as a final response.
      if (statusCode < FINAL_STATUS_MIN) return fail(`it returned status ${statusCode}`);
      if (exchange.declines(statusCode, incoming.headers["content-type"])) {
        hasResponded = true;
        response.off("close", onClientGone);
        discard(incoming);
        return resolve({ kind: response.destroyed ? "over" : "declined" });
      }
      onHead();
      try {
        // Omit the instance's reason phrase. It carries no meaning, and Node may reject it.
        response.writeHead(statusCode, proxiedHeaders(incoming, exchange, address));
      } catch (error) {
        return fail(String(error)); // Node can parse some headers that it refuses to write.
      }
      hasResponded = true;
      onStatus(statusCode);
      passBody(incoming, exchange);
    });
    onUpstreamConnected(outgoing, () => {
      isSent = true;
      sendBody(request, response, outgoing);
    });
  });
}

/** Reads a short body to its end, so that its connection can be reused. */
function discard(incoming: IncomingMessage): void {
  const timeout = setTimeout(() => incoming.destroy(), DISCARD_MS_MAX).unref();
  incoming.once("close", () => clearTimeout(timeout)).resume();
}

function passBody(incoming: IncomingMessage, exchange: ProxyExchange): void {
  const { request, response, onStream, onCutOff, onBody } = exchange;
  const units = detectStreamFraming(incoming.headers);
  if (units === undefined) onBody(incoming);
  let isClosing = false;
  incoming.once("end", () => response.addTrailers(toFields(incoming.rawTrailers)));
  // If the instance's response is aborted, abort the client's too. The headers are already sent, so there is no other way to
  // signal the error.
  incoming.once("close", () => {
    if (incoming.complete || isClosing || response.writableEnded) return;
    if (!response.destroyed) onCutOff(); // Otherwise, the client has disconnected first.
    response.destroy();
  });
  if (units !== undefined) {
    response.flushHeaders(); // The first event may take a long time.
    if (request.httpVersionMajor === 1) {
      if (request.socket.readableEnded) return void response.destroy();
      const onGone = (): void => void response.destroy();
      request.socket.once("end", onGone);
      response.once("finish", () => request.socket.off("end", onGone)); // The connection may be reused.
    }
  }
  // Clients reconnect only to GET streams, so events in response to a POST are treated as an ordinary long response.
  // Use `pipe` rather than `pipeline`, which would double the time spent in this module.
  if (units === undefined || request.method !== "GET") return void incoming.pipe(response);
  const stop = relayStream(incoming, response, units);
  incoming.once("end", () => response.end());
  onStream(async (withinMs) => {
    isClosing = true;
    await stop(withinMs);
    // A client that received a Content-Length would keep waiting for the rest.
    if (incoming.complete || incoming.headers["content-length"] === undefined) response.end();
    else response.destroy();
    incoming.destroy();
  });
}

/** Returns the framing of a response that streams indefinitely, or undefined for other responses. */
export function detectStreamFraming(headers: IncomingHttpHeaders): RelayFraming | undefined {
  const type = headers["content-type"] ?? "";
  if (!STREAM.test(type)) return undefined;
  const isReadable = EVENTS.test(type) && (headers["content-encoding"] ?? "identity") === "identity";
  return isReadable ? new SseFraming() : RAW_FRAMING;
}

/** Forwards 103 Early Hints, which let a browser load a page's resources while the page is being generated. */
export function forwardEarlyHints(
  { statusCode, headers }: Pick<InformationEvent, "statusCode" | "headers">,
  { request, response }: ProxyExchange,
): void {
  const { link } = headers;
  if (statusCode !== EARLY_HINTS || typeof link !== "string" || request.httpVersion === "1.0") return;
  try {
    response.writeEarlyHints({ link: link.split(/,\s*(?=<)/) });
  } catch {
    // Node accepts some Link values when parsing that it rejects when writing. Skip the hints in that case.
  }
}

/**
 * Calls `send` once the socket is connected. Nothing is sent before then, so the request can go to another instance if
 * connecting fails.
 */
export function onUpstreamConnected(outgoing: ReturnType<typeof httpRequest>, send: () => void): void {
  outgoing.once("socket", (socket) => {
    if (!socket.connecting) return send();
    const timer = setTimeout(() => outgoing.destroy(new Error("the connection timed out")), DIAL_TIMEOUT_MS);
    socket.once("connect", send);
    for (const event of ["connect", "close"]) socket.once(event, () => clearTimeout(timer));
  });
}

function sendBody(
  request: IncomingMessage,
  response: ServerResponse,
  outgoing: ReturnType<typeof httpRequest>,
): void {
  if (!hasBody(request)) return void outgoing.end();
  // An instance may respond and close the connection before it has read the whole body. The next write then fails, and Node
  // discards the unread response. Yield to the event loop before each write, so that such a response is read first.
  const body = new Transform({ transform: (chunk, _, done) => void setImmediate(done, null, chunk) });
  outgoing.once("close", () => request.unpipe(body).resume());
  const pipe = (): void => {
    body.once("end", () => outgoing.addTrailers(toFields(request.rawTrailers)));
    request.pipe(body).pipe(outgoing);
  };
  if (request.headers.expect === undefined) return pipe();
  // The client sent `Expect: 100-continue` and is waiting for the instance's reply. Some instances never send one.
  const timer = setTimeout(() => outgoing.emit("continue"), CONTINUE_MS_MAX);
  outgoing.once("close", () => clearTimeout(timer));
  outgoing.once("continue", () => {
    clearTimeout(timer);
    if (outgoing.destroyed || response.headersSent) return;
    response.writeContinue();
    pipe();
  });
  outgoing.flushHeaders();
}

export function hasBody({ headers }: IncomingMessage): boolean {
  const length = headers["content-length"];
  return headers["transfer-encoding"] !== undefined || (length !== undefined && length !== "0");
}

function toFields(raw: readonly string[]): Record<string, string> {
  const fields = raw.flatMap((name, index) =>
    index % 2 === 0 ? [[name, raw[index + 1] ?? ""] as const] : [],
  );
  return Object.fromEntries(fields);
}
