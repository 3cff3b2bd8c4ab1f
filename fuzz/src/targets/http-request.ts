/**
 * Fuzzes low-level request parsing: the plain request reader, paths, stored headers and untrusted JSON. Node's parser must
 * read every plain request in the same way as our reader, because a disagreement could be exploited.
 */
import { createServer, type IncomingMessage } from "node:http";
import { isDeepStrictEqual } from "node:util";

import { HoldfastError } from "@holdfast/protocol";
import {
  tryDecodeUtf8,
  headerFilter,
  exceededJsonLimit,
  FastPathParser,
  parseUrlPath,
  findUnsafeKey,
} from "@holdfast/server/internals";

import { tryDecode, require, type Target } from "../engine/target.ts";
import { InMemorySocket } from "./in-memory-socket.ts";

const LIMITS = { headBytesMax: 28 * 1024, bodyBytesMax: 64 * 1024 };
const JSON_DEPTH_MAX = 64;
/**
 * Only inputs up to this size are compared with Node's parser. The comparison takes a thousand times as long as the reader
 * alone.
 */
const COMPARED_BYTES_MAX = 2_048;

const storedHeaders = headerFilter(["content-type", "traceparent", "x-*", "!x-api-key"]);
const node = createServer({
  requireHostHeader: false,
  joinDuplicateHeaders: true,
  connectionsCheckingInterval: 2 ** 30,
});
node.maxHeadersCount = 0;

async function run(input: Uint8Array): Promise<void> {
  const text = Buffer.from(input).toString("latin1");
  checkPath(text);
  checkJson(input);
  const bytes = Buffer.from(input);
  const reader = new FastPathParser(LIMITS);
  const head = reader.read(bytes);
  if (head === "unusual") return;
  require(isDeepStrictEqual(
    reader.read(bytes),
    head,
  ), "parsing the same bytes again returned a different request", head);
  checkPath(head.url);
  for (const [name, value] of storedHeaders(head.headers))
    require(head.headers[name] === value &&
      name !== "authorization" &&
      name !== "cookie", "a stored header is altered or must not be stored", name);
  const body = bytes.subarray(head.headBytes, head.headBytes + head.bodyBytes);
  if (body.length < head.bodyBytes || bytes.length > COMPARED_BYTES_MAX) return;
  const { method, url, httpVersion, headers } = head;
  const other = await asNodeReads(bytes.subarray(0, head.headBytes + head.bodyBytes));
  require(isDeepStrictEqual(
    { method, url, httpVersion, headers: { ...headers }, body: body.toString("latin1") },
    other,
  ), "Node's parser returned a different request", head, other);
}

function asNodeReads(bytes: Uint8Array): Promise<object> {
  return new Promise((resolve) => {
    const socket = new InMemorySocket();
    const finish = (read: object): void => {
      node.removeAllListeners("request");
      node.removeAllListeners("clientError");
      socket.destroy();
      resolve(read);
    };
    node.on("request", (req: IncomingMessage) => {
      const { method, url, httpVersion, headers } = req;
      let body = "";
      req.on("data", (chunk: Buffer) => (body += chunk.toString("latin1")));
      req.on("end", () => finish({ method, url, httpVersion, headers: { ...headers }, body }));
    });
    node.on("clientError", (error) => finish({ refused: error.message }));
    node.emit("connection", socket.asSocket);
    socket.push(bytes);
    socket.push(null);
  });
}

function pathOf(url: string): string {
  return url.split("?", 1)[0] ?? "";
}

function checkPath(url: string): void {
  const path = tryDecode([HoldfastError], () => parseUrlPath(url));
  if (path === undefined) return;
  require(path.segments.length > 0, "the path has no segments", url);
  for (const segment of path.segments)
    // Only percent-encoded characters matter, because the request readers accept only printable ASCII.
    require(!pathOf(url).includes("%") ||
      !["\u0000", "\uffff"].some((bad) =>
        segment.includes(bad),
      ), "the path contains a character that is not allowed in keys", url);
}

/** The fast checks of the text must agree with slow checks of the parsed value. */
function checkJson(input: Uint8Array): void {
  const text = tryDecodeUtf8(input);
  if (text === undefined) return;
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return; // The parser reports invalid JSON. These checks are for valid JSON.
  }
  const isDeep = depthOf(value) > JSON_DEPTH_MAX;
  // With a duplicate key, parsing discards the first value, so the text may be nested more deeply than the parsed value.
  const problem = findUnsafeKey(text);
  if (problem !== undefined) return;
  require((exceededJsonLimit(text, JSON_DEPTH_MAX) === "depth") ===
    isDeep, "the depth check disagrees with the depth of the parsed value", text);
  require(!hasPrototypeKey(value), 'a "__proto__" key was not detected', text);
}

function depthOf(value: unknown): number {
  let depth = 0;
  let level: readonly unknown[] = [value];
  for (;;) {
    const nested = level.filter((item): item is object => typeof item === "object" && item !== null);
    if (nested.length === 0) return depth;
    depth += 1;
    level = nested.flatMap((item) => Object.values(item) as unknown[]);
  }
}

function hasPrototypeKey(value: unknown): boolean {
  const queue: unknown[] = [value];
  for (let item = queue.pop(); item !== undefined; item = queue.pop()) {
    if (typeof item !== "object" || item === null) continue;
    if (Object.hasOwn(item, "__proto__")) return true;
    queue.push(...(Object.values(item) as unknown[]).filter((inner) => inner !== undefined));
  }
  return false;
}

const LINES = [
  "POST /Greeter/greet HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 2\r\n\r\n{}",
  "GET /restate/health HTTP/1.1\r\nHost: localhost:8080\r\nAccept: */*\r\n\r\n",
  "POST /Counter/a%2Fb/add/send?delay=10s HTTP/1.1\r\nhost:x\r\nx-trace: a\tb c\r\nconnection: keep-alive\r\ncontent-length: 0\r\n\r\n",
  "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n",
  '{"a":[{"b":"\\\\"},{"a":1}],"c":"\\u0000"}',
  "/Deploy/k%C3%A9y/run/?x=%00#",
];

export const httpRequest: Target = {
  name: "http-request",
  decodes: "plain requests (compared with Node's parser), paths, stored headers and strict JSON",
  seeds: () => LINES.map((text) => Buffer.from(text)),
  tokens: [
    [
      "GET ",
      "POST ",
      " HTTP/1.1\r\n",
      " HTTP/1.0",
      "\r\n",
      "\n",
      "\r",
      "\r\n\r\n",
      ": ",
      ":",
      " ",
      "\t",
      "content-length: ",
      "Content-Length:1",
    ],
    [
      "transfer-encoding: chunked\r\n",
      "host: a\r\n",
      "connection: close\r\n",
      "connection: upgrade",
      "expect: 100-continue\r\n",
      "cookie: a\r\n",
    ],
    [
      "set-cookie: a\r\n",
      "constructor: a\r\n",
      "x-a: b\r\n",
      "%2f",
      "%00",
      "%ff",
      "%uffff",
      "%EF%BF%BF",
      "..",
      "//",
      "?",
      "#",
      "\x00",
      "\x7f",
      "\x80",
    ],
    [
      "{",
      "[",
      "]",
      "}",
      '"',
      "\\",
      '{"__proto__":',
      '"\\u005f_proto__":',
      '{"a":',
      ",",
      "null",
      "\xef\xbb\xbf",
    ],
  ].flat(),
  hasJson: true,
  run,
};
