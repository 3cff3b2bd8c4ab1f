/** An order is reserved, charged and shipped once. A cancelled order has either all of these effects or none. */
import { type Client, HoldfastClientError } from "@holdfast/client";
import { service as olderService } from "@holdfast/sdk";
import {
  type Context,
  type ExecutionOptions,
  type FailedInvocation,
  handler,
  service,
  TerminalError,
} from "@holdfast/sdk/v1";

import { type Item, Provider } from "../provider.ts";
import { MINUTE, type Scenario, SECOND } from "../scenario.ts";
import {
  type Application,
  expectOnce,
  type Finding,
  hasLimitedUndoRetries,
  providerSteps,
  RECOMMENDED,
  stepOptions,
  tags,
} from "./application.ts";

type Method = "card" | "invoice";
type Providers = Readonly<
  Record<"stock" | "card" | "invoice" | "carrier" | "receipts" | "support" | "status", Provider>
>;

/** The options that make a definition from `holdfast` safe. */
const OLDER_RULES_OPTIONS: ExecutionOptions = { ...RECOMMENDED, cancellation: "strict", undoIfUnknown: true };

export function orders(scenario: Scenario): Application {
  const providers: Providers = {
    stock: new Provider(scenario, "orders", "reserve"),
    card: new Provider(scenario, "payments", "charge"),
    invoice: new Provider(scenario, "payments", "invoice"),
    carrier: new Provider(scenario, "orders", "ship"),
    receipts: new Provider(scenario, "orders", "send-receipt"),
    support: new Provider(scenario, "orders", "notify-support"),
    status: new Provider(scenario, "orders", "set-status"),
  };
  const { payments, pay } = definePayments(scenario, providers);
  const shop = defineOrders(scenario, providers, pay);
  const subjects = scenario.subjects("order", 6);
  const cancelledAt = new Map<string, number>();

  async function placeOrder(client: Client, subject: string): Promise<void> {
    if (scenario.has(`${subject}.undeliverable`, 0.05)) providers.carrier.blocked.add(subject);
    const send = () =>
      client.send(
        shop.place,
        { subject },
        {
          idempotencyKey: subject,
          scope: scenario.pick(`${subject}.scope`, ["retail", "wholesale"]),
          limitKey: "web",
          priority: scenario.between(`${subject}.priority`, -2, 3),
          ...(scenario.has("orders.expiry", 0.3) && { expireAfter: "20s" }),
        },
      );
    const { invocationId } = await send();
    scenario.trace(`${subject} is placed as ${invocationId}`);
    await scenario.sleepUpTo(`${subject}.delay`, scenario.pick(`${subject}.pace`, [8 * SECOND, 2 * MINUTE]));
    if (scenario.has(`${subject}.cancellation`, 0.3)) {
      // A deadline can undo an order whose status has just been set.
      const isShipped = providers.carrier.entries(subject).length > 0;
      const isComplete = isShipped && providers.status.entries(subject).at(-1)?.value === "complete";
      const isAccepted = await cancel(client, invocationId);
      scenario.trace(`${subject} is cancelled`, { isAccepted });
      // The customer's wish also counts if the order has failed.
      if (isAccepted || !isComplete) cancelledAt.set(subject, scenario.now);
    } else if (scenario.has(`${subject}.duplicate`, 0.3)) await send();
  }

  return {
    providers: Object.values(providers),
    stepsToRerun: [providers.support.step],
    definitions: () => [shop, payments],
    traffic: async (client) => {
      if (scenario.has("orders.limits")) {
        await client.admin.limitRules.set({ pattern: "*", concurrency: 1 });
        await client.admin.limitRules.set({ pattern: "wholesale", unlimited: true, weight: 3 });
        await client.admin.limitRules.set({ handler: "payments/*", rate: "1/2s", burst: 2 });
      }
      await scenario.spread(subjects, (subject) => placeOrder(client, subject));
    },
    audit: () =>
      subjects.flatMap((subject) => [...auditOrder(scenario, providers, subject, cancelledAt.get(subject))]),
  };
}

function definePayments(scenario: Scenario, providers: Providers) {
  const { bookWithUndo } = providerSteps(scenario);
  const payments = service(
    "payments",
    { ...RECOMMENDED, ingressPrivate: true },
    {
      card: handler({ tags }, (ctx: Context, order: Item) => bookWithUndo(ctx, providers.card, order)),
      invoice: handler({ tags }, (ctx: Context, order: Item) => bookWithUndo(ctx, providers.invoice, order)),
      refund: (ctx: Context, { method, key }: { method: Method; key: string }) =>
        ctx.run("refund", (step) => providers[method].reverse(step, key)),
    },
  );
  const call = (ctx: Context, method: Method, order: Item): Promise<string> =>
    ctx.call(payments[method], order, {
      undo: (key, compensate) => compensate(payments.refund, { method, key }),
      ...(scenario.has("payments.deadline", 0.3) && { timeout: "30s" }),
    });

  async function pay(ctx: Context, order: Item): Promise<string> {
    if (!scenario.has("payments.calls", 0.7)) return bookWithUndo(ctx, providers.card, order);
    try {
      return await call(ctx, "card", order);
    } catch (error) {
      if (!scenario.has(`${order.subject}.fallback`, 0.7)) throw error;
      return call(ctx, "invoice", order);
    }
  }
  return { payments, pay };
}

