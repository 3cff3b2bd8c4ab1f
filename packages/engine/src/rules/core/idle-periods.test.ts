import assert from "node:assert/strict";
import { test } from "node:test";

import type { IdlePeriod } from "../../rows.ts";
import { IDLE_PERIODS_MAX } from "../../settings.ts";
import { service } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";

function world(): World {
  return new World({ services: [service("mail", ["send"])] });
}

/** Formats each break, such as "suspended 5" for a suspension of 5 ms. */
function breaks(w: World, id: string): string[] {
  const known = w.tables.invocations.get(id)?.breaks ?? assert.fail();
  return known.map(({ why, from, to }: IdlePeriod) => `${why} ${to === 0 ? "…" : to - from}`);
}

test("an invocation records its breaks, and they survive an engine restart", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  w.now += 5;
  a.suspend([a.sleep(1_000)]);
  assert.deepEqual(breaks(w, id), ["suspended …"]);
  w.checkpoint();
  w.restart();
  w.advance(1_000);
  w.attempt(id).error("no");
  w.now += 1;
  w.must({ kind: "pause", id });
  w.advance(70);
  w.must({ kind: "resume", id, deployment: undefined });
  w.attempt(id).return("sent");
  assert.deepEqual(breaks(w, id), ["suspended 1000", "backing-off 1", "paused 70"]);
  w.checkpoint();
  w.restart();
});

test("an uninterrupted invocation has no breaks, and merging many breaks preserves their total time", () => {
  const w = world();
  const quick = w.invoke("mail/send");
  w.attempt(quick).return("sent");
  assert.deepEqual(breaks(w, quick), []);
  const id = w.invoke("mail/send");
  const times = 3 * IDLE_PERIODS_MAX;
  for (let time = 0; time < times; time++) {
    const a = w.attempt(id);
    a.suspend([a.sleep(100)]);
    w.advance(100);
    w.now += 1;
  }
  const known = w.tables.invocations.get(id)?.breaks ?? assert.fail();
  assert.equal(known.length, IDLE_PERIODS_MAX);
  const sum = known.reduce((total, { from, to }) => total + to - from, 0);
  assert.ok(sum >= 100 * times && sum <= 101 * times);
});
