/** One exchange over HTTP/2. It may first have to wait for a connection. */

import { constants, type ClientHttp2Session, type ClientHttp2Stream } from "node:http2";

import { withAuthority } from "../../base/header-names.ts";
import { connectionTrouble } from "./connection-trouble.ts";
import type { Exchange, ExchangeListener, ExchangeRequest } from "./exchange.ts";

/** Events of a stream that its connection needs. */
export type StreamWatcher = {
  /** The engine has reset the stream. Endpoints may close a connection with many resets. */
  readonly reset: () => void;
  /** The response has begun. */
  readonly answered: () => void;
  /** The stream has ended. `wasTooMuch`: the endpoint refused it, because the connection uses too much of its memory. */
  readonly ended: (wasTooMuch: boolean) => void;
};

export class Http2Exchange implements Exchange {
  readonly #request: ExchangeRequest;
  readonly #listener: ExchangeListener;
  readonly #givenUp: () => void;
  #stream: ClientHttp2Stream | undefined;
  #watcher: StreamWatcher | undefined;
  #hasHead = false;
  #error: Error | undefined;
  #isOver = false;

  /** `givenUp`: called if the exchange is cancelled before it has a stream. */
  constructor(request: ExchangeRequest, listener: ExchangeListener, givenUp: () => void) {
    this.#request = request;
    this.#listener = listener;
    this.#givenUp = givenUp;
  }

  begin(session: ClientHttp2Session, watcher: StreamWatcher): void {
    this.#watcher = watcher;
    let stream: ClientHttp2Stream;
    try {
      const { method, path, headers } = this.#request;
      stream = session.request(
        {
          ...withAuthority(headers),
          [constants.HTTP2_HEADER_METHOD]: method,
          [constants.HTTP2_HEADER_PATH]: path,
        },
        { endStream: false },
      );
    } catch (error) {
      queueMicrotask(() => {
        watcher.ended(false);
        this.fail(connectionTrouble(error), false);
      });
      return;
    }
    this.#stream = stream;
    stream.on("response", (headers) => {
      this.#hasHead = true;
      watcher.answered();
      this.#tell(() => this.#listener.onHead(headers[":status"] ?? 0, headers));
    });
    stream.on("data", (chunk: Uint8Array) => {
      const tell = (): void => this.#tell(() => this.#listener.onData(chunk));
      // On a `leadingSocket`, the event of the head is still in this queue if both came together.
      if (this.#hasHead) tell();
      else process.nextTick(tell);
    });
    stream.on("drain", () => this.#tell(() => this.#listener.onWritable()));
    stream.on("end", () => {
      // A reset also emits "end". "close" tells the difference.
      if (this.#isOver || stream.rstCode !== constants.NGHTTP2_NO_ERROR || stream.aborted) return;
      this.#isOver = true;
      // The endpoint will not read the rest of the request, and the stream would wait for that for ever.
      if (!stream.writableFinished) this.#reset(stream);
      this.#listener.onEnd();
    });
    stream.on("error", (error: Error) => {
      this.#error = error;
    });
    stream.on("close", () => {
      const { rstCode } = stream;
      // Node's servers refuse streams in this way while a connection uses too much memory, even that of handlers that have ended.
      const wasTooMuch = rstCode === constants.NGHTTP2_ENHANCE_YOUR_CALM && !this.#hasHead;
      watcher.ended(wasTooMuch);
      // The endpoint has not processed a refused stream.
      this.fail(this.#reason(rstCode), !wasTooMuch && rstCode !== constants.NGHTTP2_REFUSED_STREAM);
    });
    this.#tell(() => this.#listener.onWritable());
  }

  #reset(stream: ClientHttp2Stream): void {
    this.#watcher?.reset();
    stream.close(constants.NGHTTP2_CANCEL);
  }

  #reason(rstCode: number | undefined): string {
    if (rstCode === constants.NGHTTP2_ENHANCE_YOUR_CALM && !this.#hasHead)
      return "it took no more on this connection, which held too much already (ENHANCE_YOUR_CALM)";
    if (rstCode !== undefined && rstCode !== constants.NGHTTP2_NO_ERROR)
      return `the stream was reset (${resetName(rstCode)})`;
    return this.#error === undefined ? "the connection was closed" : connectionTrouble(this.#error);
  }

  #tell(event: () => void): void {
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
