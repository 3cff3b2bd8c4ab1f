import assert from "node:assert/strict";
import { it } from "node:test";

import { until } from "@holdfast/testkit";

import { ScheduleHarness } from "../../operations/schedules/testing/schedule-harness.ts";
import { CommandHarness } from "../testing/command-harness.ts";

it("schedule run reports the result, runs once for each key, and appears in the history", async (t) => {
  await using cli = await CommandHarness.open();
  const { world } = cli.api;
  const site = new ScheduleHarness(world);
  t.after(() => site.stopReconciling());
  const run = async (...args: string[]) => {
    let isDone = false;
    const result = cli.run("schedule", ...args).finally(() => (isDone = true));
    await until(() => world.advance("10ms").then(() => isDone), args.join(" "));
    return result;
  };
  await site.deploy({ cron: "0 0 29 2 *" });
  cli.isTerminal = true;
  assert.match((await run("history", "report")).output, /has not run yet/);

  site.runs.results.set("report", { outcome: "failed", exitCode: 3, reason: "exit code 3", lines: [] });
  for (let copy = 0; copy < 2; copy++) {
    const { code, output } = await run("run", "report", "--key", "first");
    assert.deepEqual([code, output], [1, "Result: failed (exit code 3)\n"]);
  }
  site.runs.results.clear();
  assert.equal((await run("run", "report")).code, 0);
  assert.equal(site.starts.length, 2);

  site.runs.results.set("report", "hanging");
  assert.match((await run("run", "report", "--detach")).output, /^Started "report"/);
  assert.match((await run("run", "report")).errors, /previous run has not ended/);
  assert.match(
    (await run("history", "report")).output,
    /manual.*running\n.*succeeded\n.*failed \(exit code 3\)/,
  );
  assert.match((await run("run", "other")).errors, /Available schedules: report/);
});
