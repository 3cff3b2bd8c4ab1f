import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { DAY, HOUR, MINUTE } from "@holdfast/protocol";
import { object, service, TerminalError } from "@holdfast/sdk";

import { readDocument } from "../../../runtime/engine/documents.ts";
import { AdminHarness } from "../../testing/admin-harness.ts";
import { Past } from "../../testing/shop-week/past.ts";
import { TimeSeriesStore } from "./time-series-store.ts";

const START = Date.parse("2030-01-07T09:00:00Z");
const QUARTER = 15 * MINUTE;

const wait = async (ctx, ms: number): Promise<void> => {
  if (ms < 0) throw new TerminalError("rejected");
  await ctx.sleep(ms);
};
const shop = service("shop", { buy: wait, sell: wait });
const mail = service("mail", { send: wait });

async function start(t: TestContext, services = [shop, mail]): Promise<Past> {
  const past = new Past(START, () => ({ freeBytes: 1, usedBytes: 1 }));
  t.after(() => past.close());
  await past.release("first", services);
  return past;
}

async function sendAt(past: Past, ms: number, handler, ...inputs: unknown[]): Promise<void> {
  await past.advanceTo(START + ms);
  for (const input of inputs) await past.client.send(handler, input);
}

test("a new server counts calls in the ten-second interval in which they happened", async (t) => {
  const past = await start(t);
  await sendAt(past, 9_999, shop.buy, 1);
  await sendAt(past, 10_000, shop.buy, -1, -1);
  await sendAt(past, 299_000, shop.buy, 40_000);
  await past.advanceTo(START + 345_000);
  const { series, releases, ...range } = await past.history.read({ lastMs: QUARTER, service: "shop" });
  const now = START + 345_000;
  assert.deepEqual(range, {
    from: START + 340_000 - QUARTER,
    to: now,
    now,
    startedAt: START,
    stepMs: 10_000,
  });
  assert.deepEqual(
    releases.map(({ name }) => typeof name),
    ["string"],
  );
  assert.deepEqual(
    series.map(
      ({ kind, points }) =>
        `${kind} ${points.map(([at, count, sum]) => `${at - START}:${count}:${sum}`).join(" ")}`,
    ),
    ["calls 0:1:0 10000:2:0 290000:1:0", "failed 10000:2:0", "duration 10000:3:1 330000:1:40000"],
  );
  const zoomed = await past.history.read({ from: START + 5_000, to: START + 20_000, kinds: ["calls"] });
  assert.deepEqual([zoomed.from, zoomed.to], [START, START + 20_000]);
  assert.deepEqual(zoomed.series[0].points, [
    [START, 1, 0],
    [START + 10_000, 2, 0],
  ]);
});

test("after a restart, a period that includes earlier data uses the stored step", async (t) => {
  const past = await start(t);
  await sendAt(past, MINUTE, shop.buy, 40);
  await past.advanceTo(START + 2 * MINUTE);
  await past.release("second", [mail]);
  await sendAt(past, 3 * MINUTE, shop.buy, 60);
  await past.advanceTo(START + 4 * MINUTE);
  const mixed = await past.history.read({ lastMs: QUARTER, kinds: ["duration"] });
  const [{ points, quantiles }] = mixed.series;
  assert.deepEqual(
    [mixed.stepMs, points, quantiles],
    [5 * MINUTE, [[START, 2, 100]], [[START, 41.14, 60.24]]],
  );
  await past.advanceTo(START + 2 * MINUTE + QUARTER);
  const own = await past.history.read({ lastMs: QUARTER, kinds: ["duration"] });
  assert.deepEqual([own.stepMs, own.series[0].points], [10_000, [[START + 3 * MINUTE, 1, 60]]]);
});

test("the overall percentiles weigh each interval by its calls", async (t) => {
  const past = await start(t);
  await sendAt(past, 0, shop.buy, 40, 40, 40);
  await sendAt(past, MINUTE, shop.buy, 1_000);
  await past.advanceTo(START + 2 * MINUTE);
  const [{ quantiles, overall }] = (await past.history.read({ lastMs: QUARTER, kinds: ["duration"] })).series;
  assert.equal(quantiles.length, 2);
  assert.deepEqual(overall, { p50: 41.14, p99: 955.6 });
});

