/** Tests the call tree in a browser. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { service, TerminalError, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { press } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { HOSTILE } from "../testing/sample-services.ts";

const FAN_OUT = 400;

const regions = service("regions", {
  check: async (_ctx, region: string) => {
    if (region === "iad") throw new TerminalError(`unhealthy ${HOSTILE}`);
  },
  roll: (ctx, region: string): Promise<void> => ctx.call(regions.check, region),
  all: async (ctx): Promise<void> => {
    await Promise.allSettled(
      Array.from({ length: FAN_OUT }, (_, n) => ctx.call(regions.check, n === 350 ? "iad" : "fra")),
    );
  },
});

const rollout = workflow("rollout", { promises: { approval: z.boolean() } }, async (ctx) => {
  await ctx.call(regions.roll, "fra");
  await ctx.promise("approval");
  await ctx.call(regions.roll, "iad");
});

describe("the call tree", IN_BROWSER, () => {
  const harness = new ConsoleHarness([regions, rollout]);
  const rows = (page) => page.getByRole("region", { name: "Call tree" }).locator("li.line");
  const shows = (page, expected) =>
    until(async () => {
      const texts = await rows(page).evaluateAll((all) =>
        all.map(
          (row) => `${row.querySelector(".target").textContent} ${row.querySelector(".badge").textContent}`,
        ),
      );
      return texts.join() === expected.join();
    }, expected.join());

  before(async () => {
    await harness.send(["rollout", "v1", "run"]);
    await harness.reaches("rollout", "run", ({ reason }) => reason?.kind === "decision");
  });

  test("starts at the topmost caller, grows while the workflow runs, and can be collapsed", async () => {
    const { id } = await harness.find("regions", "check");
    const page = await harness.open(`/invocations/${id}`);
    await page.getByRole("link", { name: "Call tree" }).click();
    const first = ["regions/roll Succeeded", "regions/check Succeeded"];
    await shows(page, ["rollout/v1/run Awaiting promise", ...first]);
    assert.equal(await rows(page).nth(2).getAttribute("aria-current"), "true");
    await harness.holdfast.admin.settlePromise("rollout", "v1", "approval").resolve(true);
    await shows(page, ["rollout/v1/run Failed", ...first, "regions/roll Failed", "regions/check Failed"]);
    assert.equal(await page.locator("img").count(), 0);
    await press(rows(page).nth(1), "Calls of regions/roll");
    await shows(page, ["rollout/v1/run Failed", first[0], "regions/roll Failed", "regions/check Failed"]);
    await harness.checkUse([`/invocations/${id}?view=tree`]);
  });

  test("a large fan-out shows its failure, and links to the calls that are left out", async () => {
    const id = await harness.send(["regions", "all"]);
    await harness.reaches("regions", "all", ({ status }) => status === "completed");
    const page = await harness.open(`/invocations/${id}?view=tree`);
    await page.getByText("1 failed", { exact: true }).waitFor();
    await page.getByRole("link", { name: `${FAN_OUT + 1 - (await rows(page).count())} more calls` }).click();
    await page.getByText(`${FAN_OUT} invocations`).waitFor();
  });
});
