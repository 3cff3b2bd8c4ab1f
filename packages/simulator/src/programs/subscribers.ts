/** The handlers that events start. Only the `streams` and `remote-events` themes deploy them. */

import {
  event,
  handler,
  object,
  service,
  type Context,
  type ObjectContext,
  type Servable,
} from "@holdfast/sdk";

const PAID = event<string>("paid");
const SENT = event<string>("sent");

/** The subscribers of each event, as "service/handler". Only `tally` has keys. */
export const SUBSCRIBERS: Readonly<Record<string, readonly string[]>> = {
  paid: ["hear/one", "hear/many", "tally/add"],
  sent: ["hear/many", "tally/many"],
  seen: [],
};

export function subscriberServices(): Servable[] {
  const options = { retry: { attempts: 500, initial: "100ms", factor: 3, max: "20m" } } as const;
  const batch = { size: 3, within: "300ms" } as const;
  const append = (ctx: ObjectContext, ...payloads: string[]): void =>
    ctx.state.list("events").append(...payloads);
  return [
    service("hear", options, {
      one: handler({ on: PAID }, (_ctx: Context, payload) => payload),
      many: handler({ on: [PAID, SENT], batch }, (_ctx: Context, payloads) => payloads),
    }),
    object("tally", options, {
      add: handler({ on: PAID }, (ctx: ObjectContext, payload) => append(ctx, payload)),
      many: handler({ on: SENT, batch }, (ctx: ObjectContext, payloads) => append(ctx, ...payloads)),
    }),
  ];
}