test("quantiles are merged across handlers, services and intervals in every tier", async (t) => {
  const past = await start(t);
  await sendAt(past, 0, shop.buy, 40, 40, 40);
  await sendAt(past, 20_000, shop.sell, 60);
  await sendAt(past, 40_000, mail.send, 1_000);
  await past.advanceTo(START + 10 * MINUTE);
  const kinds = ["duration"] as const;
  const of = (count, sum, p50, p99) => ({
    kind: "duration",
    points: [[START, count, sum]],
    quantiles: [[START, p50, p99]],
    overall: { p50, p99 },
  });
  for (const period of [{ lastMs: QUARTER, points: 30 }, { lastMs: DAY }, { lastMs: 7 * DAY }]) {
    const read = async (filter) => (await past.history.read({ ...period, kinds, ...filter })).series;
    assert.deepEqual(await read({ by: "server" }), [of(5, 1_180, 41.14, 955.6)]);
    assert.deepEqual(await read({ by: "service" }), [
      { service: "shop", ...of(4, 180, 41.14, 60.24) },
      { service: "mail", ...of(1, 1_000, 955.6, 955.6) },
    ]);
    assert.deepEqual(await read({ handler: "sell" }), [
      { service: "shop", handler: "sell", ...of(1, 60, 60.24, 60.24) },
    ]);
  }
});

test("the backlog is the mean number of waiting invocations, and is returned only on request", async (t) => {
  const cart = object("cart", { hold: wait, pay: wait });
  const past = await start(t, [cart]);
  await past.advanceTo(START + 5_000);
  await past.client.send(cart.hold, "ada", 30_000);
  await past.client.send(cart.hold, "ada", 20_000);
  await past.client.send(cart.pay, "ada", 1);
  await past.client.send(cart.pay, "bo", 1, { delay: "1d" });
  const backlog = async (lastMs) =>
    (await past.history.read({ lastMs, kinds: ["backlog"], by: "server" })).series;
  await past.advanceTo(START + 95_000);
  const points = [2, 2, 2, 1, 1].map((level, index) => [START + (index + 1) * 10_000, 1, level]);
  assert.deepEqual(await backlog(QUARTER), [{ kind: "backlog", points, current: 0 }]);
  assert.deepEqual((await backlog(DAY))[0].points, [[START, 10, 8]]);
  await past.advanceTo(START + 2 * HOUR);
  assert.deepEqual((await backlog(DAY))[0].points, [[START, 30, 8]]);
  assert.deepEqual((await backlog(7 * DAY))[0].points, [[START, 360, 8]]);
  const kinds = (await past.history.read({ lastMs: DAY, service: "cart" })).series.map(({ kind }) => kind);
  assert.deepEqual(new Set(kinds), new Set(["calls", "duration"]));

  await past.client.send(cart.hold, "ada", DAY);
  await past.client.send(cart.hold, "ada", DAY);
  await past.advanceTo(START + 4 * HOUR);
  assert.deepEqual((await backlog(7 * DAY))[0].points[2], [START + 3 * HOUR, 360, 360]);
  assert.equal((await backlog(7 * DAY))[0].current, 1);
});

test("totals by service and server include the handlers that have no series of their own", async (t) => {
  const services = Array.from({ length: 60 }, (_, n) => service(`s${n}`, { a: wait, b: wait }));
  const past = await start(t, services);
  for (const { a, b } of services) await Promise.all([past.client.send(a, -1), past.client.send(b, -1)]);
  await past.advanceTo(START + 6 * MINUTE);
  const counts = async (by) => {
    const { series } = await past.history.read({ lastMs: DAY, kinds: ["failed"], by });
    return series.map(({ points }) => points[0][1]);
  };
  assert.deepEqual(await counts("server"), [120]);
  assert.deepEqual(await counts("service"), Array(60).fill(2));
  assert.deepEqual(await counts("handler"), [...Array(100).fill(1), 20]);
});

test("totals stay exact when an interval is full", async (t) => {
  const history = new TimeSeriesStore((await start(t)).engine);
  for (let n = 0; n < 1_500; n++) history.add(START, ["step", "s", "h", String(n)], 1);
  for (let n = 0; n < 2_500; n++) history.add(START, ["calls", "s", String(n)], 1);
  history.flush();
  const read = async (select) => (await history.read({ from: START - DAY }, select)).series;
  assert.deepEqual(
    (await read(([kind]) => [kind])).map(({ points }) => points[0][1]),
    [1_000, 2_500],
  );
  assert.equal((await read((name) => name)).length, 3_001);
});

