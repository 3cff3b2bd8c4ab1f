import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";

import { until } from "@holdfast/testkit";
import type { Page } from "playwright-core";

import { IN_BROWSER } from "../../../../../../packages/ui/src/testing/browser.ts";
import type { ScheduledRunResult } from "../../../model/interfaces/region.ts";
import { ScheduleHarness } from "../../../operations/schedules/testing/schedule-harness.ts";
import { DashboardHarness } from "../testing/dashboard-harness.ts";

const PATH = "/projects/shop/production/schedules";
const MARKUP = "<b>no</b> & **node**";
/** Each outcome with its badge, and the phrase of its notice. */
const OUTCOMES: readonly (readonly [ScheduledRunResult["outcome"], string, string?])[] = [
  ["failed", "Failed", "failed"],
  ["timed_out", "Timed out", "timed out"],
  ["interrupted", "Interrupted", "was interrupted"],
  ["not_started", "Not started", "could not start"],
  ["succeeded", "Succeeded"],
];

describe("the dashboard's scheduled commands", IN_BROWSER, () => {
  let harness: DashboardHarness;
  let site: ScheduleHarness;
  let page: Page;

  /** Advances the engine's clock until the page's text matches, and returns that text. */
  async function untilShown(pattern: RegExp): Promise<string> {
    let text = "";
    await until(
      async () => {
        await harness.world.advance("100ms");
        return pattern.test((text = await page.locator("main").innerText()));
      },
      () => `${pattern} in:\n${text}`,
    );
    return text;
  }

  /** Deploys the schedule, opens its page, and returns the next full hour. */
  async function deploy(entry: object = {}): Promise<number> {
    site.runs.results.clear();
    await site.deploy(entry);
    page = await harness.open(`${PATH}?log=report`);
    await untilShown(/Next run/);
    return Math.ceil((harness.world.deps.clock.now() - site.timeOf(0)) / 3_600_000);
  }

  before(async () => {
    harness = await DashboardHarness.start();
    site = new ScheduleHarness(harness.world);
  });
  afterEach(async () => {
    await page.close();
    assert.deepEqual(harness.complaints.splice(0), []);
  });
  after(async () => {
    site.stopReconciling();
    await harness[Symbol.asyncDispose]();
  });

  test("an environment without schedules explains how to add one", async () => {
    await site.deploy({}, { schedules: {} });
    page = await harness.open(PATH);
    await untilShown(/No scheduled commands[^]*slipway\.json/);
  });

  test("each outcome has its badge, reason and log, and a success clears the notice", async () => {
    const first = await deploy();
    for (const [index, [outcome, badge, phrase]] of OUTCOMES.entries()) {
      const lines = outcome === "not_started" ? [] : [`output ${index}`];
      site.runs.results.set("report", { outcome, lines, ...(phrase && { reason: MARKUP }) });
      await site.advanceTo(first + index + 0.01);
      const text = await untilShown(new RegExp(`Last run\\s+${badge}[^]*${lines[0] ?? "has no output"}`));
      assert.equal(/The scheduled command "report" (.*)\. View/.exec(text)?.[1], phrase);
      assert.equal(text.includes(`Reason: ${MARKUP}`), phrase !== undefined);
    }
  });

  test("an occurrence that overlaps a run appears as skipped", async () => {
    const first = await deploy({ timeout: "1d" });
    site.runs.results.set("report", "hanging");
    await site.advanceTo(first + 0.01);
    assert.doesNotMatch(await untilShown(/Running[^]*Current run/), /Skipped/);
    await site.advanceTo(first + 1.01);
    site.runs.running[0].end();
    await untilShown(/Last run\s+Succeeded[^]*Skipped the run of .*The previous run had not ended\./);
  });

  test("a timing that brings the next run forward has a warning until that run", async () => {
    const first = await deploy();
    await site.advanceTo(first + 0.01);
    await site.deploy({ cron: "30 * * * *" });
    await untilShown(/30 \* \* \* \*[^]*To avoid the additional run/);
    assert.deepEqual(await harness.usabilityIssues([`${PATH}?log=report`]), []);
    site.runs.results.set("report", { outcome: "succeeded", lines: ["additional output"] });
    await site.advanceTo(first + 0.51);
    assert.doesNotMatch(await untilShown(/additional output/), /To avoid/);
  });

  test("Run now starts one run after a confirmation, and the history lists it", async () => {
    await deploy({ timeout: "1d" });
    site.runs.results.set("report", "hanging");
    const before = site.starts.length;
    const button = page.getByRole("button", { name: "Run now…" });
    await button.click();
    await page.getByRole("button", { name: "Run now", exact: true }).click();
    await untilShown(/Current run/);
    assert.equal(await button.isDisabled(), true);
    site.runs.running[0].end();
    await untilShown(/Last run\s+Succeeded[^]*started by/);
    await page.getByRole("button", { name: "History" }).click();
    const newest = page.getByRole("list", { name: "Runs of report" }).getByRole("listitem").first();
    assert.match(await newest.innerText(), /Succeeded[^]*started by/);
    assert.equal(site.starts.length, before + 1);
  });

  test("a paused schedule shows its reason, and no notice of its last failure", async () => {
    const first = await deploy();
    site.runs.results.set("report", { outcome: "failed", lines: [] });
    await site.advanceTo(first + 0.01);
    await untilShown(/"report" failed/);
    await site.finish(harness.world.environments.stop((await harness.world.production()).id, "ada"));
    const text = await untilShown(/Paused[^]*Next run\s+The environment has been stopped\.[^]*Failed/);
    assert.doesNotMatch(text, /"report" failed/);
  });
});
