/** Tests creating, running, pausing, backfilling and deleting schedules. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { handler, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { heading, press, pressAndConfirm, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { HOSTILE } from "../testing/sample-services.ts";

const reports = service("reports", {
  nightly: handler({ schedule: { cron: "0 2 * * *", zone: "Europe/Berlin" } }, async (_ctx, input) => input),
});

describe("schedules in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([reports]);

  test("a schedule is created, run, paused, backfilled and deleted", async () => {
    const { schedules } = harness.holdfast.admin;
    const page = await harness.open("/schedules");
    await summary(page, "1 schedule");
    await press(page, "Add a schedule…");
    await page.getByLabel("Name").fill("yearly");
    await page.getByLabel("Cron expression").fill("0 25 1 7 *");
    await press(page, "Preview");
    await page.getByText("Invalid value for hour: 25").waitFor();
    await page.getByLabel("Cron expression").fill("0 0 12 ? * 2");
    await press(page, "Preview");
    await page.getByText("At 12:00 on Tuesday (UTC)").waitFor();
    await page.getByText("In Quartz it would run at 12:00 on Monday").waitFor();
    await page.getByLabel("Cron expression").fill("0 5 1 7 *");
    await page.getByLabel("Input").fill('{"full":true}');
    await press(page, "Preview");
    await page.getByRole("heading", { name: "Next occurrences" }).waitFor();
    assert.equal((await schedules.list()).items.length, 1);
    await press(page, "Create");
    await heading(page, "yearly");
    await page.getByText("Active", { exact: true }).waitFor();
    assert.deepEqual((await schedules.get("yearly")).input, { full: true });

    await pressAndConfirm(page, "Run now");
    await page.getByText("Succeeded").waitFor();
    await press(page, "Pause…");
    await page.getByLabel(/^Reason/).fill("moving");
    await press(page, "Pause schedule");
    await page.getByText("Reason: moving").waitFor();

    await press(page, "Backfill…");
    await page.getByLabel("From", { exact: false }).first().fill("2020-01-01T00:00");
    await page.getByLabel("Until").fill("2023-01-01T00:00");
    await press(page, "Preview…");
    await page.getByText("3 occurrences would run").waitFor();
    await press(page, "Run sequentially");
    await until(async () => (await schedules.get("yearly")).counts.ran === 4, "the backfill");

    await press(page, "Delete…");
    await press(page, "Delete schedule");
    await summary(page, "1 schedule");
  });

  test("every page is legible, works with a screen reader and fits the window", async () => {
    const { schedules } = harness.holdfast.admin;
    await schedules.create("w".repeat(200), reports.nightly, {
      every: "1d",
      description: HOSTILE,
      input: HOSTILE,
    });
    await schedules.update("reports/nightly", { cron: "0 0 12 ? * 2" });
    await schedules.run("reports/nightly");
    await schedules.pause("reports/nightly", HOSTILE);
    const paths = [
      "/schedules",
      "/schedules?prefix=w",
      "/schedules/reports%2Fnightly",
      `/schedules/${"w".repeat(200)}`,
    ];
    await harness.checkUse(paths, async (page, path) => {
      if (path !== "/schedules") await press(page, path.includes("?") ? "Add a schedule…" : "Backfill…");
    });
  });
});
