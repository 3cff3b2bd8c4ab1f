/** Tests the Repair button and its dialog in a browser. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { heading, press, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness, TOKENS } from "../testing/console-harness.ts";
import { HOSTILE } from "../testing/sample-services.ts";

let isDown = true;
const executed: string[] = [];

async function order(ctx, { name, error }) {
  await ctx.run("reserve", () => void executed.push(`reserve ${name}`));
  await ctx.run("charge", () => {
    if (!isDown) return void executed.push(`charge ${name}`);
    throw error === "retry" ? new Error("the bank is down") : new TerminalError(HOSTILE, { code: error });
  });
}

/** Each test has its own service. */
const services = ["outage", "single", "marked", "legible"].map((name) =>
  service(name, { retry: { attempts: 1 } }, { order }),
);

describe("repairs in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness(services);
  const get = (id) => harness.holdfast.admin.invocations.get(id);
  const dialogOf = (page) => page.getByRole("dialog", { name: "Repair" });
  const mark = (name, code) =>
    harness.holdfast.admin.expectedFailures.add({ service: name, handler: "order", step: "charge", code });

  /** Sends one order for each error during an outage. "retry" pauses its invocation, and any other error fails it. */
  async function outage(name, ...errors) {
    isDown = true;
    const ids = [];
    for (const error of errors) {
      const id = await harness.send([name, "order"], { name: ids.length, error });
      await until(async () => ["paused", "completed"].includes((await get(id)).status), "the failure");
      ids.push(id);
    }
    isDown = false;
    executed.length = 0;
    return ids;
  }

  async function assertExecuted(...expected) {
    await until(() => executed.length >= expected.length, "the repaired steps");
    assert.deepEqual(executed.toSorted(), expected);
  }

  test("after a plain outage, the repair of a period needs one confirmation", async () => {
    await outage("outage", "down", "down", "retry");
    const page = await harness.open("/invocations?service=outage");
    await press(page, "Repair a period…");
    const dialog = dialogOf(page);
    await dialog.getByText("This repair resumes 1 invocation and restarts 2 invocations").waitFor();
    await dialog.getByText(/^holdfast repair --service outage --since \S+ --admin-url/).waitFor();
    assert.equal(await dialog.getByRole("radio").count(), 0);

    // An edited period must be planned before it can be confirmed.
    await dialog.getByLabel("Until").fill("soon");
    await dialog.getByRole("button", { name: "Repair 3", disabled: true }).waitFor();
    await press(dialog, "Update plan");
    await dialog.getByText("Enter a duration such as 2h").waitFor();
    await dialog.getByLabel("Until").fill("50m");
    await press(dialog, "Update plan");
    await dialog.getByText("There is nothing to repair.").waitFor();
    await dialog.getByLabel("Until").fill("");
    await press(dialog, "Update plan");
    assert.deepEqual(executed, []);

    await press(dialog, "Repair 3");
    await dialog.getByText("1 resumed, 2 restarted.").waitFor();
    await assertExecuted("charge 0", "charge 1", "charge 2");
    await dialog.getByRole("link", { name: "View job" }).click();
    await heading(page, /^Repair \d+ invocations/);
  });

  test("an invocation's page repairs it with the keyboard, and a viewer has no button", async () => {
    const [id] = await outage("single", "down");
    const viewed = await harness.open(`/invocations/${id}`, TOKENS["vera:viewer"]);
    await viewed.getByText("The viewer role has read-only access.").waitFor();
    assert.equal(await viewed.getByRole("button", { name: /^Repair/ }).count(), 0);

    const page = await harness.open(`/invocations/${id}`, TOKENS["otto:operator"]);
    await page.getByRole("button", { name: "Repair…" }).press("Enter");
    const dialog = dialogOf(page);
    await dialog.getByRole("button", { name: "Repair 1", disabled: false }).waitFor();
    assert.equal(await page.locator(":focus").innerText(), "Cancel");
    await dialog.getByLabel("Reason").fill("the bank is back");
    await page.keyboard.press("Enter");
    await dialog.getByRole("link", { name: "View restart" }).press("Enter");
    await summary(page, /^Succeeded after/);
    await assertExecuted("charge 0");
    const jobs = await harness.holdfast.admin.invocations.bulkActions();
    assert.ok(jobs.some(({ reason }) => reason === "the bank is back"));
  });

  test("a question is asked once for equal cases, and they are left until it is answered", async () => {
    const ids = await outage("marked", "declined", "declined", "down");
    await mark("marked", "declined");
    const page = await harness.open(`/invocations?ids=${ids.join(",")}`);
    await page.getByRole("row").getByRole("checkbox").first().check();
    await press(page, "Repair…");
    const dialog = dialogOf(page);
    const question = dialog.getByRole("group", { name: /^2 invocations of marked\/order/ });
    await question.waitFor();
    assert.equal(await dialog.getByRole("radio", { checked: true }).count(), 0);
    await press(dialog, "Repair 1");
    await dialog.getByText("0 resumed, 1 restarted, 2 left with open questions.").waitFor();
    await dialog.getByRole("list", { name: "Left unchanged" }).getByText("Open question:").waitFor();
    await assertExecuted("charge 2");

    await press(dialog, "Plan again");
    await question.getByRole("radio", { name: /^Skip \S/ }).check();
    await dialog.getByText("Skipped: 2 invocations").waitFor();
    await question.getByRole("radio", { name: /^Restart \S/ }).check();
    await dialog.getByText(/^holdfast repair .+ --until \S+ --answer \w+=restart/).waitFor();
    await press(dialog, "Repair 2");
    await dialog.getByText("0 resumed, 2 restarted.").waitFor();
    await assertExecuted("charge 0", "charge 1", "charge 2");
  });

  test("the dialog is legible, works with a screen reader and fits the window", async () => {
    await outage("legible", "declined", "down");
    await mark("legible", "declined");
    await harness.checkUse(["/invocations?service=legible"], async (page) => {
      await press(page, "Repair a period…");
      await page.getByRole("radio").first().waitFor();
      assert.equal(await page.locator("dialog img").count(), 0);
    });
  });
});
