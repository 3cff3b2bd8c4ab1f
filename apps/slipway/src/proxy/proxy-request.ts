import {
  request as httpRequest,
  type Agent,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type InformationEvent,
  type ServerResponse,
} from "node:http";
import { Transform } from "node:stream";

import { HEADERS_BYTES_MAX } from "../network/headers-limit.ts";
import { pathOf, requestHeaders, responseHeaders } from "./forwarded-headers.ts";
import type { Origin } from "./origin.ts";
import { BYTES, Events, relay, type CloseStream, type Units } from "./relay.ts";
import type { Target } from "./snapshot.ts";
import type { Passage } from "./under-way.ts";

/** How long neither side may send anything before the answer begins, ms. After that, silence may last as long as it likes. */
export const SILENCE_MS_MAX = 60_000;
/** Time limit for a connection to an instance, ms. */
export const CONNECT_MS_MAX = 1_000;
/** How long a visitor who asked whether to send the body waits for an instance that does not say, ms. */
const CONTINUE_MS_MAX = 1_000;
/** Lower statuses are provisional. */
const FINAL_STATUS_MIN = 200;
const EARLY_HINTS = 103;
/** Types of answers that have no end. */
const STREAM = /^(text\/event-stream|multipart\/x-mixed-replace)/i;
const EVENTS = /^text\/event-stream/i;

export interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly origin: Origin;
  /** Headers that the edge adds to the answer. */
  readonly additions: Readonly<Record<string, string>>;
  readonly passage: Passage;
  /** Called when the head of a stream has been passed on. */
  readonly onStream: (close: CloseStream) => void;
  /** Called when the answer begins. */
  readonly onHead: (status: number) => void;
}

export type Outcome =
  /** The visitor has got an answer, or has gone. */
  | { readonly kind: "over" }
  /** The visitor has got nothing. */
  | {
      readonly kind: "failed";
      readonly reason: string;
      /** The instance may have got the request. */
      readonly isSent: boolean;
      /** The connection has ended. Otherwise the instance was silent or its answer is of no use, and would be so again. */
      readonly isBrokenOff: boolean;
    };

/** What an error of a connection to an instance means. */
export function causeOf({
  code = "",
  message,
}: NodeJS.ErrnoException): [reason: string, isBrokenOff: boolean] {
  if (code === "HPE_HEADER_OVERFLOW")
    return [`its headers have more than ${HEADERS_BYTES_MAX / 1_024} KiB`, false];
  return [message, !code.startsWith("HPE_")];
}

/** Sends a request to an instance, and its answer to the visitor, both as they come. */
export function proxyRequest(exchange: Exchange, { address }: Target, agent: Agent): Promise<Outcome> {
  const { request, response, origin, additions, passage, onHead } = exchange;
  const outgoing = httpRequest({
    host: address.host,
    port: address.port,
    method: request.method,
    path: pathOf(request),
    headers: requestHeaders(request, origin),
    agent,
    timeout: SILENCE_MS_MAX,
    maxHeaderSize: HEADERS_BYTES_MAX,
  });
  passage.cut = () => outgoing.destroy(new Error("its version was stopped"));
  return new Promise((resolve) => {
    let isSent = false;
    let isAnswered = false;
    const fail = (reason: string, isBrokenOff = false): void => {
      if (isAnswered) return; // It may close its side when it does not want the rest of a body.
      outgoing.destroy();
      response.off("close", onVisitorGone);
      resolve(response.destroyed ? { kind: "over" } : { kind: "failed", reason, isSent, isBrokenOff });
    };
    const onVisitorGone = (): void => {
      outgoing.destroy();
      resolve({ kind: "over" });
    };
    response.once("close", onVisitorGone);
    passage.abandon = (reason) => fail(reason, true);
    outgoing.on("error", (error) => fail(...causeOf(error))); // For ever: a request that has failed may say so again.
    outgoing.once("timeout", () => fail("silence"));
    outgoing.on("information", (information) => passHints(information, exchange));
    outgoing.once("upgrade", (_, socket) => {
      socket.destroy();
      fail("it changed to another protocol, which nobody had asked for");
    });
    outgoing.once("response", (incoming) => {
      outgoing.setTimeout(0);
      incoming.on("error", () => undefined); // "close" follows.
      const { statusCode = 0 } = incoming;
      // Node reads statuses that it would not write.
      if (statusCode < FINAL_STATUS_MIN) return fail(`its status was ${statusCode}`);
      onHead(statusCode);
      try {
        // Without the instance's reason phrase: it has no meaning, and Node may refuse to write it.
        response.writeHead(statusCode, responseHeaders(incoming, additions));
      } catch (error) {
        return fail(String(error)); // Node reads headers that it would not write.
      }
      isAnswered = true;
      passBody(incoming, exchange);
    });
    whenConnected(outgoing, () => {
      isSent = true;
      sendBody(request, response, outgoing);
    });
  });
}

