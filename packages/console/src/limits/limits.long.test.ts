/** Tests setting, changing and removing limit rules. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { press, pressAndConfirm, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { HOSTILE } from "../testing/sample-services.ts";

const builds = service("builds", {
  build: async (ctx) =>
    ctx.run("build", ({ signal }) => new Promise((_, fail) => signal.addEventListener("abort", fail))),
});

describe("limits in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([builds]);

  test("a rule is set, and the page counts the invocations that wait for it", async () => {
    const { limitRules, services } = harness.holdfast.admin;
    const page = await harness.open("/limits");
    await summary(page, "No limit rules");
    await press(page, "Add a rule…");
    const form = page.getByRole("form", { name: "Add a rule" });
    await form.getByLabel("Scope").fill("not a scope");
    await form.getByLabel("Concurrency").fill("none");
    await press(form, "Save");
    await form.getByText('"none" is not an integer').waitFor();
    await form.getByLabel("Concurrency").fill("1");
    await press(form, "Save");
    await form.getByText("The rule is invalid").waitFor();
    await form.getByLabel("Scope").fill("tenant-1");
    await form.getByLabel("Description").fill(HOSTILE);
    await press(form, "Save");
    await page.getByText("Saved rule tenant-1.").waitFor();
    for (let each = 0; each < 3; each++) await services.send("builds", "build", { scope: "tenant-1" });
    await summary(page, "2 invocations are waiting under rule tenant-1");
    assert.equal((await limitRules.list())[0]?.concurrency, 1);
  });

  test("editing a rule that another user has changed reports the conflict", async () => {
    const { limitRules } = harness.holdfast.admin;
    const page = await harness.open("/limits");
    await press(page, "Edit rule tenant-1");
    const form = page.getByRole("form", { name: "Edit rule tenant-1" });
    await form.getByLabel("Concurrency").fill("3");
    await limitRules.set({ pattern: "tenant-1", concurrency: 2 });
    await press(form, "Save");
    await form.getByText("The rule was changed after you opened it, and is now: 2 concurrent").waitFor();
    await press(form, "Save");
    await until(async () => (await limitRules.list())[0]?.concurrency === 3, "the change");
    await summary(page, "No invocations are waiting for a limit");
    await press(page, "Edit rule tenant-1");
    await pressAndConfirm(page, "Remove rule");
    await summary(page, "No limit rules");
  });

  test("an in-flight limit can be edited, and shows its usage", async () => {
    const { limitRules } = harness.holdfast.admin;
    await limitRules.set({ handler: "builds/queued", inFlight: 1 });
    const page = await harness.open("/limits");
    await page.getByText(/Now: .*0 in flight, 0 waiting/).waitFor();
    await page.getByText(/^Limit: .*\d in flight/).waitFor();
    await press(page, "Edit rule builds/queued");
    await page.getByRole("form").getByLabel("In flight").fill("2");
    await press(page, "Save");
    await page.getByText("Saved rule builds/queued.").waitFor();
    assert.equal((await limitRules.list())[0]?.inFlight, 2);
    await limitRules.delete("handler:builds/queued");
  });

  test("editing a limit keeps the line breaks of the description", async () => {
    const { limitRules } = harness.holdfast.admin;
    const description = "first\r\nsecond\n";
    await limitRules.set({ pattern: "tenant-2", concurrency: 1, description });
    const page = await harness.open("/limits");
    await press(page, "Edit rule tenant-2");
    await page.getByRole("form").getByLabel("Concurrency").fill("2");
    await press(page, "Save");
    await page.getByText("Saved rule tenant-2.").waitFor();
    assert.equal((await limitRules.list())[0]?.description, description);
    await limitRules.delete("tenant-2");
  });

  test("a rate limit survives pausing and resuming its service, and every page shows the pause", async () => {
    const page = await harness.open("/limits");
    await press(page, "Add a rule…");
    const form = page.getByRole("form", { name: "Add a rule" });
    await form.getByLabel("Or handler").fill("builds/*");
    await form.getByLabel("Rate").first().fill("5/m");
    await press(form, "Save");
    await page.getByText("5/1m").waitFor();
    const other = await harness.open("/services/builds");
    await press(other, "Pause service…");
    await other.getByLabel(/^Reason/).fill("the compiler is broken");
    await press(other.getByRole("form", { name: "Pause calls" }), "Pause");
    await other.getByText("builds/* is paused: the compiler is broken").waitFor();
    await other.getByRole("link", { name: "View limits" }).click();
    await press(page, "Resume builds/*");
    await page.getByText("Resumed builds/*.").waitFor();
    assert.equal((await harness.holdfast.admin.limitRules.list())[0]?.rate, "5/1m");
  });

  test("every page is legible, works with a screen reader and fits the window", async () => {
    await harness.holdfast.admin.limitRules.set({ pattern: "*/*", concurrency: 5, description: HOSTILE });
    await harness.holdfast.admin.limitRules.pause({ handler: "builds", because: HOSTILE });
    await harness.checkUse(["/limits"], async (page) => {
      await press(page, "Add a rule…");
    });
  });
});
