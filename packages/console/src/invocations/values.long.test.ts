/** Tests that inputs, results and state are visible, and that the console does not alter their numbers. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { object, service, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { servePartitions } from "../../../server/src/hosts/standalone/testing/partitions.ts";
import { press, pressAndConfirm, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness, TOKENS } from "../testing/console-harness.ts";

const math = service("math", { double: async (_ctx, n: number) => 2 * n });

const box = object("box", { echo: async () => {} });
const flow = workflow("flow", { promises: { approval: z.unknown() } }, async (ctx) =>
  ctx.promise("approval"),
);

const ID = "9223372036854775807";
const VALUE = `{"id":${ID},"sum":0.12345678901234567891,"huge":1e400,"float":1.0,"note":"old"}`;
const EDITED = VALUE.replace("old", "new");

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

  test("a JavaScript handler is not sent an integer that it would round", async () => {
    const page = await harness.open("/services/math");
    await page.getByLabel("Input").fill(ID);
    await press(page, "Call");
    await page.getByText(/which JavaScript rounds/).waitFor();
  });

  test("numbers stay exact in calls, restarts, state, promises, schedules and SQL", async (t) => {
    const { adminUrl, servers } = await servePartitions(t, [box, flow], { "partitions.count": 2 });
    for (const { engine } of servers)
      engine.tables.deployments.get(engine.tables.service("box").deployment).manifest.sdk =
        "restate-sdk-go/1.2.0";
    await using page = await harness.newTab();
    const open = (path: string) => page.goto(`${adminUrl}/#/${path}`);
    const shows = (label: string, json: string) =>
      until(
        async () =>
          (await page.locator(`pre[aria-label=${label}]`).last().innerText()).replaceAll(/\s/g, "") === json,
        `${label}: ${json}`,
      );
    const edit = async () => {
      const field = page.locator("textarea");
      await field.fill((await field.inputValue()).replace("old", "new"));
    };
    const call = async (name: string) => {
      await open(`services/${name}`);
      await page.getByLabel("Key", { exact: true }).fill("a");
      await page.getByLabel("Input").fill(VALUE);
      await press(page, "Call");
      await page.getByRole("link", { name: "View invocation", exact: true }).click();
      await shows("Input", VALUE);
    };

    await call("box");
    await press(page, "Edit input and restart…");
    await edit();
    await press(page, "Preview");
    await press(page, "Restart");
    await shows("Input", EDITED);

    await open("objects/box/a");
    await press(page, "Add an entry…");
    await page.getByLabel("Name").fill("order");
    await page.getByLabel("Value").fill(VALUE);
    await press(page, "Save");
    await press(page, "Edit order");
    await edit();
    await press(page, "Save");
    await shows("order", EDITED);

    await call("flow");
    await page.getByLabel("Value").fill(VALUE);
    await pressAndConfirm(page, "Resolve");
    await summary(page, /^Succeeded/);
    await page.locator(".journal").getByText("promise approval").click();
    await shows("Result", VALUE);

    await open("schedules");
    await press(page, /^Add a schedule/);
    await page.getByLabel("Name", { exact: true }).fill("rare");
    await page.getByLabel("Input").fill(VALUE);
    await page.getByLabel("Cron expression").fill("0 0 29 2 *");
    await page.getByText("Advanced options").click();
    await page.getByLabel("Key", { exact: true }).fill("a");
    await press(page, "Create");
    await page.getByText(VALUE).waitFor();

    await open("sql");
    await page.getByLabel("Statement").fill(`SELECT ${ID}`);
    await press(page, "Run");
    await page.locator("td", { hasText: ID }).waitFor();
  });
});
