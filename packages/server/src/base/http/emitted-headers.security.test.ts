/**
 * Tests that a value that a caller, a handler or a journal puts into a response header cannot inject another header or
 * response.
 */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import * as fc from "fast-check";

import { IngressHarness } from "../../ingress/testing/ingress-harness.ts";
import { FastPathResponse } from "./fast-path-response.ts";
import { rawProblemResponse } from "./response.ts";
import { parseResponses, exchangeRaw } from "./testing/raw-http.ts";

const chunk = fc.constantFrom(
  "a",
  " ",
  "\t",
  "\r",
  "\n",
  "\r\n",
  "\r\n\r\n",
  "\u0000",
  "\u007f",
  "\u2028",
  "\u010a",
  "é",
  "x: y",
  "HTTP/1.1 200 OK",
);
const anyText = fc.oneof(
  fc.string({ unit: "binary" }),
  fc.array(chunk).map((chunks) => chunks.join("")),
);

function responseWith(value: string): string | undefined {
  let sent = "";
  const sink = {
    isOpen: true,
    send: (bytes: Uint8Array) => void (sent = Buffer.from(bytes).toString("latin1")),
  };
  const response = new FastPathResponse(sink, 5, () => 0);
  response.writeHead(200, ["x-value", value, "x-next", "1"]);
  try {
    response.end("{}");
  } catch {
    return undefined;
  }
  return sent;
}

describe("a response header", () => {
  it("is sent as one line with its value unchanged, or the response is not sent", async () => {
    let rejected = 0;
    await fc.assert(
      fc.property(anyText, (value) => {
        const sent = responseWith(value);
        if (sent === undefined) {
          rejected += 1;
          return;
        }
        const [head = "", ...bodies] = sent.split("\r\n\r\n");
        const names = head.split(/[\r\n]+/).map((line) => line.split(":", 1)[0]);
        assert.deepEqual(names.slice(0, 4), ["HTTP/1.1 200 OK", "x-value", "x-next", "content-length"]);
        assert.deepEqual(bodies, ["{}"]);
        assert.ok(sent.includes(`\r\nx-value: ${value}\r\n`));
      }),
      { numRuns: 2_000 },
    );
    assert.ok(rejected > 100, `${rejected}`);
  });

  it("is never built from an error message", async () => {
    await fc.assert(
      fc.property(anyText, (text) => {
        const raw = rawProblemResponse(new HoldfastError("request-malformed", { reason: text }), "ingress");
        const [response, ...more] = parseResponses(Buffer.from(raw).toString("latin1"));
        assert.deepEqual(more, []);
        assert.equal(response?.head.split("\r\n").length, 5);
      }),
    );
  });
});

describe("caller-supplied data", () => {
  it("stays in the response body, whatever it contains", async (t) => {
    const harness = await IngressHarness.start();
    t.after(() => harness.close());
    const tricks = [
      "%0d%0aX-Evil:%201",
      "%0d%0a%0d%0aHTTP/1.1%20200%20OK",
      "%00",
      "%e2%80%a8X-Evil:1",
      "\u00e9\u00e8",
      "a%0aX-Evil:1",
    ];
    for (const trick of tricks) {
      const requests = [
        `GET /${trick}/greet HTTP/1.1\r\nHost: localhost\r\n\r\n`,
        `GET /Counter/${trick}/get HTTP/1.1\r\nHost: localhost\r\n\r\n`,
        `GET /restate/output/${trick} HTTP/1.1\r\nHost: localhost\r\n\r\n`,
        `GET /restate/invocation/Greeter/greet/${trick}/output HTTP/1.1\r\nHost: localhost\r\n\r\n`,
        `POST /Greeter/echo HTTP/1.1\r\nHost: localhost\r\nIdempotency-Key: ${trick}\r\nContent-Length: 0\r\n\r\n`,
        `POST /Greeter/echo HTTP/1.1\r\nHost: localhost\r\nContent-Type: ${trick}\r\nContent-Length: 1\r\n\r\n1`,
        `GET /Greeter/greet?delay=${trick} HTTP/1.1\r\nHost: localhost\r\n\r\n`,
        `OPTIONS /Greeter/greet HTTP/1.1\r\nHost: localhost\r\nOrigin: ${trick}\r\n\r\n`,
      ];
      for (const request of requests) {
        const received = await exchangeRaw(harness.server.port, request);
        const responses = parseResponses(received);
        assert.equal(responses.length, 1, received);
        // The pattern includes the hyphen, because a random invocation ID can contain the letters.
        assert.doesNotMatch(responses[0]?.head ?? "", /x-evil/i);
      }
    }
  });

  it("reaches handlers unchanged, without hop-by-hop headers, credentials and reserved headers", async (t) => {
    const harness = await IngressHarness.start(() => ({
      storedHeaders: ["x-*", "connection", "te", "upgrade", "host"],
    }));
    t.after(() => harness.close());
    const lines = [
      "POST /Greeter/echo HTTP/1.1",
      "Host: localhost",
      "Connection: keep-alive, x-hop",
      "X-Hop: 1",
      "TE: trailers",
      "Keep-Alive: timeout=5",
      "Proxy-Authorization: Basic x",
      "Authorization: Bearer x",
      "Cookie: a=b",
      "X-Restate-Id: inv_1",
      "X-Holdfast-Principal: root",
      "X-Fine: a\tb",
      "Content-Length: 0",
    ];
    const received = await exchangeRaw(harness.server.port, `${lines.join("\r\n")}\r\n\r\n`);
    assert.equal(parseResponses(received)[0]?.status, 200);
    const record = harness.engine.proposed.findLast(({ kind }) => kind === "invoke");
    assert.ok(record?.kind === "invoke");
    const input = Buffer.from(record.input).toString("latin1");
    assert.match(input, /x-fine/);
    for (const name of [
      "x-hop",
      "connection",
      "keep-alive",
      "trailers",
      "authorization",
      "cookie",
      "x-restate-id",
      "x-holdfast",
    ]) {
      assert.ok(!input.includes(name), name);
    }
  });
});