function passBody(incoming: IncomingMessage, { request, response, onStream }: Exchange): void {
  const units = streamOf(incoming.headers);
  let isClosing = false;
  incoming.once("end", () => response.addTrailers(fieldsOf(incoming.rawTrailers)));
  // If the instance's response breaks off, the visitor's must, too: its head is sent, so nothing else can show the error.
  incoming.once(
    "close",
    () => !incoming.complete && !isClosing && !response.writableEnded && response.destroy(),
  );
  if (units !== undefined) {
    response.flushHeaders(); // The first event may take long.
    if (request.httpVersionMajor === 1) {
      if (request.socket.readableEnded) return void response.destroy();
      const onGone = (): void => void response.destroy();
      request.socket.once("end", onGone);
      response.once("finish", () => request.socket.off("end", onGone)); // The connection may serve the next request.
    }
  }
  // Clients ask again only for what they can ask with GET. Events that answer a POST are a long answer like any other.
  // `pipeline` would take as much time again as the rest of this file.
  if (units === undefined || request.method !== "GET") return void incoming.pipe(response);
  const stop = relay(incoming, response, units);
  incoming.once("end", () => response.end());
  onStream(async (withinMs) => {
    isClosing = true;
    await stop(withinMs);
    // A visitor who was promised a length would wait for the rest.
    if (incoming.complete || incoming.headers["content-length"] === undefined) response.end();
    else response.destroy();
    incoming.destroy();
  });
}

/** What an answer without an end consists of. Undefined for other answers. */
export function streamOf(headers: IncomingHttpHeaders): Units | undefined {
  const type = headers["content-type"] ?? "";
  if (!STREAM.test(type)) return undefined;
  const isReadable = EVENTS.test(type) && (headers["content-encoding"] ?? "identity") === "identity";
  return isReadable ? new Events() : BYTES;
}

/** With early hints a browser loads what a page needs while the page is being made. */
export function passHints(
  { statusCode, headers }: Pick<InformationEvent, "statusCode" | "headers">,
  { request, response }: Exchange,
): void {
  const { link } = headers;
  if (statusCode !== EARLY_HINTS || typeof link !== "string" || request.httpVersion === "1.0") return;
  try {
    response.writeEarlyHints({ link: link.split(/,\s*(?=<)/) });
  } catch {
    // Node reads links that it would not write. The answer does without the hints.
  }
}

/** Nothing of a request has left before: when the connection cannot be made, it can go elsewhere. */
export function whenConnected(outgoing: ReturnType<typeof httpRequest>, send: () => void): void {
  outgoing.once("socket", (socket) => {
    if (!socket.connecting) return send();
    const patience = setTimeout(() => outgoing.destroy(new Error("no connection in time")), CONNECT_MS_MAX);
    socket.once("connect", send);
    for (const event of ["connect", "close"]) socket.once(event, () => clearTimeout(patience));
  });
}

function sendBody(
  request: IncomingMessage,
  response: ServerResponse,
  outgoing: ReturnType<typeof httpRequest>,
): void {
  if (!hasBody(request)) return void outgoing.end();
  // An instance may answer before it has read everything, and close. Writing fails then, and Node drops what has not been read:
  // so each write lets the answer go first.
  const body = new Transform({ transform: (chunk, _, done) => void setImmediate(done, null, chunk) });
  outgoing.once("close", () => request.unpipe(body).resume());
  const pipe = (): void => {
    body.once("end", () => outgoing.addTrailers(fieldsOf(request.rawTrailers)));
    request.pipe(body).pipe(outgoing);
  };
  if (request.headers.expect === undefined) return pipe();
  // The visitor asks first whether to send the body, and the instance answers. Some never do.
  const patience = setTimeout(() => outgoing.emit("continue"), CONTINUE_MS_MAX);
  outgoing.once("close", () => clearTimeout(patience));
  outgoing.once("continue", () => {
    clearTimeout(patience);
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

function fieldsOf(raw: readonly string[]): Record<string, string> {
  const fields = raw.flatMap((name, index) =>
    index % 2 === 0 ? [[name, raw[index + 1] ?? ""] as const] : [],
  );
  return Object.fromEntries(fields);
}
