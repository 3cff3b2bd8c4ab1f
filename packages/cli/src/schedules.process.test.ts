/** Schedules from the command line, against a real server. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { CommandRig, served } from "./testing/command-rig.ts";

const nightly = handler({ input: z.object({ full: z.boolean() }) }, (ctx, { full }) =>
  full ? ctx.sleep("1h") : undefined,
);
const declaring = service("reports", {
  nightly,
  weekly: handler({ schedule: { cron: "@weekly" } }, async () => {}),
});
const rig = await CommandRig.open([declaring]);
const { text, json, lines, refused } = rig.commands;

test("a schedule is created, run, paused, backfilled and deleted, and the audit says by whom", async () => {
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
  assert.match(await text(...create, '{"full":true}', "--dry-run"), /Next times\n[^]* at 02:00:00/);
  await refused(3, "schedule-not-found", "schedules", "describe", "nightly");
  assert.match(
    await text(...create, '{"full":true}'),
    /^nightly: reports\/nightly, 0 2 \* \* \* Europe\/Berlin, next 20/,
  );
  await refused(4, "schedule-exists", ...create, '{"full":false}');
  await text("schedules", "pause", "nightly", "--because", "moving");
  const id = (await text("schedules", "run", "nightly")).trim();
  assert.match(await text("invocations", "describe", id), /by the schedule nightly/);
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

test("a declared schedule ends with a deployment that drops it, and is back after a roll back", async () => {
  await text("schedules", "update", "reports/weekly", "--jitter", "1h");
  await refused(4, "schedule-declared", "schedules", "delete", "reports/weekly");
  await using newer = await served([service("reports", { nightly, weekly: async () => {} })]);
  await text("deployments", "register", newer.url);
  assert.match(
    await text("schedules", "describe", "reports/weekly"),
    /ended: the newest code no longer declares it/,
  );
  await text("deployments", "register", rig.handlers.url, "--force");
  const { status, overridden } = await json("schedules", "describe", "reports/weekly");
  assert.deepEqual([status, overridden], ["active", ["jitter"]]);
  assert.deepEqual((await json("schedules", "update", "reports/weekly", "--unset", "jitter")).overridden, []);
});
