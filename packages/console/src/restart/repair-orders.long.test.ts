/** Repairs the orders that an outage has failed, with only the console, and checks the books. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { service, TerminalError, type Context } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { press } from "../../../ui/src/testing/browser-tabs.ts";
import { IN_BROWSER } from "../../../ui/src/testing/browser.ts";
import { ConsoleHarness } from "../testing/console-harness.ts";

const ORDERS = 10;
const books = { coupons: 0, reserved: 0, charged: 0, shipped: 0, notified: 0 };
const usedKeys = new Set<string>();
let isDown = true;

/** Returns a step that changes the books once for each idempotency key. */
function book(account: keyof typeof books, amount = 1) {
  return ({ idempotencyKey }: { readonly idempotencyKey: string }): void => {
    if (account === "shipped" && isDown) throw new TerminalError("The carrier is unavailable");
    if (!usedKeys.has(idempotencyKey)) books[account] += amount;
    usedKeys.add(idempotencyKey);
  };
}

async function place(ctx: Context): Promise<void> {
  await ctx.run("redeem coupon", book("coupons"));
  await ctx.run("reserve", book("reserved"), { undo: () => void (books.reserved -= 1) });
  await ctx.run("charge", book("charged"));
  try {
    await ctx.run("ship", book("shipped"));
  } catch (error) {
    await ctx.run("notify support", book("notified"));
    throw error;
  }
}

const support = service("support", { orderFailed: (ctx) => ctx.run("restore coupon", book("coupons", -1)) });
const orders = service("orders", { onFailure: support.orderFailed }, { place });
const reminders = service("reminders", { send: (ctx) => ctx.sleep("1d") });

describe("repairing an outage in the console", IN_BROWSER, () => {
  const harness = new ConsoleHarness([orders, support, reminders]);
  const count = async (name: string, result: "success" | "failure") =>
    (await harness.holdfast.admin.invocations.count("status", { service: name, result })).total;

  test("ten orders with an undo, a notification and a failure handler are repaired in one dialog", async () => {
    for (let order = 0; order < ORDERS; order++) await harness.send(["orders", "place"]);
    await until(async () => (await count("support", "success")) === ORDERS);
    assert.deepEqual(books, { coupons: 0, reserved: 0, charged: 10, shipped: 0, notified: 10 });
    isDown = false;

    const page = await harness.open("/failures");
    await press(page, "Retry all 10…");
    const dialog = page.getByRole("dialog");
    const row = (name: RegExp) => dialog.getByRole("row", { name });
    await dialog.getByText("3 open choices for 10 invocations").waitFor();
    assert.doesNotMatch(await dialog.innerText(), /`|--|Reread state/);
    assert.ok(await dialog.getByRole("button", { name: "Retry 10" }).isDisabled());

    await row(/^notify support/)
      .getByRole("radio", { name: /^Discard/ })
      .check();
    await dialog.getByText("2 open choices").waitFor();
    await row(/^charge/)
      .getByRole("radio", { name: /^Keep/ })
      .check();
    await dialog.getByText("1 open choice for").waitFor();
    assert.equal(
      await row(/^charge/)
        .locator(":focus")
        .count(),
      1,
    );
    await dialog.getByLabel("Change redeem coupon").selectOption("Mark as undone");
    await row(/^redeem coupon.*Run it again/).waitFor();
    await row(/^Earlier steps.*restore coupon/)
      .getByRole("checkbox")
      .check();
    await press(dialog, "Retry 10");

    await until(async () => (await count("orders", "success")) === ORDERS);
    assert.deepEqual(books, { coupons: 10, reserved: 10, charged: 10, shipped: 10, notified: 10 });
  });

  test("the dialog lists a skipped invocation with its reason, and can include it", async () => {
    const id = await harness.send(["reminders", "send"]);
    await harness.holdfast.admin.invocations.cancel(id);
    await until(async () => (await count("reminders", "failure")) === 1);
    const page = await harness.open("/failures");
    await press(page.getByRole("listitem").filter({ hasText: "reminders" }), "Retry…");
    const dialog = page.getByRole("dialog");
    await dialog.getByRole("listitem").filter({ hasText: "cancelled" }).waitFor();
    assert.doesNotMatch(await dialog.innerText(), /`|--/);
    await dialog.getByLabel("Include skipped invocations").check();
    await press(dialog, "Retry 1");
    await harness.reaches("reminders", "send", ({ restartedFrom }) => restartedFrom === id);
  });
});
