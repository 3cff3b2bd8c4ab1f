/**
 * Runs exchanges with a Lambda-style function that is invoked through a URL. Each exchange is one HTTP/1.1 POST that carries
 * the whole request and returns the whole response.
 */

import type { IncomingHttpHeaders } from "node:http";

import { errorMessage } from "@holdfast/protocol";

import {
  connectionErrorText,
  type HttpExchangeEvents,
  type HttpExchangeHead,
  type EndpointStream,
  type HttpTransport,
} from "./http-exchange.ts";
import type { HttpTransportOptions } from "./http1-transport.ts";
import {
  LAMBDA_RESPONSE_BYTES_MAX,
  LAMBDA_REQUEST_BYTES_MAX,
  unwrapLambdaResponse,
  wrapLambdaRequest,
} from "./lambda-envelope.ts";
import { createHttpTransport } from "./leader-fenced-transport.ts";

export type LambdaTransportOptions = HttpTransportOptions & {
  /** The headers of the outer POST, including `host`. They are for the gateway in front of the function. */
  readonly headers: Readonly<Record<string, string>>;
  readonly compresses: boolean;
};

export class LambdaTransport implements HttpTransport {
  readonly #carrier: HttpTransport;
  readonly #post: HttpExchangeHead;
  readonly #compresses: boolean;

  constructor(options: LambdaTransportOptions) {
    const { base, headers } = options;
    this.#carrier = createHttpTransport("1.1", options);
    this.#post = {
      method: "POST",
      path: base.pathname + base.search,
      headers: { ...headers, "content-type": "application/json", accept: "application/json" },
    };
    this.#compresses = options.compresses;
  }

  get isReachable(): boolean {
    return this.#carrier.isReachable;
  }

  open(request: HttpExchangeHead, listener: HttpExchangeEvents): EndpointStream {
    const post = (to: HttpExchangeEvents): EndpointStream => this.#carrier.open(this.#post, to);
    return new LambdaExchange({ post, compresses: this.#compresses, request, listener });
  }

  close(): void {
    this.#carrier.close();
  }
}

type Parts = {
  readonly post: (listener: HttpExchangeEvents) => EndpointStream;
  readonly compresses: boolean;
  readonly request: HttpExchangeHead;
  readonly listener: HttpExchangeEvents;
};

class LambdaExchange implements EndpointStream, HttpExchangeEvents {
  readonly #parts: Parts;
  #body: Uint8Array[] = [];
  #bodyBytes = 0;
  #envelope: Uint8Array | undefined;
  #carrier: EndpointStream | undefined;
  #status = 0;
  #headers: IncomingHttpHeaders = {};
  #response: Uint8Array[] = [];
  #responseBytes = 0;
  #isOver = false;

  constructor(parts: Parts) {
    this.#parts = parts;
    queueMicrotask(() => {
      if (!this.#isOver) parts.listener.onWritable();
    });
  }

  // -- The request, buffered until it is complete --

  write(bytes: Uint8Array): boolean {
    this.#bodyBytes += bytes.length;
    // Do not buffer more than the limit.
    if (this.#bodyBytes <= LAMBDA_REQUEST_BYTES_MAX) this.#body.push(bytes);
    return true;
  }

  end(): void {
    if (this.#isOver || this.#carrier !== undefined) return;
    this.#send().catch((error: unknown) => this.#fail(connectionErrorText(error), false));
  }

  async #send(): Promise<void> {
    const { request, compresses, post } = this.#parts;
    if (this.#bodyBytes > LAMBDA_REQUEST_BYTES_MAX) {
      // The listener must not be called synchronously from `end`.
      await Promise.resolve();
      const limit = `the limit for a Lambda request is ${LAMBDA_REQUEST_BYTES_MAX} bytes`;
      this.#fail(`the journal and state total ${this.#bodyBytes} bytes, but ${limit}`, true);
      return;
    }
    const body = Buffer.concat(this.#body);
    this.#body = [];
    this.#envelope = await wrapLambdaRequest(request, body, compresses);
    if (!this.#isOver) this.#carrier = post(this);
  }

  /** Does nothing, because the whole response is received before the listener is called. */
  pause(): void {}
  resume(): void {}

  cancel(): void {
    this.#isOver = true;
    this.#carrier?.cancel();
  }

  #fail(reason: string, isReached: boolean): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#carrier?.cancel();
    this.#parts.listener.onBroken(reason, isReached);
  }

  // -- Events from the outer POST --

  onWritable(): void {
    if (this.#envelope === undefined) return;
    const envelope = this.#envelope;
    this.#envelope = undefined;
    this.#carrier?.write(envelope);
    this.#carrier?.end();
  }

  onHead(status: number, headers: IncomingHttpHeaders): void {
    this.#status = status;
    this.#headers = headers;
  }

  onData(chunk: Uint8Array): void {
    this.#responseBytes += chunk.length;
    this.#response.push(chunk);
    if (this.#responseBytes > LAMBDA_RESPONSE_BYTES_MAX)
      this.#fail(`the response is larger than ${LAMBDA_RESPONSE_BYTES_MAX} bytes`, true);
  }

  onEnd(): void {
    if (this.#isOver) return;
    const response = Buffer.concat(this.#response);
    this.#response = [];
    if (this.#status === 200) {
      this.#unwrap(response).catch((error: unknown) => {
        this.#fail(`the response is not a valid Lambda response: ${errorMessage(error)}`, true);
      });
      return;
    }
    // The gateway in front of the function returned an error.
    this.#forwardResponse(this.#status, this.#headers, new Uint8Array(0));
  }

  async #unwrap(response: Uint8Array): Promise<void> {
    const { status, headers, body } = await unwrapLambdaResponse(response, this.#parts.compresses);
    this.#forwardResponse(status, headers, body);
  }

  /** Forwards the response to the listener, which may cancel after any callback. */
  #forwardResponse(status: number, headers: IncomingHttpHeaders, body: Uint8Array): void {
    const { listener } = this.#parts;
    if (!this.#isOver) listener.onHead(status, headers);
    if (!this.#isOver && body.length > 0) listener.onData(body);
    if (this.#isOver) return;
    this.#isOver = true;
    listener.onEnd();
  }

  onBroken(reason: string, isReached: boolean): void {
    this.#fail(reason, isReached);
  }
}