test("an idle server wakes every five minutes and writes once an hour", async (t) => {
  const past = await start(t);
  await sendAt(past, 0, shop.buy, 1);
  await past.advanceTo(START + 90 * MINUTE);
  const [after, submit] = [t.mock.method(past.clock, "after"), t.mock.method(past.engine, "submit")];
  await past.advanceTo(START + 210 * MINUTE);
  assert.equal(after.mock.calls.filter((call) => call.arguments[0] <= 5 * MINUTE).length, 24);
  assert.equal(submit.mock.callCount(), 2);
});

test("intervals without histograms load without quantiles, and keep their version when extended", async (t) => {
  const past = await start(t);
  const key = `history/engine/fine/000${START}`;
  const text = '{"version":2,"series":[[["duration","shop","buy"],3,120]]}';
  const [{ deployment, name }] = (await past.history.read({ lastMs: DAY, service: "shop" })).releases;
  const marks = [
    { at: START + 1, service: "shop", deployment },
    { at: START + 2, service: "shop", deployment: "gone" },
  ];
  await past.engine.propose({ kind: "keep-documents" }, [
    { key, text },
    { key: "history/releases", text: JSON.stringify(marks) },
  ]);
  const { series, releases } = await past.history.read({ lastMs: DAY, service: "shop" });
  assert.deepEqual(series, [
    { kind: "duration", service: "shop", handler: "buy", points: [[START, 3, 120]] },
  ]);
  assert.deepEqual(releases.slice(1), [{ ...marks[0], name }, marks[1]]);
  await sendAt(past, 0, shop.buy, 60);
  await past.advanceTo(START + 6 * MINUTE);
  assert.deepEqual(JSON.parse(readDocument(past.engine.tables, key)), {
    version: 2,
    series: [
      [["duration", "shop", "buy"], 4, 180],
      [["calls", "shop", "buy"], 1, 0],
    ],
    buckets: [[44, 1]],
  });
});

test("an interval with an invalid series or histogram is reported and left out", async (t) => {
  const { engine } = await start(t);
  const damaged = [
    { series: [[["calls", 1], 1, 0]] },
    { series: [[["calls"], "1", 0]] },
    { series: [[["duration"], 1, 1]], buckets: [[-1, 1]] },
  ];
  for (const content of damaged) {
    const text = JSON.stringify({ version: 2, ...content });
    await engine.propose({ kind: "keep-documents" }, [{ key: `history/engine/fine/000${START}`, text }]);
    const errors: string[] = [];
    const history = new TimeSeriesStore(engine, ({ code }) => errors.push(code));
    const { series } = await history.read({ from: START - DAY }, (name) => name);
    assert.deepEqual([series, errors], [[], ["document-unreadable"]]);
  }
});

test("the route accepts epoch and ISO times, and names the invalid parameter", async (t) => {
  const past = await start(t);
  await sendAt(past, 0, shop.buy, 1);
  await sendAt(past, MINUTE, mail.send, -1);
  await past.advanceTo(START + 2 * MINUTE);
  const admin = await AdminHarness.start({ history: past.history });
  t.after(() => admin.close());
  const now = (admin.engine.time = past.clock.now());
  const get = (query: string) => admin.get(`/history?${query}`);
  const { text } = await get(`from=2030-01-07T09:00:00Z&to=${now}&points=2&by=server&kinds=calls,failed`);
  const { releases, ...info } = JSON.parse(text);
  assert.equal(releases.length, 2);
  assert.deepEqual(info, {
    from: START,
    to: now,
    now,
    startedAt: START,
    stepMs: MINUTE,
    series: [
      {
        kind: "calls",
        points: [
          [START, 1, 0],
          [START + MINUTE, 1, 0],
        ],
      },
      { kind: "failed", points: [[START + MINUTE, 1, 0]] },
    ],
  });
  assert.deepEqual(JSON.parse((await get("service=none")).text).series, []);
  assert.equal(JSON.parse((await get("from=0")).text).from, START - 30 * DAY);
  const invalid = {
    "last=31d": "last",
    "last=1h&from=1": "last",
    "to=1": "from",
    "from=yesterday": "from",
    "from=5&to=5": "from",
    [`from=${now + 1}`]: "from",
    "from=1&to=2": "to",
    "from=1&to=": "to",
    "points=1": "points",
    "points=2.5": "points",
    "by=key": "by",
  };
  for (const [query, field] of Object.entries(invalid)) {
    const response = await get(query);
    assert.deepEqual([response.status, JSON.parse(response.text).details.field], [400, field], query);
  }
});

