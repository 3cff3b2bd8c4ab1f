import assert from "node:assert/strict";
import { it } from "node:test";

import { LeaderTimeout } from "./leader-timeout.ts";

/** Returns the simulated time of the takeover. `bytes` gives the leader's response, and `probeMs` the duration of a probe. */
async function takeoverAt({ bytes = (_now) => undefined, probeMs = (_now) => 0 }): Promise<number> {
  let now = 0;
  const silence = new LeaderTimeout({
    clock: { elapsed: () => now },
    takeOverMs: 1_500,
    probe: async () => void (now += probeMs(now)),
    askLeader: async () => bytes(now),
  });
  while ((await silence.timeoutMs(now)) > silence.ms && now < 100_000) now += 100;
  return now;
}

it("a dead or frozen leader is replaced after the timeout", async () => {
  assert.equal(await takeoverAt({}), 1_500);
  assert.equal(await takeoverAt({ bytes: () => new Promise(() => {}) }), 1_500);
});

it("a leader that has lost only its own connection to the log gets one more second", async () => {
  assert.equal(await takeoverAt({ bytes: () => 0 }), 2_500);
});

it("a write pause restarts the timeout, and a live leader gets time to reconnect", async () => {
  for (const endsAt of [1_400, 2_500, 5_500]) {
    const probeMs = (now) => Math.max(0, endsAt - now);
    assert.equal(await takeoverAt({ probeMs }), endsAt + 1_500);
    assert.equal(await takeoverAt({ probeMs, bytes: () => 0 }), endsAt + 6_500);
  }
});

it("a backend that is always slow does not prevent a takeover", async () => {
  assert.equal(await takeoverAt({ probeMs: () => 900 }), 7_600);
});

it("a large entry gets more time while its leader responds", async () => {
  assert.equal(await takeoverAt({ bytes: () => 10_000_000 }), 22_500);
  assert.equal(await takeoverAt({ bytes: (now) => (now <= 4_000 ? 10_000_000 : undefined) }), 5_500);
});
