import assert from "node:assert/strict";
import { test } from "node:test";

import { MINUTE } from "@holdfast/protocol";
import { service, TerminalError } from "@holdfast/sdk";

import { WatchHarness } from "./testing/watch-harness.ts";

const dns = service("dns", {
  update: async (_ctx, fails: boolean) => {
    if (fails) throw new TerminalError("zone is locked");
  },
});

async function runInterval(harness: WatchHarness, successes: number, failures: number): Promise<void> {
  const calls = Array.from({ length: successes + failures }, (_, n) => n < failures);
  await Promise.all(calls.map((fails) => harness.past.client.send(dns.update, fails)));
  await harness.after(5);
}

/** Each interval of five minutes has this many successes and failures. */
for (const [name, intervals, impact] of [
  [
    "a short history",
    [
      [16, 0],
      [1, 4],
      [1, 4],
    ],
    /^8 calls failed permanently .*80%, normally 0%/,
  ],
  [
    "a gradual start",
    [
      [40, 0],
      [3, 3],
      [1, 8],
    ],
    /^11 calls failed permanently .*89%, normally 0%/,
  ],
] as const) {
  test(`the first failures of a surge do not count as normal after ${name}`, async (t) => {
    const harness = await WatchHarness.start(t, [dns]);
    for (const [successes, failures] of intervals) await runInterval(harness, successes, failures);
    assert.match((await harness.after(0)).open[0]?.impact ?? "no incident", impact);
  });
}

test("a new surge does not include an earlier one that was resolved", async (t) => {
  const harness = await WatchHarness.start(t, [dns]);
  await runInterval(harness, 60, 0);
  await runInterval(harness, 0, 30);
  await runInterval(harness, 40, 0);
  assert.deepEqual(await harness.kindsAfter(60), []);
  const began = harness.past.clock.now();
  await runInterval(harness, 0, 10);
  const [{ impact, since }] = (await harness.after(0)).open;
  assert.match(impact, /^10 calls failed permanently/);
  assert.ok(Date.parse(since) > began - 5 * MINUTE, since);
});
