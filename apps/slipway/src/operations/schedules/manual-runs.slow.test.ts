import assert from "node:assert/strict";
import { it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { putRecord } from "../../database/named-records.ts";
import { RUN_HISTORY_MAX } from "../../model/schedules/schedule-state.ts";
import { finishRestore } from "../../platform/backup/after-restore.ts";
import { listAuditEntries } from "../audit.ts";
import { runIdempotently } from "../idempotent-request.ts";
import { startManualRun } from "./manual-runs.ts";
import { readScheduledRuns } from "./schedule-views.ts";
import { ScheduleHarness } from "./testing/schedule-harness.ts";

async function deploy(site: ScheduleHarness) {
  await site.deploy({ timeout: "1d" });
  await site.advanceTo(1.1);
  const key = { environmentId: (await site.world.production()).id, name: "report" };
  const start = async (identity: string = crypto.randomUUID(), deps = site.world.core) => {
    const run = await runIdempotently(deps, { identity, input: {} }, () => startManualRun(deps, key, "ada"));
    await site.world.advance("1s");
    return run;
  };
  /** Fails like a process that dies after it has recorded the run. */
  const recordOnly = () =>
    assert.rejects(
      start("lost", { ...site.world.core, engine: { send: () => Promise.reject(new Error("crash")) } }),
      /crash/,
    );
  return { key, start, recordOnly, history: () => readScheduledRuns(site.world.core, key) };
}

it("a manual run and a scheduled run exclude each other", async () => {
  await using site = await ScheduleHarness.open();
  const { start, history } = await deploy(site);
  site.runs.results.set("report", "hanging");
  const results = await Promise.allSettled([start(), start()]);
  assert.deepEqual(results.map(({ status }) => status).toSorted(), ["fulfilled", "rejected"]);
  await site.advanceTo(2.1);
  assert.equal(site.starts.length, 2);
  assert.equal((await history()).running?.manual?.actor, "ada");
  assert.deepEqual((await site.view()).skipped, {
    dueAt: site.timeOf(2),
    reason: "The previous run had not ended.",
  });
  site.runs.running[0].end();
  await site.advanceTo(3.1);
  assert.equal(site.starts.at(-1)?.[0], 3);
  await assert.rejects(start(), { code: "conflict", message: /previous run has not ended/ });
});

it("a repeated request returns the first run, during and after it, and has one audit entry", async () => {
  await using site = await ScheduleHarness.open();
  const { start } = await deploy(site);
  site.runs.results.set("report", "hanging");
  const first = await start("same");
  assert.deepEqual(await start("same"), first);
  site.runs.running[0].end();
  await site.restart();
  assert.deepEqual(await start("same"), first);
  assert.equal(site.starts.length, 2);
  const audit = await listAuditEntries(site.world.core, { scope: ["shop"] });
  assert.equal(audit.filter(({ action }) => action === "schedule run").length, 1);
});

it("a run that was recorded just before a crash starts once", async () => {
  await using site = await ScheduleHarness.open();
  const { start, recordOnly, history } = await deploy(site);
  await recordOnly();
  await site.restart();
  assert.partialDeepStrictEqual((await history()).runs[0], {
    outcome: "succeeded",
    manual: { actor: "ada" },
  });
  await start("lost");
  assert.equal(site.starts.length, 2);
});

it("a restored backup does not start a recorded run", async () => {
  await using site = await ScheduleHarness.open();
  const { recordOnly, history } = await deploy(site);
  site.stopReconciling();
  await recordOnly();
  const { database, clock } = site.world.deps;
  await database.change((change) => putRecord(change, "backup/restored", true));
  await finishRestore({ dataDirectory: new TemporaryDirectory().path, database, clock }, assert.fail);
  await site.restart();
  assert.equal((await history()).runs[0].outcome, "interrupted");
  assert.equal(site.starts.length, 1);
});

it("rejects an unknown or paused command", async () => {
  await using site = await ScheduleHarness.open();
  const { key, start } = await deploy(site);
  const { core, environments } = site.world;
  const other = { ...key, name: "other" };
  await assert.rejects(startManualRun(core, other, "ada"), /Available schedules: report/);
  await assert.rejects(readScheduledRuns(core, other), { code: "not_found" });
  await assert.rejects(start("a", { ...core, isAutomationPaused: true }), /--pause-automation/);
  await site.finish(environments.stop(key.environmentId, "ada"));
  await assert.rejects(start(), /has been stopped/);
  assert.equal(site.starts.length, 1);
});

it("a failed manual run sends no alert, and does not suppress that of the next scheduled run", async () => {
  await using site = await ScheduleHarness.open();
  const { start } = await deploy(site);
  site.runs.results.set("report", { outcome: "failed", lines: [] });
  await start();
  await site.advanceTo(2.1);
  const events = site.world.deps.database.read.selectFrom("event").where("kind", "=", "schedule");
  const details = (await events.select("detail").orderBy("seq").execute()).map(({ detail }) =>
    JSON.parse(detail),
  );
  assert.deepEqual(
    details
      .filter(({ outcome }) => outcome === "failed")
      .map((each) => each.isAlertSuppressed ?? each.failures),
    [true, 1],
  );
});

it("the history keeps the newest runs", async () => {
  await using site = await ScheduleHarness.open();
  const { history } = await deploy(site);
  const hours = RUN_HISTORY_MAX + 2;
  for (let hour = 2; hour <= hours; hour++) await site.advanceTo(hour + 0.1);
  assert.deepEqual(
    (await history()).runs.map(({ dueAt }) => dueAt),
    Array.from({ length: RUN_HISTORY_MAX }, (_, index) => site.timeOf(hours - index)),
  );
});
