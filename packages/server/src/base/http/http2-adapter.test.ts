/** Tests HTTP/2 without TLS, for clients with prior knowledge. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type ClientHttp2Session, type OutgoingHttpHeaders } from "node:http2";
import { createConnection } from "node:net";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "node:test";

import { until } from "@holdfast/testkit";

import { listenOptions } from "../../ingress/testing/ingress-harness.ts";
import type { HttpHandler } from "./http-messages.ts";
import { HttpServer } from "./http-server.ts";
import { readBody } from "./request-body.ts";
import { sendError, sendJson } from "./response.ts";

const BODY_BYTES_MAX = 500_000;
// Use a long timeout, so that it cannot hide a request that is aborted late.
const options = listenOptions(echo);
/** The paths of all requests, and the bodies that were received completely. */
const seen: string[] = [];
const bodies: string[] = [];

/** Responds with a description of the request. */
function echo(...[req, res]: Parameters<HttpHandler>): void {
  seen.push(req.url ?? "");
  const limit = { bytesMax: BODY_BYTES_MAX, name: "test", budget: options.budget };
  readBody(
    req,
    limit,
    (body) => {
      const { method, url, headers } = req;
      const text = Buffer.from(body).toString();
      bodies.push(text);
      sendJson(res, 201, { method, url, headers, body: text });
    },
    (error) => sendError(res, error, "admin", () => {}),
  );
}

// Use raw frames, because Node's own client ends a body before it aborts.
const [DATA, HEADERS, RST_STREAM] = [0, 1, 3];
const END_HEADERS = 4;
const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
const SETTINGS = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);
/** :method POST, :scheme http, :path /, :authority localhost. */
const POST_TO_LOCALHOST = Buffer.concat([Buffer.from([0x83, 0x86, 0x84, 0x41, 9]), Buffer.from("localhost")]);

/** Builds a frame for the first stream of a connection. */
function frame(type: number, flags: number, payload: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from([0, 0, payload.length, type, flags, 0, 0, 0, 1]), payload]);
}

type Answer = { readonly status: unknown; readonly body: string };

async function ask(
  session: ClientHttp2Session,
  headers: OutgoingHttpHeaders,
  body?: string,
): Promise<Answer> {
  const stream = session.request(headers, { endStream: body === undefined });
  if (body !== undefined) stream.end(body);
  const [answered] = (await once(stream, "response")) as [Record<string, unknown>];
  return { status: answered[":status"], body: await text(stream) };
}

describe("an HTTP/2 listener", () => {
  let server: HttpServer;
  let session: ClientHttp2Session;
  before(async () => {
    server = await HttpServer.listen({ ...options, http2: true });
    session = connect(server.url);
  });
  after(async () => {
    session.close();
    await server.close();
  });

  it("handles a request's headers and body as in HTTP/1.1", async () => {
    const sent = { ":method": "POST", ":path": "/a?b=c", "content-type": "application/json", "x-a": "1" };
    const { status, body } = await ask(session, sent, "{}");
    const request = JSON.parse(body) as { headers: Record<string, string> };
    assert.equal(status, 201);
    assert.deepEqual(request, { ...request, method: "POST", url: "/a?b=c", body: "{}" });
    assert.equal(request.headers["host"], new URL(server.url).host);
    assert.equal(request.headers["content-type"], "application/json");
    assert.deepEqual(
      Object.keys(request.headers).filter((name) => name.startsWith(":")),
      [],
    );
  });

  it("handles many concurrent requests, including large ones", async () => {
    const large = Array.from({ length: 40 }, (_, index) => String(index).repeat(10_000));
    const responses = await Promise.all(
      large.map((body) => ask(session, { ":method": "PUT", ":path": "/" }, body)),
    );
    assert.deepEqual(
      responses.map(({ body }) => (JSON.parse(body) as { body: string }).body),
      large,
    );
  });

  it("treats a request as one request, regardless of its body and declared length", async () => {
    const hidden = "GET /hidden HTTP/1.1\r\nHost: localhost\r\n\r\n";
    const seenBefore = seen.length;
    const { body } = await ask(session, { ":method": "GET", ":path": "/shown" }, hidden);
    assert.equal((JSON.parse(body) as { body: string }).body, hidden);
    assert.deepEqual(seen.slice(seenBefore), ["/shown"]);
  });

  it("uses :authority as the host name", async () => {
    const { body } = await ask(session, { ":authority": "evil.example", ":path": "/", host: "localhost" });
    assert.equal((JSON.parse(body) as { headers: { host: string } }).headers.host, "evil.example");
  });

  it("rejects the same requests as HTTP/1.1, and keeps serving", async () => {
    const long = await ask(session, { ":path": `/${"a".repeat(options.urlBytesMax)}` });
    assert.equal(long.status, 414);
    const tooLarge = await ask(session, { ":method": "POST", ":path": "/" }, "a".repeat(BODY_BYTES_MAX + 1));
    assert.equal(tooLarge.status, 413);
    const impossible = ask(session, { ":path": "/a b" });
    await assert.rejects(impossible, { code: "ERR_HTTP2_STREAM_ERROR" });
    assert.equal((await ask(session, { ":path": "/" })).status, 201);
  });

  for (const [how, ending] of [
    ["reset a request", frame(RST_STREAM, 0, Buffer.from([0, 0, 0, 2]))],
    ["cancel one", frame(RST_STREAM, 0, Buffer.from([0, 0, 0, 8]))],
    ["hang up", undefined],
  ] as const) {
    it(`survives clients that ${how}, and never treats a partial body as complete`, async () => {
      const bodiesBefore = bodies.length;
      const socket = createConnection(server.port, "127.0.0.1");
      socket.on("error", () => {}).resume();
      const request = frame(HEADERS, END_HEADERS, POST_TO_LOCALHOST);
      socket.write(Buffer.concat([PREFACE, SETTINGS, request, frame(DATA, 0, Buffer.from("half"))]));
      await until(() => options.budget.bytes > 0);
      if (ending === undefined) socket.destroy();
      else socket.write(ending);
      await until(() => options.budget.bytes === 0);
      assert.equal((await ask(session, { ":path": "/" })).status, 201);
      assert.deepEqual(bodies.slice(bodiesBefore), [""]);
      socket.destroy();
    });
  }

  it("responds to a request that takes longer than the idle timeout", async (t) => {
    const reached = Promise.withResolvers<() => void>();
    const late: HttpHandler = (_req, res) => reached.resolve(() => sendJson(res, 200, "late"));
    const other = await HttpServer.listen({ ...listenOptions(late), idleTimeoutMs: 50, http2: true });
    t.after(() => other.close());
    const stream = connect(other.url).request({ ":path": "/" });
    const respond = await reached.promise;
    // Once the server closes a newer connection as idle, the timeout of the first one has also passed.
    await new Promise((resolve) =>
      connect(other.url)
        .on("error", () => undefined)
        .once("close", resolve),
    );
    respond();
    assert.equal(await text(stream), '"late"');
  });

  it("closes while a client is still connected", { timeout: 60_000 }, async () => {
    const other = await HttpServer.listen({ ...options, http2: true });
    const client = connect(other.url);
    assert.equal((await ask(client, { ":path": "/" })).status, 201);
    const gone = once(client, "close");
    await other.close();
    await gone;
  });
});

it("a listener does not speak HTTP/2 unless it is enabled", async (t) => {
  const server = await HttpServer.listen(options);
  t.after(() => server.close());
  const [error] = (await once(connect(server.url), "error")) as [Error];
  assert.match(error.message, /Protocol error/);
});
