/** Tests a single request with a buffered response: size limit, timeout and address restrictions. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { freePort } from "@holdfast/testkit";

import { systemClock } from "../../../base/clock.ts";
import { invokerNetworkRules } from "../egress-rules.ts";
import { EndpointResolver } from "../endpoint-address.ts";
import { requestBuffered } from "./buffered-request.ts";
import type { HttpExchangeHead } from "./http-exchange.ts";
import { requestOverTransport, RestateTransport } from "./restate-transport.ts";
import { ManualClock } from "./testing/manual-clock.ts";
import { FakeExchange } from "./testing/session-harness.ts";

const TIMEOUT_MS = 1_000;
const BYTES_MAX = 10;
const REQUEST: HttpExchangeHead = { method: "POST", path: "/serdes/a/decode/b", headers: {} };

function ask() {
  const clock = new ManualClock();
  const exchange = new FakeExchange();
  const options = { clock, timeoutMs: TIMEOUT_MS, bytesMax: BYTES_MAX };
  const response = requestBuffered(exchange.transport, REQUEST, undefined, options);
  exchange.listener.onWritable();
  return { clock, exchange, answer: response };
}

describe("a response", () => {
  it("is returned whole when it ends, and leaves no timer running", async () => {
    const { clock, exchange, answer } = ask();
    exchange.listener.onWritable();
    exchange.listener.onHead(200, { "content-type": "a/b" });
    exchange.listener.onData(Buffer.from("12345"));
    exchange.listener.onData(Buffer.from("67890"));
    exchange.listener.onEnd();
    const { status, headers, body } = await answer;
    assert.deepEqual(
      [status, headers, Buffer.from(body).toString()],
      [200, { "content-type": "a/b" }, "1234567890"],
    );
    assert.deepEqual([clock.waits, exchange.log], [[], ["end"]]);
  });

  it("is aborted if it is too large", async () => {
    const { clock, exchange, answer } = ask();
    exchange.listener.onData(Buffer.alloc(BYTES_MAX + 1));
    await assert.rejects(answer, {
      name: "NoAnswer",
      message: "the response is larger than 10 bytes",
      isTooLarge: true,
    });
    assert.deepEqual([clock.waits, exchange.log], [[], ["end", "cancel"]]);
  });

  it("times out if it does not arrive", async () => {
    const { clock, exchange, answer } = ask();
    clock.runOut(TIMEOUT_MS);
    await assert.rejects(answer, { name: "NoAnswer", message: "no response within 1000 ms", code: "" });
    assert.deepEqual(exchange.log, ["end", "cancel"]);
  });

  it("fails if the connection breaks", async () => {
    const { clock, exchange, answer } = ask();
    exchange.listener.onBroken("the connection was closed", true);
    const message = "the connection was closed";
    await assert.rejects(answer, { name: "NoAnswer", message, code: "ECONNABORTED" });
    assert.deepEqual(clock.waits, []);
  });

  it("that never started fails with the connection's error code, or with no code if the reason is a message", async () => {
    for (const [reason, code] of [
      ["ECONNREFUSED", "ECONNREFUSED"],
      ["ERR_SSL_WRONG_VERSION_NUMBER", "ERR_SSL_WRONG_VERSION_NUMBER"],
      ["the address is denied", ""],
    ] as const) {
      const { exchange, answer } = ask();
      exchange.listener.onBroken(reason, false);
      await assert.rejects(answer, { name: "NoAnswer", message: reason, code });
    }
  });
});

it("no request is sent to a deployment at a denied address", async () => {
  const addresses = new EndpointResolver(invokerNetworkRules({ allowed: [], denied: ["loopback"] }));
  for (const http of ["1.1", "2"] as const) {
    const url = `http://127.0.0.1:${await freePort()}`;
    const transport = new RestateTransport({
      clock: systemClock,
      url,
      headers: {},
      endpoint: { minProtocolVersion: 5, maxProtocolVersion: 6, mode: "bidirectional", http },
      addresses,
      messageBytesMax: BYTES_MAX,
    });
    const asked = requestOverTransport(transport, {
      url,
      path: "/serdes/a/decode/b",
      body: new Uint8Array(0),
    });
    await assert.rejects(asked, (error: Error) => {
      assert.match(
        error.message,
        /cannot be reached: .*"127\.0\.0\.1", which is listed in deployments\.deniedNetworks/,
      );
      return true;
    });
    transport.close();
  }
});
