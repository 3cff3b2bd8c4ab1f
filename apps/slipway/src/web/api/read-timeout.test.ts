import assert from "node:assert/strict";
import { it } from "node:test";

import { SlipwayClient } from "./client.ts";

it("with replicas, each read that times out doubles the timeout of its next attempt, up to a limit", async (t) => {
  const timeouts: number[] = [];
  t.mock.method(AbortSignal, "timeout", (ms: number) => {
    timeouts.push(ms);
    return timeouts.length === 2 ? new AbortController().signal : AbortSignal.abort();
  });
  const client = new SlipwayClient(
    {
      readTimeoutMs: 30_000,
      fetch: () =>
        timeouts.length < 8 ? Promise.reject(new Error("lost")) : Promise.resolve(Response.json({})),
      async retry(send) {
        for (;;) {
          const [attempt] = await Promise.allSettled([send()]);
          if (attempt.status === "fulfilled") return attempt.value;
        }
      },
    },
    { hasReplicas: true },
  );
  await client.machine();
  await client.machine();
  // The second attempt fails without a timeout, and the last one is a new read.
  assert.deepEqual(
    timeouts.map((ms) => ms / 1_000),
    [15, 30, 30, 60, 120, 240, 240, 240, 15],
  );
});
