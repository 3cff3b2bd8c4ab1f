/**
 * A purchase is debited, charged, reserved, shipped and rewarded once. A purchase that cannot be fulfilled has none of these
 * effects, and one complaint.
 */
import type { Client } from "@holdfast/client";
import {
  type Context,
  event,
  type FailedInvocation,
  handler,
  service,
  TerminalError,
  workflow,
} from "@holdfast/sdk/v1";

import { type Finding, RECOMMENDED } from "../applications/application.ts";
import { type Item, Provider } from "../provider.ts";
import type { Scenario } from "../scenario.ts";
import type { Business, RestorableApplication } from "./application.ts";

const SOURCES = ["request", "row", "workflow", "event", "event-row"] as const;
const FATES = ["delivered", "delivered", "delivered", "out-of-stock", "undeliverable"] as const;

const placed = event<Item>("purchase/placed");
const delivered = event<Item>("purchase/delivered");

type Providers = Readonly<Record<"card" | "carrier", Provider>>;

function planOf(scenario: Scenario, subject: string) {
  const source = scenario.pick(`${subject}.source`, SOURCES);
  const fate = scenario.pick(`${subject}.fate`, FATES);
  // A purchase calls a provider only where the guide promises the same idempotency key after a restore.
  return { source, fate, usesCard: source === "request" || source === "row", usesCarrier: source === "row" };
}

export function purchases(business: Business): RestorableApplication {
  const { scenario, ledger, customers } = business;
  const card = new Provider(scenario, "shop", "charge");
  const carrier = new Provider(scenario, "warehouse", "ship");
  const { shop, checkout, warehouse, support } = defineShop(business, { card, carrier });
  const subjects = scenario.subjects("purchase", 8);

  async function place(client: Client, subject: string): Promise<void> {
    const purchase = { subject };
    const { source, fate } = planOf(scenario, subject);
    scenario.trace(`${subject} is placed`, { source, fate });
    if (source === "row") return ledger.insertOutboxRow("shop/buy", purchase);
    if (source === "event-row") return ledger.insertOutboxRow(`event:${placed.name}`, purchase);
    await customers.request(subject, () => {
      if (source === "request") return client.send(shop.buy, purchase, { idempotencyKey: subject });
      if (source === "workflow") return client.workflow(checkout, subject).submit(purchase);
      return client.emit(placed, purchase, { id: subject });
    });
  }

  function* audit(subject: string): Iterable<Finding> {
    const { fate, usesCard, usesCarrier } = planOf(scenario, subject);
    const count = Number(fate === "delivered");
    const releases = Number(fate === "undeliverable");
    const counts = {
      debit: count,
      reserve: count + releases,
      release: releases,
      reward: count,
      complaint: 1 - count,
    };
    for (const [step, expected] of Object.entries(counts)) yield* ledger.expect(step, subject, expected);
    for (const [provider, isUsed] of [
      [card, usesCard],
      [carrier, usesCarrier],
    ] as const) {
      const { length } = provider.entries(subject);
      if (isUsed && length !== count)
        yield { subject, problem: `"${provider.step}" took effect ${length} times` };
    }
  }

  return {
    providers: [card, carrier],
    definitions: () => [shop, checkout, warehouse, support],
    traffic: (client) => scenario.spread(subjects, (subject) => place(client, subject)),
    audit: () => subjects.flatMap((subject) => [...audit(subject)]),
    subjectIn: (evidence) => /purchase-\d+/.exec(evidence)?.[0],
  };
}

function defineShop({ scenario, ledger }: Business, { card, carrier }: Providers) {
  const book = ledger.bookings(scenario);
  const warehouse = service("warehouse", RECOMMENDED, {
    async reserve(ctx: Context, purchase: Item) {
      await book(ctx, "reserve", purchase, { hasUndo: true });
      await ctx.sleep("10s", "pick");
      if (planOf(scenario, purchase.subject).fate === "out-of-stock")
        throw new TerminalError("The shelf is empty");
    },
    release: (ctx: Context, purchase: Item) => book(ctx, "release", purchase),
    async ship(ctx: Context, purchase: Item) {
      if (planOf(scenario, purchase.subject).fate === "undeliverable")
        throw new TerminalError("The address does not exist");
      if (planOf(scenario, purchase.subject).usesCarrier)
        await ctx.run(carrier.step, (step) => carrier.book(step, purchase));
    },
  });
  const support = service("support", RECOMMENDED, {
    complain: (ctx: Context, { input }: FailedInvocation<Item>) => book(ctx, "complaint", input),
    reward: handler({ on: delivered }, (ctx: Context, purchase: Item) => book(ctx, "reward", purchase)),
  });

  async function buy(ctx: Context, purchase: Item): Promise<void> {
    await ctx.sleep("5s", "fraud check");
    await book(ctx, "debit", purchase, { hasUndo: true });
    if (planOf(scenario, purchase.subject).usesCard)
      await ctx.run(card.step, (step) => card.book(step, purchase), {
        undo: (_, undo) => card.reverse(undo, undo.stepKey),
      });
    await ctx.call(warehouse.reserve, purchase, {
      undo: (_, compensate) => compensate(warehouse.release, purchase),
    });
    await ctx.sleep("10s", "pack");
    await ctx.call(warehouse.ship, purchase);
    ctx.emit(delivered, purchase);
  }

  const options = { ...RECOMMENDED, onFailure: support.complain };
  const shop = service("shop", options, { buy, buyPlaced: handler({ on: placed }, buy) });
  const checkout = workflow("checkout", options, buy);

  return { shop, checkout, warehouse, support };
}
