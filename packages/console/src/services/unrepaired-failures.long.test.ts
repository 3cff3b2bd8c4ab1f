/** Tests what the console shows about a failure that only its original deployment can replay. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";

import { press, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";

let isDown = true;

const shop = (hasScan) =>
  service("shop", {
    async order(ctx) {
      await ctx.run("build", () => {});
      if (hasScan) await ctx.run("scan", () => {});
      await ctx.sleep(1);
      await ctx.run("start", () => {
        if (isDown) throw new TerminalError("quota exceeded");
      });
    },
  });

describe("unrepaired failures in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([shop(false)]);

  test("the old deployment shows its failure, and the restart's plan names that deployment", async () => {
    const id = await harness.send(["shop", "order"]);
    await harness.reaches("shop", "order", ({ result }) => result === "failure");
    const { deployment: old } = await harness.find("shop", "order");
    await harness.deploy([shop(true)]);
    isDown = false;

    const page = await harness.open("/services");
    const row = page.locator(".deployments > li", { hasText: old });
    await row.getByRole("link", { name: "1 unrepaired failure" }).waitFor();
    await press(row, "Remove…");
    await page.getByRole("dialog").getByText("This deployment has 1 unrepaired failure.").waitFor();
    await press(page.getByRole("dialog"), "Cancel");

    await harness.open(`/invocations/${id}`);
    await press(page, "Restart from failed step…");
    const dialog = page.getByRole("dialog");
    const choice = dialog.getByText(`shop/order runs on the original's deployment ${old}`);
    await choice.waitFor();
    const field = dialog.getByRole("combobox", { name: "Deployment" });
    await field.selectOption("latest");
    await dialog.getByRole("alert").getByText("cannot replay the kept work").waitFor();
    await choice.waitFor({ state: "detached" });
    await field.selectOption("");
    await press(dialog, "Restart");
    await summary(page, /^Succeeded after/);
    assert.equal((await harness.find("shop", "order")).deployment, old);
  });
});
