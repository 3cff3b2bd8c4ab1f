/** Tests registering, rolling back and removing service versions, and calling their handlers. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { handler, object, raw, service, workflow, type ServedEndpoint, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { heading, press, pressAndConfirm, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { HOSTILE, sampleServices } from "../testing/sample-services.ts";

const LARGE = 9_000_000;
const Order = z.object({
  item: z.string().min(1),
  count: z.int().min(1).max(9),
  gift: z.boolean().optional(),
});

const mail = (version: string) =>
  service("mail", {
    order: handler({ input: Order }, async (_ctx, order) => `${version}: ${order.count} ${order.item}`),
    wait: async (ctx) => ctx.sleep("1h"),
    size: async (_ctx, text: string) => text.length,
    ...(version === "new" ? { extra: async () => HOSTILE } : {}),
  });
const box = object("box", { open: async (ctx) => ctx.key });
const files = service("files", { echo: handler({ input: raw }, async (_ctx, body) => body) });
const flow = workflow("flow", async (_ctx, text: string) => text);

describe("services in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([mail("old"), box, flow, files, ...sampleServices]);
  let newer: ServedEndpoint;
  before(async () => {
    newer = await harness.serve([mail("new")]);
    await harness.send(["mail", "wait"]);
    await harness.reaches("mail", "wait", ({ status }) => status !== "ready");
  });

  test("a new version is registered after the console has shown what will change", async () => {
    const page = await harness.open("/services");
    await press(page, "Register a deployment…");
    const form = page.getByRole("form", { name: "Register a deployment" });
    await form.getByLabel("Deployment URL").fill(newer.url);
    await press(form, "Preview changes");
    await form.getByText("mail will be updated").waitFor();
    await form.getByText("added handlers: extra").waitFor();
    assert.equal((await harness.holdfast.admin.deployments.list()).length, 1);
    await press(form, "Register");
    await page.getByText(/^Registered: dp_1/).waitFor();
    assert.equal((await harness.holdfast.admin.deployments.list()).length, 2);
  });

  test("a service is retired on its page, and reinstated from the list", async () => {
    const details = await harness.open("/services/box");
    await press(details, "Retire…");
    await details.getByText("Stored state is kept.").waitFor();
    await press(details.locator("dialog[open]"), "Retire");
    await details.getByRole("button", { name: "Reinstate…" }).waitFor();
    const page = await harness.open("/services");
    await press(page, "Reinstate…");
    await press(page.locator("dialog[open]"), "Reinstate");
    await until(async () => (await harness.holdfast.admin.services.retired()).length === 0);
  });

  test("a rollback routes new calls to the earlier version, after a warning about lost handlers", async () => {
    const page = await harness.open("/services");
    await press(page, "Roll back to this deployment…");
    const question = page.getByRole("dialog");
    await question.getByText("Handler mail/extra would be removed.").waitFor();
    await question.getByLabel(/^Reason/).fill("mails bounce");
    await press(question, "Roll back anyway");
    await question.getByRole("heading", { name: "Rolled back mail" }).waitFor();
    const { handlers } = await harness.holdfast.admin.services.get("mail");
    assert.ok(!handlers.some(({ name }) => name === "extra"));
    assert.equal((await harness.holdfast.admin.audit()).items[0]?.reason, "mails bounce");
    // Undoing the rollback removes no handlers.
    await press(question, "Undo…");
    await question.getByLabel(/^Reason/).fill("it was the provider");
    await press(question, "Roll back");
    await until(
      async () =>
        (await harness.holdfast.admin.services.get("mail")).handlers.some(({ name }) => name === "extra"),
      "the newer version",
    );
  });

  test("a deployment in use is removed only after the console has shown what would be lost", async () => {
    const page = await harness.open("/services");
    await page.getByRole("button", { name: "Remove…" }).first().click();
    await press(page, "Remove");
    const question = page.getByRole("region", { name: /^Remove dp_1/ });
    await question.getByText(/is in use: .*1 in-flight invocation is pinned to it/).waitFor();
    await press(question, "Cancel");
    assert.equal((await harness.holdfast.admin.deployments.list()).length, 2);
  });

  test("an old deployment shows its draining progress, and can be removed once it is drained", async () => {
    const { admin } = harness.holdfast;
    const solo = service("solo", { nap: async (ctx) => ctx.sleep("1h"), blink: async () => {} });
    const first = await harness.deploy([solo]);
    const nap = await harness.send(["solo", "nap"]);
    await harness.send(["solo", "blink"]);
    await harness.reaches("solo", "blink", ({ status }) => status === "completed");
    await harness.deploy([solo]);
    const page = await harness.open("/services");
    const old = page.getByRole("listitem").filter({ hasText: first });
    await old.getByText("1 of 2 invocations completed.").waitFor();
    await admin.invocations.kill(nap);
    await pressAndConfirm(old, "Remove");
    await page.getByText(`Removed ${first}.`).waitFor();
  });

  test("the preview of a registration lists the triggers that change, with their warnings", async () => {
    const handlers = { charge: handler({ schedule: { cron: "@yearly" } }, async () => {}) };
    const unchanged = service("ledger", { read: async () => {} });
    await harness.deploy([unchanged, service("dues", handlers)]);
    const preview = async (options) => {
      const { url } = await harness.serve([unchanged, service("fees", options, handlers)]);
      const page = await harness.open("/services");
      await press(page, "Register a deployment…");
      const form = page.getByRole("form", { name: "Register a deployment" });
      await form.getByLabel("Deployment URL").fill(url);
      await press(form, "Preview changes");
      return form;
    };
    const doubled = await preview({});
    await doubled.getByText("The schedule dues/charge will be doubled").waitFor();
    assert.equal(await doubled.getByText(/each occurrence starts both handlers/).count(), 1);
    const renamed = await preview({ renamedFrom: "dues" });
    await renamed.getByText("The schedule fees/charge will be renamed").waitFor();
    await renamed.getByText("former name: dues/charge").waitFor();
    await renamed.getByText(/does not transfer idempotency keys to fees\/charge/).waitFor();
  });

  test("the console shows which invocations are compatible, which lack a deployment, and which names are still needed", async () => {
    const billing = (step, options = {}) =>
      service("billing", options, {
        charge: handler({ tags: (input) => ({ customer: input.customer }) }, async (ctx, { customer }) => {
          const isNew = step(ctx, customer) === "charge";
          await ctx.run(isNew ? "charge" : "pay", () => 1);
          await ctx.sleep("1h");
        }),
      });
    const first = await harness.deploy([billing(() => "pay")]);
    for (const customer of ["ada", "<img src=x>"]) {
      const id = await harness.send(["billing", "charge"], { customer });
      await until(async () => (await harness.holdfast.admin.invocations.get(id)).status === "suspended");
    }
    const guarded = (ctx, customer) => (customer !== "ada" || ctx.since("rename") ? "charge" : "pay");
    const second = await harness.serve([billing(guarded, { versioning: "newest" })]);
    const page = await harness.open("/services");
    await press(page, "Register a deployment…");
    const form = page.getByRole("form", { name: "Register a deployment" });
    await form.getByLabel("Deployment URL").fill(second.url);
    await press(form, "Preview changes");
    await form.getByText("2 in-flight invocations: 1 compatible, 1 incompatible, 0 unknown.").waitFor();
    await form.getByText("customer: <img src=x").waitFor();
    await press(form, "Register");
    await page.getByText(/^Registered: dp_1/).waitFor();
    await harness.holdfast.admin.deployments.remove(first, { force: true });
    await page
      .getByRole("heading", { name: "1 invocation is waiting for an unavailable code version" })
      .waitFor();
    await page.getByText(/unavailable code version \(deployment removed\)/).waitFor();
    await press(page, "Check since guards");
    await page.getByText("rename: needed by 1").waitFor();
  });

  test("a handler is called with the fields of its schema, and its result is shown", async () => {
    const page = await harness.open("/services/mail");
    await heading(page, "mail");
    await page.getByRole("heading", { name: "Handlers 4" }).waitFor();
    await page.locator("summary").getByText("order", { exact: true }).click();
    await page.getByText("Inactivity timeout").filter({ visible: true }).first().waitFor();
    const form = page.getByRole("form", { name: "Call order" });
    await form.getByLabel("item").fill(HOSTILE);
    await form.getByLabel("count").fill("10");
    await press(form, "Call");
    await form.getByText("The value must be at most 9.").waitFor();
    await form.getByLabel("count").fill("3");
    await press(form, "Call");
    await page.locator(".outcome").getByText("Succeeded.").waitFor();
    assert.match(await page.getByLabel("Result").innerText(), /^"new: 3 <img src=x/);
    assert.equal(await page.locator("img").count(), 0);
  });

  test("a call to a key can be delayed and then rescheduled", async () => {
    const page = await harness.open("/services/box");
    const form = page.getByRole("form", { name: "Call open" });
    await form.getByLabel("Key", { exact: true }).fill(HOSTILE);
    await form.getByLabel("Delay").fill("soon");
    await press(form, "Call");
    await form.getByText('"soon" is not a valid duration').waitFor();
    await form.getByLabel("Delay").fill("3d");
    await press(form, "Call");
    await page.getByText(/Starts in /).waitFor();
    await page.getByRole("link", { name: "View invocation", exact: true }).click();
    await page.getByLabel("New start time").fill("2030-02-30");
    await press(page, "Reschedule");
    await page.getByText('"2030-02-30" is not a valid time').waitFor();
    await page.getByLabel("New start time").fill("7d");
    await press(page, "Reschedule");
    await page.getByText("Rescheduled to start in 7d.").waitFor();
    const { scheduledAt = "", key } = await harness.find("box", "open");
    assert.ok(Date.parse(scheduledAt) - Date.now() > 6 * 86_400_000);
    assert.equal(key, HOSTILE);
    await pressAndConfirm(page, "Start now");
    await summary(page, /^Succeeded after/);
  });

  test("a raw handler can be called with text, and bytes are displayed as text", async () => {
    const page = await harness.open("/services/files");
    const form = page.getByRole("form", { name: "Call echo" });
    await form.getByLabel("Input").fill("<img src=x>");
    await press(form, "Call");
    await page.getByText("bytes shown as UTF-8").waitFor();
    assert.equal(await page.getByLabel("Result").innerText(), "<img src=x>");
    assert.equal(await page.locator("img").count(), 0);
  });

  test("an input of nine million characters reaches the handler", async () => {
    const page = await harness.open("/services/mail");
    await page.locator("summary").getByText("size", { exact: true }).click();
    const form = page.getByRole("form", { name: "Call size" });
    await form.getByLabel("Input").evaluate((field: HTMLTextAreaElement, length) => {
      field.value = JSON.stringify("x".repeat(length));
      field.dispatchEvent(new Event("input", { bubbles: true }));
    }, LARGE);
    await press(form, "Call");
    await page.locator(".outcome").getByText("Succeeded.").waitFor({ timeout: 120_000 });
    assert.equal(await page.getByLabel("Result").innerText(), String(LARGE));
  });

  test("every page passes the accessibility checks and fits the window", async () => {
    await harness.checkUse(
      ["/services", "/services/mail", "/services/box", "/services/nothing"],
      async (page, path) => {
        if (path === "/services/mail")
          for (const summary of await page.locator(".handlers summary").all()) await summary.click();
        if (path === "/services") await page.getByRole("button", { name: "Change address…" }).first().click();
      },
    );
  });

  test("after a rollback, permanently failed invocations can be restarted from the dialog", async () => {
    await harness.deploy([service("fees", { take: () => "taken" })]);
    await harness.deploy([
      service("fees", { take: () => Promise.reject(new TerminalError("no such tariff")) }),
    ]);
    await harness.send(["fees", "take"]);
    await harness.reaches("fees", "take", ({ result }) => result === "failure");
    const page = await harness.open("/services/fees");
    await press(page, "Roll back…");
    const dialog = page.getByRole("dialog");
    await dialog
      .getByText("1 invocation has failed permanently since the release. For example: no such")
      .waitFor();
    await dialog.getByLabel(/^Reason/).fill("no fees");
    await press(dialog, "Roll back");
    await pressAndConfirm(dialog, "Restart 1 from failed step", "Restart 1");
    await dialog.getByText("1 restarted.").waitFor();
    await harness.reaches("fees", "take", ({ result }) => result === "success");
  });

  test("a rollback that a new release has outdated is rejected, and the dialog shows a new plan", async () => {
    const ping = async (): Promise<string> => "pong";
    await harness.deploy([service("probe", { ping })]);
    const second = await harness.deploy([service("probe", { ping, second: ping })]);
    const page = await harness.open("/services/probe");
    await press(page, "Roll back…");
    const dialog = page.getByRole("dialog");
    await dialog.getByText("Handler probe/second would be removed.").waitFor();
    await harness.deploy([service("probe", { ping, second: ping, third: ping })]);
    await dialog.getByLabel(/^Reason/).fill("probes fail");
    await press(dialog, "Roll back anyway");
    await dialog.getByText("Review the plan again.").waitFor();
    await dialog.getByText("Handler probe/third would be removed.").waitFor();
    await press(dialog, "Roll back anyway");
    await dialog.getByRole("heading", { name: "Rolled back probe" }).waitFor();
    assert.equal((await harness.holdfast.admin.services.get("probe")).deployment, second);
  });
});
