/** A shop that uses most features together, for the soak. Every value that it stores has a retention or a bounded key. */
import { event, handler, object, serve, service, TerminalError, workflow } from "@holdfast/sdk/v1";

import { startControl } from "./control.ts";

const CUSTOMERS = 1_000;
const INVOICE = "x".repeat(8 * 1024);

process.on("disconnect", () => process.exit());
const control = await startControl();

const paid = event<{ readonly order: string }>("order/paid", { key: ({ order }) => order });

const accounts = object("accounts", {
  count: async (ctx) => ctx.state.set("orders", ((await ctx.state.get<number>("orders")) ?? 0) + 1),
});

/** Each key is used for one order, and is then empty. */
const carts = object("carts", {
  fill: async (ctx) => ctx.state.set("items", ["bread", "butter"]),
  clear: async (ctx) => ctx.state.clearAll(),
});

const payments = service("payments", {
  /** The first execution of one in ten charges fails. */
  charge: async (ctx, [order, number]: readonly [string, number]) => {
    let isFlaky = number % 10 === 1 && ctx.attempt === 1;
    const charge = (): void => {
      if (!isFlaky) return;
      isFlaky = false;
      throw new Error("the gateway timed out");
    };
    await ctx.run("charge", charge, { retry: { initial: "50ms" } });
    ctx.emit(paid, { order }, { id: order });
  },
});

const mail = service("mail", {
  receipt: handler({ on: paid }, (ctx) => ctx.run("send", () => INVOICE.length)),
  remind: async () => control.count("reminders"),
  approve: async (ctx, id: string) => ctx.resolveAwakeable(id, true),
});

const orders = workflow("orders", {}, async (ctx) => {
  const number = Math.floor(ctx.random("number") * 1e9);
  const log = ctx.stream(`orders/${ctx.key}`);
  await ctx.call(carts.fill, ctx.key, undefined);
  const reminder = await ctx.send(mail.remind, undefined, { delay: "3d" });
  const charge = ctx.call(payments.charge, [ctx.key, number], { idempotencyKey: ctx.key });
  await ctx.waitFor(paid, ctx.key, { timeout: "1h" });
  await charge;
  log.write("paid");
  reminder.cancel();
  const approval = ctx.awakeable<boolean>("approval");
  await ctx.send(mail.approve, approval.id);
  await approval.promise;
  await ctx.run("invoice", () => INVOICE, { undo: () => control.count("undone") });
  // A long sleep suspends the invocation, which is then replayed.
  await ctx.sleep(number % 5 === 2 ? "10s" : "10ms", "packing");
  await ctx.call(carts.clear, ctx.key, undefined);
  await ctx.call(accounts.count, String(number % CUSTOMERS), undefined);
  await ctx.run("count", () => control.count("orders"));
  if (number % 50 === 3) throw new TerminalError("The address does not exist");
});

const endpoint = await serve({ services: [accounts, carts, payments, mail, orders], port: 0 });
process.send?.({ url: endpoint.url, controlPort: control.port });
