/** A seller requests a payout three times within a few seconds, and is paid once. */
import { type Client, HoldfastClientError, type SendOptions } from "@holdfast/client";
import { type Context, handler, service } from "@holdfast/sdk/v1";

import { type Item, Provider } from "../provider.ts";
import { type Scenario, SECOND } from "../scenario.ts";
import { type Application, expectOnce, providerSteps, RECOMMENDED, tags } from "./application.ts";

type Style = { readonly options: SendOptions; readonly paidAmount: number };

const AMOUNTS = [10, 20, 30];
const STYLES: readonly [Style, ...Style[]] = [
  { options: { debounce: "10s", debounceMax: "1m" }, paidAmount: 30 },
  { options: { debounce: "10s", singleton: "replace" }, paidAmount: 30 },
  { options: { delay: "10s", singleton: "replace" }, paidAmount: 30 },
  { options: { singleton: "replace" }, paidAmount: 30 },
  { options: { singleton: "drop" }, paidAmount: 10 },
];

export function payouts(scenario: Scenario): Application {
  const bank = new Provider(scenario, "payouts", "pay-out");
  const { book } = providerSteps(scenario);
  const subjects = scenario.subjects("seller", 3);
  const styleOf = (subject: string): Style => scenario.pick(`${subject}.style`, STYLES);

  const definition = service(
    "payouts",
    { ...RECOMMENDED, inactivityTimeout: "3s", abortTimeout: "3s" },
    {
      pay: handler({ tags }, async (ctx: Context, payout: Item) => {
        await ctx.sleep("10s", "review period");
        await book(ctx, bank, payout);
      }),
    },
  );

  async function requestPayouts(client: Client, subject: string): Promise<void> {
    const { options } = styleOf(subject);
    if (scenario.has(`${subject}.closed-account`, 0.05)) bank.blocked.add(subject);
    for (const value of AMOUNTS) {
      scenario.trace(`${subject} requests ${value}`, options);
      await client
        .send(definition.pay, { subject, value }, { ...options, group: subject })
        .catch((error: unknown) => {
          if (!(error instanceof HoldfastClientError && error.code === "dropped")) throw error;
        });
      await scenario.sleepUpTo(`${subject}.${value}`, 3 * SECOND);
    }
  }

  return {
    providers: [bank],
    definitions: () => [definition],
    traffic: (client) => scenario.spread(subjects, (subject) => requestPayouts(client, subject)),
    *audit() {
      for (const subject of subjects) {
        yield* expectOnce(bank, subject);
        if (bank.entries(subject).some(({ value }) => value !== styleOf(subject).paidAmount))
          yield { subject, problem: "the wrong amount was paid" };
      }
    },
  };
}
