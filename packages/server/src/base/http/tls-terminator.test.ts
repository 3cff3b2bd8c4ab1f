/** Tests a listener with a TLS certificate. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { request, type IncomingMessage } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { Agent, request as requestHttps, type RequestOptions } from "node:https";
import { connect as connectTcp } from "node:net";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "node:test";
import { connect as connectTls, type TLSSocket } from "node:tls";

import { makeCertificate, until } from "@holdfast/testkit";

import { listenOptions } from "../../ingress/testing/ingress-harness.ts";
import type { HttpHandler, HttpRequest } from "./http-messages.ts";
import { HttpServer } from "./http-server.ts";
import { readBody } from "./request-body.ts";
import { sendError, sendJson } from "./response.ts";

const root = makeCertificate({ names: ["root"] });
const between = makeCertificate({ names: ["between"], issuer: root, isAuthority: true });

function keyPair() {
  const { cert, key } = makeCertificate({ names: ["localhost", "127.0.0.1"], issuer: between });
  return { cert: cert + between.cert, key, validFrom: 0, validUntil: 0 };
}

const options = listenOptions(echo);
const certificate = { current: keyPair() };
const tls = { certificate, minVersion: "TLSv1.2" } as const;
/** The requests that get no response, and whether their client has disconnected. */
const held: Array<{ isOver: boolean }> = [];

/** Responds with a description of the request, and the parser that read it. */
function echo(...[req, res]: Parameters<HttpHandler>): void {
  if (req.url === "/hang") {
    const call = { isOver: false };
    held.push(call);
    res.on("close", () => (call.isOver = true));
    return;
  }
  const limit = { bytesMax: 500_000, name: "test", budget: options.budget };
  const response = (body: Uint8Array): void =>
    sendJson(res, 200, { path: req.url, bytes: body.length, parser: parserOf(req) });
  readBody(req, limit, response, (error) => sendError(res, error, "ingress", () => {}));
}

function parserOf(req: HttpRequest): string {
  return "body" in req ? "plain" : "node";
}

type Answer = { readonly status: number | undefined; readonly body: Record<string, unknown> };

function ask(server: HttpServer, more: RequestOptions = {}, body?: string): Promise<Answer> {
  return answerTo(requestHttps(server.url, { ca: root.cert, agent: false, ...more }), body);
}

async function answerTo(sent: ReturnType<typeof request>, body?: string): Promise<Answer> {
  sent.end(body);
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  const received = JSON.parse(await text(response)) as Record<string, unknown>;
  return { status: response.statusCode, body: received };
}

describe("a listener with a certificate", () => {
  let server: HttpServer;
  before(async () => {
    server = await HttpServer.listen({ ...options, tls, http2: true });
  });
  after(() => server.close());

  it("handles plain requests on one connection with the fast parser", async (t) => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1, ca: root.cert });
    t.after(() => agent.destroy());
    const headers = { "content-length": "2", connection: "keep-alive" };
    for (const path of ["/a", "/b"]) {
      const { body } = await ask(server, { agent, path, method: "POST", headers }, "{}");
      assert.deepEqual(body, { path, bytes: 2, parser: "plain" });
    }
  });

  it("handles other requests with Node's parser, including large bodies", async () => {
    const headers = { "transfer-encoding": "chunked" };
    const { body } = await ask(server, { method: "POST", headers }, "x".repeat(400_000));
    assert.deepEqual(body, { path: "/", bytes: 400_000, parser: "node" });
  });

  it("speaks HTTP/2 if the port is configured for it", async (t) => {
    const session = connectHttp2(server.url, { ca: root.cert });
    t.after(() => session.close());
    const response = JSON.parse(await text(session.request({ ":path": "/two" }))) as Record<string, unknown>;
    assert.equal(response["path"], "/two");
  });

  it("sends an explanatory error to a client without TLS", async () => {
    const { status, body } = await answerTo(request(server.url.replace("https", "http"), { agent: false }));
    assert.equal(status, 400);
    assert.equal(body["error"], "request-malformed");
    assert.match(String(body["message"]), /requires TLS/);
  });

  it("uses a new certificate for new connections, and keeps existing connections open", async () => {
    const socket = connectTls(server.port, "127.0.0.1", { ca: root.cert });
    await once(socket, "secureConnect");
    const before = socket.getPeerCertificate().serialNumber;
    certificate.current = keyPair();
    const other = connectTls(server.port, "127.0.0.1", { ca: root.cert });
    await once(other, "secureConnect");
    assert.notEqual(other.getPeerCertificate().serialNumber, before);
    other.destroy();
    socket.write("GET /old HTTP/1.1\r\nHost: localhost\r\n\r\n");
    const [response] = (await once(socket, "data")) as [Buffer];
    assert.match(response.toString(), /"\/old"/);
    socket.destroy();
  });

  it("detects clients that disconnect while they are waiting", async () => {
    const socket = connectTls(server.port, "127.0.0.1", { ca: root.cert });
    socket.write("GET /hang HTTP/1.1\r\nHost: localhost\r\n\r\n");
    const call = await until(() => held.at(-1));
    socket.end();
    await until(() => call.isOver);
  });
});

it("a listener that requires TLS 1.3 rejects TLS 1.2 clients", async (t) => {
  const server = await HttpServer.listen({ ...options, tls: { ...tls, minVersion: "TLSv1.3" } });
  t.after(() => server.close());
  await assert.rejects(ask(server, { maxVersion: "TLSv1.2" }), /alert protocol version/);
  assert.equal((await ask(server)).status, 200);
});

it("a listener closes even with clients that have sent nothing, a partial handshake, or a request", async () => {
  const server = await HttpServer.listen({ ...options, tls });
  const silent = connectTcp(server.port, "127.0.0.1");
  const begun = connectTcp(server.port, "127.0.0.1");
  const idle: TLSSocket = connectTls(server.port, "127.0.0.1", { ca: root.cert });
  const sockets = [silent, begun, idle];
  const closed = sockets.map((socket) => once(socket.on("error", () => {}).resume(), "close"));
  await Promise.all([once(silent, "connect"), once(begun, "connect"), once(idle, "secureConnect")]);
  begun.write(Buffer.from([0x16, 3, 1]));
  await ask(server);
  await server.close();
  await Promise.all(closed);
});
