/** Tests what an invocation's page shows for a step: its idempotency key, its executions, and a large result in full. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { describe, test } from "node:test";

import { service } from "@holdfast/sdk";

import { press } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";

const STATEMENT = `${"ä ".repeat(50_000)}the last line`;
const keys: string[] = [];
const bills = service("bills", {
  pay: async (ctx) => {
    const charge = ({ idempotencyKey }) => {
      if (keys.push(idempotencyKey) === 1) throw new Error("the bank is down");
      return STATEMENT;
    };
    await ctx.run("charge", charge, { retry: { attempts: 2, initialInterval: "1ms" } });
  },
  lose: (ctx) =>
    ctx.run("charge", () => assert.fail("no response"), { retry: { attempts: 2, initialInterval: "1ms" } }),
});

describe("a step in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([bills]);

  test("shows its key and executions, and its full result can be viewed and saved", async () => {
    const id = await harness.send(["bills", "pay"]);
    await harness.reaches("bills", "pay", ({ result }) => result === "success");
    const page = await harness.open(`/invocations/${id}`);
    await page.locator("summary", { hasText: "executed 2 times" }).click();
    await page.getByText(`Executed 2 times, with the idempotency key ${keys[0]}`).waitFor();
    assert.equal(await page.getByText("the last line").count(), 0);
    await press(page, "Show full value");
    await page.getByText("the last line").waitFor();
    const [download] = await Promise.all([page.waitForEvent("download"), press(page, "Download")]);
    assert.equal(await readFile(await download.path(), "utf8"), JSON.stringify(STATEMENT));
  });

  test("shows an unknown outcome, which an operator can record", async () => {
    const id = await harness.send(["bills", "lose"]);
    await harness.reaches("bills", "lose", ({ result }) => result === "failure");
    const page = await harness.open(`/invocations/${id}`);
    await page.locator("summary", { hasText: "outcome: unknown" }).click();
    await press(page, "Record outcome…");
    await page.getByLabel("done", { exact: true }).check();
    await page.getByLabel("Result (JSON, optional)").fill('"r-17"');
    await page.getByRole("button", { name: "Record outcome", exact: true }).click();
    await page.locator("summary", { hasText: "outcome: done (recorded by an operator)" }).waitFor();
  });
});
