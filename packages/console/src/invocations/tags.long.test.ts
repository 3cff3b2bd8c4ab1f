/** Tests finding failures by tag in the console and fixing their input. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { handler, service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { press, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { HOSTILE } from "../testing/sample-services.ts";

const ODD = `${HOSTILE.slice(0, 200)},a=b`;
const charged: string[] = [];
const shipped: string[] = [];
const shop = service("shop", {
  order: handler({ tags: ({ customer }) => ({ customer }) }, async (ctx, { customer, zip }) => {
    await ctx.run("charge", () => void charged.push(customer));
    await ctx.run("ship", () => {
      if (zip === "bad") throw new TerminalError("no such place");
      shipped.push(`${customer} ${zip}`);
    });
  }),
});

describe("tags and edits in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([shop]);
  const ids = new Map<string, string>();

  before(async () => {
    for (const customer of ["ada", "ada", "ada", "bob", "bob", ODD]) {
      const id = await harness.send(["shop", "order"], { customer, zip: "bad" });
      ids.set(customer, id);
      await assert.rejects(harness.holdfast.invocation(id).attach());
    }
  });

  test("failures and counts show a tag's values, and each value links to its list", async () => {
    const page = await harness.open("/failures");
    const top = async (name) => (await page.getByRole("link", { name, exact: true }).boundingBox()).y;
    assert.equal(await top("ada"), await top("bob"), "values stand in one line");
    await page.getByRole("link", { name: /,a=b$/ }).click();
    await page.getByRole("button", { name: "Remove filter: Tag" }).waitFor();
    await page.locator(`a[href$="${ids.get(ODD)}"]`).waitFor();
    assert.equal(await page.locator("tbody tr").count(), 1);
    await press(page, "Remove filter: Tag");
    await press(page, "Count by customer");
    await page.getByText(/^customer: ada \(3\)/).waitFor();
  });

  test("pages with a long value are legible, work with a screen reader and fit the window", async () => {
    await harness.checkUse(["/failures", "/invocations", `/invocations/${ids.get(ODD)}`]);
  });

  test("a bulk restart with an edited input runs only after its plan is shown", async () => {
    const page = await harness.open("/invocations?tags=customer%3Dada");
    await page.locator("tbody tr").first().waitFor();
    await page.getByRole("checkbox").first().check();
    await press(page, "Restart from failed step…");
    const dialog = page.getByRole("dialog", { name: "Restart 3 invocations?" });
    await dialog.getByText("Edit the input or a step result").click();
    const editResult = async (step, result) => {
      await dialog.getByLabel("Step name").fill(step);
      await dialog.getByLabel("New step result").fill(result);
    };
    await editResult("charge", "1");
    await press(dialog, "Preview");
    await dialog.getByText("repeat the later steps").waitFor();
    await editResult("", "");
    await dialog.getByLabel("Input fields to change").fill("{zip");
    await press(dialog, "Preview");
    await dialog.getByText("Invalid JSON").waitFor();
    assert.ok(await dialog.getByRole("button", { name: "Restart 3" }).isDisabled());
    await dialog.getByLabel("Input fields to change").fill('{"zip": "89073"}');
    await press(dialog, "Preview");
    await dialog.getByRole("row", { name: /^charge Succeeded × 3 Keep its result/ }).waitFor();
    await press(dialog, "Restart 3");
    await page.getByText("3 restarted.").waitFor();
    await until(() => shipped.length === 3);
    assert.deepEqual([shipped, charged.length], [Array(3).fill("ada 89073"), 6]);
  });

  test("a single restart with an edited input runs after its changes are shown", async () => {
    const page = await harness.open(`/invocations/${ids.get("bob")}`);
    await press(page, "Edit input and restart…");
    const dialog = page.getByRole("dialog", { name: "Restart with a different input?" });
    await dialog.getByRole("table", { name: "Restart plan" }).waitFor();
    await dialog.getByLabel("Input").fill('{"customer": "bob", "zip": "10115"}');
    await press(dialog, "Preview");
    await dialog.getByText('$.zip: "bad" → "10115"').waitFor();
    await until(
      () => dialog.evaluate((element) => element.contains(document.activeElement)),
      "the focus after Preview",
    );
    await press(dialog, "Restart");
    await summary(page, /^Succeeded after/);
    assert.deepEqual([shipped.at(-1), charged.length], ["bob 10115", 6]);
  });
});
