/**
 * Fuzzes whole connections to the ingress and the admin API over in-memory sockets. This covers plain requests, requests
 * that fall back to Node's parser, and all further decoding. The engine is the real state machine without a log.
 */
import { createServer, type Server } from "node:http";
import { inspect } from "node:util";

import { BinaryWriter, encodeRecord, type RecordBody } from "@holdfast/engine";
import { encodeMessage, formatInvocationId, MessageType } from "@holdfast/protocol";
import {
  createAdminApi,
  createIngress,
  FastPathConnection,
  type HttpHandler,
} from "@holdfast/server/internals";

import { adminSettings } from "../../../packages/server/src/admin/testing/admin-harness.ts";
import {
  settings as ingressSettings,
  startEngine,
} from "../../../packages/server/src/ingress/testing/ingress-harness.ts";
import { ByteSource, lengthPrefixed } from "../engine/byte-source.ts";
import { Finding, require, type Target } from "../engine/target.ts";
import { InMemorySocket } from "./in-memory-socket.ts";

const LIMITS = { headBytesMax: 28 * 1024, bodyBytesMax: 1024 * 1024 };
const CHUNKS_MAX = 16;
/** The engine is replaced after this many inputs, so that state does not accumulate indefinitely. */
const ENGINE_INPUTS_MAX = 200;
const TURNS = 6;

/** The id of an invocation that admin requests can act on. */
const ID = formatInvocationId(new Uint8Array(24));
const scheduled: RecordBody = {
  kind: "invoke",
  id: ID,
  target: { service: "Greeter", handler: "hang", key: "", kind: "plain" },
  input: encodeMessage({ type: MessageType.Input, headers: [], value: new Uint8Array(0) }),
  inputHash: 0,
  idempotencyKey: undefined,
  startAt: Date.parse("2031-01-01"),
  source: { kind: "ingress", id: "" },
};

type Api = { readonly handler: HttpHandler; readonly server: Server };

/** The internal errors that the APIs have reported. */
const internalErrors: unknown[] = [];
let apis: readonly Api[] = [];
let inputs = 0;
let proposed: readonly RecordBody[] = [];
/** The number of the current engine's records that have been checked. */
let checkedRecords = 0;
const writer = new BinaryWriter();

async function startApis(): Promise<readonly Api[]> {
  const engine = await startEngine();
  proposed = engine.proposed;
  checkedRecords = 0;
  // Replace the harness's handlers, which do not validate their input.
  engine.handlers.clear();
  engine.handlers.set("Greeter/echo", ({ value }) => ({ kind: "value", value }));
  await engine.propose(scheduled);
  const onDefect = (error: unknown): void => void internalErrors.push(error);
  const handlers = [
    createIngress(engine, ingressSettings, onDefect),
    createAdminApi(engine, adminSettings, onDefect),
  ];
  return handlers.map((handler) => {
    const options = {
      requireHostHeader: false,
      joinDuplicateHeaders: true,
      maxHeaderSize: LIMITS.headBytesMax,
    };
    const server = createServer({ ...options, connectionsCheckingInterval: 2 ** 30 }, handler);
    server.maxHeadersCount = 0;
    server.on("clientError", (_error, socket) => socket.destroy());
    return { handler, server };
  });
}

const OVER_BUDGET = "HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\n\r\n";
const CUT_SHORT = "HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n";

async function run(input: Uint8Array): Promise<void> {
  if (inputs++ % ENGINE_INPUTS_MAX === 0) apis = await startApis();
  const source = new ByteSource(input);
  const api = apis[source.below(2)];
  if (api === undefined) return;
  const socket = new InMemorySocket();
  let handled = 0;
  const connection = new FastPathConnection({
    socket: socket.asSocket,
    limits: LIMITS,
    keepAliveS: 5,
    now: () => 0,
    budget: ingressSettings.budget,
    overBudget: () => OVER_BUDGET,
    cutShort: () => CUT_SHORT,
    handle: (req, res) => {
      handled += 1;
      api.handler(req, res);
    },
    handOver: (bytes) => {
      socket.unshift(bytes);
      api.server.emit("connection", socket);
    },
    onEnd: () => {},
  });
  for (let chunks = 0; chunks < CHUNKS_MAX && !source.isEmpty; chunks++) {
    if (socket.destroyed) break;
    socket.push(chunks === CHUNKS_MAX - 1 ? source.rest() : source.bytes());
    await nextTick();
  }
  // Some clients half-close the connection and then wait for their responses.
  if (input.length % 2 === 0 && !socket.destroyed) socket.push(null);
  for (let turns = 0; turns < TURNS; turns++) await nextTick();
  checkResponses(socket.sent);
  const answered = socket.sent.split("HTTP/1.1 ").length - 1;
  require(!socket.writableEnded ||
    answered >= handled, "the connection ended before all responses were sent");
  socket.destroy();
  await nextTick();
  require(!connection.isOpen, "the connection is still open after its socket was destroyed");
  checkProposed();
  const [defect] = internalErrors.splice(0);
  if (defect !== undefined) throw defect instanceof Error ? defect : new Finding(inspect(defect));
}

/** Checks that every accepted record can be encoded for the log. This engine has no log that would encode them. */
function checkProposed(): void {
  const records = proposed.slice(checkedRecords);
  checkedRecords = proposed.length;
  writer.clear();
  for (const body of records) encodeRecord(writer, { at: 0, body });
}

