// Steps with retries, concurrent steps, and compensation.

import { service } from "@holdfast/sdk/v1";

import { bank, mirrors, stock, type Order } from "./outside.ts";

export const payments = service("payments", {
  charge: (ctx, order: Order) =>
    ctx.run("charge", ({ idempotencyKey, signal }) => bank.charge(order, { idempotencyKey, signal }), {
      timeout: "10s",
      retry: { attempts: 5, initial: "200ms" },
    }),
});

export const cards = service("cards", {
  charge: (ctx, order: Order) =>
    ctx.run("charge", (step) => bank.charge(order, step), {
      undo: (_, { stepKey }) => bank.cancelCharge(stepKey),
    }),
  refund: (ctx, receipt: string) =>
    ctx.run("refund", ({ idempotencyKey }) => bank.refund(receipt, idempotencyKey)),
});

export const orders = service("orders", {
  place: async (ctx, order: Order) => {
    await ctx.run("reserve", ({ idempotencyKey }) => stock.reserve(order.item, idempotencyKey), {
      undo: (_, { stepKey }) => stock.release(stepKey),
    });
    await ctx.call(cards.charge, order, { undo: ({ receipt }, call) => call(cards.refund, receipt) });
    await ctx.sleep("30m", "cancellation period");
    await ctx.pointOfNoReturn((c) =>
      c.run("ship", ({ idempotencyKey }) => stock.ship(order.id, idempotencyKey)),
    );
  },
});

export const files = service("files", {
  readAll: (ctx, names: string[]) =>
    Promise.all(names.map((name) => ctx.run(`read ${name}`, () => mirrors.read("eu", name)))),

  readFirst: async (ctx, name: string) => {
    const read = (mirror: string) =>
      ctx.run(`read from ${mirror}`, () => mirrors.read(mirror, name), { retry: { attempts: 3 } });
    return Promise.any([read("eu"), read("us")]);
  },
});