function defineOrders(
  scenario: Scenario,
  providers: Providers,
  pay: (ctx: Context, order: Item) => Promise<string>,
) {
  const { book, bookWithUndo } = providerSteps(scenario);
  const { stock, carrier, receipts, support, status } = providers;

  // A status overwrites the previous one. With an idempotency key, a restart could not overwrite the failure handler's status.
  const setStatus = (ctx: Context, item: Item): Promise<string> =>
    ctx.run(status.step, (step) => status.bookWithoutKey(step, item), stepOptions(scenario, status));

  async function ship(ctx: Context, order: Item): Promise<unknown> {
    if (!scenario.has("point-of-no-return")) return bookWithUndo(ctx, carrier, order);
    return ctx.pointOfNoReturn((uninterrupted) => bookWithUndo(uninterrupted, carrier, order));
  }

  async function place(ctx: Context, order: Item): Promise<void> {
    try {
      await ctx.run("read price", () => 100, { repeatable: true });
      await bookWithUndo(
        ctx,
        stock,
        order,
        hasLimitedUndoRetries(scenario) ? { retry: { attempts: 2 }, timeout: "5s" } : {},
      );
      await pay(ctx, order);
      await ship(ctx, order);
    } catch (error) {
      if (scenario.has("orders.notification")) await ctx.cleanup((cleanup) => book(cleanup, support, order));
      throw error;
    }
    await ctx.run(receipts.step, (step) => receipts.bookWithoutKey(step, order), { atMostOnce: true });
    await setStatus(ctx, { ...order, value: "complete" });
  }

  const hasOlderRules = scenario.has("orders.older-rules", 0.25);
  const define = hasOlderRules ? olderService : service;
  return define("orders", hasOlderRules ? OLDER_RULES_OPTIONS : RECOMMENDED, {
    place: handler(
      {
        tags,
        ...(scenario.has("orders.failure-handler") && { onFailure: "markFailed" }),
        ...(scenario.has("orders.deadline", 0.3) && { timeout: "1m" }),
      },
      place,
    ),
    markFailed: async (ctx: Context, { input }: FailedInvocation<Item>) => {
      if (input === undefined) throw new TerminalError("The input is unreadable");
      await setStatus(ctx, { ...input, value: "failed" });
    },
  });
}

/** Returns false if the server responds that the order has already ended. */
async function cancel(client: Client, invocationId: string): Promise<boolean> {
  try {
    return (await client.admin.invocations.cancel(invocationId)).outcome !== "unchanged";
  } catch (error) {
    if (error instanceof HoldfastClientError && error.status === 409) return false;
    throw error;
  }
}

function* auditOrder(
  scenario: Scenario,
  providers: Providers,
  subject: string,
  cancelledAt: number | undefined,
): Iterable<Finding> {
  const { stock, card, invoice, carrier, receipts, status } = providers;
  const charges = card.entries(subject).length + invoice.entries(subject).length;
  const [shipment] = carrier.entries(subject);
  if (charges > 1) yield { subject, problem: "the order was charged more than once" };
  if (shipment === undefined) {
    if (cancelledAt === undefined) yield { subject, problem: "the order was not shipped", excuse: "blocked" };
    if (charges > 0) yield { subject, problem: "the order was charged, but not shipped" };
    if (stock.entries(subject).length > 0)
      yield { subject, problem: "the order was reserved, but not shipped", excuse: "failed-undo" };
    return;
  }
  yield* expectOnce(carrier, subject);
  if (stock.entries(subject).length !== 1)
    yield { subject, problem: "the order was shipped, but not reserved once" };
  if (charges === 0) yield { subject, problem: "the order was shipped, but not charged" };
  if (cancelledAt === undefined) {
    yield* expectOnce(receipts, subject);
    if (status.entries(subject).at(-1)?.value !== "complete")
      yield { subject, problem: "the order was shipped, but is not marked as complete" };
    return;
  }
  // A protected shipment follows its charge even if a cancellation arrives in between, for example during a pause.
  const lastCancellable = scenario.has("point-of-no-return") ? [card, invoice] : [carrier];
  const wasRequested = (provider: Provider): boolean =>
    provider.requests.some(({ key, at }) => key === provider.entries(subject)[0]?.key && at <= cancelledAt);
  if (!lastCancellable.some(wasRequested))
    yield { subject, problem: "the order was shipped despite its cancellation" };
}
