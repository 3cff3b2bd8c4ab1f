/** Tests the schedule commands against a real server. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { CommandHarness, served } from "./testing/command-harness.ts";

const nightly = handler({ input: z.object({ full: z.boolean() }) }, (ctx, { full }) =>
  full ? ctx.sleep("1h") : undefined,
);
const declaring = service("reports", {
  nightly,
  weekly: handler({ schedule: { cron: "@weekly" } }, async () => {}),
});
const harness = await CommandHarness.open([declaring]);
const { run, text, json, lines, refused } = harness.commands;

test("a schedule is created, run, paused, backfilled and deleted, and the audit log records by whom", async () => {
  const create = [
    "schedules",
    "create",
    "nightly",
    "--cron",
    "0 2 * * *",
    "--zone",
    "Europe/Berlin",
    "reports/nightly",
  ];
  await refused(1, "input-invalid", ...create, '{"full":1}');
  assert.match(await text(...create, '{"full":true}', "--dry-run"), /Next occurrences\n[^]* at 02:00:00/);
  await refused(3, "schedule-not-found", "schedules", "describe", "nightly");
  assert.match(
    await text(...create, '{"full":true}'),
    /^nightly: reports\/nightly, 0 2 \* \* \* Europe\/Berlin, next 20/,
  );
  await refused(4, "schedule-exists", ...create, '{"full":false}');
  await text("schedules", "pause", "nightly", "--because", "moving");
  const id = (await text("schedules", "run", "nightly")).trim();
  assert.match(await text("invocations", "describe", id), /by schedule nightly/);
  await refused(4, "schedule-not-run", "schedules", "run", "nightly");
  await text("schedules", "update", "nightly", "--input", '{"full":false}');
  const { times } = await json(
    "schedules",
    "backfill",
    "nightly",
    "--from",
    "2026-03-28",
    "--to",
    "2026-03-30",
  );
  assert.deepEqual(times, [
    "2026-03-28T01:00:00.000Z",
    "2026-03-29T01:00:00.000Z",
    "2026-03-30T00:00:00.000Z",
  ]);
  await text("invocations", "cancel", id);
  await until(async () => (await json("schedules", "describe", "nightly")).counts.ran >= 4);
  assert.match(await text("schedules", "list"), /nightly .* paused: moving/);
  await text("schedules", "delete", "nightly");
  const actions = (await lines("audit", "nightly"))
    .map(({ action }) => action)
    .filter((action) => action.endsWith("schedule"));
  assert.equal(
    actions.toReversed().join().replaceAll(" schedule", ""),
    "create,pause,run,run,update,backfill,delete",
  );
});

test("a backfill takes dates in the schedule's zone, and asks before it may repeat work", async () => {
  const create = [
    "schedules",
    "create",
    "late",
    "--cron",
    "0 23 * * *",
    "--zone",
    "America/New_York",
    "reports/weekly",
  ];
  const backfill = ["schedules", "backfill", "late", "--from", "2026-3-1", "--to", "2026-03-01"];
  await text(...create);
  assert.deepEqual((await json(...backfill)).times, ["2026-03-02T04:00:00.000Z"]);
  await text("schedules", "delete", "late");
  await text(...create);
  await refused(4, "schedule-history-incomplete", ...backfill);
  assert.equal((await json(...backfill, "--include-unknown")).times.length, 1);
  await text("schedules", "delete", "late");
});

test("a release or rollback that renames a service warns that its schedule keeps running", async () => {
  const charging = (name: string) =>
    service(name, { charge: handler({ schedule: { cron: "@yearly" } }, async () => {}) });
  const shop = service("shop", { hello: async () => {} });
  await using first = await served([shop, charging("billing")]);
  await using second = await served([shop, charging("invoicing")]);
  await using alone = await served([charging("payments")]);
  assert.doesNotMatch(await text("deployments", "register", first.url), /keeps running/);
  const warning = /billing\/charge keeps running.*holdfast services retire billing/;
  assert.match(await text("deployments", "register", alone.url, "--dry-run"), warning);
  assert.match(await text("deployments", "register", second.url), warning);
  await text("schedules", "pause", "billing/charge");
  assert.doesNotMatch(await text("deployments", "register", alone.url, "--dry-run"), /billing/);
  const { warnings } = await json("services", "roll-back", "shop", "--dry-run");
  assert.match(warnings.join(), /invoicing\/charge keeps running/);
});

test("a declared schedule is removed by a deployment that drops it, and restored by a rollback", async () => {
  await text("schedules", "update", "reports/weekly", "--jitter", "1h");
  await refused(4, "schedule-declared", "schedules", "delete", "reports/weekly");
  await using newer = await served([service("reports", { nightly, weekly: async () => {} })]);
  await text("deployments", "register", newer.url);
  assert.match(
    await text("schedules", "describe", "reports/weekly"),
    /ended: the latest code no longer declares the schedule/,
  );
  await text("deployments", "register", harness.handlers.url, "--force");
  const { status, overridden } = await json("schedules", "describe", "reports/weekly");
  assert.deepEqual([status, overridden], ["active", ["jitter"]]);
  assert.deepEqual((await json("schedules", "update", "reports/weekly", "--unset", "jitter")).overridden, []);
});

test("create prints the meaning and the next three times, and every command prints the warnings", async () => {
  const create = ["schedules", "create", "quartz", "reports/nightly", '{"full":false}', "--cron"];
  const warning =
    /Warning: .*In Quartz it would run at 12:00 on Monday; for that meaning, use "0 12 \* \* MON"/;
  assert.match((await run(...create, "0 0 12 ? * 2", "--dry-run")).stderr, warning);
  const { stdout, stderr } = await run(...create, "0 0 12 ? * 2");
  assert.match(stdout, /\nAt 12:00 on Tuesday \(UTC\)\n/);
  assert.equal(stdout.match(/Tuesday,? \d+ \w+ \d+ at 12:00:00/g)?.length, 3);
  assert.match(stderr, warning);
  for (const command of [["describe"], ["pause"], ["update", "--jitter", "1m"]])
    assert.match((await run("schedules", command[0], "quartz", ...command.slice(1))).stderr, warning);
  assert.match((await run("schedules", "list")).stderr, /Warning: Check the timing of quartz\./);
  assert.equal((await json("schedules", "describe", "quartz")).warnings.length, 1);
  assert.equal((await json("schedules", "update", "quartz", "--cron", "0 12 * * MON")).warnings, undefined);
  await refused(1, "schedule-invalid", "schedules", "update", "quartz", "--cron", "0 12 * * ? *");
});

test("registration prints the warnings of declared schedules, and rejects an expression that would be misread", async () => {
  const declaringCron = (cron: string) =>
    served([service("imports", { run: handler({ schedule: { cron } }, async () => {}) })]);
  await using aws = await declaringCron("0 12 * * ? *");
  assert.match((await run("deployments", "register", aws.url)).stderr, /Use cron "0 12 \* \* \*"/);
  await refused(3, "schedule-not-found", "schedules", "describe", "imports/run");
  await using spring = await declaringCron("0 0 6 1 * MON");
  for (const time of ["first", "again"]) {
    const { stderr } = await run("deployments", "register", spring.url);
    assert.match(stderr, /Warning: Schedule "imports\/run": .*"0 6 1 \* \+MON"/, time);
  }
});
