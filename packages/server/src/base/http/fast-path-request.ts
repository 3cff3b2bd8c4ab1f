/**
 * Parses plain requests, the narrow and unambiguous form that nearly all calls have: GET or POST, HTTP/1.1, printable ASCII,
 * no repeated headers, a body only with Content-Length, and no connection headers. Any other request is "unusual", and is
 * passed to Node's parser with all of its bytes.
 *
 * This parser exists for speed: a request costs 70 µs of CPU in Node's server and 20 µs here, on the machine described in
 * docs/internals/measurements.md. The form is narrow for security: the two parsers must never interpret a request differently, so this
 * one declines every case in which they could.
 */

import type { IncomingHttpHeaders } from "node:http";

import { isEventStreamRequest } from "./request-path.ts";

export type FastPathRequest = {
  readonly method: string;
  readonly url: string;
  readonly httpVersion: "1.1";
  readonly headers: IncomingHttpHeaders;
  readonly headerCount: number;
  readonly socket: { readonly remoteAddress?: string | undefined };
  /** The whole body, which is received before the request is handled. It is only valid while the request is being handled. */
  readonly body: Uint8Array;
};

export type FastPathHead = Omit<FastPathRequest, "body" | "socket"> & {
  /** The length of the head, including the empty line. */
  readonly headBytes: number;
  readonly bodyBytes: number;
};

export type FastPathLimits = {
  /** The maximum combined size of the request line and the headers. */
  readonly headBytesMax: number;
  /** Requests with a larger body go to Node's parser, which streams them. */
  readonly bodyBytesMax: number;
  /** Requests with these path prefixes go to Node's server, because their responses are streams. */
  readonly streamedPaths?: readonly string[];
};

type HeaderBlock = {
  readonly headers: IncomingHttpHeaders;
  readonly headerCount: number;
  readonly bodyBytes: number;
};

const HEAD_END = Buffer.from("\r\n\r\n");
const VERSION = " HTTP/1.1";
const URL = /^\/[\x21-\x7e]*$/;
/** A subset of valid header names. Excludes names with a special meaning in JavaScript objects. */
const NAME = /^[A-Za-z][A-Za-z0-9-]*$/;
/**
 * Matches printable ASCII, with spaces and tabs allowed only in the middle. A value with surrounding whitespace goes to
 * Node's parser, which trims it.
 */
const VALUE = /^[\x21-\x7e](?:[\t\x20-\x7e]*[\x21-\x7e])?$/;
const LENGTH = /^(?:0|[1-9]\d{0,8})$/;
/** Node's parser always returns an array for this header, so a request that has it is not plain. */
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

/** Parses the requests of one connection. A head or a header block that equals the previous one is not parsed again. */
export class FastPathParser {
  readonly #limits: FastPathLimits;
  #headText = "";
  #head: FastPathHead | "unusual" = "unusual";
  #blockText = "";
  #block: HeaderBlock | undefined;

  constructor(limits: FastPathLimits) {
    this.#limits = limits;
  }

  /** Reads the head of the request that starts at the beginning of `bytes`. */
  read(bytes: Buffer): FastPathHead | "unusual" {
    const end = bytes.indexOf(HEAD_END);
    // A head that arrives in several pieces is rare. Leave it to Node's parser, which enforces timeouts while it waits.
    if (end < 0 || end > this.#limits.headBytesMax) return "unusual";
    // Include the first CR of `HEAD_END`, which ends the request line if there are no headers.
    const text = bytes.toString("latin1", 0, end + 1);
    if (text !== this.#headText) {
      this.#head = this.#readHead(bytes, text, end);
      this.#headText = text;
    }
    return this.#head;
  }

  #readHead(bytes: Buffer, text: string, end: number): FastPathHead | "unusual" {
    const lineEnd = text.indexOf("\r");
    // A slice of `text` would keep all headers in memory for as long as a key from the path.
    const line = bytes.toString("latin1", 0, lineEnd);
    const urlAt = line.startsWith("POST ") ? 5 : line.startsWith("GET ") ? 4 : 0;
    if (urlAt === 0 || !line.endsWith(VERSION)) return "unusual";
    const url = line.slice(urlAt, -VERSION.length);
    if (!URL.test(url)) return "unusual";
    const { streamedPaths = [] } = this.#limits;
    if (streamedPaths.some((path) => url.startsWith(path))) return "unusual";
    if (urlAt === 4 && isEventStreamRequest("GET", url)) return "unusual";

    const block = this.#readBlock(text.slice(lineEnd, end));
    if (block === undefined || block.bodyBytes > this.#limits.bodyBytesMax) return "unusual";
    const { headers, headerCount, bodyBytes } = block;
    const method = urlAt === 5 ? "POST" : "GET";
    const headBytes = end + HEAD_END.length;
    return { method, url, httpVersion: "1.1", headers, headerCount, headBytes, bodyBytes };
  }

  /**
   * Parses a header block. `text` contains all headers, each preceded by its line break. The result is cached, because
   * requests from one client usually differ only in their first line.
   */
  #readBlock(text: string): HeaderBlock | undefined {
    if (text === this.#blockText) return this.#block;
    this.#blockText = text;
    this.#block = readHeaders(text);
    return this.#block;
  }
}

/** Parses the headers. Returns undefined if they are unusual. */
function readHeaders(text: string): HeaderBlock | undefined {
  const headers: Record<string, string> = {};
  const lines = text.split("\r\n");
  let bodyBytes = 0;
  // The request line did not end with CRLF.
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
