import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { putRecord } from "../../database/named-records.ts";
import { updateRow } from "../../database/queries.ts";
import { openScheduledRuns } from "../../database/schedules/schedule-records.ts";
import { finishRestore } from "../../platform/backup/after-restore.ts";
import { pruneDeployments } from "../retention.ts";
import { EnvVarOperations } from "../variables.ts";
import { ScheduleHarness } from "./testing/schedule-harness.ts";

const ADA = { actor: "ada" };

/** Deploys a version whose command keeps running, and advances past its first occurrence. */
async function startHangingRun(site: ScheduleHarness, settings: object = {}) {
  site.runs.results.set("report", "hanging");
  const first = await site.deploy({ timeout: "1d" }, settings);
  await site.advanceTo(1.1);
  site.runs.results.clear();
  return { first, environment: (await site.world.production()).id };
}

async function restoreAt({ world }: ScheduleHarness, now: number): Promise<void> {
  const { database, clock } = world.deps;
  await database.change((change) => putRecord(change, "backup/restored", true));
  const dataDirectory = new TemporaryDirectory().path;
  await finishRestore({ dataDirectory, database, clock: { ...clock, now: () => now } }, assert.fail);
}

it("gives a scheduled command the address and environment of its application", async () => {
  await using site = await ScheduleHarness.open();
  await site.deploy();
  await site.advanceTo(1.1);
  assert.deepEqual(await site.runs.starts[0]?.spec.identity?.settled(), {
    SLIPWAY_APP_ADDRESS: "http://shop.localhost:8000",
    SLIPWAY_APP_ENVIRONMENT: "production",
  });
});

