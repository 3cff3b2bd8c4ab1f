// Steps with retries, concurrent steps, and compensation.

import { service } from "@holdfast/sdk";

import { bank, mirrors, stock, type Order } from "./outside.ts";

export const payments = service("payments", {
  charge: (ctx, order: Order) =>
    ctx.run("charge", ({ idempotencyKey, signal }) => bank.charge(order, { idempotencyKey, signal }), {
      timeout: "10s",
      retry: { attempts: 5, initial: "200ms" },
    }),
});

export const orders = service(
  "orders",
  { cancellation: "strict", undoIfUnknown: true },
  {
    place: async (ctx, order: Order) => {
      // The undo always has this ID. A restart creates a new one, because this step is undone too.
      const reservation = await ctx.run("create ID", () => crypto.randomUUID(), { undo() {} });
      await ctx.run("reserve", () => stock.reserve(order.item, reservation), {
        undo: () => stock.release(reservation),
      });
      return ctx.call(payments.charge, order); // if this call fails, the reservation is released
    },
  },
);

export const files = service("files", {
  readAll: (ctx, names: string[]) =>
    Promise.all(names.map((name) => ctx.run(`read ${name}`, () => mirrors.read("eu", name)))),

  readFirst: async (ctx, name: string) => {
    const read = (mirror: string) =>
      ctx.run(`read from ${mirror}`, () => mirrors.read(mirror, name), { retry: { attempts: 3 } });
    return Promise.any([read("eu"), read("us")]);
  },
});
