import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";

import { TerminalError, workflow } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";
import { TemporaryDirectory } from "@holdfast/testkit";

import { press } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER, launch } from "../../../ui/src/testing/browser.ts";

test(
  "the incident of one failed workflow names its key, and offers a mark and a repair",
  IN_BROWSER,
  async () => {
    // The server serves the most recent build of the console.
    execFileSync(process.execPath, [
      join(import.meta.dirname, "../../../../tools/package/library.mjs"),
      "console",
    ]);
    await using opened = new AsyncDisposableStack();
    let isDown = true;
    const deploy = workflow("deploy", (ctx) =>
      ctx.run("start", () => {
        if (isDown) throw new TerminalError("no capacity", { code: "full" });
      }),
    );
    const dir = opened.use(new TemporaryDirectory()).path;
    const engine = opened.use(
      await Holdfast.open({ dir, services: [deploy], onWarning: () => {}, console: { port: 0 } }),
    );
    await engine.send(deploy, "web-13");
    const page = await opened.adopt(await launch(), (one) => one.close()).newPage();
    await page.goto(engine.consoleUrl);
    const incident = page.getByRole("link", {
      name: "deploy/run has permanent failures that no caller received",
    });
    await incident.click();
    await page
      .getByRole("banner")
      .getByText(/non-urgent incident|problem/)
      .waitFor();
    await page.getByRole("link", { name: /^web-13 · inv_/ }).waitFor();

    await page.getByRole("link", { name: "Mark code full in start as expected" }).click();
    await press(page, "Mark as expected");
    await page
      .getByRole("list", { name: "Expected failures" })
      .getByText("deploy/run, code full in start")
      .waitFor();
    await page
      .getByRole("link", { name: "deploy/run has permanent failures that have not been repaired" })
      .waitFor();
    await press(page, "Remove mark");

    isDown = false;
    await incident.click();
    await press(page, "Repair…");
    await press(page, "Repair 1");
    await page.getByText("0 resumed, 1 restarted.").waitFor();
    await press(page, "Close");
    await page.getByRole("heading", { name: "Calls to deploy/run failed permanently" }).waitFor();
  },
);
