/** Tests that every occurrence has one outcome and at most one run, across outages, setting changes, renames and backfills. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, service } from "@holdfast/sdk";
import * as fc from "fast-check";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { HOUR, jobs, outage, outcomes, started } from "./testing/schedule-fixture.ts";

const UNKNOWN = { code: "schedule-history-incomplete" };
const EVERYTHING = { from: "2030-01-01T00:01Z", to: "2031-01-01" };

for (const [what, changed, later] of [
  ["jitter", { jitter: "1s" }, ["01T04:00"]],
  ["expression", { cron: "45 * * * *" }, ["01T03:45"]],
  ["zone", { zone: "Asia/Kathmandu" }, ["01T04:15"]],
  ["end", { end: "2030-01-01T03:40Z" }, []],
] as const) {
  test(`the occurrences of an outage catch up when the next release changes the ${what}`, async () => {
    const schedule = { cron: "0 * * * *", catchUp: "1d" };
    const next = jobs({ ...schedule, ...changed });
    await using engine = await outage(await started(undefined, jobs(schedule)), 3.5 * HOUR, [
      next.definition,
    ]);
    await engine.advance("50m");
    assert.deepEqual(next.runs, ["01T01:00", "01T02:00", "01T03:00", ...later]);
  });
}

test("the occurrences of an outage are skipped and counted when the next release drops the schedule", async () => {
  const before = await started(undefined, jobs({ every: "1h" }));
  await using engine = await outage(before, 5.5 * HOUR, [jobs(undefined).definition]);
  await engine.advance("3h");
  assert.deepEqual(await outcomes(engine, "jobs/work"), [
    "skipped 5 times because the latest code no longer declares the schedule",
  ]);
});

test("an occurrence that is waiting for its jitter runs once when the settings change", async () => {
  await using engine = await started({ every: "1d", jitter: "1d" });
  await engine.advance("1d");
  assert.deepEqual(engine.runs, []);
  await engine.schedules.update("job", { every: "1h", jitter: null });
  await engine.advance("1h");
  assert.deepEqual(engine.runs, ["02T00:00", "02T01:00"]);
});

test("an occurrence during a pause stays skipped when the schedule is resumed before it fires", async () => {
  await using engine = await started({ every: "1d", jitter: "1d" });
  await engine.schedules.pause("job");
  await engine.advance(24 * HOUR + 1);
  await engine.schedules.resume("job");
  await engine.advance(24 * HOUR - 2);
  assert.deepEqual(await outcomes(engine), ["skipped because the schedule was paused"]);
});

test("a brief pause skips an occurrence that is waiting for its jitter", async () => {
  await using engine = await started({ every: "1d", jitter: "1d" });
  await engine.advance(24 * HOUR + 1);
  await engine.schedules.pause("job");
  await engine.schedules.resume("job");
  await engine.advance(24 * HOUR - 2);
  assert.deepEqual(await outcomes(engine), ["skipped because the schedule was paused"]);
});

for (const overlap of [undefined, "queue-one"]) {
  test(`catchUp runs every occurrence of an outage with the overlap policy ${overlap ?? "by default"}`, async () => {
    const before = await started({ cron: "@daily", catchUp: "7d", input: "10h", overlap });
    await using engine = await outage(before, 100 * HOUR);
    await engine.advance("67h");
    assert.deepEqual(
      before.runs.map((run) => run.slice(0, 2)),
      ["02", "03", "04", "05", "06", "07"],
    );
  });
}

test("runs that are longer than the interval all catch up, and the backlog drains", async () => {
  const before = await started({ every: "1h", catchUp: "1d", input: "90m" });
  await using engine = await outage(before, 4.25 * HOUR);
  await engine.advance("44h");
  assert.deepEqual(before.runs.slice(0, 4), ["01T01:00", "01T02:00", "01T03:00", "01T04:00"]);
  const { waiting, counts } = await engine.schedules.get("job");
  assert.deepEqual([waiting, counts.missed, counts.ran + counts.skipped], [0, 0, 48]);
});

for (const [what, upMinutes, downMinutes, catchUp, days] of [
  ["interrupts a run", 125, 72 * 60, undefined, ["01", "04"]],
  ["interrupts a run, with catchUp", 125, 30 * 60, "7d", ["01", "02"]],
  ["ends just before the next occurrence", 0, 25 * 60 + 50, undefined, ["01", "02"]],
] as const) {
  test(`a single late occurrence runs and displaces no other after an outage that ${what}`, async () => {
    const before = await started({ cron: "0 2 * * *", catchUp, input: "20m" });
    await before.advance(upMinutes * 60_000);
    await using engine = await outage(before, downMinutes * 60_000);
    await engine.advance("2h");
    assert.deepEqual(
      before.runs.map((run) => run.slice(0, 2)),
      days,
    );
  });
}

test("a run that an outage interrupted does not displace the next occurrence", async () => {
  const before = await started({ every: "1h", input: "4h" });
  await before.advance("65m");
  await using engine = await outage(before, 3.5 * HOUR);
  await engine.schedules.update("job", { input: null });
  await engine.advance("30m");
  assert.deepEqual(before.runs, ["01T01:00", "01T04:00", "01T05:00"]);
});

for (const overlap of ["skip", "queue"]) {
  test(`a catch-up that exceeds the queue limit keeps the newest occurrences with the overlap policy ${overlap}`, async () => {
    const before = await started({ every: "1m", catchUp: "7d", input: "1s", overlap });
    await using engine = await outage(before, 20 * HOUR);
    const { waiting, counts, times } = await engine.schedules.get("job");
    assert.deepEqual([waiting, counts], [1_000, { ran: 1, skipped: 0, missed: 199 }]);
    assert.deepEqual([times[0].due, times[0].outcome], ["2030-01-01T20:00:00.000Z", "waiting"]);
  });
}

test("a second outage keeps the occurrences that are waiting to catch up", async () => {
  const before = await started({ every: "1h", catchUp: "7d", input: "1m" });
  await using engine = await outage(await outage(before, 5.5 * HOUR), 5 * HOUR);
  await engine.advance("25m");
  assert.deepEqual((await engine.schedules.get("job")).counts, { ran: 10, skipped: 0, missed: 0 });
});

test("a run that is stuck for hours keeps the occurrences that are waiting to catch up", async () => {
  const before = await started({ every: "1h", catchUp: "7d", input: "5h" });
  await using engine = await outage(before, 3.5 * HOUR);
  await engine.schedules.update("job", { input: null });
  await engine.advance("6h");
  assert.deepEqual(before.runs, ["01T01:00", "01T02:00", "01T03:00", "01T09:00"]);
});

for (const [when, upMs] of [
  ["before", 0],
  ["during", 15_000],
] as const) {
  test(`a short restart ${when} a long run does not turn skip into a queue`, async () => {
    const before = await started({ every: "10s", input: "4h" });
    await before.advance(upMs);
    await using engine = await outage(before, 45_000 - upMs);
    await engine.advance("20s");
    const { waiting, counts } = await engine.schedules.get("job");
    assert.deepEqual([waiting, counts], [0, { ran: 1, skipped: 5, missed: 0 }]);
  });
}

test("the occurrences of a short restart all run if the runs are short", async () => {
  await using engine = await outage(await started({ every: "10s", input: "1s" }), 45_000);
  await engine.advance("10s");
  assert.deepEqual((await engine.schedules.get("job")).counts, { ran: 5, skipped: 0, missed: 0 });
});

for (const overlap of ["skip", "queue-one", "queue", "cancel", "kill"]) {
  test(`a backfill and regular occurrences do not displace each other with the overlap policy ${overlap}`, async () => {
    await using engine = await started({ every: "1h", input: "25m", overlap });
    await engine.schedules.backfill("job", { from: "2029-12-31T14:00Z", to: "2029-12-31" });
    for (let step = 0; step < 40; step++) {
      await engine.advance("15m");
      assert.ok((await engine.schedules.get("job")).running.length <= 1);
    }
    assert.deepEqual((await engine.schedules.get("job")).counts, { ran: 20, skipped: 0, missed: 0 });
    assert.equal(engine.runs.indexOf("01T01:00"), 3, "it waited only for the run in flight");
  });
}

test("a backfill beyond the history runs exactly the occurrences that did not run", async () => {
  await using engine = await started({ cron: "@hourly" });
  await engine.advance("150m");
  await engine.schedules.pause("job");
  await engine.advance("2h");
  await engine.schedules.resume("job");
  await engine.schedules.update("job", { jitter: "1s" });
  await engine.advance("120h");
  assert.deepEqual(await engine.schedules.backfill("job", EVERYTHING), {
    times: ["2030-01-01T03:00:00.000Z", "2030-01-01T04:00:00.000Z"],
    leftOut: 122,
  });
  await engine.settle();
  assert.deepEqual((await engine.schedules.backfill("job", EVERYTHING)).times, []);
});

test("repeated and overlapping backfills that are longer than the history run each occurrence once", async () => {
  await using engine = await started({ every: "1h" });
  const backfill = (from: string, to: string) => engine.schedules.backfill("job", { from, to });
  const responses = await Promise.all([
    backfill("2029-12-01", "2029-12-06"),
    backfill("2029-12-04", "2029-12-08"),
  ]);
  await engine.settle();
  responses.push(await backfill("2029-12-01", "2029-12-09"));
  await engine.settle();
  assert.deepEqual(
    responses.map(({ times }) => times.length),
    [144, 48, 24],
  );
  assert.deepEqual([engine.runs.length, new Set(engine.runs).size], [216, 216]);
});

test("a backfill needs a flag once a schedule has had too many gaps to track", async () => {
  await using engine = await started({ every: "1h", input: "90m" });
  await engine.advance("220h");
  await assert.rejects(engine.schedules.backfill("job", { ...EVERYTHING, dryRun: true }), UNKNOWN);
  const recent = await engine.schedules.backfill("job", {
    from: "2030-01-03",
    to: "2030-01-03",
    dryRun: true,
  });
  assert.deepEqual([recent.times.length, recent.leftOut], [12, 12]);
});

test("a backfill needs a flag for a period that ran with other settings, but not for a pause in it", async () => {
  await using engine = await started({ cron: "0 2 * * *" });
  await engine.advance("2d");
  await engine.schedules.pause("job");
  await engine.advance("2d");
  await engine.schedules.update("job", { cron: "0 3 * * *" });
  await assert.rejects(engine.schedules.backfill("job", EVERYTHING), {
    ...UNKNOWN,
    message: /2 of .*different settings/,
  });
  assert.equal(
    (await engine.schedules.backfill("job", { ...EVERYTHING, from: "2030-01-03" })).times.length,
    2,
  );
  assert.equal(
    (await engine.schedules.backfill("job", { ...EVERYTHING, includeUnknown: true })).times.length,
    2,
  );
});

test("a backfill needs a flag for the runs of a deleted schedule with the same name", async () => {
  const before = await started({ every: "1h" });
  await before.advance("3h");
  await before.schedules.delete("job");
  await before.engine.checkpoint();
  await using engine = await outage(before, 2 * HOUR);
  await engine.schedules.create("job", before.work, { every: "1h" });
  await assert.rejects(engine.schedules.backfill("job", EVERYTHING), UNKNOWN);
  assert.equal(
    (await engine.schedules.backfill("job", { ...EVERYTHING, from: "2030-01-01T04:00Z" })).times.length,
    2,
  );
});

test("a backfill needs a flag for runs under another name, even after a rollback", async () => {
  const [first, renamed] = [jobs({ every: "1h" }), jobs({ every: "1h", name: "new" })];
  let engine = await started(undefined, first);
  await engine.advance("2h");
  engine = await engine.restart([renamed.definition]);
  await engine.advance("2h");
  await assert.rejects(engine.schedules.backfill("jobs/work/new", EVERYTHING), UNKNOWN);
  engine = await engine.restart([first.definition]);
  await engine.advance("1h");
  await assert.rejects(engine.schedules.backfill("jobs/work", EVERYTHING), UNKNOWN);
  assert.deepEqual(
    [first.runs, renamed.runs],
    [
      ["01T01:00", "01T02:00", "01T05:00"],
      ["01T03:00", "01T04:00"],
    ],
  );
  await engine.close();
});

test("a backfill of an ended schedule needs a flag only if a successor may have run", async () => {
  for (const successor of [{ cron: "@hourly", name: "new" }, undefined]) {
    const before = await started(undefined, jobs({ every: "1h" }));
    await before.advance("2h");
    await using engine = await before.restart([jobs(successor).definition]);
    await engine.advance("3h");
    const backfill = (range) => engine.schedules.backfill("jobs/work", { ...range, dryRun: true });
    if (successor === undefined) assert.equal((await backfill(EVERYTHING)).times.length, 3);
    else await assert.rejects(backfill(EVERYTHING), { ...UNKNOWN, message: /3 of .*"jobs\/work\/new"/ });
    assert.equal((await backfill({ from: "2029-12-31", to: "2029-12-31" })).times.length, 24);
  }
});

test("a backfill needs a flag for runs of the fifth edition only after the timing has changed", async () => {
  const { definition, work } = jobs(undefined);
  await using engine = await createTestEngine({ services: [definition], log() {}, settings: { edition: 5 } });
  await engine.schedules.create("job", work, { cron: "0 2 * * *" });
  await engine.advance("5d");
  const backfill = () =>
    engine.schedules.backfill("job", { ...EVERYTHING, from: "2029-12-31", dryRun: true });
  assert.deepEqual(await backfill(), { times: ["2029-12-31T02:00:00.000Z"], leftOut: 5 });
  await engine.schedules.update("job", { cron: "0 4 * * *" });
  await assert.rejects(backfill(), { ...UNKNOWN, message: /different settings/ });
});

test("a concurrent backfill is rejected if it would exceed the limit of runs in flight", async () => {
  await using engine = await started({ every: "1m", input: "1h" });
  const backfill = (from: string, to: string) =>
    engine.schedules.backfill("job", { from, to, overlap: "allow" });
  await backfill("2029-12-01T00:00Z", "2029-12-01T00:00Z");
  await assert.rejects(backfill("2029-12-02T00:00Z", "2029-12-02T16:39Z"), {
    code: "request-invalid",
    message: /running, and 1000 more/,
  });
});

test("a backfill needs a flag after a rename over two releases", async () => {
  const before = await started(undefined, jobs({ every: "1h" }));
  await before.advance("2h");
  const dropped = await before.restart([jobs(undefined).definition]);
  const renamed = service("jobs", { other: handler({ schedule: { every: "1h" } }, async () => {}) });
  await using engine = await dropped.restart([renamed]);
  await assert.rejects(engine.schedules.backfill("jobs/other", EVERYTHING), {
    ...UNKNOWN,
    message: /2 of .*"jobs\/work"/,
  });
});

test("a backfill needs a flag for the runs of a schedule with the same handler, timing and input", async () => {
  const before = await started({ every: "1h" });
  await before.advance("2h");
  await using engine = await before.restart([jobs({ every: "1h" }).definition]);
  const backfill = (name: string) => engine.schedules.backfill(name, { ...EVERYTHING, dryRun: true });
  assert.match(String((await engine.schedules.get("job")).warnings), /jobs\/work .*runs twice/);
  await assert.rejects(backfill("jobs/work"), { ...UNKNOWN, message: /2 of .*"job"/ });
  await engine.schedules.delete("job");
  await assert.rejects(backfill("jobs/work"), { ...UNKNOWN, message: /2 of .*deleted/ });
  const tenant = await engine.schedules.create("tenant", before.work, { every: "1h", scope: "acme" });
  assert.deepEqual([tenant.warnings, (await backfill("tenant")).times.length], [undefined, 2]);
});

test("a backfill needs a flag for a period whose occurrences are waiting with other settings", async () => {
  await using engine = await started({ cron: "0 2 * * *", input: "1m" });
  await engine.schedules.backfill("job", { from: "2029-12-25", to: "2029-12-31" });
  await engine.schedules.update("job", { cron: "0 4 * * *" });
  await assert.rejects(engine.schedules.backfill("job", { from: "2029-12-27", to: "2029-12-31" }), {
    ...UNKNOWN,
    message: /5 of .*different settings/,
  });
});

test("a date in a backfill covers that whole day in the schedule's time zone", async () => {
  await using engine = await started({ cron: "@hourly", zone: "Europe/Berlin" });
  const { times } = await engine.schedules.backfill("job", {
    from: "2029-10-28",
    to: "2029-10-28",
    dryRun: true,
  });
  assert.deepEqual(
    [times.length, times[0], times.at(-1)],
    [25, "2029-10-27T22:00:00.000Z", "2029-10-28T22:00:00.000Z"],
  );
});

test("a date as start or end gets a warning if the whole day in the time zone would give different occurrences", async () => {
  await using engine = await started({ cron: "0 2 * * *", zone: "Asia/Tokyo" });
  const warningsOf = async (changes) =>
    ((await engine.schedules.update("job", changes)).warnings ?? []).join();
  assert.match(await warningsOf({ start: "2030-01-10" }), /set start to "2030-01-09T15:00:00.000Z"/);
  assert.equal(await warningsOf({ end: "2030-01-31" }), "");
  assert.match(
    await warningsOf({ cron: "0 12 * * *", end: "2030-01-31" }),
    /set end to "2030-01-31T14:59:59.999Z"/,
  );
  assert.equal(await warningsOf({ start: "2030-01-10", end: "2030-01-31T00:00Z" }), "");
});

test("creating an identical schedule as paused pauses it", async () => {
  await using engine = await started({ every: "1h" });
  assert.equal(
    (await engine.schedules.create("job", engine.work, { every: "1h", paused: true })).status,
    "paused",
  );
});

test("a schedule that changes to an interval and back keeps its zone, unless the zone is unset", async () => {
  await using engine = await started({ cron: "@daily", zone: "Asia/Tokyo" });
  const zoneAfter = async (changes) => (await engine.schedules.update("job", changes)).zone;
  assert.equal(await zoneAfter({ every: "1h" }), undefined);
  assert.equal(await zoneAfter({ every: "2h" }), undefined);
  assert.equal(await zoneAfter({ cron: "@daily" }), "Asia/Tokyo");
  await zoneAfter({ every: "1h" });
  assert.equal(await zoneAfter({ cron: "@daily", zone: null }), undefined);
});

const release = fc.record(
  {
    hours: fc.constantFrom(1, 2, 3),
    jitter: fc.constantFrom("1s", "5h"),
    catchUp: fc.constantFrom("2h", "7d"),
    overlap: fc.constantFrom("skip", "queue", "allow"),
  },
  { requiredKeys: ["hours"] },
);
const step = fc.record({
  upMinutes: fc.nat(300),
  downMinutes: fc.nat(600),
  next: fc.option(release, { nil: undefined }),
  pause: fc.constantFrom("pause", "resume", "resume"),
});

test("across random outages, releases and pauses, every occurrence has one outcome, and a backfill repeats none", async () => {
  const property = fc.asyncProperty(
    release,
    fc.array(step, { minLength: 1, maxLength: 5 }),
    async (first, steps) => {
      const releases: Array<ReturnType<typeof jobs>> = [];
      const codeOf = (settings) => {
        const { hours, ...rest } = settings ?? {};
        releases.push(jobs(settings === undefined ? undefined : { ...rest, every: `${hours}h` }));
        return releases.at(-1);
      };
      let engine = await started(undefined, codeOf(first));
      let [current, expected] = [first, 0];
      // The last release drops the schedule, which settles an occurrence that is still waiting for its jitter.
      for (const { upMinutes, downMinutes, next, pause } of [...steps, { ...steps[0], next: undefined }]) {
        const from = engine.clock.now();
        await engine.schedules[pause]("jobs/work");
        await engine.advance(upMinutes * 60_000);
        engine = await outage(engine, downMinutes * 60_000, [codeOf(next).definition]);
        const interval = (current?.hours ?? Number.POSITIVE_INFINITY) * HOUR;
        expected += Math.floor(engine.clock.now() / interval) - Math.floor(from / interval);
        current = next;
      }
      const { counts } = await engine.schedules.get("jobs/work");
      assert.equal(counts.ran + counts.skipped + counts.missed, expected);
      await engine.schedules
        .backfill("jobs/work", EVERYTHING)
        .catch((error) => assert.equal(error.code, UNKNOWN.code));
      await engine.settle();
      await engine.close();
      const runs = releases.flatMap((each) => each.runs);
      assert.equal(new Set(runs).size, runs.length);
    },
  );
  await fc.assert(property, { numRuns: 25 });
});
