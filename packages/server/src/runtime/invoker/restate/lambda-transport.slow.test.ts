/** Tests requests to Lambda functions, their responses, and responses that come from something other than a function. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { afterEach, beforeEach, describe, it } from "node:test";
import { zstdCompressSync, zstdDecompressSync } from "node:zlib";

import { systemClock } from "../../../base/clock.ts";
import { listen, type Listener } from "../../../base/http/testing/loopback.ts";
import { anyAddress } from "../testing/session-harness.ts";
import { requestBuffered } from "./buffered-request.ts";
import { LAMBDA_RESPONSE_BYTES_MAX, LAMBDA_REQUEST_BYTES_MAX } from "./lambda-envelope.ts";
import { LambdaTransport } from "./lambda-transport.ts";

type Envelope = {
  readonly path: string;
  readonly httpMethod: string;
  readonly headers: Record<string, string>;
  readonly body: string;
  readonly isBase64Encoded: boolean;
};

let server: Listener;
let asked: IncomingMessage[];
let envelopes: Envelope[];
let respond: (response: ServerResponse, envelope: Envelope) => void;

/** Call this in each suite. Hooks registered outside a suite would apply to the tests of every file. */
function freshForEachTest(): void {
  beforeEach(async () => {
    asked = [];
    envelopes = [];
    const http = createServer((request, response) => {
      const chunks: Uint8Array[] = [];
      request.on("data", (chunk: Uint8Array) => chunks.push(chunk));
      request.on("end", () => {
        const envelope = JSON.parse(Buffer.concat(chunks).toString("utf8")) as Envelope;
        asked.push(request);
        envelopes.push(envelope);
        respond(response, envelope);
      });
    });
    server = await listen(http);
  });
  afterEach(() => server.close());
}

const says =
  (value: unknown, status = 200) =>
  (response: ServerResponse): void => {
    response.writeHead(status).end(typeof value === "string" ? value : JSON.stringify(value));
  };

async function ask(body: Uint8Array, compresses = false, timeoutMs = 20_000) {
  const transport = new LambdaTransport({
    clock: systemClock,
    base: new URL(`${server.url}/call/me?now=1`),
    addresses: anyAddress(),
    headers: { host: "front", authorization: "Bearer outside" },
    compresses,
  });
  try {
    const request = { method: "POST", path: "/invoke/a/b", headers: { "content-type": "x/y" } } as const;
    const bytesMax = 2 * LAMBDA_RESPONSE_BYTES_MAX;
    const response = await requestBuffered(transport, request, body, {
      clock: systemClock,
      timeoutMs,
      bytesMax,
    });
    return {
      status: response.status,
      headers: response.headers,
      text: Buffer.from(response.body).toString(),
    };
  } finally {
    transport.close();
  }
}

const base64 = (text: string | Uint8Array): string => Buffer.from(text).toString("base64");

