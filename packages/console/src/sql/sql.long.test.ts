/** Tests the SQL page and the server health page. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { before, describe, test } from "node:test";

import { press, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { HOSTILE, sampleServices } from "../testing/sample-services.ts";

const ROWS = 5_000;
const MANY = `WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n WHERE x < ${ROWS}) SELECT x, 'row ' || x AS text FROM n`;

describe("the SQL and health pages", IN_BROWSER, () => {
  const harness = new ConsoleHarness(sampleServices);

  before(async () => {
    await harness.send(["shop", HOSTILE, "sell"]);
    await harness.reaches("shop", "sell", ({ status }) => status === "completed");
  });

  test("a statement can be written with autocompletion, and its result is shown as a table", async () => {
    const page = await harness.open("/sql");
    const field = page.getByLabel("Statement");
    await page.getByText("sys_invocation", { exact: true }).first().waitFor();
    await field.fill("");
    await field.pressSequentially("SELECT target_service_k");
    await page.getByRole("option", { name: "target_service_key" }).waitFor();
    await page.keyboard.press("Tab");
    await field.pressSequentially(", id FROM sys_invo");
    await page.getByRole("option", { name: "sys_invocation", exact: true }).waitFor();
    await page.keyboard.press("Enter");
    await page.keyboard.press("Control+Enter");
    await summary(page, "1 row");
    const cells = page.getByRole("region", { name: "Result" }).getByRole("cell");
    assert.match((await cells.first().textContent()) ?? "", /^<img src=x/);
    await cells.last().getByRole("link").click();
    await summary(page, /^Succeeded after/);
  });

  test("a result with thousands of rows renders only some of them, and the download contains all", async () => {
    const page = await harness.open(`/sql?${new URLSearchParams({ q: MANY }).toString()}`);
    await summary(page, "5,000 rows");
    assert.ok((await page.getByRole("row").count()) < 200);
    const result = page.getByRole("region", { name: "Result" });
    await result.evaluate((box) => box.scrollTo(0, box.scrollHeight));
    await page.getByText(`row ${ROWS}`, { exact: true }).waitFor();
    for (const [kind, read] of [
      ["CSV", (text: string) => text.split("\r\n").length - 1],
      ["JSON", (text: string) => (JSON.parse(text) as unknown[]).length],
    ] as const) {
      const [saved] = await Promise.all([
        page.waitForEvent("download"),
        page.getByRole("link", { name: `Download ${kind}` }).click(),
      ]);
      assert.equal(read(await readFile(await saved.path(), "utf8")), ROWS, kind);
    }
  });

  test("a failed query shows the reason and a suggested fix", async () => {
    const page = await harness.open(
      `/sql?${new URLSearchParams({ q: "SELECT stats FROM sys_invocation" }).toString()}`,
    );
    await summary(page, "Query failed");
    await page.getByText(/column "stats" does not exist.*Did you mean "status"/).waitFor();
    await page.getByText("Examples").click();
    await press(page, "Handlers that are being retried, with their errors");
    await summary(page, "0 rows");
  });

  test("the health page shows the server's log, disk, versions and changed settings", async () => {
    const page = await harness.open("/health");
    await summary(page, "The server is healthy");
    for (const text of ["Checkpoint and other data", "Durable log position", /^admin\.token = /])
      await page.getByText(text).first().waitFor();
  });

  test("pass the accessibility checks and fit the window", async () => {
    const requested = new URLSearchParams({ q: "SELECT * FROM sys_invocation" }).toString();
    await harness.checkUse(["/sql", `/sql?${requested}`, "/health"]);
  });
});
