/** Tests jobs and the audit log in a browser. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { connect } from "@holdfast/client";
import { until } from "@holdfast/testkit";

import { heading, press, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness, TOKENS } from "../testing/console-harness.ts";
import { HOSTILE, sampleServices } from "../testing/sample-services.ts";

describe("jobs and the audit log", IN_BROWSER, () => {
  const harness = new ConsoleHarness(sampleServices);
  let job: string;

  before(async () => {
    await harness.send(["bank", "add"], 1);
    await harness.send(["shop", HOSTILE, "open"]);
    await harness.reaches("bank", "add", ({ status }) => status === "completed");
    const { adminUrl, ingressUrl } = harness.server;
    const otto = connect({ url: ingressUrl, adminUrl, adminToken: TOKENS["otto:operator"] }).admin;
    const { invocations } = otto.because(`the shop is closed ${HOSTILE}`);
    ({ id: job } = await invocations.bulk({
      action: "kill",
      filter: { createdAfter: "2020-01-01T00:00:00Z" },
    }));
    await until(async () => (await invocations.bulkProgress(job)).finished);
  });

  test("are legible, work with a screen reader and fit the window", async () => {
    const paths = ["/jobs", `/jobs/${job}`, "/audit", "/audit?name=nobody", "/jobs/bulk_none"];
    await harness.checkUse(paths);
  });

  test("a job shows its counts, its reason, and a line for each rejected invocation", async () => {
    const page = await harness.open("/jobs");
    await summary(page, "No bulk actions are running");
    await page.getByRole("link", { name: "Kill 2 invocations" }).click();
    await heading(page, "Kill 2 invocations");
    await page.getByText("Applied to 1 of 2 invocations, 1 rejected").waitFor();
    await page.getByText("otto", { exact: true }).waitFor();
    assert.equal(await page.locator("img").count(), 0);
    const { id } = await harness.find("bank", "add");
    await page.getByRole("link", { name: id }).click();
    await summary(page, /^Succeeded after/);
  });

  test("a reason entered in a dialog appears in the audit log with the operator's name", async () => {
    const { id } = await harness.find("bank", "add");
    const page = await harness.open(`/invocations/${id}`, TOKENS["otto:operator"]);
    await press(page, "Restart…");
    const dialog = page.getByRole("dialog", { name: /^Restart from/ });
    await dialog.getByLabel(/^Reason/).fill("the bank was closed");
    await press(page, "Restart");
    await harness.reaches("bank", "add", ({ restartedFrom }) => restartedFrom === id);
    await page.getByRole("link", { name: "Audit log" }).click();
    await summary(page, /changes$/);
    await page.getByLabel("Target, ID or reason").fill("bank was closed");
    await page.keyboard.press("Enter");
    await summary(page, "1 change");
    const [entry] = await page.locator(".audit li").allInnerTexts();
    assert.match(entry ?? "", /otto restarted bank\/add/);
    await page.getByRole("link", { name: "bank/add" }).click();
    await summary(page, /^Succeeded after/);
  });
});
