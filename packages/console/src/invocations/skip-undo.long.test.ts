/** Tests skipping a stuck undo in a browser. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { press, pressAndConfirm, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness, TOKENS } from "../testing/console-harness.ts";
import { HOSTILE } from "../testing/sample-services.ts";

const unreachable = new Set();
const stopped = [];

const rollout = service(
  "rollout",
  { retry: { initial: "1h", max: "1h" } },
  {
    start: async (ctx, regions: string[]) => {
      for (const region of regions) {
        const undo = () => {
          if (unreachable.has(region)) throw new Error("the region is unreachable");
          stopped.push(region);
        };
        await ctx.run(region, () => {}, { undo });
      }
      throw new TerminalError("the health check failed");
    },
  },
);

describe("skipping an undo", IN_BROWSER, () => {
  const harness = new ConsoleHarness([rollout]);
  const get = (id) => harness.holdfast.admin.invocations.get(id);
  const isStuckIn = async (id, region) => {
    const { status, pendingUndo } = await get(id);
    return status === "backing-off" && pendingUndo?.name === `undo ${region}`;
  };

  /** Starts a rollout to the region "healthy" and then to `regions`, whose undos keep failing. */
  async function stuck(...regions) {
    stopped.length = 0;
    for (const region of regions) unreachable.add(region);
    const id = await harness.send(["rollout", "start"], ["healthy", ...regions]);
    await until(() => isStuckIn(id, regions.at(-1)), "the failing undo");
    return id;
  }

  test("the dialog is accessible, and a viewer has no button", async () => {
    const id = await stuck(HOSTILE.slice(0, 150));
    await harness.checkUse([`/invocations/${id}`], (page) => press(page, "Skip this undo…"));
    const page = await harness.open(`/invocations/${id}`, TOKENS["vera:viewer"]);
    await page.getByText("The viewer role has read-only access.").waitFor();
    await page.getByRole("heading", { name: "An undo has not finished" }).waitFor();
    assert.equal(await page.getByRole("button", { name: "Skip this undo…" }).count(), 0);
  });

  for (const isPaused of [false, true])
    test(`the other undos of a ${isPaused ? "paused" : "retrying"} invocation run, and the step is not recorded as undone`, async () => {
      const id = await stuck("eu");
      if (isPaused) await harness.holdfast.admin.invocations.act(id, "pause");
      const page = await harness.open(`/invocations/${id}`);
      await press(page, "Skip this undo…");
      const dialog = page.getByRole("dialog", { name: /^Skip the step “undo eu”\?/ });
      await dialog.getByText("The effect of the original step stays").waitFor();
      await press(dialog, "Skip undo");
      await summary(page, /^Failed after/);
      await page.getByText("The cleanup failed.").waitFor();
      assert.deepEqual(stopped, ["healthy"]);
      const { journal } = await get(id);
      const outcomeOf = (step) => journal.find(({ type, name }) => type === "Run" && name === step).outcome;
      assert.deepEqual([outcomeOf("healthy"), outcomeOf("eu")], ["undone", "unknown"]);
      const { items } = await harness.holdfast.admin.audit({ contains: id });
      assert.equal(items.find(({ action }) => action === "complete-step").detail, "undo eu; skipped");
    });

  async function continueToNextUndo(id, from, to) {
    unreachable.delete(from);
    await harness.holdfast.admin.invocations.act(id, "resume");
    await until(() => isStuckIn(id, to), "the next undo");
  }

  test("the next undo is not skipped if the invocation continues while the dialog is open", async () => {
    const id = await stuck("us", "eu");
    const page = await harness.open(`/invocations/${id}`);
    await press(page, "Skip this undo…");
    await continueToNextUndo(id, "eu", "us");
    await page.getByText(/earlier work wait for the step “undo us”/).waitFor();
    await press(page, "Skip undo");
    await page.getByText("This undo has finished in the meantime.").waitFor();
    assert.ok(await isStuckIn(id, "us"));
  });

  test("the next undo is not skipped or left paused if the invocation continues just before the pause", async () => {
    const id = await stuck("us", "eu");
    const page = await harness.openApart(`/invocations/${id}`);
    await page.route("**/pause", async (route) => {
      await continueToNextUndo(id, "eu", "us");
      await route.continue();
    });
    await pressAndConfirm(page, "Skip this undo", "Skip undo");
    await page.getByText(/^The request to skip the undo failed: .+ already has a result/).waitFor();
    await until(() => isStuckIn(id, "us"), "the next retry");
    await page.context().close();
  });

  test("the page reports that the invocation may be paused if it cannot be resumed", async () => {
    const id = await stuck("eu");
    const page = await harness.openApart(`/invocations/${id}`);
    await page.route(/\/(complete-step|resume)$/, (route) =>
      route.fulfill({ status: 403, json: { code: "forbidden", message: "Not allowed" } }),
    );
    await pressAndConfirm(page, "Skip this undo", "Skip undo");
    await page.getByRole("alert").getByText("The invocation may still be paused.").waitFor();
    assert.equal((await get(id)).status, "paused");
    await page.context().close();
  });
});
