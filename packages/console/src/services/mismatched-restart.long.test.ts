/** Tests what the console says about a restart that a newer release cannot replay. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";

const shop = (hasScan: () => boolean) =>
  service("shop", {
    async order(ctx) {
      if (hasScan()) await ctx.run("scan", () => {});
      await ctx.run("reserve", () => {});
      await ctx.run("charge", () => {
        throw new TerminalError("declined");
      });
    },
  });

describe("a mismatched restart in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([shop(() => false)]);

  test("the service is not unavailable, and the step has not started", async () => {
    const { admin } = harness.holdfast;
    const original = await harness.send(["shop", "order"]);
    await harness.reaches("shop", "order", ({ status }) => status === "completed");
    // The code changes after the replay check of the restart.
    let isChecked = false;
    await harness.deploy([shop(() => isChecked)]);
    await admin.limitRules.pause({ handler: "shop/*", because: "release" });
    await admin.invocations.act(original, "restart", { fromCommand: "failed" });
    isChecked = true;
    await admin.limitRules.resume("handler:shop/*");
    await until(async () => (await admin.deployments.unserved()).total === 1);
    await until(async () => (await admin.incidents()).open.some(({ kind }) => kind === "unserved"));

    const services = await harness.open("/services");
    await services
      .getByRole("row", { name: /^shop Degraded/ })
      .first()
      .waitFor();
    const advice = services.getByRole("region", { name: "Unavailable code versions" });
    await advice.getByText(/holdfast invocations resume ID --on dp_/).waitFor();
    assert.doesNotMatch(await advice.innerText(), /replace the code/);

    const page = await harness.open(`/invocations/${(await admin.invocations.get(original)).restartedAs}`);
    const step = page.locator("summary", { hasText: "not started" });
    await step.waitFor();
    assert.match(await step.innerText(), /charge/);
    assert.doesNotMatch(await step.innerText(), /executed|so far/);
  });
});