describe("scheduled commands across releases", () => {
  it("starts each occurrence once, with the live version and its variables, in the first region", async () => {
    await using site = await ScheduleHarness.open();
    const { world } = site;
    const first = await site.deploy({}, { regions: ["fra", "iad"] });
    const { id } = await world.production();
    await new EnvVarOperations(world.core).set(
      { project: "shop", environment: "production" },
      [{ name: "COLOR", value: "red", isSecret: false }],
      "ada",
    );
    await site.advanceTo(1.99);
    const second = await site.deploy({ command: "new report", timeout: "5m" });
    await site.advanceTo(2.01);
    await site.finish(world.environments.rollBack(id, ADA));
    await site.restart();
    await site.advanceTo(3.5);
    assert.deepEqual(site.starts, [
      [1, first],
      [2, second],
      [3, first],
    ]);
    assert.deepEqual(
      site.runs.starts.map(({ run, spec }) => [run.command, spec.variables?.["COLOR"], run.deadline]),
      [
        ["report", undefined, site.timeOf(2)],
        ["new report", "red", site.timeOf(2 + 5 / 60)],
        ["report", undefined, site.timeOf(4)],
      ],
    );
    assert.deepEqual(world.deps.regions[1].scheduled.starts, []);
    const { last, nextAt, skipped } = await site.view();
    assert.deepEqual([last?.outcome, nextAt, skipped], ["succeeded", site.timeOf(4), undefined]);
    assert.deepEqual(await site.stored(), { records: 2, schedules: 1 });
  });

  it("fails a deployment with an invalid cron expression or zone", async () => {
    await using site = await ScheduleHarness.open();
    for (const entry of [{ cron: "0 25 * * *" }, { cron: "0 0 30 2 *" }, { zone: "Europe/Berln" }]) {
      const failure = (await site.world.views.deployment(await site.deploy(entry)))?.failure;
      assert.equal(failure?.code, "settings_invalid");
      assert.match(failure.message, /the schedule "report" is invalid: \w/);
    }
    assert.deepEqual(await site.stored(), { records: 0, schedules: 0 });
  });

  it("runs nothing for a stale engine schedule, and corrects it at startup", async () => {
    await using site = await ScheduleHarness.open();
    await site.deploy();
    site.stopReconciling();
    await site.deploy({}, { schedules: {} });
    await site.advanceTo(1.1);
    const third = await site.deploy({ cron: "30 * * * *" });
    await site.advanceTo(2.1);
    await site.restart();
    await site.advanceTo(3.1);
    assert.deepEqual(site.starts, [[2.5, third]]);
  });

  it("keeps a run and its version after the entry is removed, and does not overlap it after it returns", async () => {
    await using site = await ScheduleHarness.open();
    const { world } = site;
    const { first } = await startHangingRun(site);
    await site.deploy({}, { schedules: {} });
    assert.equal((await site.view()).running?.deployment, first);
    assert.equal(await world.statusOf(first), "stopped");
    await world.deps.database.change((change) => updateRow(change, "deployment", first, { removeAt: 1 }));
    assert.deepEqual(await pruneDeployments(world.core), []);
    await site.deploy();
    await site.advanceTo(2.1);
    site.runs.running[0]?.end();
    await site.advanceTo(2.2);
    assert.deepEqual(await site.eventOutcomes(), ["running", "skipped", "succeeded"]);
    assert.deepEqual(await pruneDeployments(world.core), [first]);
  });

  it("runs each occurrence under one name across a rename and its rollback", async () => {
    await using site = await ScheduleHarness.open();
    const { world } = site;
    await site.deploy();
    await site.advanceTo(1.001);
    await site.deploy({}, { schedules: { summary: { cron: "0 * * * *", command: "report" } } });
    await site.advanceTo(2.001);
    await site.finish(world.environments.rollBack((await world.production()).id, ADA));
    await site.advanceTo(3.1);
    assert.deepEqual(
      site.starts.map(([hour], index) => [hour, site.runs.starts[index]?.run.name]),
      [
        [1, "report"],
        [2, "summary"],
        [3, "report"],
      ],
    );
    assert.deepEqual(await site.stored(), { records: 2, schedules: 1 });
  });

  it("runs nothing for a canary", async () => {
    await using site = await ScheduleHarness.open();
    const first = await site.deploy();
    await site.advanceTo(0.99);
    site.configure({ cron: "* * * * *" });
    const { builder } = site.world.deps;
    builder.settings = {
      ...builder.settings,
      canary: { steps: [{ percent: 50, durationMs: 600_000 }], limits: {} },
    };
    const canary = await site.world.deploy();
    await site.advanceTo(1.02);
    assert.equal(await site.world.statusOf(canary), "verifying");
    assert.deepEqual(site.starts, [[1, first]]);
  });

  for (const isStuck of [false, true])
    it(
      isStuck ? "reports an occurrence whose file handover does not end" : "waits for a file handover",
      async () => {
        await using site = await ScheduleHarness.open();
        const [region] = site.world.deps.regions;
        await site.deploy({}, { keepsFiles: true });
        await site.advanceTo(0.99);
        const stopped = Promise.withResolvers<void>();
        region.stopped = stopped.promise;
        const second = await site.world.deploy();
        await site.advanceTo(1.05);
        assert.deepEqual([site.starts, (await site.view()).nextAt], [[], site.timeOf(1)]);
        if (isStuck) await site.advanceTo(2.1);
        else await site.finish(Promise.resolve(stopped.resolve()));
        assert.deepEqual(site.starts, isStuck ? [] : [[1, second]]);
        assert.equal((await site.view()).last?.outcome, isStuck ? "not_started" : "succeeded");
      },
    );

  it("does not wait for a switch that hands over no files", async () => {
    await using site = await ScheduleHarness.open();
    const [region] = site.world.deps.regions;
    const first = await site.deploy();
    await site.deploy();
    await site.advanceTo(0.99);
    const { id, live } = await site.world.production();
    region.slow.add(first);
    const rollback = site.world.environments.rollBack(id, ADA);
    await site.advanceTo(1.01);
    assert.deepEqual([site.starts, region.waiting], [[[1, live]], 1]);
    region.slow.clear();
    region.changed();
    await site.finish(rollback);
  });

  it("waits for a queued switch that has not begun its handover yet", async (t) => {
    await using site = await ScheduleHarness.open();
    const [region] = site.world.deps.regions;
    region.withFiles.add(await site.deploy());
    await site.advanceTo(0.99);
    const drained = Promise.withResolvers<void>();
    t.mock.method(site.world.deps.edge, "whenDrained", () => drained.promise);
    const second = await site.world.deploy();
    await site.advanceTo(1.01);
    assert.deepEqual(site.starts, []);
    await site.finish(Promise.resolve(drained.resolve()));
    assert.deepEqual(site.starts, [[1, second]]);
  });

  it("hands over the files when a running command outlasts the drain timeout", async (t) => {
    await using site = await ScheduleHarness.open();
    const [region] = site.world.deps.regions;
    const { first } = await startHangingRun(site);
    region.withFiles.add(first);
    const limit = new AbortController();
    const timeout = t.mock.method(AbortSignal, "timeout", () => limit.signal);
    const second = await site.world.deploy();
    timeout.mock.restore();
    assert.deepEqual(region.running, [first]);
    limit.abort();
    await site.advanceTo(1.2);
    assert.deepEqual(region.running, [second]);
  });

  it("lets a running command finish before its files are handed over", async () => {
    await using site = await ScheduleHarness.open();
    const [region] = site.world.deps.regions;
    await startHangingRun(site);
    const [{ spec, end }] = region.scheduled.running;
    region.withFiles.add(spec.deployment);
    const second = await site.world.deploy();
    await site.advanceTo(1.15);
    assert.deepEqual(region.running, [spec.deployment]);
    end();
    await site.advanceTo(1.2);
    assert.deepEqual(region.running, [second]);
  });
});

