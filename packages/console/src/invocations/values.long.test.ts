/** Tests that inputs, results and state are visible, and that the console does not alter their numbers. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { service } from "@holdfast/sdk";

import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness, TOKENS } from "../testing/console-harness.ts";

const math = service("math", { double: async (_ctx, n: number) => 2 * n });

describe("values in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([math]);

  test("the input and the result need no click, and the result outlives the journal", async () => {
    const id = await harness.send(["math", "double"], 21);
    const page = await harness.open(`/invocations/${id}`);
    assert.equal(await page.getByLabel("Input").innerText(), "21");
    assert.equal(await page.getByLabel("Result").innerText(), "42");
    await harness.holdfast.admin.invocations.act(id, "purge", { journalOnly: true });
    await harness.open(`/invocations/${id}`);
    await page.getByText("The journal is no longer retained").waitFor();
    assert.equal(await page.getByLabel("Result").innerText(), "42");
    await harness.open(`/invocations/${id}`, TOKENS["vera:viewer"]);
    await page.getByText("Your role cannot view inputs and results.").waitFor();
  });
});