/** Checks that the output consists of HTTP responses and leaks no internal details. */
function checkResponses(sent: string): void {
  require(sent === "" || /^HTTP\/1\.1 \d{3} /.test(sent), "the output is not an HTTP response", sent);
  require(!/\bnode:internal|\.ts:\d+/.test(sent), "a response contains a stack trace", sent);
  require(!sent.startsWith("HTTP/1.1 500 ") ||
    internalErrors.length > 0, "an internal error was not reported", sent);
}

function nextTick(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

function request(api: number, line: string, body?: unknown): Uint8Array {
  const text = body === undefined ? "" : JSON.stringify(body);
  const length =
    body === undefined
      ? ""
      : `content-type: application/json\r\ncontent-length: ${Buffer.byteLength(text)}\r\n`;
  const host = "host: localhost\r\nsec-fetch-site: none\r\n";
  return Buffer.concat([
    Uint8Array.of(api),
    lengthPrefixed(`${line} HTTP/1.1\r\n${host}${length}\r\n${text}`),
  ]);
}

export const httpApi: Target = {
  name: "http-api",
  decodes: "connections, bodies, queries and routes of the ingress and admin APIs",
  seeds: () => [
    request(0, "POST /Greeter/greet", { name: "Ada", friends: ["Bob"] }),
    request(0, "POST /Greeter/echo/send?delay=1h", [1]),
    request(0, "POST /Counter/visits/add", 1),
    request(0, "POST /Deploy/k/run/send", {}),
    request(0, "GET /restate/health"),
    request(0, `GET /restate/invocation/${ID}/attach`),
    request(0, "POST /restate/lookup", { target: "workflow", workflowName: "Deploy", workflowKey: "k" }),
    request(0, "POST /restate/output", {
      target: "idempotentInvocation",
      service: "Greeter",
      handler: "echo",
      idempotencyKey: "a",
    }),
    request(0, "POST /restate/awakeables/sign_1AAAA/resolve", { ok: true }),
    request(0, "POST /restate/promises/Deploy/k/approval/resolve", { by: "Ada" }),
    ...[
      "/health",
      "/limits",
      "/config",
      "/version",
      "/services",
      "/services/Greeter",
      "/deployments",
      "/invocations",
    ].map((path) => request(1, `GET ${path}`)),
    request(1, `GET /invocations/${ID}/journal?from=1&limit=5`),
    request(1, "GET /invocations?status=running,paused&limit=2&service=Greeter&createdAfter=2030-01-01"),
    request(1, "POST /invocations/bulk", {
      action: "cancel",
      filter: { status: ["running"] },
      dryRun: true,
      limit: 5,
    }),
    request(1, "POST /deployments", { url: "http://localhost:9080", headers: { a: "b" }, force: true }),
    request(1, `POST /invocations/${ID}/restart`, { fromCommand: 1 }),
    request(1, `PATCH /invocations/${ID}/reschedule`, { at: "2031-01-01" }),
    request(1, `PATCH /invocations/${ID}/reschedule`, { delay: "1h" }),
    request(1, "PUT /services/Counter/state/visits", { expectedVersion: 0, entries: { n: 1 } }),
    request(1, "PATCH /services/Counter/state/visits", { entries: { n: 1 }, expectedVersion: 1 }),
    request(1, "GET /services/Counter/state/visits"),
    request(1, "GET /services/Deploy/promises/k/approval"),
    request(1, "POST /services/Deploy/promises/k/approval/resolve", { by: "Ada" }),
    Buffer.concat([
      Uint8Array.of(0),
      lengthPrefixed("POST /Greeter/echo HTTP/1.1\r\nhost: localhost\r\ncontent-length: 6\r\n\r\n"),
      lengthPrefixed('"ab'),
      lengthPrefixed('c"'),
    ]),
    Buffer.concat([
      Uint8Array.of(0),
      lengthPrefixed(
        "POST /Greeter/echo HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked\r\n\r\n1\r\n1\r\n0\r\n\r\n",
      ),
    ]),
  ],
  tokens: [
    [
      "GET ",
      "POST ",
      "PUT ",
      "DELETE ",
      "PATCH ",
      " HTTP/1.1\r\n",
      "host: localhost\r\n",
      "content-length: 0\r\n",
      "\r\n\r\n",
      "?",
      "&",
      "=",
    ],
    [
      "idempotency-key: a\r\n",
      "x-restate-id: a\r\n",
      "origin: http://a\r\n",
      "content-encoding: gzip\r\n",
      "expect: 100-continue\r\n",
    ],
    [
      "limit=",
      "delay=",
      "status=",
      "cursor=",
      "after=",
      "service=",
      "-1",
      "1e9",
      "9007199254740992",
      "PT1H",
      "/send",
      "/attach",
      "/output",
    ],
    [
      "/invocations/",
      "/restate/",
      "/state/",
      "/promises/",
      "/services/",
      "/deployments/",
      "/journal",
      "/query",
      "/cancel",
      "/kill",
      "/restart",
    ],
    [
      '{"',
      '":',
      '"__proto__":',
      "[",
      "[[",
      "null",
      '"constructor"',
      '{"target":',
      '"filter":{',
      '"ids":[',
      '"entries":{',
      "%2f",
      "%00",
      "%F0%9F",
    ],
    ID,
  ].flat(),
  hasJson: true,
  run,
};