describe("scheduled commands after failures", () => {
  it("continues a handover's wait after a restart, before the region has reattached to the run", async () => {
    await using site = await ScheduleHarness.open();
    const [region] = site.world.deps.regions;
    const { first } = await startHangingRun(site);
    const [run] = site.runs.running;
    region.withFiles.add(first);
    const second = await site.world.deploy();
    site.runs.running = [];
    await site.restart();
    await site.advanceTo(1.15);
    assert.deepEqual(region.running, [first]);
    run?.end();
    await site.advanceTo(1.2);
    assert.deepEqual(region.running, [second]);
  });

  for (const outcome of ["succeeded", "interrupted"])
    it(`does not repeat a command that ends as ${outcome} across a crash`, async () => {
      await using site = await ScheduleHarness.open();
      await startHangingRun(site);
      // A local region forgets its runs, so only the claim in the database prevents a second start.
      if (outcome === "interrupted") site.runs.starts.length = 0;
      await site.restart();
      site.runs.running[0]?.end();
      await site.advanceTo(1.5);
      assert.equal(site.starts.length, outcome === "interrupted" ? 0 : 1);
      assert.deepEqual(await site.eventOutcomes(), ["running", outcome]);
    });

  for (const action of ["cancel", "kill"] as const)
    it(`stops the command and continues the schedule after "${action}" and a restart of the invocation`, async () => {
      await using site = await ScheduleHarness.open();
      const { deps, engine } = site.world;
      const { first } = await startHangingRun(site);
      const [run] = (await openScheduledRuns.all(deps.database.read)).values();
      const handle = engine.handle(run?.invocationId ?? "");
      await site.finish(handle.act(action));
      if (action === "kill") await site.finish(deps.desired.apply());
      assert.deepEqual([site.runs.running, (await site.view()).last?.outcome], [[], "interrupted"]);
      await site.finish(handle.act("restart"));
      await site.advanceTo(2.1);
      assert.deepEqual(site.starts, [
        [1, first],
        [2, first],
      ]);
    });

  it("shows an overlapping occurrence for a day", async () => {
    await using site = await ScheduleHarness.open();
    const { first } = await startHangingRun(site);
    await site.advanceTo(3.1);
    const skipped = { dueAt: site.timeOf(2), reason: "The previous run had not ended." };
    assert.partialDeepStrictEqual(await site.view(), { skipped, nextAt: site.timeOf(4) });
    site.runs.running[0]?.end();
    await site.advanceTo(4.1);
    assert.deepEqual(site.starts, [
      [1, first],
      [4, first],
    ]);
    assert.deepEqual((await site.view()).skipped, skipped);
    await site.advanceTo(28.1);
    assert.equal((await site.view()).skipped, undefined);
  });

  it("shows occurrences that the engine did not deliver", async () => {
    await using site = await ScheduleHarness.open();
    await site.deploy();
    const name = `command.${(await site.world.production()).id}.report`;
    await site.finish(site.world.engine.schedules.pause(name));
    await site.advanceTo(2.5);
    assert.equal((await site.view()).nextAt, site.timeOf(1));
    await site.finish(site.world.engine.schedules.resume(name));
    await site.advanceTo(3.1);
    assert.match((await site.view()).skipped?.reason ?? "", /Slipway was down/);
    assert.deepEqual(await site.eventOutcomes(), ["skipped", "running", "succeeded"]);
  });

  it("continues from the rows alone if the engine has no schedule", async () => {
    await using site = await ScheduleHarness.open();
    const first = await site.deploy();
    await site.advanceTo(1.001);
    site.stopReconciling();
    await site.finish(
      site.world.engine.schedules.purge(`command.${(await site.world.production()).id}.report`),
    );
    await site.restart();
    await site.advanceTo(2.1);
    assert.deepEqual(site.starts, [
      [1, first],
      [2, first],
    ]);
  });

  it("reports a missing first region instead of using the second", async () => {
    await using site = await ScheduleHarness.open();
    await site.deploy({}, { regions: ["iad", "fra"] });
    Object.assign(site.world.deps, { regions: site.world.deps.regions.slice(0, 1) });
    await site.advanceTo(1.1);
    assert.deepEqual(site.starts, []);
    assert.partialDeepStrictEqual((await site.view()).last, {
      outcome: "not_started",
      reason: 'the region "iad" is no longer configured',
    });
  });

  it("reports variables that cannot be decrypted, and runs again once they can", async (t) => {
    await using site = await ScheduleHarness.open();
    await site.deploy();
    await new EnvVarOperations(site.world.core).set(
      { project: "shop", environment: "production" },
      [{ name: "PASSWORD", value: "x", isSecret: true }],
      "ada",
    );
    const live = await site.deploy();
    await site.advanceTo(0.99);
    t.mock.method(site.world.deps.secrets, "open").mock.mockImplementationOnce(() => {
      throw new Error("the key is wrong");
    });
    await site.advanceTo(1.1);
    assert.partialDeepStrictEqual((await site.view()).last, {
      outcome: "not_started",
      reason: "the key is wrong",
    });
    await site.advanceTo(2.1);
    assert.deepEqual(site.starts, [[2, live]]);
  });

  it("starts no occurrence that was due before a restore, even if the backup has its unstarted run", async (t) => {
    await using site = await ScheduleHarness.open();
    const first = await site.deploy();
    const blocked = t.mock.method(site.runs, "run", () => new Promise(() => undefined));
    await site.advanceTo(1.1);
    blocked.mock.restore();
    await restoreAt(site, site.timeOf(2.5));
    await site.restart();
    await site.advanceTo(3.1);
    assert.deepEqual(site.starts, [[3, first]]);
    assert.deepEqual(await site.eventOutcomes(), [
      "running",
      "skipped",
      "interrupted",
      "running",
      "succeeded",
    ]);
    assert.match((await site.view()).skipped?.reason ?? "", /backup was restored/);
  });
});

