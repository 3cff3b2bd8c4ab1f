/** Tests in a browser what the dashboard shows, sends and reports for a canary rollout. */
import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, describe, test } from "node:test";

import { until } from "@holdfast/testkit";
import type { Page } from "playwright-core";

import { IN_BROWSER } from "../../../../../../packages/ui/src/testing/browser.ts";
import { press, WIDE } from "../../../../../../packages/ui/src/testing/tabs.ts";
import { CanaryWorld } from "../../../testing/canary-world.ts";
import { DashboardHarness } from "../testing/dashboard-harness.ts";

const PROJECT = "/projects/shop";

describe("a canary rollout in the dashboard", IN_BROWSER, () => {
  let harness: DashboardHarness;
  let own: CanaryWorld;
  /** The deployment whose rollout is at its first step when a test begins. */
  let canary: string;

  const rollout = (page: Page) => page.getByRole("region", { name: "Canary rollout" });
  const shows = (page: Page, text: string | RegExp) => rollout(page).getByText(text).first().waitFor();
  const says = (page: Page, text: RegExp) => page.getByRole("status").filter({ hasText: text }).waitFor();
  const confirm = async (page: Page, action: string) => {
    await press(rollout(page), `${action}…`);
    await press(page.getByRole("dialog"), action);
  };
  /** Opens a page that receives no events, so that it becomes outdated. */
  const openStale = async () => {
    const page = await harness.open(PROJECT, WIDE, ["**/v1/events*"]);
    await shows(page, "Running");
    return page;
  };

  before(async () => {
    harness = await DashboardHarness.start();
    own = new CanaryWorld(harness.world);
    harness.world.machine.builder.settings = { regions: ["fra", "iad"] };
    await own.deployFirst();
  });
  beforeEach(async () => {
    canary = await harness.world.deploy();
    await until(() => own.split?.deployment === canary, "the rollout");
  });
  afterEach(async () => {
    for (const context of harness.browser.contexts()) await context.close();
    assert.deepEqual(harness.complaints.splice(0), []);
  });
  after(() => harness[Symbol.asyncDispose]());

  test("both pages follow the steps and the evidence up to an automatic rollback, and are accessible", async () => {
    const paths = [PROJECT, `/deployments/${canary}`];
    const pages = await Promise.all(paths.map((path) => harness.open(path)));
    await own.serve(8);
    for (const page of pages) {
      await shows(page, "for 20s, 10s left");
      assert.match(
        await rollout(page).locator("dl").innerText(),
        /in fra\s+50%[^]*in iad\s+5%[^]*At least 30s/,
      );
    }
    assert.deepEqual(await harness.hardToUse(paths), []);
    await own.serve(1, { errors: { iad: 300 } });
    for (const page of pages) {
      await shows(page, "The canary was rolled back");
      const table = rollout(page).getByRole("table", { name: "iad Unhealthy" });
      assert.deepEqual(
        await table.getByRole("row", { name: "Server errors" }).getByRole("cell").allInnerTexts(),
        ["0 (0%)", "300 (20%)"],
      );
      assert.equal(await rollout(page).getByRole("button").count(), 0);
    }
  });

  test("Pause, Resume and Promote take effect and report their outcome", async () => {
    const page = await harness.open(`/deployments/${canary}`);
    await press(rollout(page), "Pause");
    await says(page, /Pausing the canary #\d+ succeeded/);
    assert.equal((await own.view(canary)).state, "paused");
    await press(rollout(page), "Resume");
    await says(page, /Resuming the canary #\d+ succeeded/);
    await confirm(page, "Promote");
    await says(page, /Promoting the canary #(\d+) succeeded\. The live version is #\1\./);
    assert.equal(own.live, canary);
  });

  test("Abort reports its outcome even if the response is lost", async () => {
    const page = await harness.open(PROJECT);
    await page.route("**/canary/abort", async (route) => {
      await route.fetch();
      await route.abort();
    });
    await confirm(page, "Abort");
    await says(page, /Aborting the canary #\d+ succeeded/);
    assert.deepEqual([(await own.view(canary)).state, own.split], ["aborted", undefined]);
  });

  test("the dialogs name the work that an abort releases and that a promotion supersedes", async () => {
    const { number } = await harness.world.views.deployment(canary);
    const newer = await harness.world.deploy();
    await until(() => own.split?.deployment === newer, "the newer rollout");
    for (const [action, consequence] of [
      ["Abort…", "After the cancellation, it can go live automatically."],
      ["Promote…", "This action supersedes it."],
    ]) {
      const page = await harness.open(PROJECT);
      await press(rollout(page), action);
      await page
        .getByRole("dialog")
        .getByText(`Deployment #${number} is in flight. ${consequence}`)
        .waitFor();
    }
  });

  test("an action on an outdated page does not affect a newer rollout", async () => {
    const page = await openStale();
    const newer = await harness.world.deploy();
    await until(() => own.split?.deployment === newer, "the newer rollout");
    await confirm(page, "Abort");
    await says(page, /was rejected, because the environment changed/);
    assert.equal((await own.view(newer)).state, "running");
  });

  test("a canary that was rolled back in the meantime cannot be promoted", async () => {
    const [stale, current] = [await openStale(), await harness.open(PROJECT)];
    await press(rollout(current), "Promote…");
    await own.serve(1, { errors: { fra: 300 } });
    await current.getByRole("alert").filter({ hasText: "The rollout is no longer running." }).waitFor();
    assert(await current.getByRole("dialog").getByRole("button", { name: "Promote" }).isDisabled());
    await confirm(stale, "Promote");
    await says(stale, /Promoting the canary #\d+ failed: .*was rolled back/);
    assert.notEqual(own.live, canary);
  });
});
