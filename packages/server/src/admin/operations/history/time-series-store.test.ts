import assert from "node:assert/strict";
import { test } from "node:test";

import { object, service, TerminalError } from "@holdfast/sdk";

import { createTestEngine } from "../../../hosts/embedded/test-engine.ts";
import { longestInboxes } from "../search/object-search.ts";
import { forecastMetricZeroTime, findSlowdownRelease } from "./metric-trends.ts";
import { MetricsHistory } from "./metrics-history.ts";
import { TimeSeriesStore } from "./time-series-store.ts";

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];

function historyOf({ engine, clock }, disk = () => undefined) {
  return new MetricsHistory(engine, { clock, disk, longestQueues: (most) => longestInboxes(engine, most) });
}

function totals({ series }) {
  const total = (points, column) => points.reduce((sum, point) => sum + point[column], 0);
  return Object.fromEntries(
    series.map(({ kind, step = "", points }) => [
      `${kind} ${step}`.trim(),
      [total(points, 1), total(points, 2)],
    ]),
  );
}

test("calls, failures, durations and releases are recorded by handler and step, and survive a restart", async () => {
  let engine;
  const billingOf = (stepMs, more = {}) =>
    service("billing", {
      charge: async (ctx, n: number) => {
        await ctx.run(`card ${n}`, () => new Promise((done) => engine.clock.after(stepMs, done)));
        if (n === 0) throw new TerminalError("refused");
      },
      ...more,
    });
  const work = async (billing) => {
    for (let n = 0; n < 6; n++) {
      await engine.advance("10m");
      await engine.send(billing.charge, n);
    }
    await engine.advance("10m");
  };
  const [quick, slow] = [billingOf(100), billingOf(400, { refund: async () => {} })];
  engine = await createTestEngine({ services: [quick], log: () => {} });
  const first = historyOf(engine);
  await work(quick);
  first.close();
  await engine.settle();
  engine = await engine.restart([slow]);
  await using _closed = engine;
  const releasedAt = engine.engine.now();
  const history = historyOf(engine);
  await work(slow);

  const day = await history.read({ lastMs: DAY, service: "billing" });
  const expected = { calls: [12, 0], failed: [2, 0], duration: [12, 3_000], "step card #": [12, 3_000] };
  assert.deepEqual(totals(day), expected);
  assert.deepEqual(totals(await history.read({ lastMs: 7 * DAY })), expected);
  assert.deepEqual(totals(await history.read({ lastMs: DAY, service: "other" })), {});
  assert.equal(day.releases.length, 2);
  assert.equal(day.releases[1].at, releasedAt);
  const { slower } = day.series.find(({ kind }) => kind === "step");
  assert.deepEqual(slower, { since: releasedAt, beforeMs: 100, afterMs: 400 });
});

test("the history records a key's queue length and the disk space, and forecasts when the disk is full", async () => {
  const cart = object("cart", { hold: (ctx) => ctx.sleep("30d") });
  await using engine = await createTestEngine({ services: [cart] });
  const begun = engine.engine.now();
  const history = historyOf(engine, () => ({
    freeBytes: 10 * DAY - (engine.engine.now() - begun),
    usedBytes: 1,
  }));
  for (let call = 0; call < 4; call++) await engine.send(cart.hold, "ada");
  for (let hour = 0; hour < 9; hour++) await engine.advance("1h");
  const [queue, ...others] = (await history.read({ lastMs: HOUR, service: "cart", key: "ada" })).series;
  assert.deepEqual([queue.key, queue.points.at(-1).slice(1), others], ["ada", [1, 3], []]);
  const [free] = (await history.read({ lastMs: 7 * DAY, kinds: ["disk-free"] })).series;
  assert.ok(Math.abs(free.emptyAt - begun - 10 * DAY) < 2 * HOUR, `${(free.emptyAt - begun) / DAY} days`);
});

test("expired intervals are removed, and an interval has a bounded number of series", async () => {
  await using engine = await createTestEngine({ services: [] });
  const history = new TimeSeriesStore(engine.engine);
  const begun = engine.engine.now();
  for (let day = 0; day < 40; day++) history.add(begun + day * DAY, ["one"], 1);
  history.flush();
  const keys = engine.engine.tables.documents.scan("documents/history/", "documents/history0", 1_000);
  assert.equal(keys.length, 2 + 31);
  for (let n = 0; n < 1_200; n++) history.add(begun + 39 * DAY, [String(n)], 1);
  history.flush();
  await engine.advance("39d");
  for (const ms of [HOUR, DAY - HOUR])
    assert.equal((await history.read({ from: begun + 39 * DAY - ms }, (name) => name)).series.length, 1_000);
});

test("a rolled-back release is not reported as slower, and one large file does not cause a forecast", () => {
  const hours = (values) => values.map((value, hour) => [hour * HOUR, 10, 10 * value]);
  const releases = [2 * HOUR + MINUTE, 5 * HOUR];
  assert.equal(findSlowdownRelease(hours([100, 100, 300, 300, 300, 100]), releases, HOUR), undefined);
  assert.equal(findSlowdownRelease(hours([100, 100, 300, 300, 300, 290]), releases, HOUR).since, releases[0]);
  assert.equal(findSlowdownRelease(hours([1, 1, 9, 9, 9, 9]), releases, HOUR), undefined);
  assert.equal(forecastMetricZeroTime(hours([...Array(12).fill(100), ...Array(12).fill(20)])), undefined);
  assert.equal(forecastMetricZeroTime(hours([100, 90, 80])), undefined);
});
