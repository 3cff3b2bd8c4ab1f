/** Tests the overview's charts and its table of services in a browser. */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { dragAcross, press, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";

const till = () =>
  service("till", {
    sell: async (_ctx, isDeclined: boolean) => {
      if (isDeclined) throw new TerminalError("declined");
    },
  });

describe("the charts", IN_BROWSER, () => {
  const harness = new ConsoleHarness([till()]);
  const slider = (page, name) => page.getByRole("slider", { name, exact: true });
  const query = (page) => new URLSearchParams(page.url().split("?")[1]);

  before(async () => {
    const { url } = await harness.serve([till()]);
    await harness.holdfast.admin.deployments.register({ url, release: "v2" });
    for (const isDeclined of [false, false, false, true]) await harness.send(["till", "sell"], isDeclined);
    await until(async () => (await harness.holdfast.admin.counts()).inFlight === 0, "the end of all calls");
  });

  test("the overview shows the failure rate, the percentiles, the release and the service's status", async () => {
    const page = await harness.open("/?last=15m");
    const failures = page.getByRole("figure", { name: "Failure rate" });
    await failures.getByText("25% of attempts: 0 retried, 1 permanent").waitFor();
    await failures
      .getByText(/till v2$|^\d changes$/)
      .first()
      .waitFor();
    // The markers may be in any of the last intervals, depending on the speed of the machine.
    const chart = slider(page, "Failure rate");
    await chart.press("End");
    await until(async () => {
      if ((await chart.getAttribute("aria-valuetext")).includes("till v2")) return true;
      await chart.press("ArrowLeft");
      return false;
    }, "the name of the release");
    await page
      .getByRole("figure", { name: "Latency" })
      .getByText(/p50 [\d.]+m?s p99 [\d.]+m?s$/)
      .waitFor();
    await page.getByRole("row", { name: /^till Degraded 4 25%/ }).waitFor();
    await failures.getByRole("link", { name: "Failures" }).click();
    await page.getByRole("link", { name: "declined" }).waitFor();
  });

  test("a tooltip shows the interval under the pointer or the keyboard cursor", async () => {
    const page = await harness.open("/?last=30d");
    const chart = slider(page, "Backlog");
    await chart.hover();
    await chart.locator(".tooltip").getByText("Invocations 0").waitFor();
    await slider(page, "Throughput").press("Home");
    assert.equal(await chart.getAttribute("aria-valuenow"), "0");
    assert.match(
      await slider(page, "Throughput").getAttribute("aria-valuetext"),
      /: Completed 0\/h, Received 0\/h$/,
    );
  });

  test("dragging zooms in, and the selected range leads to exactly its invocations", async () => {
    const page = await harness.open("/?last=6h");
    await slider(page, "Throughput").click();
    assert.equal(query(page).get("from"), null);
    await dragAcross(slider(page, "Throughput"), 0.5, 0.25);
    const selected = page.getByRole("group", { name: "Selected range" });
    await selected.waitFor();
    const minutes = (query(page).get("to") - query(page).get("from")) / 60_000;
    assert.ok(minutes >= 90 && minutes <= 100, `${minutes} minutes`);
    await selected.getByRole("link", { name: "View invocations" }).click();
    await summary(page, /^0 invocations/);
    await page.goBack();
    await selected.getByRole("link", { name: "Reset zoom" }).click();
    await page.locator("[aria-current]", { hasText: "6h" }).waitFor();

    await until(
      async () => (await slider(page, "Throughput").getAttribute("aria-valuemax")) > 60,
      "six hours",
    );
    for (const key of ["End", "Shift+PageDown", "Enter"]) await slider(page, "Throughput").press(key);
    await selected.getByRole("link", { name: "View invocations" }).click();
    await summary(page, /^4 invocations/);
  });

  test("a phone shows one chart at a time, and the charts follow the theme", async () => {
    const page = await harness.openApart("/");
    await page.setViewportSize({ width: 390, height: 844 });
    await press(page, /^Latency/);
    await slider(page, "Latency").waitFor();
    assert.equal(await page.getByRole("figure").count(), 1);
    // The first label of the axis has the color of secondary text.
    const brightest = () =>
      page.locator("canvas").evaluate((canvas) => {
        const { data } = canvas.getContext("2d").getImageData(0, 0, 50, canvas.height);
        return data.reduce(
          (most, red, index) => (index % 4 === 0 && data[index + 3] > 200 ? Math.max(most, red) : most),
          0,
        );
      });
    await until(async () => (await brightest()) > 0 && (await brightest()) < 120, "dark labels");
    await press(page, "Switch to the dark theme");
    await until(async () => (await brightest()) > 120, "light labels");
    await page.context().close();
  });
});
