/** Tests that stray key presses and clicks do not perform actions. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { handler, object, service } from "@holdfast/sdk";
import type { Page } from "playwright-core";
import { z } from "zod";

import { press, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";

const ask = service("ask", { person: async (ctx) => ctx.awakeable().promise });
const cart = object("cart", { add: async (_ctx, item: unknown) => item });
const Mail = z.object({ header: z.string().default("a\r\nb"), subject: z.string(), body: z.string() });
const mail = service("mail", { echo: handler({ input: Mail }, async (_ctx, input) => input) });

async function endComposition(page: Page): Promise<void> {
  const devtools = await page.context().newCDPSession(page);
  await devtools.send("Input.dispatchKeyEvent", {
    type: "keyDown",
    key: "Enter",
    text: "\r",
    windowsVirtualKeyCode: 229,
  });
}

describe("forms and dialogs", IN_BROWSER, () => {
  const harness = new ConsoleHarness([ask, cart, mail]);
  const openWaiting = async () => harness.open(`/invocations/${await harness.send(["ask", "person"])}`);

  test("a second Enter dismisses a confirmation, and a held Enter does nothing", async () => {
    const page = await openWaiting();
    await page.getByLabel("Value").fill("true");
    for (const name of ["Resolve…", "Cancel…", "Kill…"]) {
      await page.getByRole("button", { name }).focus();
      for (let repeats = 0; repeats < 4; repeats++) await page.keyboard.down("Enter");
      await page.keyboard.up("Enter");
      await page.getByRole("dialog").waitFor();
      await page.keyboard.press("Enter");
      await page.locator("dialog").waitFor({ state: "detached" });
      assert.equal(await page.locator(":focus").innerText(), name);
    }
    await press(page, "Reject…");
    await page.keyboard.type("still open\n");
    await summary(page, /still open$/);
  });

  test("without a schema, resolving needs a value or the explicit choice of none", async () => {
    const page = await openWaiting();
    await press(page, "Resolve…");
    await page.getByText("This field is required.").waitFor();
    assert.equal(await page.getByRole("dialog").count(), 0);
    await page.getByLabel("Value as JSON", { exact: true }).fill("42");
    await page.getByLabel("Resolve without data").check();
    await press(page, "Resolve…");
    await page.getByText("The handler continues without a value.").waitFor();
    await press(page, "Resolve");
    await summary(page, /^Succeeded/);
    const { id } = await harness.find("ask", "person");
    assert.equal((await harness.holdfast.admin.invocations.get(id)).value?.json, undefined);
  });

  test("the Enter that ends an IME composition does not submit", async () => {
    const page = await openWaiting();
    await press(page, "Reject…");
    await page.keyboard.type("first");
    await endComposition(page);
    await page.keyboard.type(" second\n");
    await summary(page, /first second$/);
  });

  test("only Shift+Enter adds a line to a string, and an untouched string keeps its CRLF", async () => {
    const page = await harness.open("/services/mail");
    await page.getByLabel("header").focus();
    await page.keyboard.type("\nhello\none");
    await endComposition(page);
    await page.keyboard.press("Shift+Enter");
    await page.keyboard.type("two\n");
    assert.deepEqual(JSON.parse(await page.getByLabel("Result").innerText()), {
      header: "a\r\nb",
      subject: "hello",
      body: "one\ntwo",
    });
  });

  test("Enter in the key moves to the input, and a call is not sent twice without confirmation", async () => {
    const page = await harness.open("/services/cart");
    await page.getByLabel("Key", { exact: true }).focus();
    await page.keyboard.type("ada\n42");
    await page.getByRole("button", { name: "Call", exact: true }).hover();
    const click = async (clickCount: number) => {
      await page.mouse.down({ clickCount });
      await page.mouse.up({ clickCount });
    };
    await click(1);
    assert.equal(await page.getByLabel("Result").innerText(), "42");
    await page.getByRole("button", { name: "Call", exact: true }).hover();
    await click(2);
    assert.equal(await page.getByRole("dialog").count(), 0);
    await press(page, "Call");
    await press(page.getByRole("dialog", { name: /^Send the same call to \w+\/\S+ again\?/ }), "Cancel");
    assert.equal((await harness.holdfast.admin.invocations.list({ service: "cart" })).items.length, 1);
  });
});
