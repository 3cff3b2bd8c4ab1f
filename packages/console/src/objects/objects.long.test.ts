/** Tests the pages that show a key's lock holder, queue and state. */
import assert from "node:assert/strict";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { after, before, describe, test } from "node:test";

import { object, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { press, pressAndConfirm, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { failedCommands } from "../testing/equivalent-commands.ts";
import { HOSTILE } from "../testing/sample-services.ts";

const LARGE = 10_000_000;

const bank = service("bank", {
  charge: async (ctx) => ctx.run("ask the bank", () => Promise.reject(new Error("connection refused"))),
});
const cart = object("cart", {
  pay: async (ctx) => ctx.call(bank.charge),
  fill: async (ctx, entries: Record<string, string | number>) => {
    for (const [name, value] of Object.entries(entries)) ctx.state.set(name, value);
  },
  fillLarge: async (ctx) => ctx.state.set("large", "x".repeat(LARGE)),
});

/** These handlers let a call wait for its own caller, which creates a deadlock. */
const ring = restate.object({
  name: "ring",
  handlers: {
    follow: async (ctx: restate.ObjectContext, keys: readonly string[]): Promise<void> => {
      const [next, ...rest] = keys;
      if (next !== undefined) await ctx.objectClient<typeof ring>({ name: "ring" }, next).follow(rest);
    },
  },
});

describe("objects in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([bank, cart]);
  const others = createServer(restate.createEndpointHandler({ services: [ring], logger: () => {} }));

  before(async () => {
    await new Promise<void>((resolve) => {
      others.listen(0, "127.0.0.1", resolve);
    });
    const { port } = others.address() as AddressInfo;
    await harness.holdfast.admin.deployments.register({ url: `http://127.0.0.1:${port}` });
    for (const key of ["ada", "ada", "ada", HOSTILE, HOSTILE]) await harness.send(["cart", key, "pay"]);
    await harness.send(["cart", "bob", "fill"], { count: 7, [HOSTILE]: HOSTILE });
    await harness.send(["cart", "large", "fillLarge"]);
    await harness.send(["ring", "a", "follow"], ["b", "c", "a"]);
    await harness.reaches("bank", "charge", ({ retryCount }) => retryCount > 0);
    await until(
      async () => (await harness.holdfast.admin.state.queue("ring", "a")).queued === 1,
      "the circle is closed",
    );
  });
  after(() => void others.close());

  test("every page is legible, works with a screen reader and fits the window", async () => {
    const keys = [HOSTILE, "large", "nobody"].map((key) => `/objects/cart/${encodeURIComponent(key)}`);
    const { id } = await harness.find("cart", "pay");
    const paths = ["/objects", "/objects?prefix=none", ...keys, "/objects/ring/a", `/invocations/${id}`];
    await harness.checkUse(paths, async (page, path) => {
      if (path.endsWith("/nobody")) await press(page, "Add an entry…");
    });
  });

  test("the commands at the end of each page work as shown", async () => {
    const key = encodeURIComponent(HOSTILE);
    const paths = [
      "/objects?service=cart&prefix=-",
      `/objects/cart/${key}`,
      "/decisions",
      "/services/cart",
      "/limits",
    ];
    assert.deepEqual(await failedCommands(harness, paths), []);
  });

  test("a new user can get from the overview to the invocation that holds a key", async () => {
    const page = await harness.open("/");
    await page.getByRole("link", { name: "Lock holders" }).click();
    await summary(page, /keys have a queue; 2 invocations are waiting in the longest/);
    await page.getByLabel("Key prefix").fill("ad");
    await summary(page, "2 invocations are waiting for a key");
    await page.getByRole("link", { name: "cart/ada" }).click();
    await summary(page, /^Locked by pay for .*, with 2 invocations waiting$/);
    await page
      .getByText(/"cart\/ada" is held by cart\/ada\/pay, which is waiting for bank\/charge: step/)
      .waitFor();
    const { blockedBy } = await harness.holdfast.admin.state.queue("cart", "ada");
    assert.equal(
      await page.getByRole("link", { name: "bank/charge" }).getAttribute("href"),
      `#/invocations/${blockedBy?.chain.at(-1)?.invocation.id}`,
    );
  });

  test("a queued invocation links to the holder of its key and to the root cause", async () => {
    const { items } = await harness.holdfast.admin.invocations.list({
      status: ["queued"],
      service: "cart",
      key: "ada",
    });
    const page = await harness.open(`/invocations/${items[0]?.id}`);
    await page.getByRole("heading", { name: "Blocking chain" }).waitFor();
    assert.deepEqual(await page.locator(".blockers a").allInnerTexts(), ["cart/ada/pay", "bank/charge"]);
    await page.getByRole("link", { name: "ada", exact: true }).click();
    await summary(page, /^Locked by pay/);
  });

  test("a deadlock is shown as a cycle, and killing one invocation resolves it", async () => {
    const page = await harness.open("/objects/ring/a");
    await page
      .getByText(/This deadlock lasts until one of the invocations is cancelled or killed$/)
      .waitFor();
    assert.equal(await page.locator(".blockers .ring").count(), await page.locator(".blockers li").count());
    const { blockedBy } = await harness.holdfast.admin.state.queue("ring", "a");
    await harness.holdfast.admin.invocations.kill(blockedBy?.chain.at(-1)?.invocation.id ?? "");
    await summary(page, "This key is not locked");
  });

  test("the page reports that its state has been cleared", async () => {
    const { state } = harness.holdfast.admin;
    await state.patch("cart", "cleared", { entries: { count: 1 } });
    const page = await harness.open("/objects/cart/cleared");
    await page.getByRole("button", { name: "Edit count" }).waitFor();
    await state.clear("cart", "cleared");
    await page.getByText("The state has changed since it was loaded.").waitFor();
    await press(page, "Refresh");
    await page.getByText("This key has no state.").waitFor();
    assert.equal(await page.getByText("The state has changed").count(), 0);
  });

  test("an entry is saved with the version that was read, and a conflict shows both values", async () => {
    const { state } = harness.holdfast.admin;
    const page = await harness.open("/objects/cart/bob");
    await press(page, "Edit count");
    const value = page.getByLabel("count as JSON");
    assert.equal(await value.inputValue(), "7");
    await value.fill("seven");
    await press(page, "Save");
    await page.getByText("Invalid JSON").waitFor();
    await state.patch("cart", "bob", { entries: { count: 8 } });
    await value.fill("70");
    await press(page, "Save");
    await page.getByText("The state was changed after you opened it").waitFor();
    assert.equal(await page.getByLabel(/^Current value/).innerText(), "8");
    assert.equal((await state.get("cart", "bob")).entries["count"], 8);
    await press(page, "Overwrite");
    await until(async () => (await state.get("cart", "bob")).entries["count"] === 70, "the change");
    await press(page, "Edit count");
    await pressAndConfirm(page, "Remove entry");
    await until(async () => !("count" in (await state.get("cart", "bob")).entries), "the removal");
    await press(page, "Add an entry…");
    await page.getByLabel("Name").fill("vip");
    await page.getByLabel("Value as JSON").fill("true");
    await press(page, "Save");
    await until(async () => (await state.get("cart", "bob")).entries["vip"] === true, "the new entry");
  });

  test("a value of ten million characters does not freeze the page", async () => {
    const page = await harness.open("/objects/cart/large");
    await page.getByText("10,000,002 bytes, truncated").waitFor();
    await page.getByText("This value is too large to edit").waitFor();
    assert.ok((await page.content()).length < 1_000_000);
  });
});
