/** The types that handlers infer from events. The test passes if this file compiles. */
import { test } from "node:test";

import { z } from "zod";

import { object, service } from "../services/service.ts";
import { workflow } from "../services/workflow.ts";
import { event } from "./event.ts";
import { handler, shared } from "./handler.ts";

const paid = event("paid", {
  schema: z.object({ order: z.string(), cents: z.string().transform(Number) }),
  key: (payment) => payment.order,
});
const refunded = event<{ order: string; reason: string }>("refunded", { key: ({ order }) => order });
const batch = { size: 10, within: "1s" } as const;

test("subscribers infer their context and their input", () => {
  service("s", {
    one: handler({ on: paid }, (ctx, payment) => ctx.run("one", () => payment.cents satisfies number)),
    many: handler({ on: paid, batch }, (ctx, payments) =>
      ctx.run("many", () => payments[0]?.cents.toFixed()),
    ),
    either: handler({ on: [paid, refunded] }, (ctx, { order }: { order: string }) =>
      ctx.run(order, () => {}),
    ),
    union: handler({ on: [paid, refunded] }, (_ctx, payload) =>
      "cents" in payload ? payload.cents : payload.reason,
    ),
    unions: handler({ on: [paid, refunded], batch }, (_ctx, payloads) => payloads.map(({ order }) => order)),
    // @ts-expect-error -- only one of the payloads has this field
    narrow: handler({ on: [paid, refunded] }, (_ctx, payload: { cents: number }) => payload.cents),
    // @ts-expect-error -- the payload has another type
    wrong: handler({ on: paid }, (_ctx, payment: { total: number }) => payment.total),
    // @ts-expect-error -- the input of a batch is an array
    single: handler({ on: paid, batch }, (_ctx, payment: { order: string }) => payment.order),
  });
  object("o", {
    one: handler({ on: paid }, (ctx, payment) => ctx.state.list<number>("cents").append(payment.cents)),
    many: handler({ on: paid, batch }, (ctx, payments) => ctx.state.set("count", payments.length)),
    read: shared({ on: paid }, (ctx, { order }) => ctx.state.list(order).length()),
  });
  workflow("w", { on: paid }, (ctx, payment) => ctx.run("one", () => payment.cents satisfies number));
});

test("senders pass the schema's input, and waits receive its output", () => {
  workflow("w", async (ctx) => {
    ctx.emit(paid, { order: "a", cents: "1" });
    // @ts-expect-error -- a sender passes a string
    ctx.emit(paid, { order: "a", cents: 1 });
    const payment = await ctx.waitFor(paid, "a", { lookBack: "1h" });
    const refund = await ctx.waitFor(refunded, "a", { timeout: "1h" });
    return [payment.cents satisfies number, refund.ok && (refund.value.reason satisfies string)];
  });
});
