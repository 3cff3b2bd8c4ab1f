import assert from "node:assert/strict";
import { test } from "node:test";

import { DAY } from "@holdfast/protocol";
import { handler, service, TerminalError } from "@holdfast/sdk";

import { ScheduleOperations } from "../../admin/operations/schedules/schedule-operations.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

/** The test clock starts at 09:00. */
const DAILY = { cron: "5 9 * * *" };
const ok = async () => {};
const jobs = (schedule, run = ok, name = "payout") =>
  service("jobs", { [name]: handler(schedule === undefined ? {} : { schedule }, run) });
const operations = (harness: WatchHarness) => new ScheduleOperations(harness.past.engine);
const titlesAfter = async (harness: WatchHarness, minutes: number) =>
  (await harness.after(minutes)).open.map(({ severity, title }) => `${severity}: ${title}`);
const failsIf = (isBroken: () => boolean) => async () => {
  if (isBroken()) throw new TerminalError("the bank rejects the file");
};

test("one failed run of a daily schedule is a ticket until a run succeeds", async (t) => {
  let isBroken = true;
  const harness = await WatchHarness.start(t, [
    jobs(
      DAILY,
      failsIf(() => isBroken),
    ),
  ]);
  const [{ title, cause }] = (await harness.after(6)).open;
  assert.deepEqual(
    [title, cause],
    ["Schedule jobs/payout failed in its last run", "The last run failed: the bank rejects the file"],
  );
  isBroken = false;
  assert.deepEqual(await harness.kindsAfter(12 * 60), ["schedule ticket"]);
  assert.deepEqual(await harness.kindsAfter(12 * 60), []);
});

test("a frequent schedule may fail once, skip during a run of normal length, and miss a short outage", async (t) => {
  let runs = 0;
  const run = async (ctx) => {
    await ctx.sleep("150s");
    await ctx.run(
      "work",
      failsIf(() => (runs += 1) === 2),
    );
  };
  const services = [jobs({ every: "1m" }, run)];
  const harness = await WatchHarness.start(t, services);
  for (let round = 0; round < 10; round++) assert.deepEqual(await harness.kindsAfter(1), []);
  await harness.outage(300_000, "first", services);
  await harness.after(4);
  const { skipped, missed } = (await operations(harness).get("jobs/payout")).counts;
  assert.ok(skipped > 0 && missed > 0);
  assert.deepEqual(await harness.kindsAfter(1), []);
});

test("a pause after a failure is a ticket, and an operator's pause becomes one only after a day", async (t) => {
  let isBroken = true;
  const harness = await WatchHarness.start(t, [
    jobs(
      { ...DAILY, pauseOnFailure: true },
      failsIf(() => isBroken),
    ),
  ]);
  assert.deepEqual(await titlesAfter(harness, 6), [
    "ticket: Schedule jobs/payout was paused because a run failed",
  ]);
  isBroken = false;
  await operations(harness).resume("jobs/payout", {});
  await operations(harness).run("jobs/payout", {});
  assert.deepEqual(await harness.kindsAfter(1), []);
  await operations(harness).pause("jobs/payout", { reason: "audit" });
  assert.deepEqual(await harness.kindsAfter(60), ["schedule note"]);
  assert.deepEqual(await harness.kindsAfter(24 * 60), ["schedule ticket"]);
});

for (const [overlap, title] of [
  ["skip", "is blocked by a run that has not finished"],
  ["queue", "is blocked by a run that has not finished"],
  ["kill", "stops each run before it finishes"],
]) {
  test(`a run that never finishes stops a schedule with overlap "${overlap}"`, async (t) => {
    const harness = await WatchHarness.start(t, [
      jobs({ every: "1m", overlap }, (ctx) => ctx.awakeable().promise),
    ]);
    assert.deepEqual(await titlesAfter(harness, 8), [`ticket: Schedule jobs/payout ${title}`]);
  });
}

test("among many schedules, those whose handler is gone are one incident, even before their next occurrence", async (t) => {
  const harness = await WatchHarness.start(t, [service("jobs", { payout: ok, other: ok })]);
  const create = (name: string, target: string) =>
    operations(harness).create({ name, service: "jobs", handler: target, cron: "0 2 * * *" });
  await Promise.all(Array.from({ length: 1_050 }, (_, n) => create(`a${n}`, "other")));
  await Promise.all([create("y", "payout"), create("z", "payout")]);
  await harness.release("second", [service("jobs", { other: ok })]);
  const expected = [
    "ticket: At least 2 schedules of jobs/payout cannot run: their handler is not registered",
  ];
  assert.deepEqual(await titlesAfter(harness, 0), expected);
  assert.deepEqual(await titlesAfter(harness, 0), expected);
});

