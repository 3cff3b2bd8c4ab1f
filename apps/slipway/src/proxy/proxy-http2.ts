/** Proxies requests from HTTP/1.1 and HTTP/2 clients to HTTP/2 instances. */

import type { IncomingMessage, ServerResponse } from "node:http";
import { constants, Http2ServerResponse, type ClientHttp2Stream, type IncomingHttpHeaders } from "node:http2";

import type { HostPort } from "../model/interfaces/region.ts";
import { headersByName, upstreamHttp2Headers, proxiedHeaders } from "./forwarded-headers.ts";
import { RAW_FRAMING, relayStream, type RelayCloser, type RelayFraming } from "./frame-aware-relay.ts";
import * as grpc from "./grpc.ts";
import type { UpstreamH2Pool, Http2StreamSlot } from "./http2-pool.ts";
import {
  hasBody,
  forwardEarlyHints,
  UPSTREAM_IDLE_MS,
  detectStreamFraming,
  type ProxyExchange,
  type ProxyOutcome,
} from "./proxy-request.ts";
import type { Upstream } from "./routing-snapshot.ts";
import { CLIENT_GONE_STATUS } from "./traffic-counter.ts";

const { NGHTTP2_FLAG_END_STREAM, NGHTTP2_NO_ERROR, NGHTTP2_REFUSED_STREAM } = constants;
/**
 * A gRPC call that is still open this many milliseconds after its first response message is treated as a stream. A unary
 * call would have ended with that message.
 */
const STREAM_MS = 1_000;
/** A client's deadline can expire this many milliseconds before the edge proxy's copy of that deadline. */
const DEADLINE_SLACK_MS = 25;
const OVER: ProxyOutcome = { kind: "over" };
const TOO_LATE = "Slipway: The deadline was exceeded.";
const UNSENT: ProxyOutcome = {
  kind: "failed",
  reason: "it closed the connection",
  isSent: false,
  isBrokenOff: true,
};

/** The HTTP/2 counterpart of `proxyRequest`. `arrived` is the request's arrival time, from `performance.now()`. */
export async function proxyHttp2(
  exchange: ProxyExchange,
  target: Upstream,
  pool: UpstreamH2Pool,
  arrived: number,
): Promise<ProxyOutcome> {
  const outcome = await attempt(exchange, target, pool, arrived);
  // Retry once on the same instance if the request was not sent. Healthy instances also retire connections with GOAWAY, so
  // one occurrence does not indicate a failure.
  return outcome === UNSENT ? await attempt(exchange, target, pool, arrived) : outcome;
}

async function attempt(
  exchange: ProxyExchange,
  { address }: Upstream,
  pool: UpstreamH2Pool,
  arrived: number,
): Promise<ProxyOutcome> {
  const { request, response } = exchange;
  let slot: Http2StreamSlot;
  try {
    slot = await pool.take(address);
  } catch (error) {
    if (response.destroyed) return OVER;
    return { kind: "failed", reason: (error as Error).message, isSent: false, isBrokenOff: true };
  }
  try {
    if (response.destroyed) return OVER;
    const timeout = grpc.isGrpcCall(request) ? grpc.parseGrpcTimeout(request) : undefined;
    const deadline = arrived + (timeout ?? Infinity);
    if (performance.now() < deadline)
      return await new Http2Exchange(exchange, address, slot, deadline).outcome;
    sendDeadlineError(exchange);
    return OVER;
  } catch (error) {
    // Some HTTP/1.1 requests are invalid in HTTP/2, such as those with two content types.
    return { kind: "failed", reason: String(error), isSent: true, isBrokenOff: false };
  } finally {
    slot.release();
  }
}

/** Sends a response that consists of a single HEADERS frame, like gRPC's trailers-only response. */
export function sendHeadersOnly(response: ServerResponse, headers: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
  end(response);
}

function sendDeadlineError({ response, onStatus }: ProxyExchange): void {
  onStatus(grpc.grpcToHttpStatus(grpc.GRPC_DEADLINE_EXCEEDED));
  sendHeadersOnly(response, grpc.grpcStatusHeaders(grpc.GRPC_DEADLINE_EXCEEDED, TOO_LATE));
}