describe("a request to a function", () => {
  freshForEachTest();

  it("is a single POST to the unmodified URL that wraps the request", async () => {
    respond = says({
      statusCode: 201,
      headers: { "Content-Type": "a/b" },
      body: base64("é"),
      isBase64Encoded: true,
    });
    assert.deepEqual(await ask(Buffer.from([0, 255])), {
      status: 201,
      headers: { "content-type": "a/b" },
      text: "é",
    });
    const [request] = asked;
    assert.deepEqual(
      [request?.method, request?.url, request?.headers.host, request?.headers.authorization],
      ["POST", "/call/me?now=1", "front", "Bearer outside"],
    );
    assert.deepEqual(envelopes, [
      {
        path: "/invoke/a/b",
        httpMethod: "POST",
        headers: { "content-type": "x/y" },
        body: "AP8=",
        isBase64Encoded: true,
      },
    ]);
  });

  it("accepts a response with a text body, no body or no headers", async () => {
    respond = says({ statusCode: 200, body: "plain", isBase64Encoded: false });
    assert.equal((await ask(new Uint8Array(0))).text, "plain");
    respond = says({ statusCode: 204 });
    assert.deepEqual(await ask(new Uint8Array(0)), { status: 204, headers: {}, text: "" });
  });

  it("is compressed if it is large and the function supports that, and then accepts a compressed response", async () => {
    respond = (response, { body, headers }) => {
      const text =
        headers["content-encoding"] === "zstd" ? zstdDecompressSync(Buffer.from(body, "base64")) : "small";
      const answer = { "content-encoding": "zstd" };
      const packed = base64(zstdCompressSync(Buffer.from(String(text.length))));
      says({ statusCode: 200, headers: answer, body: packed, isBase64Encoded: true })(response);
    };
    const large = Buffer.alloc(300_000, "x");
    assert.equal((await ask(large, true)).text, "300000");
    assert.ok((envelopes[0]?.body.length ?? 0) < 10_000);
    assert.equal((await ask(Buffer.from("x"), true)).text, "5");
    assert.equal(envelopes[1]?.headers["accept-encoding"], "zstd");
    await assert.rejects(ask(large, false), /compressed, but compression was not requested/);
    assert.equal(envelopes[2]?.headers["accept-encoding"], undefined);
  });

  it("is not sent if it is too large", async () => {
    await assert.rejects(
      ask(Buffer.alloc(LAMBDA_REQUEST_BYTES_MAX + 1)),
      /67108865 bytes, .* is 67108864 bytes/,
    );
    assert.equal(asked.length, 0);
  });

  it("is closed when it is cancelled", async () => {
    const closed: Promise<unknown>[] = [];
    respond = (response) => void closed.push(once(response, "close"));
    // On a busy machine, a request can time out before it reaches the server.
    while (closed.length === 0)
      await assert.rejects(ask(new Uint8Array(1), false, 50), /no response within 50 ms/);
    await Promise.all(closed);
  });
});

describe("an invalid function response", () => {
  freshForEachTest();

  const cases: ReadonlyArray<readonly [what: string, answer: unknown, reason: RegExp]> = [
    ["a page", "<html>secret</html>", /it is not valid JSON/],
    ["a list", [1], /it is not a JSON object/],
    ["no status", { headers: {}, body: "" }, /statusCode is missing or invalid/],
    ["a status that is none", { statusCode: 99 }, /statusCode is missing or invalid/],
    ["headers that are none", { statusCode: 200, headers: [1] }, /headers is not an object/],
    ["a body that is not a string", { statusCode: 200, body: {} }, /body is not a string/],
    [
      "what cannot be decompressed",
      { statusCode: 200, headers: { "content-encoding": "zstd" }, body: "secret" },
      /the body cannot be decompressed/,
    ],
  ];
  for (const [what, response, reason] of cases) {
    it(`is rejected without being quoted: ${what}`, async () => {
      respond = says(response);
      await assert.rejects(ask(new Uint8Array(1), true), (error: Error) => {
        assert.match(error.message, reason);
        assert.doesNotMatch(error.message, /secret/);
        return true;
      });
    });
  }

  it("is forwarded if its status is not 200, because it comes from the gateway", async () => {
    respond = says("too many", 429);
    const { status, text } = await ask(new Uint8Array(1));
    assert.deepEqual([status, text], [429, ""]);
  });

  it("is aborted if it is too large, whether compressed or not", async () => {
    const bomb = zstdCompressSync(Buffer.alloc(LAMBDA_RESPONSE_BYTES_MAX + 1));
    const headers = { "content-encoding": "zstd" };
    respond = says({ statusCode: 200, headers, body: base64(bomb), isBase64Encoded: true });
    await assert.rejects(ask(new Uint8Array(1), true), /cannot be decompressed within the size limit/);
    respond = (response) => {
      const chunk = Buffer.alloc(1024 * 1024, 32);
      const more = (): void => {
        while (!response.destroyed && response.write(chunk));
      };
      response
        .writeHead(200)
        .on("drain", more)
        .on("error", () => {});
      more();
    };
    await assert.rejects(ask(new Uint8Array(1), true), /the response is larger than 67108864 bytes/);
  });

  it("includes a broken connection", async () => {
    respond = (response) => response.destroy();
    await assert.rejects(ask(new Uint8Array(1)), { name: "NoAnswer" });
  });
});
