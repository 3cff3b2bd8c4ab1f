/**
 * Tests clients that half-close after their last request, as `nc -N` does. They are either waiting for their responses or
 * have disconnected.
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { after, describe, it } from "node:test";

import { until } from "@holdfast/testkit";

import { AdminHarness } from "../../admin/testing/admin-harness.ts";
import { IngressHarness } from "../../ingress/testing/ingress-harness.ts";
import { parseResponses, type RawResponse } from "./testing/raw-http.ts";

const ingress = await IngressHarness.start();
const admin = await AdminHarness.start();
after(() => Promise.all([ingress.close(), admin.close()]));

function post(path: string, body: string, headers = ""): string {
  return `POST ${path} HTTP/1.1\r\nhost: localhost\r\n${headers}content-length: ${body.length}\r\n\r\n${body}`;
}

function chunked(path: string, body: string): string {
  const chunk = `${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n`;
  return `POST ${path} HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked\r\n\r\n${chunk}`;
}

function get(path: string, version = "1.1"): string {
  return `GET ${path} HTTP/${version}\r\nhost: localhost\r\n\r\n`;
}

const ADA = '{"name":"Ada"}';
const GREETED = '200 "hello Ada"';

async function ended(port: number, request: string): Promise<Socket> {
  const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
  socket.on("error", () => {});
  await once(socket, "connect");
  socket.end(request, "latin1");
  return socket;
}

/** Returns all responses received until the server also closes its side. */
async function answersTo(port: number, request: string): Promise<RawResponse[]> {
  return parseResponses(await text(await ended(port, request)));
}

function shown({ status, body }: RawResponse): string {
  return status === 100 ? "100" : `${status} ${body}`;
}

describe("a client that half-closes after its request", () => {
  const requests: ReadonlyArray<readonly [what: string, request: string, answers: readonly string[]]> = [
    ["in one piece", post("/Greeter/greet", ADA), [GREETED]],
    ["in chunks", chunked("/Greeter/greet", ADA), [GREETED]],
    ["that expects 100-continue", post("/Greeter/greet", ADA, "expect: 100-continue\r\n"), ["100", GREETED]],
    ["that closes", post("/Greeter/greet", ADA, "connection: close\r\n"), [GREETED]],
    ["in HTTP/1.0", get("/restate/output/x", "1.0"), ["400"]],
    [
      "with others before it",
      post("/Greeter/greet", ADA) + post("/Greeter/greet", '{"name":"Bob"}') + post("/Greeter/greet", ADA),
      [GREETED, '200 "hello Bob"', GREETED],
    ],
    [
      "with others before it, for both parsers",
      post("/Greeter/greet", ADA) + chunked("/Greeter/greet", '{"name":"Bob"}') + post("/Greeter/greet", ADA),
      [GREETED, '200 "hello Bob"', GREETED],
    ],
    ["whose body is not whole", post("/Greeter/greet", ADA).slice(0, -1), ["400"]],
    [
      "with another before it, whose body is not whole",
      post("/Greeter/greet", ADA) + post("/Greeter/greet", ADA).slice(0, -1),
      [GREETED, "400"],
    ],
  ];
  for (const [what, request, expected] of requests) {
    it(`gets its response: ${what}`, async () => {
      const responses = await answersTo(ingress.server.port, request);
      assert.equal(responses.length, expected.length);
      for (const [index, response] of responses.entries())
        assert.ok(shown(response).startsWith(expected[index] ?? ""), shown(response));
    });
  }

  it("gets its response from the admin API", async () => {
    const [response] = await answersTo(admin.server.port, get("/version"));
    assert.equal(response?.status, 200);
  });

  for (const [parser, headers] of [
    ["plain", ""],
    ["Node's", "connection: close\r\n"],
  ] as const) {
    it(`gets a slow response intact: ${parser} parser`, async () => {
      const socket = await ended(ingress.server.port, post("/Greeter/hang", "1", headers));
      // The first byte arrives early, when the server probes the client.
      await once(socket, "readable");
      await ingress.engine.propose({ kind: "kill", id: ingress.lastInvoked() });
      const [response, ...others] = parseResponses(await text(socket));
      assert.deepEqual(
        [response?.status, JSON.parse(response?.body ?? "").error, others],
        [409, "killed", []],
      );
    });

    it(`is detected if it disconnects before the response: ${parser} parser`, async () => {
      const socket = await ended(ingress.server.port, post("/Greeter/hang", "1", headers));
      await until(() => ingress.engine.listenerCount === 1);
      socket.destroy();
      await until(() => ingress.engine.listenerCount === 0);
    });
  }
});
