/** Versions of services are registered, led back and removed, and their handlers called. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";

import { handler, object, serve, service, workflow, type ServedEndpoint } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { IN_BROWSER } from "../testing/browser.ts";
import { ConsoleRig } from "../testing/console-rig.ts";
import { HOSTILE, sampleServices } from "../testing/sample-services.ts";
import { heading } from "../testing/tabs.ts";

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
const flow = workflow("flow", async (_ctx, text: string) => text);

describe("services in the console", IN_BROWSER, () => {
  let rig: ConsoleRig;
  let newer: ServedEndpoint;
  before(async () => {
    rig = await ConsoleRig.start([mail("old"), box, flow, ...sampleServices]);
    newer = await serve({ services: [mail("new")], port: 0, log: () => {} });
    await rig.send(["mail", "wait"]);
    await until(async () => (await rig.find("mail", "wait")).status !== "ready", "a begin");
  });
  after(async () => {
    await rig[Symbol.asyncDispose]();
    await newer.close();
  });

  test("a new version is registered after the page has said what changes", async () => {
    const page = await rig.open("/services");
    await page.getByRole("button", { name: "Register a deployment…" }).click();
    const form = page.getByRole("form", { name: "Register a deployment" });
    await form.getByLabel("Address of the handlers").fill(newer.url);
    await form.getByRole("button", { name: "See what would change" }).click();
    await form.getByText("mail changes").waitFor();
    await form.getByText("more handlers: extra").waitFor();
    assert.equal((await rig.holdfast.admin.deployments.list()).length, 1);
    await form.getByRole("button", { name: "Register it" }).click();
    await page.getByText(/^Registered: dp_1/).waitFor();
    assert.equal((await rig.holdfast.admin.deployments.list()).length, 2);
    await page.context().close();
  });

  test("new calls are led back to the earlier version, and what is lost by that is said first", async () => {
    const page = await rig.open("/services");
    await page.getByRole("button", { name: "Lead new calls here" }).click();
    const question = page.getByRole("region", { name: /^Lead new calls to dp_1/ });
    await question.getByText("no longer has: extra").waitFor();
    await question.getByLabel("Why").fill("mails bounce");
    await question.getByRole("button", { name: "Lead them here anyway" }).click();
    await page.getByText(/^New calls of mail go to dp_1.* again\.$/).waitFor();
    const { handlers } = await rig.holdfast.admin.services.get("mail");
    assert.ok(!handlers.some(({ name }) => name === "extra"));
    assert.equal((await rig.holdfast.admin.audit()).items[0]?.reason, "mails bounce");
    // The other way there is nothing to lose.
    await page.getByRole("button", { name: "Lead new calls here" }).click();
    await question.getByRole("button", { name: "Lead them here", exact: true }).click();
    await until(
      async () =>
        (await rig.holdfast.admin.services.get("mail")).handlers.some(({ name }) => name === "extra"),
      "the newer version",
    );
    await page.context().close();
  });

  test("a deployment in use is removed only after the page has said what would be lost", async () => {
    const page = await rig.open("/services");
    await page.getByRole("button", { name: "Remove…" }).last().click();
    const question = page.getByRole("region", { name: /^Remove dp_1/ });
    await question.getByText(/is in use: .*1 live invocation is bound to it/).waitFor();
    await question.getByRole("button", { name: "Leave it" }).click();
    assert.equal((await rig.holdfast.admin.deployments.list()).length, 2);
    await page.context().close();
  });

  test("an old deployment shows how much of its work is done, and goes when all is", async () => {
    const { admin } = rig.holdfast;
    const solo = service("solo", { nap: async (ctx) => ctx.sleep("1h"), blink: async () => {} });
    const versions = [0, 0].map(() => serve({ services: [solo], port: 0, log: () => {} }));
    const [first, second] = (await Promise.all(versions)) as [ServedEndpoint, ServedEndpoint];
    const { deployment } = await admin.deployments.register({ url: first.url });
    const nap = await rig.send(["solo", "nap"]);
    await rig.send(["solo", "blink"]);
    await until(async () => (await rig.find("solo", "blink")).status === "completed", "one that has ended");
    await admin.deployments.register({ url: second.url });
    const page = await rig.open("/services");
    const old = page.getByRole("listitem").filter({ hasText: deployment?.id ?? "" });
    await old.getByText("1 of 2 have ended. It is drained when all have.").waitFor();
    await admin.invocations.kill(nap);
    await old.getByRole("button", { name: "Remove", exact: true }).click();
    await page.getByText(`${deployment?.id} is removed.`).waitFor();
    await page.context().close();
    await Promise.all([first.close(), second.close()]);
  });

  test("a handler is called with the fields of its schema, and its result is shown", async () => {
    const page = await rig.open("/services/mail");
    await heading(page, "mail has 4 handlers");
    await page.getByText("order", { exact: true }).click();
    const form = page.getByRole("form", { name: "Call order" });
    await form.getByLabel("item").fill(HOSTILE);
    await form.getByLabel("count").fill("10");
    await form.getByRole("button", { name: "Call it" }).click();
    await form.getByText("10 is more than 9.").waitFor();
    await form.getByLabel("count").fill("3");
    await form.getByRole("button", { name: "Call it" }).click();
    await page.getByText("Done.").waitFor();
    assert.match(await page.getByLabel("Result").innerText(), /^"new: 3 <img src=x/);
    assert.equal(await page.locator("img").count(), 0);
    await page.context().close();
  });

  test("a call of a key starts later, and its start can be moved", async () => {
    const page = await rig.open("/services/box");
    const form = page.getByRole("form", { name: "Call open" });
    await form.getByLabel("Key", { exact: true }).fill(HOSTILE);
    await form.getByLabel("Start after").fill("soon");
    await form.getByRole("button", { name: "Call it" }).click();
    await form.getByText('"soon" is no duration').waitFor();
    await form.getByLabel("Start after").fill("3d");
    await form.getByRole("button", { name: "Call it" }).click();
    await page.getByText(/Starts in /).waitFor();
    await page.getByRole("link", { name: "See the invocation" }).click();
    await page.getByLabel("Start it in").fill("2030-02-30");
    await page.getByRole("button", { name: "Move it" }).click();
    await page.getByText('"2030-02-30" is no time').waitFor();
    await page.getByLabel("Start it in").fill("7d");
    await page.getByRole("button", { name: "Move it" }).click();
    await page.getByText("It starts in 7d.").waitFor();
    const { scheduledAt = "", key } = await rig.find("box", "open");
    assert.ok(Date.parse(scheduledAt) - Date.now() > 6 * 86_400_000);
    assert.equal(key, HOSTILE);
    await page.getByRole("button", { name: "Start now" }).click();
    await heading(page, /^Done after/);
    await page.context().close();
  });

  test("an input of nine million characters arrives", async () => {
    const page = await rig.open("/services/mail");
    await page.getByText("size", { exact: true }).click();
    const form = page.getByRole("form", { name: "Call size" });
    await form.getByLabel("Input").evaluate((field: HTMLTextAreaElement, length) => {
      field.value = JSON.stringify("x".repeat(length));
      field.dispatchEvent(new Event("input", { bubbles: true }));
    }, LARGE);
    await form.getByRole("button", { name: "Call it" }).click();
    await page.getByText("Done.").waitFor({ timeout: 120_000 });
    assert.equal(await page.getByLabel("Result").innerText(), String(LARGE));
    await page.context().close();
  });

  test("no page is hard to read, to hear, or wider than the window", async () => {
    const found = await rig.hardToUse(
      ["/services", "/services/mail", "/services/box", "/services/nothing"],
      async (page, path) => {
        if (path === "/services/mail")
          for (const summary of await page.locator(".handlers summary").all()) await summary.click();
        if (path === "/services")
          await page.getByRole("button", { name: "Change the address…" }).first().click();
      },
    );
    assert.deepEqual(found, []);
  });

  test("the browser had nothing to complain about", () => assert.deepEqual(rig.complaints, []));
});
