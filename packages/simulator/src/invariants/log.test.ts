/** Tests the log invariants that are not the first to be violated by any seeded bug. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { LogMonitor } from "./log.ts";
import { CountingChecker } from "./monitor.ts";

const batch = (position, hash = `batch ${position}`) => ({ position, hash, records: [] });
const appended = (life, ...what) => ({ kind: "appended", life, epoch: life, ...batch(...what) });
const durable = (life, position) => ({ kind: "durable", life, position });
const recovered = (life, ...batches) => ({
  kind: "recovered",
  life,
  epoch: life,
  checkpointPosition: 0,
  batches,
});

const BROKEN = [
  [
    "LOG-2",
    "the log has a hole",
    [appended(1, 1), appended(1, 2), appended(1, 3), recovered(2, batch(1), batch(3))],
  ],
  ["LOG-2", "the log begins behind the checkpoint", [appended(1, 1), appended(1, 2), recovered(2, batch(2))]],
  [
    "LOG-3",
    "a lost batch is back after another was accepted",
    [appended(1, 1), recovered(2), appended(2, 1, "another"), durable(2, 1), recovered(3, batch(1))],
  ],
  ["LOG-11", "a batch that may have arrived is replaced", [appended(1, 1), appended(1, 1, "another")]],
  ["LOG-11", "a position is left out", [appended(1, 1), appended(1, 3)]],
] as const;

for (const [id, when, events] of BROKEN) {
  test(`${id} is violated when ${when}`, () => {
    const monitor = new LogMonitor(new CountingChecker());
    for (const event of events.slice(0, -1)) monitor.observe(event);
    assert.throws(() => monitor.observe(events.at(-1)), { message: new RegExp(`^${id}: `) });
  });
}
