import assert from "node:assert/strict";
import { test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";

import { WatchRig } from "./testing/watch-rig.ts";

const dns = service("dns", {
  update: async (_ctx, fails: boolean) => {
    if (fails) throw new TerminalError("zone is locked");
  },
});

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
    const rig = await WatchRig.start(t, [dns]);
    for (const [successes, failures] of intervals) {
      const calls = Array.from({ length: successes + failures }, (_, n) => n < failures);
      await Promise.all(calls.map((fails) => rig.past.client.send(dns.update, fails)));
      await rig.after(5);
    }
    assert.match((await rig.after(0)).open[0]?.impact ?? "no incident", impact);
  });
}
