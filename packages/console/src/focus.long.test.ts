/** Tests where the keyboard focus goes when the focused element is removed or disabled. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { object } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { press, pressAndConfirm, summary } from "../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "./testing/console-harness.ts";

const notes = object("notes", {
  async add(ctx) {
    ctx.state.set("title", ctx.key);
    ctx.stream(`notes/${ctx.key}`).write(ctx.key);
  },
});

describe("the keyboard focus", IN_BROWSER, () => {
  const harness = new ConsoleHarness([notes]);
  const add = async (key: string): Promise<void> => {
    const id = await harness.send(["notes", key, "add"]);
    await until(
      async () =>
        (await harness.holdfast.admin.invocations.list({ ids: [id], result: "success" })).items.length > 0,
    );
  };

  test("moves from a deleted row to the next row, the previous row, or the heading", async () => {
    for (const key of "abc") await add(key);
    const page = await harness.open("/streams");
    for (const [deleted, focused] of [
      ["notes/b", "notes/c"],
      ["notes/c", "notes/a"],
      ["notes/a", "Streams"],
    ]) {
      await pressAndConfirm(page.locator(".data > li", { hasText: deleted }), "Delete");
      await page.locator(":is(li, h1):focus", { hasText: focused }).waitFor();
    }
  });

  test("stays in the section of a removed state entry", async () => {
    await add("d");
    const page = await harness.open("/objects/notes/d");
    await press(page, /^Edit/);
    await press(page, /^Remove/);
    await press(page.getByRole("dialog", { name: "Remove the entry title of notes/d?" }), "Remove entry");
    await page
      .getByRole("button", { name: /^(Edit|Remove)/ })
      .first()
      .waitFor({ state: "detached" });
    await page.locator("h2:focus", { hasText: "State" }).waitFor();
  });

  test("stays in a dialog, returns to a re-enabled button, and never moves to another button", async () => {
    await add("e");
    const page = await harness.open("/streams?prefix=notes/e");
    await press(page, "Delete…");
    const cancel = page.getByRole("button", { name: "Cancel" });
    await cancel.evaluate((button) => (button.disabled = true));
    await page.locator("dialog .actions:focus").waitFor();
    await cancel.evaluate((button) => (button.disabled = false));
    await cancel.and(page.locator(":focus")).waitFor();
    await cancel.evaluate((button) => button.remove());
    await page.locator("dialog .actions:focus").waitFor();
    await page.keyboard.press("Tab");
    assert.equal(await page.locator(":focus").innerText(), "Delete");
    await page.keyboard.press("Escape");
    await page.locator("button:focus", { hasText: "Delete…" }).waitFor();
  });

  test("does not return to a field that the user has left", async () => {
    const page = await harness.open("/streams?prefix=notes/f");
    await summary(page, "0 streams");
    await page.getByLabel("Name prefix").click();
    await page.getByText("No streams").click();
    await add("f");
    await summary(page, "1 stream");
    assert.equal(await page.locator(":focus").count(), 0);
  });
});