/** One request to an instance, from its headers to its trailers. */
class Http2Exchange {
  readonly #result = Promise.withResolvers<ProxyOutcome>();
  readonly outcome = this.#result.promise;
  readonly #exchange: ProxyExchange;
  readonly #address: HostPort;
  readonly #outgoing: ClientHttp2Stream;
  /**
   * Aborting this controller resets the stream. `close` is not used because it would end the request body first, and the
   * instance would treat a partial upload as complete.
   */
  readonly #cancel = new AbortController();
  /** The deadline on the `performance.now()` clock, or Infinity if there is none. */
  readonly #deadline: number;
  #state: "asking" | "answering" | "closing" | "over" = "asking";
  #isGrpcResponse = false;
  /** Whether the request headers have been written. The client's body is not read until then. */
  #isSent = false;
  #reason: string | undefined;
  #streamTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    exchange: ProxyExchange,
    address: HostPort,
    { session, onReset }: Http2StreamSlot,
    deadline: number,
  ) {
    const { request, response, origin, tracked } = exchange;
    this.#exchange = exchange;
    this.#address = address;
    this.#deadline = deadline;
    const headers = upstreamHttp2Headers(request, origin);
    if (deadline < Infinity)
      headers["grpc-timeout"] = grpc.formatGrpcTimeout(Math.max(1, deadline - performance.now()));
    const isBodyless = !hasBody(request);
    const options = { endStream: isBodyless, waitForTrailers: !isBodyless, signal: this.#cancel.signal };
    const outgoing = session.request(headers, options);
    this.#outgoing = outgoing;
    this.#cancel.signal.addEventListener("abort", onReset);
    tracked.cut = () => this.#abort("its version was stopped");
    tracked.abandon = (reason) => void (this.#state === "asking" && this.#fail(reason, true));
    // Run before the listener that counts a request without a status.
    response.prependOnceListener("close", this.#onClientGone);
    // Do not apply the idle timeout to gRPC calls. A stream may be idle for days before its first message, and the client
    // sets its own deadline.
    if (!grpc.isGrpcCall(request)) outgoing.setTimeout(UPSTREAM_IDLE_MS, () => this.#abort("silence"));
    outgoing.on("error", ({ message }: Error) => (this.#reason ??= message)); // "close" follows.
    outgoing.on("headers", (hints: IncomingHttpHeaders) =>
      forwardEarlyHints({ statusCode: Number(hints[":status"]), headers: hints }, exchange),
    );
    outgoing.once("response", (head, flags, raw: readonly string[]) => this.#onHead(head, flags, raw));
    outgoing.once("trailers", (trailers: IncomingHttpHeaders, _, raw: readonly string[]) => {
      if (this.#isGrpcResponse) exchange.onStatus(grpc.grpcToHttpStatus(trailers["grpc-status"]));
      this.#onEnd(raw);
    });
    outgoing.once("end", () => this.#onEnd()).once("close", () => this.#onEnd());
    // Defer reading the body until Node has written the headers. If a GOAWAY arrives first, the body is still unread and can
    // be sent on another connection.
    setImmediate(() => {
      if (outgoing.closed || this.#state === "over") return;
      this.#isSent = true;
      if (!isBodyless) this.#sendBody();
    });
  }

  readonly #onClientGone = (): void => {
    const { onStatus } = this.#exchange;
    // At the deadline, the client's cancellation races with the instance's status. Both must count as the same error.
    if (performance.now() + DEADLINE_SLACK_MS >= this.#deadline)
      onStatus(grpc.grpcToHttpStatus(grpc.GRPC_DEADLINE_EXCEEDED));
    else if (this.#isGrpcResponse && !this.#outgoing.readableDidRead) onStatus(CLIENT_GONE_STATUS);
    this.#releaseInstance();
    this.#result.resolve(OVER);
  };

  #sendBody(): void {
    const { request, response } = this.#exchange;
    const outgoing = this.#outgoing;
    if (request.headers.expect !== undefined) response.writeContinue();
    outgoing.once("wantTrailers", () => {
      if (outgoing.closed || outgoing.destroyed) return;
      try {
        outgoing.sendTrailers(headersByName(request.rawTrailers));
      } catch (error) {
        this.#abort(String(error)); // These trailers are invalid in HTTP/2.
      }
    });
    // Node also emits "end" for the request body when an HTTP/2 client cancels.
    request.once("end", () => !response.destroyed && outgoing.end()).pipe(outgoing, { end: false });
  }

  #onHead(headers: IncomingHttpHeaders, flags: number, rawHeaders: readonly string[]): void {
    if (this.#state !== "asking") return;
    const { request, response, onHead, onStatus } = this.#exchange;
    const status = Number(headers[":status"]);
    const isAll = (flags & NGHTTP2_FLAG_END_STREAM) !== 0;
    this.#outgoing.setTimeout(0);
    if (this.#exchange.declines(status, headers["content-type"])) return this.#giveUp({ kind: "declined" });
    try {
      const fields = headersByName(proxiedHeaders({ headers, rawHeaders }, this.#exchange, this.#address));
      for (const [name, value] of Object.entries(fields)) response.setHeader(name, value);
      response.statusCode = status;
      onHead();
      if (isAll) end(response);
      else response.flushHeaders();
    } catch (error) {
      // Node accepts some headers when parsing that it rejects when writing.
      for (const name of response.getHeaderNames()) response.removeHeader(name);
      response.statusCode = 200;
      return this.#fail(String(error), false);
    }
    this.#isGrpcResponse = grpc.isGrpcCall(request) && grpc.isGrpcType(headers["content-type"]);
    if (!this.#isGrpcResponse) onStatus(status);
    else if (isAll) onStatus(grpc.grpcToHttpStatus(headers["grpc-status"]));
    if (isAll) return this.#releaseInstance();
    this.#state = "answering";
    if (this.#isGrpcResponse && this.#deadline === Infinity) {
      const onMessage = (): void => void (this.#streamTimer ??= setTimeout(keep, STREAM_MS));
      const keep = this.#relay(new grpc.GrpcMessageFraming(onMessage), false);
      return;
    }
    const units = request.method === "GET" ? detectStreamFraming(headers) : undefined;
    if (!this.#isGrpcResponse && detectStreamFraming(headers) === undefined)
      this.#exchange.onBody(this.#outgoing);
    const keep = this.#relay(units ?? RAW_FRAMING, headers["content-length"] !== undefined);
    if (units === undefined) return;
    keep();
    if (request.httpVersionMajor === 2) return;
    // Treat a client that half-closes its connection as disconnected, because this response would never end.
    const onGone = (): void => void response.destroy();
    if (request.socket.readableEnded) return onGone();
    request.socket.once("end", onGone);
    response.once("finish", () => request.socket.off("end", onGone));
  }

  /**
   * Forwards the response body. The returned function marks the response as a stream, which a traffic switch does not wait
   * for.
   */
  #relay(units: RelayFraming, hasLength: boolean): () => void {
    const { response, onStatus, onStream } = this.#exchange;
    const stop = relayStream(this.#outgoing, response, units);
    const close: RelayCloser = async (withinMs) => {
      if (this.#state !== "answering") return;
      this.#state = "closing";
      onStatus(response.statusCode); // Closing a stream for a traffic switch is not an error.
      await stop(withinMs);
      if (response.destroyed) return;
      if (this.#isGrpcResponse)
        this.#endWith(grpc.UNAVAILABLE, "Slipway: The server is being replaced. Retry the call.");
      else if (hasLength) response.destroy(new Error("closed"));
      else end(response);
      this.#releaseInstance();
    };
    return () => onStream(close);
  }

  /** Called when the instance ends the response, resets the stream or loses the connection. */
  #onEnd(trailers?: readonly string[]): void {
    if (this.#state === "asking") return this.#onNoResponse();
    if (this.#state !== "answering") return;
    const { response } = this.#exchange;
    const outgoing = this.#outgoing;
    // An instance may close the connection after its last byte, before a slow client has read everything.
    outgoing.removeAllListeners("data");
    for (let rest: unknown; (rest = outgoing.read()) !== null;) response.write(rest);
    const isBroken = this.#reason !== undefined || (outgoing.rstCode ?? 0) !== NGHTTP2_NO_ERROR;
    if (trailers !== undefined) this.#passTrailers(trailers);
    else if (this.#isGrpcResponse && this.#isLate()) this.#endWith(grpc.GRPC_DEADLINE_EXCEEDED, TOO_LATE);
    else if (this.#isGrpcResponse)
      this.#endWith(grpc.UNAVAILABLE, `Slipway: The instance aborted the call (${this.#failureReason()}).`);
    else if (isBroken) {
      this.#exchange.onCutOff();
      response.destroy(new Error(this.#failureReason()));
    } else end(response);
    this.#releaseInstance();
  }

  #passTrailers(trailers: readonly string[]): void {
    const { response } = this.#exchange;
    try {
      response.addTrailers(headersByName(trailers));
      end(response);
    } catch (error) {
      response.destroy(error as Error); // Node can parse some trailers that it refuses to write.
    }
  }

  #onNoResponse(): void {
    const { request, response, onStatus } = this.#exchange;
    const isRejected = this.#outgoing.rstCode === NGHTTP2_REFUSED_STREAM;
    if (this.#isLate()) sendDeadlineError(this.#exchange);
    else if (isRejected && !this.#isSent) return this.#giveUp(UNSENT);
    // The instance did not process the request. Pass REFUSED_STREAM on to the client, which still has the body and can
    // safely resend it.
    else if (isRejected && hasBody(request) && response instanceof Http2ServerResponse) {
      onStatus(grpc.grpcToHttpStatus(grpc.UNAVAILABLE));
      response.stream.close(NGHTTP2_REFUSED_STREAM);
    } else return this.#fail(this.#failureReason(), this.#reason !== "silence");
    this.#releaseInstance();
  }

  #isLate(): boolean {
    return performance.now() >= this.#deadline;
  }

  #failureReason(): string {
    return this.#reason ?? "the request was reset, or the connection closed";
  }

  #endWith(status: number, message: string): void {
    this.#exchange.onStatus(grpc.grpcToHttpStatus(status));
    this.#exchange.response.addTrailers(grpc.grpcStatusTrailers(status, message));
    end(this.#exchange.response);
  }

  #abort(reason: string): void {
    this.#reason ??= reason;
    this.#cancel.abort();
  }

  /** Fails the attempt. Call this only while nothing has been sent to the client. */
  #fail(reason: string, isBrokenOff: boolean): void {
    this.#giveUp({ kind: "failed", reason, isSent: true, isBrokenOff });
  }

  #giveUp(outcome: ProxyOutcome): void {
    const { response } = this.#exchange;
    this.#releaseInstance(outcome === UNSENT);
    response.off("close", this.#onClientGone);
    this.#result.resolve(response.destroyed ? OVER : outcome);
  }

  #releaseInstance(keepsBody = false): void {
    if (this.#state === "over") return;
    this.#state = "over";
    clearTimeout(this.#streamTimer);
    if (!keepsBody) this.#exchange.request.unpipe(this.#outgoing).resume();
    // Node marks a stream as closed shortly after its last frame. Wait for that before resetting the stream, because servers
    // treat many unnecessary resets as an attack.
    setImmediate(() => (this.#outgoing.closed ? this.#outgoing.destroy() : this.#cancel.abort()));
  }
}

/** Ends a response. If an HTTP/2 client is still sending, closes its stream after the last frame. */
function end(response: ServerResponse<IncomingMessage>): void {
  if (response instanceof Http2ServerResponse && response.stream.state.remoteClose === 0) {
    const { stream } = response;
    const hangUp = (): void => void setImmediate(() => stream.close());
    if (response.headersSent) stream.once("wantTrailers", hangUp);
    else hangUp();
  }
  response.end();
}
