/** Over HTTP/1.1, only this mechanism stops a replaced leader from completing a request that Node has buffered. */

import assert from "node:assert/strict";
import { createServer } from "node:http";
import { it } from "node:test";

import { until } from "@holdfast/testkit";

import { systemClock } from "../../../base/clock.ts";
import { listen } from "../../../base/http/testing/loopback.ts";
import { anyAddress } from "../testing/session-harness.ts";
import { createHttpTransport } from "./leader-fenced-transport.ts";

const BYTES = 500_000;

it("the last byte of a long request is held back until leadership is confirmed", async (t) => {
  let received = 0;
  await using endpoint = await listen(
    createServer((req) => req.on("data", (chunk) => (received += chunk.length))),
  );
  const waiting = [];
  const transport = createHttpTransport("1.1", {
    clock: systemClock,
    base: new URL(endpoint.url),
    addresses: anyAddress(),
    whenLeading: (act) => waiting.push(act),
  });
  t.after(() => transport.close());
  const exchange = transport.open(
    { method: "POST", path: "/", headers: {} },
    { onWritable: () => exchange.write(new Uint8Array(BYTES)), onBroken: () => {} },
  );
  await until(() => waiting.length > 0);
  waiting.pop()();
  await until(() => waiting.length > 0 && received >= BYTES - 1);
  assert.equal(received, BYTES - 1);
  exchange.end();
  waiting.pop()();
  await until(() => received === BYTES);
});
