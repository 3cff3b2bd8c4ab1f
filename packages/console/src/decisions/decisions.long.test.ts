/** Tests settling the promises and awakeables that workflows and other handlers are waiting for. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { service, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { press, pressAndConfirm, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { HOSTILE } from "../testing/sample-services.ts";

const Approval = z
  .object({
    ok: z.boolean(),
    percent: z.int().min(1).max(100),
    plan: z.enum(["small", "large"]).optional(),
    to: z.object({ name: z.string(), note: z.string().optional() }).optional(),
    how: z.union([z.object({ hours: z.number() }).meta({ title: "later" }), z.literal("now")]),
  })
  .describe("Ship it to everybody?");

const release = workflow(
  "release",
  { promises: { approval: Approval, [HOSTILE]: z.string(), anything: z.unknown() } },
  async (ctx, name: string) => {
    const decided = await ctx.promise(name as "approval").get({ timeout: "2d" });
    return { decided, later: await ctx.promise("anything") };
  },
);
const ask = service("ask", { person: async (ctx) => ctx.awakeable().promise });

describe("decisions in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([release, ask]);
  before(async () => {
    await harness.send(["release", "shop@42", "run"], "approval");
    await harness.send(["release", HOSTILE, "run"], HOSTILE);
    await harness.send(["ask", "person"]);
    await until(async () => (await harness.holdfast.admin.decisions()).items.length === 3, "three decisions");
  });

  test("every page is legible, works with a screen reader and fits the window", async () => {
    const { id } = await harness.find("release", "run");
    await harness.checkUse(["/decisions", `/invocations/${id}`], async (page, path) => {
      if (path !== "/decisions") return;
      await summary(page, /^3 promises/);
      for (const summary of await page.locator(".decisions summary").all()) await summary.click();
      // Submit this form by name, because it fails validation. The other forms would settle their decisions, and the forms
      // can appear in any order.
      await press(page.getByRole("form", { name: "Promise: approval" }), "Resolve…");
    });
  });

  test("a workflow receives the entered value after the validation errors are corrected", async () => {
    const page = await harness.open("/decisions");
    await summary(page, /^3 promises are pending, the oldest for/);
    await page.getByText("Ship it to everybody?").click();
    assert.equal(await page.getByLabel("Input").innerText(), '"approval"');
    await page.getByText(/left$/).first().waitFor();
    const form = page.getByRole("form", { name: "Promise: approval" });
    const resolve = form.getByRole("button", { name: "Resolve" });
    await form.getByLabel("percent").fill("250");
    await resolve.click();
    await form.getByText("The value must be at most 100.").waitFor();
    assert.equal(await form.getByText("Select a value.").count(), 2);
    await form.getByRole("radiogroup", { name: "ok" }).getByLabel("true").check();
    await form.getByLabel("percent").fill("25");
    await form.getByRole("radiogroup", { name: "how" }).getByLabel("later").check();
    await form.getByLabel("hours").fill("3");
    await resolve.click();
    await page.getByRole("dialog").getByText('"percent": 25').waitFor();
    await press(page, "Resolve");
    await page.getByText("Resolved approval.").waitFor();
    await summary(page, /^3 promises are pending/); // The workflow is now waiting for its next promise.
    const { value } = await harness.holdfast.admin.promise("release", "shop@42", "approval");
    assert.deepEqual(value?.json, {
      ok: true,
      percent: 25,
      how: { hours: 3 },
    });
  });

  test("a promise can be settled before the workflow waits for it", async () => {
    const { items } = await harness.holdfast.admin.invocations.list({ service: "release", key: HOSTILE });
    const page = await harness.open(`/invocations/${items[0]?.id}`);
    await page.getByText("Resolve or reject a promise in advance").click();
    await press(page, "anything");
    const form = page.getByRole("form", { name: "Promise: anything" });
    await form.getByLabel("Value").fill('{"$date":"2030-01-31T00:00:00.000Z"}');
    await pressAndConfirm(form, "Resolve");
    await page.getByText("Resolved anything.").waitFor();
    const settled = await harness.holdfast.admin.promise("release", HOSTILE, "anything");
    assert.equal(settled.status, "resolved");
  });

  test("Enter in the reason rejects an awakeable, and the handler receives the reason", async () => {
    const page = await harness.open("/decisions");
    await page.getByText(/^sign_1/).click();
    const form = page.getByRole("form", { name: /^Promise: sign_1/ });
    await press(form, "Reject…");
    // A reason is required, so this Enter does nothing.
    await page.keyboard.press("Enter");
    await page.keyboard.type("not before Monday");
    await page.keyboard.press("Enter");
    await page.getByText(/^Rejected sign_1/).waitFor();
    await harness.reaches("ask", "person", ({ status }) => status === "completed");
    assert.match((await harness.find("ask", "person")).failure?.message ?? "", /not before Monday/);
  });

  test("typed input stays on the page when another user settles the decision first", async () => {
    await harness.send(["ask", "person"]);
    await harness.reaches("ask", "person", ({ waitingFor }) => waitingFor?.[0]?.kind === "awakeable");
    const page = await harness.open("/decisions");
    await page.getByText(/^sign_1/).click();
    const form = page.getByRole("form", { name: /^Promise: sign_1/ });
    await form.getByLabel("Value").fill('"my answer"');
    const { items } = await harness.holdfast.admin.decisions();
    const id = items.find(({ awakeable }) => awakeable !== undefined)?.awakeable ?? "";
    assert.equal(await harness.holdfast.admin.settleAwakeable(id).resolve("theirs"), true);
    assert.equal(await harness.holdfast.admin.settleAwakeable(id).resolve("theirs"), false);
    await page.getByText("This promise is no longer pending").waitFor();
    assert.equal(await form.getByLabel("Value").inputValue(), '"my answer"');
  });
});
