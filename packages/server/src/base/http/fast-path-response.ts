/** The response to a plain request. Its head and body are sent together. */

import { STATUS_CODES } from "node:http";

export interface ResponseSink {
  readonly isOpen: boolean;
  /** `rest` is a large body to send after `bytes`. */
  send(bytes: Uint8Array, keepAlive: boolean, rest?: Uint8Array): void;
}

/** Characters that are not allowed in header values. A line break would let the value inject a header. */
const FORBIDDEN = /[^\t\x20-\x7e\x80-\xff]/;

/**
 * Larger bodies are sent without copying. For a smaller body, copying it after the head is cheaper than sending a second
 * buffer.
 */
const COPIED_BYTES_MAX = 16 * 1024;

export class FastPathResponse {
  /** If false, the connection closes after this response. */
  shouldKeepAlive = true;
  /** The error code if the server rejects the request, for metrics. */
  refusal?: string;
  readonly #sink: ResponseSink;
  readonly #keepAliveS: number;
  readonly #now: () => number;
  #status = 200;
  #headers: readonly string[] = [];
  #extra: string[] | undefined;
  #onClose: (() => void) | undefined;
  #isSent = false;

  constructor(sink: ResponseSink, keepAliveS: number, now: () => number) {
    this.#sink = sink;
    this.#keepAliveS = keepAliveS;
    this.#now = now;
  }

  get headersSent(): boolean {
    return this.#isSent;
  }

  get statusCode(): number {
    return this.#status;
  }

  /** True if the client has disconnected. */
  get destroyed(): boolean {
    return !this.#sink.isOpen;
  }

  setHeader(name: string, value: string): void {
    (this.#extra ??= []).push(name, value);
  }

  /** `headers` alternates names and values. They are sent with the body. */
  writeHead(status: number, headers: readonly string[]): void {
    this.#status = status;
    this.#headers = headers;
  }

  /**
   * Like Node's "close" event: `listener` is called when the response has been sent or the client has disconnected. A
   * response supports only one listener.
   */
  on(_event: "close", listener: () => void): void {
    this.#onClose = listener;
  }

  /** Call this when the client disconnects before the response is sent. */
  closed(): void {
    if (this.#isSent) return;
    this.#isSent = true;
    this.#onClose?.();
  }

  end(body: string | Uint8Array = ""): void {
    if (this.#isSent) return;
    const bytes = typeof body === "string" ? Buffer.from(body) : body;
    // If this throws, a different response can still be sent.
    const head = this.#head(bytes.length);
    this.#isSent = true;
    if (bytes.length > COPIED_BYTES_MAX) {
      this.#sink.send(Buffer.from(head, "latin1"), this.shouldKeepAlive, bytes);
    } else {
      const message = Buffer.allocUnsafe(head.length + bytes.length);
      message.write(head, 0, "latin1");
      message.set(bytes, head.length);
      this.#sink.send(message, this.shouldKeepAlive);
    }
    this.#onClose?.();
  }

  #head(bodyBytes: number): string {
    let head =
      this.#status === 200
        ? "HTTP/1.1 200 OK\r\n"
        : `HTTP/1.1 ${this.#status} ${STATUS_CODES[this.#status] ?? ""}\r\n`;
    let hasLength = this.#status === 204;
    for (const headers of [this.#headers, this.#extra ?? []]) {
      for (let at = 0; at + 1 < headers.length; at += 2) {
        const name = headers[at] ?? "";
        const value = headers[at + 1] ?? "";
        if (FORBIDDEN.test(value))
          throw new Error(`Cannot send the header ${name}: its value contains an invalid character`);
        if (name === "content-length") hasLength = true;
        head += `${name}: ${value}\r\n`;
      }
    }
    if (!hasLength) head += `content-length: ${bodyBytes}\r\n`;
    return head + endOfHead(this.#now(), this.shouldKeepAlive ? this.#keepAliveS : undefined);
  }
}

let latestEnd:
  | { readonly second: number; readonly keepAliveS: number | undefined; readonly text: string }
  | undefined;

/** Returns the Date and Connection headers, and the empty line. Without `keepAliveS`, the connection closes. */
function endOfHead(now: number, keepAliveS: number | undefined): string {
  const second = Math.floor(now / 1_000);
  if (latestEnd?.second !== second || latestEnd.keepAliveS !== keepAliveS) {
    const connection = keepAliveS === undefined ? "close" : `keep-alive\r\nKeep-Alive: timeout=${keepAliveS}`;
    // `join` returns a flat string, which each response copies in one piece.
    const text = [`Date: ${new Date(now).toUTCString()}`, `Connection: ${connection}`, "", ""].join("\r\n");
    latestEnd = { second, keepAliveS, text };
  }
  return latestEnd.text;
}
