/** A purchase is paid once by a bank debit, which the bank confirms later. It is shipped once, and never on a refunded payment. */
import { type Client, HoldfastClientError } from "@holdfast/client";
import { type Context, event, handler, service, type StepContext, TerminalError } from "@holdfast/sdk/v1";

import { type Item, Provider } from "../provider.ts";
import { type Scenario, SECOND } from "../scenario.ts";
import {
  type Application,
  expectOnce,
  type Finding,
  providerSteps,
  RECOMMENDED,
  stepOptions,
  tags,
} from "./application.ts";

/** An "event" has the purchase as its key, and a "keyed event" has the debit, as the guides recommend. */
type Channel = "event" | "keyed event" | "signal" | "callback";
type Confirmation = { readonly debit: string; readonly isPaid: boolean };
type Debit = { subject: string; key: string; invocationId: string; callbackId: string | undefined };

const settled = event<Confirmation>("debit/settled");
const webhooks = service("bank-webhooks", RECOMMENDED, {
  forward: async (ctx: Context, { to, confirmation }: { to: string; confirmation: Confirmation }) =>
    ctx.sendSignal(to, "settled", confirmation),
});

export function debits(scenario: Scenario): Application {
  const bank = new Provider(scenario, "purchases", "debit");
  const warehouse = new Provider(scenario, "purchases", "pick");
  const carrier = new Provider(scenario, "purchases", "dispatch");
  const { bookWithUndo } = providerSteps(scenario);
  const subjects = scenario.subjects("purchase", 4);
  const channel = scenario.pick<Channel>("debits.channel", ["event", "keyed event", "signal", "callback"]);
  const { settle, connect, paidDebits } = settlements(scenario, bank, channel);
  const errors: Finding[] = [];

  const definition = service("purchases", RECOMMENDED, {
    buy: handler({ tags }, async (ctx: Context, purchase: Item) => {
      const { subject } = purchase;
      const callback = channel === "callback" ? ctx.awakeable<Confirmation>("settled") : undefined;
      const onBooked = (key: string): void =>
        void settle({ subject, key, invocationId: ctx.invocationId, callbackId: callback?.id }).catch(
          (error: unknown) => errors.push({ subject, problem: String(error) }),
        );
      const request = ({ idempotencyKey, signal }: StepContext) =>
        bank.book({ idempotencyKey, signal, onBooked }, purchase);
      const debit = await ctx.run(bank.step, request, {
        ...stepOptions(scenario, bank),
        // Without a refund, a repair needs the confirmation that the failure has received.
        ...(scenario.has("debits.refunds", 0.75) && { undo: (_, undo) => bank.reverse(undo, undo.stepKey) }),
      });
      await bookWithUndo(ctx, warehouse, purchase);
      const confirmation = await (callback?.promise ??
        (channel === "signal"
          ? ctx.signal<Confirmation>("settled")
          : ctx.waitFor(settled, channel === "event" ? subject : debit)));
      if (!confirmation.isPaid) throw new TerminalError("The bank rejected the debit");
      await bookWithUndo(ctx, carrier, { subject, value: confirmation.debit });
    }),
  });

  return {
    providers: [bank, warehouse, carrier],
    areMessagesValid: (subject, before) =>
      bank.entries(subject).some(({ at }) => scenario.startedAt + at < before),
    definitions: () => [definition, webhooks],
    traffic(client) {
      connect(client);
      return scenario.spread(subjects, (subject) => {
        // These failures precede and follow the wait.
        for (const { step, rejectedOnce } of [warehouse, carrier])
          if (scenario.has(`${subject}.${step}.rejected`, 0.35)) rejectedOnce.add(subject);
        return client.send(definition.buy, { subject });
      });
    },
    *audit() {
      yield* errors;
      for (const subject of subjects) {
        for (const provider of [bank, warehouse, carrier]) yield* expectOnce(provider, subject);
        for (const { value } of carrier.entries(subject))
          if (!bank.entries(subject).some(({ key }) => key === value && paidDebits.has(key)))
            yield { subject, problem: "the purchase was shipped on a refunded payment" };
      }
    },
  };
}

/** Acts as the bank. Its confirmation can precede the wait, follow the wait, or follow the failure. */
function settlements(scenario: Scenario, bank: Provider, channel: Channel) {
  const { promise: connection, resolve: connect } = Promise.withResolvers<Client>();
  const debitCounts = new Map<string, number>();
  const paidDebits = new Set<string>();

  async function settle({ subject, key, invocationId, callbackId }: Debit): Promise<void> {
    const count = (debitCounts.get(subject) ?? 0) + 1;
    debitCounts.set(subject, count);
    const name = `${subject}.debit-${count}`;
    await scenario.sleepUpTo(name, scenario.pick(`${name}.pace`, [2 * SECOND, 8 * SECOND, 40 * SECOND]));
    const confirmation = { debit: key, isPaid: count !== 2 || !scenario.has(`${name}.rejected`) };
    if (confirmation.isPaid) paidDebits.add(key);

    const client = await connection;
    // Once a restart has begun, only a key or a callback's ID shows which debit a message confirms. No engine can recognize the others.
    const isRefunded = !bank.entries(subject).some((entry) => entry.key === key);
    if (isRefunded && (channel === "event" || channel === "signal"))
      if ((await client.admin.invocations.get(invocationId)).restartedAs !== undefined) return;
    scenario.trace(`the bank confirms ${subject} (${channel})`, confirmation);
    if (channel === "signal") await client.send(webhooks.forward, { to: invocationId, confirmation });
    else if (callbackId === undefined)
      await client.emit(settled, confirmation, { key: channel === "event" ? subject : key });
    else
      await client.resolveAwakeable(callbackId, confirmation).catch((error: unknown) => {
        if (!(error instanceof HoldfastClientError && error.code === "invocation-completed")) throw error;
      });
  }

  return { settle, connect, paidDebits };
}
