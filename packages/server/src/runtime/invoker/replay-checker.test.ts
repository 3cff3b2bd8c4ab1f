import assert from "node:assert/strict";
import { it } from "node:test";

import { COMPATIBLE_VERDICT, encodeReplayVerdict } from "@holdfast/protocol";

import { VirtualClock } from "../../base/virtual-clock.ts";
import { ReplayChecker } from "./replay-checker.ts";

it("waits for a queued replay check while other verdicts arrive, and gives up when the code stops responding", async () => {
  const clock = new VirtualClock(0);
  const listeners = [];
  const open = (_start, _journal, listener) => (listeners.push(listener), { abort() {} });
  const checker = new ReplayChecker({ open, isReachable: true }, clock);
  const pass = (ms) => {
    const until = clock.now() + ms;
    while (clock.step(until));
  };
  const verdicts = Array.from({ length: 5 }, () => checker.check({}, []));
  for (const listener of listeners.slice(0, 4)) {
    pass(10_000);
    listener.onMessage(encodeReplayVerdict(COMPATIBLE_VERDICT));
  }
  pass(30_000);
  const causes = (await Promise.all(verdicts)).map(({ kind, cause }) => cause ?? kind);
  assert.deepEqual(causes, ["goes-on", "goes-on", "goes-on", "goes-on", "unreachable"]);
});
