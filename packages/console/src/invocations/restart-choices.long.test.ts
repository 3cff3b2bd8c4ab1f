/** Tests answering the questions of restarts in the console. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { object, service, TerminalError, type Context } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { press, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";
import { HOSTILE } from "../testing/sample-services.ts";

let isBroken = true;
let gate = Promise.resolve();
const executed: string[] = [];

function step(ctx: Context, name: string): Promise<void> {
  return ctx.run(name, async () => {
    if (name === "charge" && isBroken) throw new TerminalError("declined");
    await gate;
    executed.push(name);
  });
}

async function order(ctx: Context): Promise<void> {
  await step(ctx, "reserve");
  try {
    await step(ctx, "charge");
  } finally {
    await step(ctx, `notify ${HOSTILE}`);
  }
}

const shop = service("shop", { one: order, many: order, retried: order });
const account = object("account", {
  deposit: async (ctx) => {
    const balance = (await ctx.state.get("balance")) ?? 0;
    await step(ctx, "collect");
    await step(ctx, "charge");
    ctx.state.set("balance", balance + 10);
    return balance + 10;
  },
});

describe("the choices of restarts in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([shop, account]);

  const settled = () =>
    until(async () =>
      (await harness.holdfast.admin.invocations.count()).items.every(({ status }) => status === "completed"),
    );

  async function fail(target: string[], count = 1): Promise<string[]> {
    isBroken = true;
    const ids = [];
    while (ids.length < count) ids.push(await harness.send(target));
    await settled();
    isBroken = false;
    executed.length = 0;
    return ids;
  }

  test("a failure group is retried after its question is answered", async () => {
    await fail(["shop", "retried"], 2);
    const page = await harness.open("/failures");
    await press(page, "Retry all 2…");
    const dialog = page.getByRole("dialog");
    await dialog.getByRole("radio", { name: /^Keep/ }).check();
    await press(dialog, "Retry 2");
    await page.getByText("Retrying 2 invocations.").waitFor();
    await settled();
    assert.deepEqual(executed, ["charge", "charge"]);
  });

  test("the operator answers a question, changes the plan, and previews it before the restart", async () => {
    const [id] = await fail(["shop", "one"]);
    await harness.checkUse([`/invocations/${id}`], async (page) => {
      await press(page, "Restart from failed step…");
      await page.getByRole("table", { name: "Restart plan" }).waitFor();
    });
    const page = await harness.open(`/invocations/${id}`);
    await press(page, "Restart from failed step…");
    const dialog = page.getByRole("dialog");
    await dialog.getByRole("radio", { name: /^Discard It handled the error/ }).waitFor();
    assert.equal(await dialog.getByRole("radio", { checked: true }).count(), 0);
    assert.equal(await dialog.getByRole("button", { name: "Restart" }).isDisabled(), true);
    await dialog.getByRole("radio", { name: /^Keep/ }).check();
    await dialog.getByLabel("Change reserve").selectOption("Run again");
    await dialog.getByRole("row", { name: /^reserve Succeeded Run it again/ }).waitFor();
    assert.equal(await dialog.getByLabel("Change reserve").inputValue(), "repeatSteps");
    await press(dialog, "Restart");
    await summary(page, /^Succeeded after/);
    assert.deepEqual(executed, ["reserve", "charge"]);
  });

  test("one answer and one change apply to a whole selection", async () => {
    await fail(["shop", "many"], 3);
    const page = await harness.open("/invocations?service=shop&handler=many");
    await page.getByRole("checkbox").first().check();
    await press(page, /^Restart from failed step/);
    const dialog = page.getByRole("dialog");
    await dialog.getByText("2 open choices for 3 invocations").waitFor();
    assert.equal(await dialog.getByRole("radio", { checked: true }).count(), 0);
    await dialog.getByRole("radio", { name: /^Keep/ }).check();
    await dialog.getByLabel("Change reserve").selectOption("Run again");
    await dialog.getByRole("row", { name: /^reserve Succeeded × 3 Run it again/ }).waitFor();
    await press(dialog, "Restart 3");
    await page.getByText("3 restarted.").waitFor();
    await settled();
    assert.deepEqual(executed.toSorted(), ["charge", "charge", "charge", "reserve", "reserve", "reserve"]);
  });

  test("the page of a restart that stopped at the lock offers to reread the state", async () => {
    const { invocations } = harness.holdfast.admin;
    const ids = await fail(["account", "ada", "deposit"], 2);
    const { promise, resolve } = Promise.withResolvers<void>();
    gate = promise;
    const restarts = [];
    for (const id of ids) restarts.push(await invocations.restart(id, { fromCommand: "failed" }));
    resolve();
    await settled();
    const page = await harness.open(`/invocations/${restarts[1].newInvocationId}`);
    await press(page, "Restart from failed step…");
    const dialog = page.getByRole("dialog");
    await dialog.getByRole("radio", { name: /^Reread state/, checked: false }).waitFor();
    await press(dialog, "Cancel");
    await press(page, "Reread state and restart…");
    await dialog.getByRole("radio", { name: /^Reread state/, checked: true }).waitFor();
    await press(dialog, "Restart");
    await summary(page, /^Succeeded after/);
    assert.equal(
      await harness.holdfast.invocation((await harness.find("account", "deposit")).id).attach(),
      20,
    );
    assert.deepEqual(executed, ["charge", "charge"]);
  });
});