const cart = object("cart", { hold: wait });

/** Leaves two invocations queued behind one that sleeps for a day. */
async function queueTwo(past: Past): Promise<void> {
  for (let call = 0; call < 3; call++) await past.client.send(cart.hold, "ada", DAY);
}

async function backlogOf(past: Past, lastMs: number) {
  return (await past.history.read({ lastMs, kinds: ["backlog"], by: "server" })).series;
}

test("the current backlog is returned before its first sample", async (t) => {
  const past = await start(t, [cart]);
  await queueTwo(past);
  await past.advanceTo(START + 5_000);
  assert.deepEqual(await backlogOf(past, QUARTER), [{ kind: "backlog", points: [], current: 2 }]);
  assert.deepEqual((await past.history.read({ lastMs: QUARTER, kinds: ["retries"] })).series, []);
});

test("a flush of several intervals loses nothing if the engine holds the write", async (t) => {
  const past = await start(t);
  const { engine } = past;
  const history = new TimeSeriesStore(engine);
  for (const minute of [0, 5, 10]) history.add(START + minute * MINUTE, ["calls"], 1);
  const submit = t.mock.method(engine, "submit", () => {});
  history.flush();
  submit.mock.restore();
  for (const call of submit.mock.calls) engine.submit(...call.arguments);
  await past.advanceTo(START + HOUR);
  const { series } = await history.read({ from: START - 7 * DAY }, (name) =>
    name[0] === "calls" ? name : undefined,
  );
  assert.deepEqual(series[0].points, [[START, 3, 0]]);
});

/** Returns the mean backlog in each five-minute interval, by its minute. */
async function meanBacklogs(past: Past): Promise<Record<number, number>> {
  const [{ points }] = await backlogOf(past, DAY);
  return Object.fromEntries(points.map(([at, count, sum]) => [(at - START) / MINUTE, sum / count]));
}

/** Stops the server at minute `from` and starts it at minute `to`. A crash skips the final flush. */
async function restart(t: TestContext, past: Past, from: number, to: number, isCrash = false): Promise<void> {
  await past.advanceTo(START + from * MINUTE);
  const flush = isCrash ? t.mock.method(TimeSeriesStore.prototype, "flush", () => {}) : undefined;
  await past.close();
  flush?.mock.restore();
  while (past.clock.step(START + to * MINUTE));
  await past.release(`minute ${to}`, [cart]);
}

for (const isCrash of [false, true])
  test(`the backlog has no dip after a ${isCrash ? "crash" : "restart"}`, async (t) => {
    const past = await start(t, [cart]);
    await queueTwo(past);
    await restart(t, past, 7.25, 7.25, isCrash);
    await restart(t, past, 8, 16, isCrash);
    await past.advanceTo(START + 21 * MINUTE);
    assert.deepEqual(await meanBacklogs(past), { 0: 58 / 30, 5: 2, 10: 2, 15: 2, 20: 2 });
  });

test("only the last 15 minutes of a long outage are filled with the backlog", async (t) => {
  const past = await start(t, [cart]);
  await queueTwo(past);
  await restart(t, past, 1, 120);
  assert.deepEqual(await meanBacklogs(past), { 0: 12 / 30, 105: 2, 110: 2, 115: 2, 120: 2 });
});

test("a backlog that formed just before a crash is not extended into the past", async (t) => {
  const past = await start(t, [cart]);
  for (let call = 0; call < 2; call++) await past.client.send(cart.hold, "bo", 6 * MINUTE);
  await past.advanceTo(START + 31 * MINUTE);
  await queueTwo(past);
  await restart(t, past, 32, 33, true);
  await past.advanceTo(START + 34 * MINUTE);
  assert.deepEqual(Object.keys(await meanBacklogs(past)), ["0", "5", "30"]);
});

test("the backlog is not sampled twice after the clock is set back", async (t) => {
  const past = await start(t, [cart]);
  await queueTwo(past);
  await past.advanceTo(START + 8 * MINUTE);
  await meanBacklogs(past);
  const now = t.mock.method(past.engine, "now", () => START + 6 * MINUTE);
  await meanBacklogs(past);
  now.mock.restore();
  assert.equal((await meanBacklogs(past))[5], 2);
});
