/** Tests that cancelled and killed invocations are distinguished from failed ones. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";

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

describe("cancelled invocations", IN_BROWSER, () => {
  const harness = new ConsoleHarness([work, caller]);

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

  test("a failed cleanup is shown as Failed regardless of its message, and its restart warns", async () => {
    const id = await harness.send(["work", "book"]);
    const page = await harness.open(`/invocations/${id}`);
    await summary(page, /^Sleeping/);
    await harness.holdfast.admin.invocations.cancel(id);
    await summary(page, /^Failed after/);
    assert.equal(await page.locator("button.main").count(), 0);
    await press(page, "Restart from failed step…");
    await page.getByRole("dialog").getByText("This invocation was cancelled.").waitFor();
  });

  for (const [action, word] of [
    ["cancel", "Cancelled"],
    ["kill", "Killed"],
  ]) {
    test(`a running callee is shown as ${word}, and its caller as Failed`, async () => {
      const page = await harness.open(`/invocations/${await harness.send(["caller", "call"])}`);
      await summary(page, 'Waiting for the result of "work/wait"');
      await page.getByRole("link", { name: harness.handlers.url }).waitFor();
      const { id } = await harness.find("work", "wait");
      await harness.holdfast.admin.invocations[action](id);
      await summary(page, /^Failed after/);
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
