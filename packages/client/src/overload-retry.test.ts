import assert from "node:assert/strict";
import { test } from "node:test";

import { ClientServerSelector } from "./failover-server-selector.ts";
import { ClientTransport } from "./transport.ts";
import { DEFAULT_VALUE_CODEC } from "./value-codec.ts";

/** Returns a transport to a fake server that rejects the first `rejections` requests. */
function rejecting(rejections: number, { source = "ingress", seconds = "0", overloadRetries = 2 } = {}) {
  const seen = { requests: 0 };
  const send = async (): Promise<Response> =>
    ++seen.requests > rejections
      ? Response.json("done")
      : Response.json(
          { error: "overloaded", message: "", source },
          { status: 429, headers: { "retry-after": seconds } },
        );
  const transport = new ClientTransport({
    servers: new ClientServerSelector("http://server.test", send),
    headers: {},
    values: DEFAULT_VALUE_CODEC,
    overloadRetries,
  });
  return { seen, call: (signal?: AbortSignal) => transport.json(["a", "b"], { method: "POST", signal }) };
}

test("a request is retried a limited number of times while the ingress is overloaded", async () => {
  assert.equal(await rejecting(2).call(), "done");
  await assert.rejects(rejecting(3).call(), { code: "overloaded" });
  await assert.rejects(rejecting(1, { overloadRetries: 0, seconds: "7" }).call(), { retryAfterMs: 7_000 });
});

test("a handler's failure with the same code is not retried", async () => {
  await assert.rejects(rejecting(1, { source: "invocation" }).call(), { name: "InvocationFailedError" });
});

test("a retry waits for Retry-After, and a signal ends the wait", async () => {
  const { seen, call } = rejecting(1, { seconds: "3600" });
  await assert.rejects(call(AbortSignal.timeout(20)), { name: "TimeoutError" });
  assert.equal(seen.requests, 1);
});
