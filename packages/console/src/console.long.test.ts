/** Tests the console in a browser, against a real server with real handlers. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { until } from "@holdfast/testkit";

import { press, pressAndConfirm, summary } from "../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../ui/src/testing/browser.ts";
import { ConsoleHarness, TOKEN, TOKENS } from "./testing/console-harness.ts";
import { HOSTILE, sampleServices } from "./testing/sample-services.ts";

describe("the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness(sampleServices);

  before(async () => {
    await harness.send(["deploy", "shop@42", "run"], "shop");
    for (const handler of ["charge", "refuse", "statement"]) await harness.send(["bank", handler]);
    await harness.send(["shop", HOSTILE, "open"]);
    await harness.send(["shop", HOSTILE, "sell"]);
    await harness.reaches("bank", "statement", ({ status }) => status === "completed");
    await harness.reaches("bank", "charge", ({ retryCount }) => retryCount > 0);
    await harness.reaches("deploy", "run", ({ waitingFor }) => waitingFor?.[0]?.kind === "promise");
  });

  test("asks for the admin token, keeps it out of the URL, and forgets it on request", async () => {
    const page = await harness.newTab();
    await page.goto(harness.server.adminUrl);
    await page.getByLabel("Admin token").fill("wrong");
    await page.keyboard.press("Enter");
    await page.getByText("This token is not valid.").waitFor();
    await page.getByLabel("Admin token").fill(TOKEN);
    await page.keyboard.press("Enter");
    await page.getByRole("link", { name: "1 Awaiting promise" }).waitFor();
    await page.reload();
    await page.getByRole("link", { name: "1 Awaiting promise" }).waitFor();
    assert.equal(page.url(), `${harness.server.adminUrl}/`);
    await press(page, "Sign out");
    await page.reload();
    await page.getByLabel("Admin token").waitFor();
    await page.close();
  });

  test("has pages that are legible, work with a screen reader and fit the window", async () => {
    const ids = await Promise.all([
      harness.find("deploy", "run"),
      harness.find("bank", "refuse"),
      harness.find("shop", "sell"),
    ]);
    const paths = ["/", "/invocations", "/invocations?status=paused", "/services", "/nowhere"];
    await harness.checkUse([...paths, ...ids.map(({ id }) => `/invocations/${id}`)], async (page, path) => {
      if (path.includes("inv_")) await page.locator(".journal summary").first().click();
    });
  });

  test("the overview counts the waiting invocations, and each count links to its list", async () => {
    const page = await harness.open("/");
    await page.getByRole("link", { name: "1 Awaiting promise" }).waitFor();
    await page.getByRole("link", { name: "1 Queued for key" }).click();
    await summary(page, "1 invocation");
    await page.getByRole("row", { name: /Queued for key shop\// }).waitFor();
  });

  test("the list filters and sorts, and its URL can be shared", async () => {
    const page = await harness.open("/invocations");
    await summary(page, "7 invocations");
    await page.getByLabel("Service", { exact: true }).fill("bank");
    await page.keyboard.press("Enter");
    await summary(page, "4 invocations");
    await press(page, "Duration");
    await summary(page, "3 invocations");
    assert.equal(
      await page.getByRole("columnheader", { name: "Duration" }).getAttribute("aria-sort"),
      "descending",
    );
    const expected = await harness.holdfast.admin.invocations.list({ service: "bank", sort: "duration" });
    const shown = (): Promise<string[]> => page.locator("tbody .of").allInnerTexts();
    await until(async () => (await shown()).length === expected.items.length, "the sorted list");
    assert.deepEqual(
      await shown(),
      expected.items.map(({ target }) => target),
    );

    const other = await harness.open(new URL(page.url()).hash.slice(1));
    await summary(other, "3 invocations");
    await press(other, "Remove filter: Service");
    await summary(other, "3 invocations");
    await other.getByLabel("Filter by").selectOption("Created after");
    await other.getByLabel("Created after").last().fill("yesterday");
    await other.keyboard.press("Enter");
    await other.getByText('"yesterday" is not a valid time').waitFor();
    await other.getByLabel("Search by ID or key").fill("nowhere");
    await press(other, "Search");
    await other.getByText("No invocations match these filters").waitFor();
  });

  test("the header stays on one line on a phone while there is a problem", async () => {
    const page = await harness.openApart("/");
    await page.setViewportSize({ width: 360, height: 800 });
    await page.route("**/health", async (route) => {
      const response = await route.fetch();
      const problems = [{ code: "disk-full", message: "The disk is full" }];
      await route.fulfill({ response, json: { ...(await response.json()), problems } });
    });
    await page.reload();
    await page.getByText("1 problem").waitFor();
    assert.equal(await page.locator("header").evaluate((it) => it.scrollHeight - it.clientHeight), 0);
    await page.close();
  });

  test("untrusted names and errors are rendered as text", async () => {
    const page = await harness.open("/invocations?service=shop");
    await summary(page, "2 invocations");
    const shown = HOSTILE.replace("\u202E", String.raw`\u202e`);
    assert.deepEqual(await page.locator("tbody .of bdi:nth-of-type(2)").allTextContents(), [shown, shown]);
    await page.goto(`${harness.server.adminUrl}/#/invocations/${(await harness.find("bank", "refuse")).id}`);
    await summary(page, /^Failed after .*card declined <img src=x/);
    assert.equal(await page.locator("img").count(), 0);
    assert.match(await page.title(), /^bank\/refuse/);
  });

  test("a viewer sees why an invocation waits, but no payloads and no buttons that the role cannot use", async () => {
    const { id } = await harness.find("deploy", "run");
    const page = await harness.open(`/invocations/${id}`, TOKENS["vera:viewer"]);
    await summary(page, /^Waiting for promise "approval"/);
    await page.getByText("vera, viewer").waitFor();
    await page.getByText("The viewer role has read-only access.").waitFor();
    await page.locator(".journal summary").first().click();
    await page.locator(".journal").getByText("Your role cannot view inputs and results.").waitFor();
    assert.equal(await page.getByRole("button", { name: /^(Pause|Cancel…|Kill…|Resolve…)$/ }).count(), 0);
  });

  test("an operator sees why an invocation waits, and what it has done and called", async () => {
    const { id } = await harness.find("deploy", "run");
    const page = await harness.open(`/invocations/${id}`, TOKENS["otto:operator"]);
    await page.getByText("otto, operator").waitFor();
    await summary(page, /^Waiting for promise "approval"/);
    await page.getByText("step build").click();
    await page.getByText('"image": "shop:1"').waitFor();
    await page.getByText("call bank/add").click();
    await page.getByRole("link", { name: "View invocation", exact: true }).click();
    await summary(page, /^Succeeded after/);
    await page.goBack();
    await summary(page, /^Waiting for promise/);
    await page.getByRole("link", { name: "1 invocation" }).click();
    await page.getByRole("row", { name: /bank\/add/ }).waitFor();
  });

  test("the services page shows the callable services and their deployments", async () => {
    const page = await harness.open("/services");
    await summary(page, "3 services on 1 deployment");
    await page.getByText(harness.handlers.url).waitFor();
    await page.getByRole("link", { name: /^\d in flight$/ }).click();
    await page.getByRole("row", { name: /deploy/ }).waitFor();
  });

  test("an operator settles the promise that a workflow is waiting for", async () => {
    const { id } = await harness.find("deploy", "run");
    const page = await harness.open(`/invocations/${id}`);
    const form = page.getByRole("form", { name: "Promise: approval" });
    await press(form, "Resolve…");
    await form.getByText("Select a value.").waitFor();
    await press(form, "Edit as JSON");
    await form.getByLabel("Value").fill("yes");
    await press(form, "Resolve…");
    await form.getByText("Invalid JSON").waitFor();
    await form.getByLabel("Value").fill('{"ok":"perhaps"}');
    await pressAndConfirm(form, "Resolve");
    await form.getByText(/boolean/).waitFor();
    assert.notEqual((await harness.find("deploy", "run")).status, "completed");
    await press(form, "Edit as form");
    await form.getByLabel("true").check();
    await pressAndConfirm(form, "Resolve");
    await summary(page, /^Succeeded after/);
  });

  test("a result of nine million characters does not freeze the page", async () => {
    const page = await harness.open(`/invocations/${(await harness.find("bank", "statement")).id}`);
    await page.getByText("step print").click();
    await page.getByText("9,000,002 bytes, truncated").waitFor();
    assert.ok((await page.content()).length < 1_000_000);
  });

  test("an operator pauses, resumes and kills an invocation, including with the keyboard", async () => {
    const { id } = await harness.find("bank", "charge");
    const page = await harness.open(`/invocations/${id}`, TOKENS["otto:operator"]);
    const enter = async (name: string): Promise<void> => {
      await page.getByRole("button", { name, exact: true, disabled: false }).focus();
      await page.keyboard.press("Enter");
    };
    await enter("Pause");
    await page.getByText("Paused.", { exact: true }).waitFor();
    assert.equal((await harness.find("bank", "charge")).status, "paused");
    await enter("Resume");
    await page.getByText("Resumed.", { exact: true }).waitFor();
    await enter("Kill…");
    await page.getByRole("dialog", { name: /^Kill this invocation\? .+ inv_/ }).waitFor();
    await page.keyboard.press("Escape");
    assert.notEqual((await harness.find("bank", "charge")).status, "completed");
    await enter("Kill…");
    await enter("Kill invocation");
    await summary(page, /^Killed after/);
    assert.equal((await harness.find("bank", "charge")).result, "failure");
    await enter("Restart…");
    await enter("Restart");
    await summary(page, /^(?!Killed)/);
    const { restartedFrom } = await harness.find("bank", "charge");
    assert.equal(restartedFrom, id);
  });
});
