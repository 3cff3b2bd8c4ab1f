/** Tests the list and the overview with many invocations: selection, bulk actions, saved views and keyboard shortcuts. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { handler, service, workflow, type Servable } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import type { Page } from "playwright-core";
import { z } from "zod";

import { press, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { HOSTILE } from "../testing/sample-services.ts";

const FAILING = 6;
let isFixed = false;

const bank = service("bank", {
  charge: handler({ retry: { initial: "1h", max: "1h" } }, async () => {
    if (!isFixed) throw new Error(`connection refused ${HOSTILE}`);
    return "paid";
  }),
  later: async () => "done",
});
const deploy = workflow("deploy", { promises: { approval: z.boolean() } }, async (ctx) =>
  ctx.promise("approval"),
);
const services: readonly Servable[] = [bank, deploy];

describe("many invocations in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness(services);

  const statuses = async (): Promise<readonly string[]> => {
    const { items } = await harness.holdfast.admin.invocations.list({ service: "bank", handler: "charge" });
    return items.map(({ status }) => status).toSorted();
  };
  const choose = (page: Page, row: number) =>
    page
      .getByRole("checkbox", { name: /^Select bank/ })
      .nth(row)
      .check();

  before(async () => {
    for (let index = 0; index < FAILING; index++) await harness.send(["bank", "charge"]);
    await harness.send(["deploy", HOSTILE, "run"]);
    await harness.holdfast.send(bank.later, undefined, { delay: "2h" });
    await until(async () => (await statuses()).every((status) => status === "backing-off"), "the failures");
  });

  test("selected rows are paused and resumed without confirmation, and other rows are unchanged", async () => {
    const page = await harness.open("/invocations?reason=retry");
    await summary(page, "6 invocations");
    await choose(page, 0);
    await choose(page, 2);
    const bar = page.getByRole("region", { name: "Selection" });
    await bar.getByText("2 selected").waitFor();
    assert.equal(await bar.getByRole("button", { name: "Resume", exact: true }).count(), 0);
    await press(bar, "Pause");
    await page.getByText("2 paused.").waitFor();
    await summary(page, "4 invocations");
    assert.equal((await statuses()).filter((status) => status === "paused").length, 2);
  });

  test("on a phone, the selection bar keeps its height when it offers more actions", async () => {
    const page = await harness.openApart("/invocations");
    await page.setViewportSize({ width: 390, height: 844 });
    await choose(page, 0);
    const bar = page.getByRole("region", { name: "Selection" });
    const { height } = await bar.boundingBox();
    await press(bar, /^Select all/);
    await bar.getByRole("button", { name: "Restart…" }).waitFor();
    assert.equal((await bar.boundingBox()).height, height);
    await press(bar, "Kill…");
    await page.getByRole("dialog", { name: /^Kill/ }).waitFor();
    await page.context().close();
  });

  test("a request to stop a bulk action shows its error", async () => {
    const page = await harness.openApart("/invocations?reason=retry");
    const json = { id: "bulk_1", matched: 1, done: 0, failedCount: 0, leftOutCount: 0, finished: false };
    await page.route("**/bulk**", (route) =>
      route.request().method() === "GET" || route.request().url().endsWith("/bulk")
        ? route.fulfill({ json })
        : route.fulfill({ status: 403, json: { code: "forbidden", message: "Stopping is not allowed" } }),
    );
    await choose(page, 0);
    await press(page.getByRole("region", { name: "Selection" }), "Pause");
    await press(page, "Stop");
    await page.getByRole("alert").getByText("Stopping is not allowed").waitFor();
    await page.context().close();
  });

  test("the overview resumes all paused invocations after showing their count", async () => {
    const page = await harness.open("/");
    await page
      .getByRole("link", { name: /bank\/charge/ })
      .first()
      .click();
    await press(page, "Resume after fixing the cause…");
    const question = page.getByRole("dialog", { name: "Resume 2 invocations?" });
    await press(question, "Cancel");
    assert.equal((await statuses()).filter((status) => status === "paused").length, 2);
    await press(page, "Resume after fixing the cause…");
    await press(question, "Resume 2");
    await page.getByText("2 resumed.").waitFor();
    await until(async () => !(await statuses()).includes("paused"), "nothing is paused");
  });

  test("all matching invocations are retried once the cause is fixed", async () => {
    const page = await harness.open("/invocations?reason=retry&service=bank");
    await summary(page, "6 invocations");
    await choose(page, 0);
    isFixed = true;
    await press(page, "Select all 6");
    await press(page, "Retry now…");
    await press(page, "Retry 6 now");
    await page.getByText("6 retried.").waitFor();
    await until(async () => (await statuses()).every((status) => status === "completed"), "all are paid");
  });

  test("keyboard shortcuts move, select, open and find, and can be turned off", async () => {
    const page = await harness.open("/invocations?service=bank");
    await summary(page, "7 invocations");
    await page.getByRole("row", { name: /bank/ }).nth(1).waitFor();
    for (const key of ["j", "j", "x", "k", "x"]) await page.keyboard.press(key);
    await page.getByText("2 selected").waitFor();
    await page.keyboard.press("/");
    await page.keyboard.type("jx");
    await page.getByText("2 selected").waitFor();
    assert.equal(await page.getByLabel("Search by ID or key").inputValue(), "jx");
    await press(page, "Disable keyboard shortcuts");
    await page.keyboard.press("/");
    assert.equal(
      await page.getByLabel("Search by ID or key").evaluate((field) => field === document.activeElement),
      false,
    );
    await press(page, "Enable keyboard shortcuts");
    await page.keyboard.press("j");
    await page.keyboard.press("Enter");
    await page.waitForURL(/#\/invocations\/inv_/);
  });

  test("a list is sorted by a text column and saved as a named view in the browser", async () => {
    const page = await harness.open("/invocations");
    await summary(page, "8 invocations");
    await press(page, "Target");
    const services = (): Promise<string[]> => page.locator("tbody .of bdi:first-of-type").allTextContents();
    await until(async () => (await services()).at(-1) === "deploy", "the list by service");
    await press(page, "Save this view…");
    await page.getByLabel("View name").fill(`by <b>service</b>`);
    await page.keyboard.press("Enter");
    await page.getByRole("link", { name: "Delayed" }).click();
    await summary(page, "1 invocation");
    await page.getByRole("row", { name: /Scheduled bank\/later Starts in/ }).waitFor();
    await page.reload();
    await page.getByRole("link", { name: "by <b>service</b>" }).click();
    await summary(page, "8 invocations");
    assert.equal(
      await page.getByRole("columnheader", { name: "Target" }).getAttribute("aria-sort"),
      "ascending",
    );
    await press(page, "Delete view: by <b>service</b>");
    await press(page, "Delete view");
    await page.getByRole("link", { name: "by <b>service</b>" }).waitFor({ state: "detached" });
  });

  test("delayed calls are rescheduled and cancelled from the list", async () => {
    const page = await harness.open("/invocations?reason=scheduled");
    await summary(page, "1 invocation");
    await choose(page, 0);
    await press(page, "Reschedule…");
    const question = page.getByRole("dialog", { name: "Reschedule 1 invocation?" });
    const yes = question.getByRole("button", { name: "Reschedule 1" });
    await question.getByLabel("Start in").fill("soon");
    assert.equal(await yes.isDisabled(), true);
    await question.getByLabel("Start in").fill("7d");
    await yes.click();
    await page.getByText("1 rescheduled.").waitFor();
    const { scheduledAt = "" } = await harness.find("bank", "later");
    assert.ok(Date.parse(scheduledAt) - Date.now() > 6 * 86_400_000);
    await page.getByRole("region", { name: "Selection" }).waitFor({ state: "detached" });
    await choose(page, 0);
    await press(page, "Cancel…");
    await press(page, "Cancel 1");
    await page.getByText("1 cancelled.").waitFor();
    assert.equal((await harness.find("bank", "later")).status, "completed");
  });

  test("is legible and works with a screen reader while rows are selected and a dialog is open", async () => {
    await harness.checkUse(["/", "/invocations?sort=reason"], async (page, path) => {
      if (path === "/") return;
      await page.getByRole("checkbox").nth(1).check();
      await page
        .getByRole("button", { name: "Restart…" })
        .or(page.getByRole("button", { name: "Kill…" }))
        .last()
        .click();
      await page.getByRole("dialog").getByRole("button").first().waitFor();
    });
  });

  test("a confirmed action skips the invocations that were created after it was counted", async () => {
    const { invocations } = harness.holdfast.admin;
    const counted = await harness.send(["deploy", "counted-1", "run"]);
    await harness.send(["deploy", "counted-2", "run"]);
    const { createdAt } = await invocations.get(counted);
    const after = new Date(Date.parse(createdAt) - 1).toISOString();
    const page = await harness.open(`/invocations?service=deploy&createdAfter=${after}`);
    await page
      .getByRole("checkbox", { name: /^Select deploy/ })
      .first()
      .check();
    await press(page, "Select all 2");
    await press(page, "Kill…");
    await page.getByRole("button", { name: "Kill 2" }).waitFor();
    const late = await harness.send(["deploy", "late", "run"]);
    await press(page, "Kill 2");
    await page.getByText("2 killed.").waitFor();
    await page.getByRole("region", { name: "Selection" }).waitFor({ state: "detached" });
    assert.notEqual((await invocations.get(late)).status, "completed");
  });
});
