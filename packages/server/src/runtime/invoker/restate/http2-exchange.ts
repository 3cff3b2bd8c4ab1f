/** A single HTTP/2 exchange, which may have to wait for a connection before it starts. */

import { constants, type ClientHttp2Session, type ClientHttp2Stream } from "node:http2";

import { toHttp2Headers } from "../../../base/index.ts";
import {
  connectionErrorText,
  type HttpExchangeEvents,
  type HttpExchangeHead,
  type EndpointStream,
} from "./http-exchange.ts";

/** The stream events that the connection tracks. */
export type Http2StreamListener = {
  /** Called when the engine resets the stream. Endpoints may close a connection after many resets. */
  readonly reset: () => void;
  readonly responded: () => void;
  /**
   * Called when the stream ends. `wasTooMuch` is true if the endpoint rejected the stream because the connection uses too
   * much of the endpoint's memory.
   */
  readonly ended: (wasTooMuch: boolean) => void;
};

export class Http2Exchange implements EndpointStream {
  readonly #request: HttpExchangeHead;
  readonly #listener: HttpExchangeEvents;
  readonly #givenUp: () => void;
  #stream: ClientHttp2Stream | undefined;
  #watcher: Http2StreamListener | undefined;
  #hasHead = false;
  #error: Error | undefined;
  #isOver = false;

  /** `givenUp` is called if the exchange is cancelled before it has a stream. */
  constructor(request: HttpExchangeHead, listener: HttpExchangeEvents, givenUp: () => void) {
    this.#request = request;
    this.#listener = listener;
    this.#givenUp = givenUp;
  }

  begin(session: ClientHttp2Session, watcher: Http2StreamListener): void {
    this.#watcher = watcher;
    let stream: ClientHttp2Stream;
    try {
      const { method, path, headers } = this.#request;
      stream = session.request(
        {
          ...toHttp2Headers(headers),
          [constants.HTTP2_HEADER_METHOD]: method,
          [constants.HTTP2_HEADER_PATH]: path,
        },
        { endStream: false },
      );
    } catch (error) {
      queueMicrotask(() => {
        watcher.ended(false);
        this.fail(connectionErrorText(error), false);
      });
      return;
    }
    this.#stream = stream;
    stream.on("response", (headers) => {
      this.#hasHead = true;
      watcher.responded();
      this.#notify(() => this.#listener.onHead(headers[":status"] ?? 0, headers));
    });
    const onData = (chunk: Uint8Array): void => {
      if (!this.#isOver) this.#listener.onData(chunk);
    };
    stream.on("data", (chunk: Uint8Array) => {
      // On a `leaderFencedSocket`, headers and data can arrive together. The "response" event is then still in the `nextTick`
      // queue, so defer the data until after it.
      if (this.#hasHead) onData(chunk);
      else process.nextTick(onData, chunk);
    });
    stream.on("drain", () => this.#notify(() => this.#listener.onWritable()));
    stream.on("end", () => {
      // A reset also emits "end". That case is handled on "close".
      if (this.#isOver || stream.rstCode !== constants.NGHTTP2_NO_ERROR || stream.aborted) return;
      this.#isOver = true;
      // The endpoint will not read the rest of the request, so the stream would otherwise stay open forever.
      if (!stream.writableFinished) this.#reset(stream);
      this.#listener.onEnd();
    });
    stream.on("error", (error: Error) => {
      this.#error = error;
    });
    stream.on("close", () => {
      const { rstCode } = stream;
      // Node servers reject streams this way while a connection uses too much memory, including memory held for handlers
      // that have already finished.
      const wasTooMuch = rstCode === constants.NGHTTP2_ENHANCE_YOUR_CALM && !this.#hasHead;
      watcher.ended(wasTooMuch);
      // A rejected stream was never processed by the endpoint.
      this.fail(this.#reason(rstCode), !wasTooMuch && rstCode !== constants.NGHTTP2_REFUSED_STREAM);
    });
    this.#notify(() => this.#listener.onWritable());
  }

  #reset(stream: ClientHttp2Stream): void {
    this.#watcher?.reset();
    stream.close(constants.NGHTTP2_CANCEL);
  }

  #reason(rstCode: number | undefined): string {
    if (rstCode === constants.NGHTTP2_ENHANCE_YOUR_CALM && !this.#hasHead)
      return "the endpoint rejected the stream because the connection is overloaded (ENHANCE_YOUR_CALM)";
    if (rstCode !== undefined && rstCode !== constants.NGHTTP2_NO_ERROR)
      return `the stream was reset (${resetName(rstCode)})`;
    return this.#error === undefined ? "the connection was closed" : connectionErrorText(this.#error);
  }

  #notify(event: () => void): void {
    if (!this.#isOver) event();
  }

  fail(reason: string, isReached: boolean): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#listener.onBroken(reason, isReached);
  }

  write(bytes: Uint8Array): boolean {
    const stream = this.#stream;
    if (stream === undefined || stream.destroyed || stream.writableEnded) return true;
    return stream.write(bytes);
  }

  end(): void {
    this.#stream?.end();
  }

  pause(): void {
    this.#stream?.pause();
  }

  resume(): void {
    this.#stream?.resume();
  }

  cancel(): void {
    this.#isOver = true;
    if (this.#stream === undefined) this.#givenUp();
    else if (!this.#stream.closed) this.#reset(this.#stream);
  }
}

const RESET_NAMES: Readonly<Record<number, string>> = {
  [constants.NGHTTP2_PROTOCOL_ERROR]: "PROTOCOL_ERROR",
  [constants.NGHTTP2_INTERNAL_ERROR]: "INTERNAL_ERROR",
  [constants.NGHTTP2_FLOW_CONTROL_ERROR]: "FLOW_CONTROL_ERROR",
  [constants.NGHTTP2_STREAM_CLOSED]: "STREAM_CLOSED",
  [constants.NGHTTP2_REFUSED_STREAM]: "REFUSED_STREAM",
  [constants.NGHTTP2_CANCEL]: "CANCEL",
  [constants.NGHTTP2_ENHANCE_YOUR_CALM]: "ENHANCE_YOUR_CALM",
};

function resetName(code: number): string {
  return RESET_NAMES[code] ?? `code ${code}`;
}
