/** Tests what the console says about restores. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { sampleServices } from "../testing/sample-services.ts";

describe("the health page", IN_BROWSER, () => {
  const harness = new ConsoleHarness(sampleServices);

  test("recommends a restore window without reporting a problem", async () => {
    const page = await harness.open("/health");
    await page.getByText(/^None\. Set backup\.restoreWindow/).waitFor();
    await page.getByText("The server is healthy").waitFor();
  });

  test("shows that the data is passive, and the command that activates it", async (t) => {
    const health = await harness.holdfast.admin.health();
    const problems = [{ code: "passive", message: "Stop the original, and then run holdfast activate" }];
    const page = await harness.openApart("/health");
    t.after(() => page.close());
    const json = { ...health, isPassive: true, restoreWindowMs: 86_400_000, problems };
    await page.route("**/health", (route) => route.fulfill({ json }));
    await page.getByText("Passive copy").waitFor();
    await page.getByText("The server is passive").waitFor();
    assert.match(await page.locator(".problems").innerText(), /holdfast activate/);
  });
});
