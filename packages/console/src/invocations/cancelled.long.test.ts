/** Tests that cancelled and killed invocations are distinguished from failed ones. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { handler, service, TerminalError } from "@holdfast/sdk";

import { press, summary } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";

const work = service("work", {
  wait: async (ctx) => ctx.sleep("1h"),
  book: async (ctx) => {
    try {
      await ctx.sleep("1h");
    } catch {
      throw new TerminalError("Could not cancel the booking");
    }
  },
  fail: async (_ctx, message: string) => {
    throw new TerminalError(message, { code: 409 });
  },
});
const caller = service("caller", { call: async (ctx) => ctx.call(work.wait) });
const payouts = service("payouts", {
  pay: async (ctx) => ctx.sleep("1h"),
  late: handler({ timeout: "20ms" }, async (ctx) => ctx.sleep("1h")),
});
const selections = ["Restart…", "Restart from failed step…"].map((button, index) => {
  const name = `selection${index}`;
  const definition = service(name, {
    wait: async (ctx) => ctx.sleep("1h"),
    fail: async () => {
      throw new TerminalError("declined");
    },
  });
  return { button, name, definition };
});

describe("cancelled invocations", IN_BROWSER, () => {
  const harness = new ConsoleHarness([
    work,
    caller,
    payouts,
    ...selections.map(({ definition }) => definition),
  ]);

  test("a cancelled delayed call has no primary action, and its restart warns", async () => {
    const { admin } = harness.holdfast;
    const { invocationId: id } = await admin.services.send("work", "wait", { delay: "3d" });
    await admin.invocations.cancel(id);
    for (const path of ["/invocations", "/failures"])
      await (await harness.open(path)).locator(".badge", { hasText: "Cancelled" }).waitFor();
    const page = await harness.open(`/invocations/${id}?view=tree`);
    await summary(page, "Cancelled before it started");
    await page.getByText("1 cancelled").waitFor();
    assert.equal(await page.locator("button.main").count(), 0);
    await press(page, "Restart…");
    await page.getByRole("dialog").getByText("This invocation was cancelled.").waitFor();
  });

  test("a failed cleanup is shown with its error, and its restart warns", async () => {
    const id = await harness.send(["work", "book"]);
    const page = await harness.open(`/invocations/${id}`);
    await summary(page, /^Sleeping/);
    await harness.holdfast.admin.invocations.cancel(id);
    await summary(page, /^Cancelled after .*Could not cancel the booking/);
    await page.getByText("The cleanup failed.").waitFor();
    assert.equal(await page.locator("button.main").count(), 0);
    await press(page, "Restart from failed step…");
    await page.getByRole("dialog").getByText("This invocation was cancelled.").waitFor();
  });

  for (const { button, name } of selections)
    test(`"${button}" skips the killed invocations of a selection unless they are included`, async () => {
      const { invocations } = harness.holdfast.admin;
      const killed = await harness.send([name, "wait"]);
      await invocations.kill(killed);
      const failed = await harness.send([name, "fail"]);
      await summary(await harness.open(`/invocations/${failed}`), /^Failed after/);
      const page = await harness.open(`/invocations?service=${name}`);
      await page.locator(".badge", { hasText: "Killed" }).waitFor();
      await page.getByRole("checkbox").first().check();
      await press(page, button);
      const dialog = page.getByRole("dialog");
      await dialog.getByText(/it was killed/i).waitFor();
      await dialog.getByLabel("Include skipped invocations").check();
      await dialog.getByText("Restart 2 invocations?").waitFor();
      await dialog.getByLabel("Include skipped invocations").click();
      await press(dialog, "Restart 1");
      await page.getByText("1 restarted.").waitFor();
      assert.equal((await invocations.get(killed)).restartedAs, undefined);
    });

  for (const [singleton, index, word, warning] of [
    ["replace", 0, "Replaced", "This invocation was replaced by a newer call."],
    ["drop", 1, "Dropped", "This invocation was dropped"],
  ])
    test(`a singleton call is shown as ${word}, and its restart warns`, async () => {
      const send = () => harness.holdfast.send(payouts.pay, undefined, { singleton, group: singleton });
      const calls = [await send(), await send()];
      const page = await harness.open(`/invocations/${calls[index].invocationId}`);
      await summary(page, new RegExp(`^${word} `));
      await press(page, "Restart…");
      await page.getByRole("dialog").getByText(warning).waitFor();
    });

  test("a missed deadline is shown as Timed out", async () => {
    const id = await harness.send(["payouts", "late"]);
    await summary(await harness.open(`/invocations/${id}`), /^Timed out after/);
  });

  for (const [action, word] of [
    ["cancel", "Cancelled"],
    ["kill", "Killed"],
  ]) {
    test(`a running callee is shown as ${word}, and its caller as Cancelled`, async () => {
      const page = await harness.open(`/invocations/${await harness.send(["caller", "call"])}`);
      await summary(page, 'Waiting for the result of "work/wait"');
      await page.getByRole("link", { name: harness.handlers.url }).waitFor();
      const { id } = await harness.find("work", "wait");
      await harness.holdfast.admin.invocations[action](id);
      await summary(page, /^Cancelled after/);
      await page.locator(".journal em", { hasText: word }).waitFor();
      await summary(await harness.open(`/invocations/${id}`), `${word} after`);
      assert.equal(await page.locator(".journal em.stop").count(), 0);
    });

    test(`a handler's own error is not mistaken for a ${action}`, async () => {
      const id = await harness.send(["work", "fail"], word.toLowerCase());
      await summary(await harness.open(`/invocations/${id}`), /^Failed after/);
    });
  }
});
