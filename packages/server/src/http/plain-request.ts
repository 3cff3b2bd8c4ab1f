/**
 * Reads plain requests, the narrow form of nearly all calls, which has only one meaning: GET or POST, HTTP/1.1, printable ASCII,
 * each header once, a body only with Content-Length, and no header about the connection. Everything else is "unusual", and goes
 * to Node's parser with all of its bytes.
 *
 * The reason is speed: a request costs 70 µs of CPU in Node's server and 20 µs here, on the machine of docs/performance.md. The
 * form is narrow for security: two parsers must never read a request differently, so this one refuses every case in which they
 * could.
 */

import type { IncomingHttpHeaders } from "node:http";

export type PlainRequest = {
  readonly method: string;
  readonly url: string;
  readonly httpVersion: "1.1";
  readonly headers: IncomingHttpHeaders;
  /** Number of headers. */
  readonly headerCount: number;
  /** The client's address. */
  readonly socket: { readonly remoteAddress?: string | undefined };
  /** The whole body, which is received before the request is handled. Valid only while the request is handled. */
  readonly body: Uint8Array;
};

export type PlainHead = Omit<PlainRequest, "body" | "socket"> & {
  /** Up to and including the empty line. */
  readonly headBytes: number;
  readonly bodyBytes: number;
};

export type PlainRequestLimits = {
  /** Of request line and headers together. */
  readonly headBytesMax: number;
  /** Requests with a larger body go to Node's parser, which streams them. */
  readonly bodyBytesMax: number;
  /** Requests for paths that begin so go to Node's server, because the response is a stream. */
  readonly streamedPaths?: readonly string[];
};

type HeaderBlock = {
  readonly headers: IncomingHttpHeaders;
  readonly headerCount: number;
  readonly bodyBytes: number;
};

const HEAD_END = "\r\n\r\n";
const CR = 0x0d;
const VERSION = " HTTP/1.1";
const URL = /^\/[\x21-\x7e]*$/;
/** A subset of valid header names. Excludes names with a special meaning in JavaScript objects. */
const NAME = /^[A-Za-z][A-Za-z0-9-]*$/;
/** Printable ASCII, with tabs inside. Values with surrounding spaces go to Node's parser, which removes them. */
const VALUE = /^[\x21-\x7e](?:[\t\x20-\x7e]*[\x21-\x7e])?$/;
const LENGTH = /^(?:0|[1-9]\d{0,8})$/;
/** Node always returns a list for this header. */
const LISTED = "set-cookie";
const FRAMING = new Set([
  "expect",
  "keep-alive",
  "proxy-connection",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
]);

/** Reads the requests of one connection. Headers that are equal to those of the request before are parsed only once. */
export class PlainRequestReader {
  readonly #limits: PlainRequestLimits;
  #blockText = "";
  #block: HeaderBlock | undefined;

  constructor(limits: PlainRequestLimits) {
    this.#limits = limits;
  }

  /** Reads the head of the request that starts at the beginning of `bytes`. */
  read(bytes: Buffer): PlainHead | "unusual" {
    const end = bytes.indexOf(HEAD_END, 0, "latin1");
    // A head in several pieces is rare. Node's parser has limits for the wait.
    if (end < 0 || end > this.#limits.headBytesMax) return "unusual";
    const lineEnd = bytes.indexOf(CR);
    const line = bytes.toString("latin1", 0, lineEnd);
    const urlAt = line.startsWith("POST ") ? 5 : line.startsWith("GET ") ? 4 : 0;
    if (urlAt === 0 || !line.endsWith(VERSION)) return "unusual";
    const url = line.slice(urlAt, -VERSION.length);
    if (!URL.test(url)) return "unusual";
    const { streamedPaths = [] } = this.#limits;
    if (streamedPaths.some((path) => url.startsWith(path))) return "unusual";

    const block = this.#readBlock(bytes.toString("latin1", lineEnd, end));
    if (block === undefined || block.bodyBytes > this.#limits.bodyBytesMax) return "unusual";
    const { headers, headerCount, bodyBytes } = block;
    const method = urlAt === 5 ? "POST" : "GET";
    const headBytes = end + HEAD_END.length;
    return { method, url, httpVersion: "1.1", headers, headerCount, headBytes, bodyBytes };
  }

  /** `text`: all headers, each with the line break before it. Requests of one client mostly differ only in their first line. */
  #readBlock(text: string): HeaderBlock | undefined {
    if (text === this.#blockText) return this.#block;
    this.#blockText = text;
    this.#block = readHeaders(text);
    return this.#block;
  }
}

/** Returns undefined if the headers are unusual. */
function readHeaders(text: string): HeaderBlock | undefined {
  const headers: Record<string, string> = {};
  const lines = text.split("\r\n");
  let bodyBytes = 0;
  // Another kind of line break.
  if (lines[0] !== "") return undefined;
  for (let at = 1; at < lines.length; at++) {
    const line = lines[at] ?? "";
    const colon = line.indexOf(":");
    if (colon < 1) return undefined;
    const name = line.slice(0, colon).toLowerCase();
    const value = line.charCodeAt(colon + 1) === 0x20 ? line.slice(colon + 2) : line.slice(colon + 1);
    if (!NAME.test(name) || !VALUE.test(value) || changesFraming(name, value)) return undefined;
    if (name === LISTED || Object.hasOwn(headers, name)) return undefined;
    if (name === "content-length") {
      if (!LENGTH.test(value)) return undefined;
      bodyBytes = Number(value);
    }
    headers[name] = value;
  }
  return { headers: Object.freeze(headers), headerCount: lines.length - 1, bodyBytes };
}

/** True if the header changes the framing of the message or the state of the connection. Such requests go to Node's parser. */
function changesFraming(name: string, value: string): boolean {
  if (name === "connection") return value.toLowerCase() !== "keep-alive";
  return FRAMING.has(name);
}