describe("paused scheduled commands", () => {
  for (const action of ["stop", "delete"])
    it(`"${action}" interrupts the command and pauses the schedule, which resumes without catching up`, async () => {
      await using site = await ScheduleHarness.open();
      const { environments, deletions } = site.world;
      const { first, environment } = await startHangingRun(site);
      await site.finish(
        action === "stop" ? environments.stop(environment, "ada") : deletions.delete("shop", "ada"),
      );
      await site.advanceTo(3.001);
      assert.partialDeepStrictEqual(await site.view(), {
        nextAt: null,
        last: { outcome: "interrupted", reason: "the environment was stopped or deleted" },
      });
      await site.finish(
        action === "stop" ? environments.wake(environment, ADA) : deletions.restore("shop", "ada"),
      );
      await site.advanceTo(4.1);
      assert.deepEqual(site.starts, [
        [1, first],
        [4, first],
      ]);
      assert.equal((await site.view()).skipped, undefined);
      await site.finish(deletions.delete("shop", "ada"));
      await site.world.advance("4d");
      assert.deepEqual(await site.stored(), { records: 0, schedules: 0 });
    });

  it("runs nothing while automation is paused", async () => {
    await using site = await ScheduleHarness.open();
    await site.deploy();
    Object.assign(site.world.deps, { isAutomationPaused: true });
    await site.advanceTo(1.1);
    await site.restart();
    assert.match((await site.view()).pausedReason ?? "", /--pause-automation/);
    assert.deepEqual([site.starts, (await site.stored()).schedules], [[], 0]);
  });

  it("runs in a preview that opts in, even while it is idle, until the preview is deleted", async () => {
    await using site = await ScheduleHarness.open();
    const { world } = site;
    site.configure();
    await world.deploy({ environment: "plain" });
    site.configure({ previews: true }, { idleStop: "1m" });
    const preview = await world.deploy({ environment: "scheduled" });
    await site.advanceTo(0.5);
    await site.finish(world.runMaintenance());
    site.runs.results.set("report", "hanging");
    await site.advanceTo(1.1);
    assert.deepEqual([site.starts, await world.statusOf(preview)], [[[1, preview]], "stopped"]);
    const { environmentId } = await world.views.place("shop", "scheduled");
    await site.finish(world.environments.removePreview(environmentId, "ada"));
    assert.deepEqual([site.runs.running, await site.stored()], [[], { records: 0, schedules: 0 }]);
  });
});
