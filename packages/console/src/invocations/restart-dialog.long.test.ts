/** Tests restarting failed runs from the console, and comparing two runs side by side. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { service, TerminalError, workflow, type Servable } from "@holdfast/sdk";

import { press, pressAndConfirm, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { HOSTILE } from "../testing/sample-services.ts";

/** The steps that fail until they are fixed, and the execution count of each step. */
const broken = new Set(["migrate", "charge"]);
const executed = new Map<string, number>();

function perform(name: string): string {
  executed.set(name, (executed.get(name) ?? 0) + 1);
  if (broken.has(name)) throw new TerminalError(`${name} is down ${HOSTILE}`);
  return name;
}

const release = workflow("release", {}, async (ctx) => {
  await ctx.run("build", () => perform("build"));
  await ctx.run("migrate", () => perform("migrate"));
  return ctx.run("switch", () => perform("switch"));
});
const orders = service("orders", {
  place: async (ctx) => {
    const item = await ctx.run("reserve", () => perform("reserve"), { undo: () => {} });
    await ctx.run("charge", () => perform("charge"));
    return item;
  },
});
const bills = service(
  "bills",
  { retry: { attempts: 1 } },
  {
    pay: (ctx) => ctx.run("transfer", () => Promise.reject(new Error("the bank is down"))),
  },
);
const services: readonly Servable[] = [release, orders, bills];

describe("restarts in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness(services);
  let released: string;
  let ordered: string;

  before(async () => {
    released = await harness.send(["release", HOSTILE, "run"]);
    ordered = await harness.send(["orders", "place"]);
    await harness.reaches("release", "run", ({ result }) => result === "failure");
    await harness.reaches("orders", "place", ({ result }) => result === "failure");
  });

  test("the dialogs and the comparison are legible, work with a screen reader and fit the window", async () => {
    await harness.checkUse(
      [
        `/invocations/${ordered}`,
        `/invocations/${released}/compare`,
        `/invocations/${released}/compare/${ordered}`,
      ],
      async (page, path) => {
        if (path.endsWith(ordered) && !path.includes("compare")) {
          await press(page, "Restart from failed step…");
          await page.getByRole("table", { name: "Restart plan" }).waitFor();
        } else if (path.endsWith(ordered)) await page.locator(".compared summary").first().click();
      },
    );
  });

  test("a failed workflow restarts from its failed step", async () => {
    broken.delete("migrate");
    const page = await harness.open(`/invocations/${released}`);
    await pressAndConfirm(page, "Restart from failed step", "Restart");
    await summary(page, /^Succeeded after/);
    assert.deepEqual(Object.fromEntries(executed), {
      build: 1,
      migrate: 2,
      switch: 1,
      reserve: 1,
      charge: 1,
    });
    assert.equal((await harness.find("release", "run")).restartedFrom, released);

    await page.getByRole("link", { name: "Compare…" }).click();
    await page.getByRole("link", { name: /^Original run/ }).click();
    // The label also compares the durations, which depend on the machine.
    await summary(
      page,
      /^First difference: step migrate \(failed in the first run(, (faster|slower) in the second run)?\)/,
    );
    assert.equal(await page.locator(".compared li").count(), 3);
    await page.getByRole("link", { name: "Show all steps" }).click();
    await page.getByText("step build").waitFor();
  });

  test("the steps that would be repeated are shown first, and the restart can be cancelled", async () => {
    const page = await harness.open(`/invocations/${ordered}`);
    await press(page, "Restart from failed step…");
    const dialog = page.getByRole("dialog", { name: "Restart from the failed step?" });
    await dialog.getByRole("row", { name: "reserve Undone Run it again" }).waitFor();
    await press(dialog, "Cancel");
    assert.equal((await harness.find("orders", "place")).id, ordered);
  });

  test("a run continues with an edited step result", async () => {
    const page = await harness.open(`/invocations/${ordered}`);
    await page.getByText("step charge").first().click();
    await press(page, "Edit result and restart…");
    const dialog = page.getByRole("dialog", { name: "Restart with a different result for step charge?" });
    // The kept part of the journal contains a step that was undone.
    await dialog.getByRole("checkbox", { name: /^Confirm/ }).check();
    await dialog.getByLabel("Result as JSON").fill("paid in cash");
    await press(dialog, "Restart");
    await dialog.getByText("Invalid JSON").waitFor();
    await dialog.getByLabel("Result as JSON").fill('"paid in cash"');
    await press(dialog, "Restart");
    await summary(page, /^Succeeded after/);
    await page.getByText("step charge").click();
    await page.getByText('"paid in cash"', { exact: true }).waitFor();
    assert.equal(executed.get("charge"), 1);
  });

  test("a run restarts from any of its steps", async () => {
    broken.clear();
    const page = await harness.open(`/invocations/${ordered}`);
    await page.getByText("step reserve").first().click();
    await press(page, "Restart from here…");
    await page.getByRole("dialog", { name: "Restart from step reserve?" }).waitFor();
    await press(page, "Restart");
    await summary(page, /^Succeeded after/);
    assert.deepEqual([executed.get("reserve"), executed.get("charge")], [2, 2]);
  });

  test("a paused run's step can be given a result, and invalid JSON is rejected", async () => {
    const id = await harness.send(["bills", "pay"]);
    const page = await harness.open(`/invocations/${id}`);
    const give = async (text: string): Promise<void> => {
      await press(page, "Set step result…");
      await page.getByLabel("Result (JSON)").fill(text);
      await press(page, "Set result");
    };
    await give("paid");
    await page.getByText("paid is not valid JSON").waitFor();
    await give('"paid"');
    assert.equal(await harness.holdfast.invocation(id).attach(), "paid");
  });
});
