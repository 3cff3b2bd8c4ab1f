// An order that spans three independent systems. Each step and call names its undo. After a failure or a cancellation, the
// completed work is undone in reverse order.

import { handler, service, TerminalError, workflow } from "@holdfast/sdk/v1";
import { z } from "zod";

const Order = z.object({ id: z.string(), item: z.string(), cents: z.number().int().positive() });

/** What the outside world was told to do, in order. */
export const told: string[] = [];

const payments = service("payments", {
  charge: handler({ input: Order }, (ctx, order) =>
    ctx.run(
      "charge",
      ({ idempotencyKey }) => {
        if (order.cents > 100_000)
          throw new TerminalError("card declined", { code: "card-declined", status: 402 });
        told.push(`charge ${order.cents}`);
        return { receipt: idempotencyKey, cents: order.cents };
      },
      // The caller refunds only a call that succeeded. This undo covers a cancellation during the request.
      { undo: (_, { stepKey }) => told.push(`cancel charge ${stepKey}`) },
    ),
  ),
  refund: (ctx, charge: { receipt: string; cents: number }) =>
    ctx.run("refund", () => void told.push(`refund ${charge.cents}`)),
});

const order = workflow(
  "order",
  {
    input: Order,
    key: (o) => o.id,
    promises: { delivered: z.object({ at: z.coerce.date() }) },
  },
  async (ctx, o) => {
    await ctx.run("reserve", () => told.push(`reserve ${o.item}`), {
      undo: () => told.push(`release ${o.item}`),
    });
    // An undo receives no result if its step's outcome is unknown, so this one finds the label by the order.
    const label = await ctx.run("label", () => `label-${o.id}`, {
      undo: () => told.push(`void label-${o.id}`),
    });
    await ctx.call(payments.charge, o, { undo: (charge, call) => call(payments.refund, charge) });
    ctx.state.set("label", label);

    const delivered = await ctx.promise("delivered").get({ timeout: "14d" });
    return delivered.ok ? { label, at: delivered.value.at } : { label, at: undefined };
  },
  {
    deliver: async (ctx) => ctx.promise("delivered").resolve({ at: new Date(await ctx.date.now()) }),
    label: (ctx) => ctx.state.get<string>("label"),
  },
);

export { order, payments };
