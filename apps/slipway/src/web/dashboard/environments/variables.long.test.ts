/** Tests editing, replacing and removing variables in a browser. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";

import type { Page } from "playwright-core";

import { press } from "../../../../../../packages/ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../../../../packages/ui/src/testing/browser.ts";
import { SlipwayClient } from "../../api/client.ts";
import { DashboardHarness } from "../testing/dashboard-harness.ts";

describe("variables in the dashboard", IN_BROWSER, () => {
  let harness: DashboardHarness;
  let page: Page;
  const set = (name: string, value: string, isSecret = false) =>
    new SlipwayClient({ url: harness.url }).setVariable({ project: "shop" }, name, { value, isSecret });
  const stored = async (name: string) =>
    (await new SlipwayClient({ url: harness.url }).variables({ project: "shop" })).find(
      (each) => each.name === name,
    )?.value;
  const listed = (value: string) => page.getByRole("listitem").getByText(value, { exact: true }).waitFor();
  const valueField = () => page.locator("[name=value]");

  before(async () => {
    harness = await DashboardHarness.start();
    await harness.world.deploy({ name: "shop", origin: "/shop" });
    await set("MODE", "first");
    await set("TOKEN", "hidden", true);
    page = await harness.open("/projects/shop/production/variables");
  });
  after(() => harness[Symbol.asyncDispose]());

  test("a plain variable stays plain when it is edited or entered again", async () => {
    await press(page, "Edit MODE");
    assert.equal(await valueField().inputValue(), "first");
    await valueField().fill("second");
    await press(page, "Save");
    await listed("second");
    await page.getByLabel("Name").fill("MODE");
    await page.keyboard.type("\nthird");
    await press(page, "Save");
    await listed("third");
    // An event can update the list before the response arrives and clears the form.
    await page.getByRole("button", { name: "Save", exact: true, disabled: false }).waitFor();
  });

  test("Enter saves the value, and only Shift+Enter adds a line", async () => {
    await page.getByLabel("Name").fill("MODE");
    await page.keyboard.type("\none");
    await page.keyboard.press("Shift+Enter");
    await page.keyboard.type("two\n");
    await page.getByRole("listitem").getByText(/two/).waitFor();
    assert.equal(await stored("MODE"), "one\ntwo");
  });

  test("an edit keeps the line breaks of an untouched value", async () => {
    const value = "a\r\nb\rc\n";
    await set("LINES", value);
    await press(page, "Edit LINES");
    await press(page, "Save");
    await page.getByText("To import a .env file").waitFor();
    assert.equal(await stored("LINES"), value);
  });

  test("an edit does not overwrite a change that arrived while the form was open", async () => {
    await press(page, "Edit MODE");
    await harness.world.advance("1s");
    await set("MODE", "theirs");
    await listed("theirs");
    await press(page, "Save");
    await page.getByText("Setting MODE was rejected").waitFor();
    await press(page, "Cancel");
  });

  test("replacing or removing a secret needs confirmation", async () => {
    await valueField().fill("MODE=1\nTOKEN=2");
    await press(page, "Save");
    await page
      .getByText("You cannot recover the current secret value of TOKEN. MODE will become secret.")
      .waitFor();
    await page.keyboard.press("Enter");
    await press(page, "Remove TOKEN");
    await press(page.getByRole("dialog", { name: "Remove TOKEN from production?" }), "Remove");
    await page.getByRole("button", { name: "Remove TOKEN" }).waitFor({ state: "detached" });
    await listed("theirs");
  });
});
