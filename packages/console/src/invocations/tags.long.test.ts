/** Tests finding failures by tag in the console and fixing their input. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { handler, service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { heading, press } from "../../../ui/src/testing/tabs.ts";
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
    await page.getByRole("button", { name: "Remove the filter Tag" }).waitFor();
    await page.locator(`a[href$="${ids.get(ODD)}"]`).waitFor();
    assert.equal(await page.locator("tbody tr").count(), 1);
    await press(page, "Remove the filter Tag");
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
    await press(page, "Run again from the failed step…");
    const dialog = page.getByRole("dialog", { name: "Run 3 invocations again?" });
    await dialog.getByText("Edit the input, or the result of a step").click();
    const editResult = async (step, result) => {
      await dialog.getByLabel("Go on behind the step").fill(step);
      await dialog.getByLabel("as if it had returned").fill(result);
    };
    await editResult("charge", "1");
    await press(dialog, "Show what it would do");
    await dialog.getByText("do what follows it once more").waitFor();
    await editResult("", "");
    await dialog.getByLabel("Fields of the input").fill("{zip");
    await press(dialog, "Show what it would do");
    await dialog.getByText("This is no JSON").waitFor();
    assert.ok(await dialog.getByRole("button", { name: "Run 3 again" }).isDisabled());
    await dialog.getByLabel("Fields of the input").fill('{"zip": "89073"}');
    await press(dialog, "Show what it would do");
    await dialog.getByRole("row", { name: "charge 3 0 0" }).waitFor();
    await press(dialog, "Run 3 again");
    await page.getByText("3 run again.").waitFor();
    await until(() => shipped.length === 3);
    assert.deepEqual([shipped, charged.length], [Array(3).fill("ada 89073"), 6]);
  });

  test("a single restart with an edited input runs after its changes are shown", async () => {
    const page = await harness.open(`/invocations/${ids.get("bob")}`);
    await press(page, "Edit the input…");
    const dialog = page.getByRole("dialog", { name: "Run this again with another input?" });
    await dialog.getByText("Done again").waitFor();
    await dialog.getByLabel("Input").fill('{"customer": "bob", "zip": "10115"}');
    await press(dialog, "Show what it would do");
    await dialog.getByText('$.zip: "bad" → "10115"').waitFor();
    await press(dialog, "Run it again");
    await heading(page, /^Done after/);
    assert.deepEqual([shipped.at(-1), charged.length], ["bob 10115", 6]);
  });
});