test("a declared schedule that a release drops is a ticket, and a renamed one is not", async (t) => {
  const harness = await WatchHarness.start(t, [jobs(DAILY)]);
  await harness.after(6);
  await harness.release("second", [
    service("jobs", { renamed: handler({ schedule: DAILY, renamedFrom: "payout" }, ok) }),
  ]);
  assert.deepEqual(await harness.kindsAfter(24 * 60), []);
  await harness.release("third", [jobs(undefined, ok, "renamed")]);
  assert.deepEqual(await titlesAfter(harness, 1), [
    "ticket: Schedule jobs/renamed has stopped: the code no longer declares it",
  ]);
  await operations(harness).delete("jobs/renamed");
  assert.deepEqual(await harness.kindsAfter(0), []);
});

for (const ending of ["backfilled", "acknowledged"]) {
  test(`missed occurrences stay an incident until they are ${ending}`, async (t) => {
    const services = [jobs({ cron: "@monthly" })];
    const harness = await WatchHarness.start(t, services);
    await harness.outage(85 * DAY, "first", services);
    await harness.after(0);
    await harness.outage(12 * DAY, "first", services);
    const [{ id, impact }] = (await harness.after(0)).open;
    assert.equal(impact, "2 occurrences did not run");
    if (ending === "acknowledged") await harness.acknowledge(id);
    else await operations(harness).backfill("jobs/payout", { from: "2030-02-01", to: "2030-03-01" });
    assert.deepEqual(await harness.kindsAfter(1), []);
  });
}

test("a count of failed runs that is limited by the entries read is shown as a lower bound", async (t) => {
  const harness = await WatchHarness.start(t, [
    jobs(
      { every: "1h" },
      failsIf(() => true),
    ),
  ]);
  assert.match((await harness.after(3 * 60)).open[0].cause, /^The last 3 runs failed/);
  await harness.after(60);
  harness.watch.close();
  await harness.past.advanceTo(harness.past.clock.now() + DAY / 2);
  await harness.release("first", [
    jobs(
      { every: "1h" },
      failsIf(() => true),
    ),
  ]);
  const { cause, impact } = (await harness.after(0)).open.find(({ kind }) => kind === "schedule");
  assert.match(`${cause}. ${impact}`, /^At least the last 10 runs failed.*\. At least 10 occurrences/);
});

test("a schedule may be renamed twice and back, but one new name does not hide two dropped schedules", async (t) => {
  const formerNames = { summary: "report", digest: "summary" };
  const daily = (...names: string[]) => [
    service(
      "jobs",
      Object.fromEntries(
        names.map((name) => [name, handler({ schedule: DAILY, renamedFrom: formerNames[name] }, ok)]),
      ),
    ),
  ];
  const harness = await WatchHarness.start(t, daily("payout", "report"));
  await harness.after(6);
  for (const [n, name] of ["summary", "digest", "report"].entries()) {
    await harness.release(`rename ${n}`, daily("payout", name));
    assert.deepEqual(await harness.kindsAfter(24 * 60), []);
  }
  await harness.release("last", daily("overview"));
  const stopped = async () =>
    (await harness.after(1)).open.map(({ schedules }) => String(schedules)).toSorted();
  assert.deepEqual(await stopped(), ["jobs/payout", "jobs/report"]);
  await operations(harness).delete("jobs/report");
  assert.deepEqual(await stopped(), ["jobs/payout"]);
});

test("pausing a schedule whose run failed closes its incident, but does not report it as resolved", async (t) => {
  const harness = await WatchHarness.start(t, [
    jobs(
      DAILY,
      failsIf(() => true),
    ),
  ]);
  await harness.after(6);
  await harness.after(1);
  await operations(harness).pause("jobs/payout", { reason: "later" });
  await harness.after(0);
  const { open } = await harness.after(6);
  assert.deepEqual(await harness.sent(2), ["began schedule ticket", "healed schedule ticket"]);
  assert.match(harness.taken[1].text, new RegExp(`^Closed: .* failed in its last run\\n.*${open[0].id}`));
  await operations(harness).resume("jobs/payout", {});
  assert.deepEqual(await titlesAfter(harness, 0), ["ticket: Schedule jobs/payout failed in its last run"]);
});
