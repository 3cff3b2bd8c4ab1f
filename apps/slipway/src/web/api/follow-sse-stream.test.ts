import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";

import { SlipwayClient } from "./client.ts";
import { followSseStream } from "./follow-sse-stream.ts";
import { ROLE_HEADER } from "./replica-headers.ts";

test("a stream that is waiting to reconnect ends immediately when it is aborted", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const stop = new AbortController();
  const next = followSseStream(() => Promise.reject(new TypeError("no connection")), stop).next();
  await settle();
  stop.abort();
  assert.deepEqual(await Promise.race([next, settle("it still waits")]), { done: true, value: undefined });
});

test("a proxy's 404 interrupts a replica's stream, but fails a first request", async () => {
  const headers = { [ROLE_HEADER]: "leader" };
  const responses = [
    new Response("", { status: 404 }),
    new Response("", { status: 404 }),
    new Response('data: {"lines":["one"]}\n\n', { headers }),
    new Response("", { status: 404, headers }),
  ];
  const fetch = async () => responses.shift() ?? assert.fail("unexpected request");
  await assert.rejects(new SlipwayClient({ fetch }).followLog("shop-1").next(), { hint: /restarting/ });
  const client = new SlipwayClient({ fetch }, { hasReplicas: true });
  const stream = client.followLog("shop-1");
  assert.deepEqual((await stream.next()).value, ["one"]);
  await stream.return(undefined);
  await assert.rejects(client.followLog("shop-1").next(), { status: 404 });
});

test("a proxy's rejection ends a replica's stream", async () => {
  for (const status of [401, 403, 413]) {
    const responses = [new Response("", { status }), new Response('data: {"lines":["one"]}\n\n')];
    const client = new SlipwayClient(
      { fetch: async () => responses.shift() ?? assert.fail("unexpected request") },
      { hasReplicas: true },
    );
    await assert.rejects(client.followLog("shop-1").next(), { status });
  }
});
