/** Tests finding the new failures after a deployment, and retrying all of them once the cause is fixed. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { press, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { HOSTILE } from "../testing/sample-services.ts";

const CALLS = 12;
let isFixed = false;
let priced = 0;

/** Two versions of one service. The newer one has a bug. */
const first = service("billing", {
  charge: async (ctx, order: number) => ctx.run("card", () => order),
  remind: async (_ctx, order: number) => {
    throw new TerminalError(`order ${order} has no address ${HOSTILE}`);
  },
});
const second = service("billing", {
  charge: async (ctx, order: number) => {
    await ctx.run("price", () => void priced++);
    return ctx.run("card", () => {
      if (isFixed) return order;
      if (order % 2 === 0) throw new TerminalError(`card of order ${order} is undefined`);
      throw new Error(`card of order ${order} is undefined`);
    });
  },
  remind: async (_ctx, order: number) => {
    throw new TerminalError(`order ${order} has no address ${HOSTILE}`);
  },
});

describe("the failures page", IN_BROWSER, () => {
  const harness = new ConsoleHarness([first]);

  const failed = async (): Promise<number> => {
    const { items } = await harness.holdfast.admin.invocations.failures();
    return items.reduce((sum, { count }) => sum + count, 0);
  };

  before(async () => {
    await harness.send(["billing", "charge"], 0);
    await harness.send(["billing", "remind"], 0);
    await until(async () => (await failed()) === 1, "the old failure");
    await harness.deploy([second]);
    for (let order = 1; order <= CALLS; order++) await harness.send(["billing", "charge"], order);
    await harness.send(["billing", "remind"], 1);
    await until(async () => (await failed()) === CALLS + 2, "the new failures");
  });

  test("shows which failures began with a deployment", async () => {
    const page = await harness.open("/failures");
    await summary(page, /^1 of 2 failure groups began after billing was deployed/);
    const groups = page.getByRole("list").filter({ has: page.getByText(/^New since/) });
    await groups.getByText("card of order").waitFor();
    assert.equal(await groups.getByText("has no address").count(), 0);
    await page.getByRole("link", { name: /card of order/ }).click();
    await summary(page, `${CALLS} invocations`);
  });

  test("still shows them after a later deployment of another service", async () => {
    await harness.deploy([service("stock", { count: async () => 0 })]);
    const page = await harness.open("/failures");
    await summary(page, /^1 of 2 failure groups began after billing was deployed/);
    await page.getByRole("heading", { name: "New since a deployment" }).waitFor();
  });

  test("is legible, works with a screen reader and fits the window", async () => {
    await harness.checkUse(["/failures", "/failures?within=1h"]);
  });

  test("retries all invocations in a group, which complete once the cause is fixed", async () => {
    const page = await harness.open("/failures");
    await press(page, `Retry all ${CALLS}…`);
    const dialog = page.getByRole("dialog", { name: "Retry failed invocations" });
    await dialog.getByText(`${CALLS / 2} failed invocations will restart`).waitFor();
    // Some invocations may be retried automatically before the bulk action reaches them.
    isFixed = true;
    await press(dialog, /^Retry \d+$/);
    await page.getByText(/^Retrying \d+ invocations/).waitFor();
    const { invocations } = harness.holdfast.admin;
    await until(async () => {
      const { items } = await invocations.count("status", { handler: "charge" });
      return items.length === 1 && items[0]?.status === "completed";
    }, "all charges");
    const { total } = await invocations.count("status", { handler: "charge", result: "success" });
    assert.equal(total, CALLS + 1);
    assert.equal(priced, CALLS, "the step before the failed one is not executed again");
  });

  test("starts no resume job for a group that has only permanent failures", async () => {
    const { invocations } = harness.holdfast.admin;
    const earlier = new Set((await invocations.bulkActions()).map(({ id }) => id));
    const page = await harness.open("/failures");
    await press(page.getByRole("listitem").filter({ hasText: "has no address" }), "Retry all 2…");
    await press(page.getByRole("dialog"), "Retry 2");
    await page.getByText("Retrying 2 invocations.").waitFor();
    const added = (await invocations.bulkActions()).filter(({ id, dryRun }) => !dryRun && !earlier.has(id));
    assert.deepEqual(
      added.map(({ action }) => action),
      ["restart"],
    );
  });
});
