/** Each deposit is refunded once and in full, while a release changes the state that its object declares. */
import { object } from "@holdfast/sdk/v1";
import { z } from "zod";

import { Provider } from "../../provider.ts";
import type { Scenario } from "../../scenario.ts";
import { expectOnce, providerSteps, RECOMMENDED } from "../application.ts";
import { type Changes, type ChangingApplication, steadyTraffic, type Versions, workMs } from "./change.ts";

/** The names of the state values. A deposit writes all of them, and a refund reads the first. */
type Code = readonly [string, ...string[]];

const CENTS = 500;

export const STATE_CHANGES: Changes<Code> = {
  add: [["balance"], ["balance", "lastDeposit"]],
  remove: [["balance", "lastDeposit"], ["balance"]],
  rename: [["balance"], ["credit"]],
};

export function state(scenario: Scenario, [v1, v2]: Versions<Code>): ChangingApplication {
  const bank = new Provider(scenario, "wallet", "refund-deposit");
  const { book } = providerSteps(scenario);
  const accepted: string[] = [];

  const define = (names: Code) =>
    object(
      "wallet",
      { ...RECOMMENDED, state: Object.fromEntries(names.map((name) => [name, z.number()])) },
      {
        deposit: async (ctx, cents: number) => {
          for (const name of names) ctx.state.set(name, cents);
        },
        refund: async (ctx, subject: string) =>
          book(ctx, bank, { subject, value: (await ctx.state.get(names[0])) ?? 0 }),
      },
    );
  const wallet = define(v1);

  return {
    providers: [bank],
    definitions: (release) => [define(release === "v2" ? v2 : v1)],
    intendedRemovals: () => ["lastDeposit"],
    traffic: (client) =>
      steadyTraffic(scenario, "wallet", async (subject) => {
        await client.send(wallet.deposit, subject, CENTS);
        // Without a delayed call, the object has state but nothing in flight.
        const delay = scenario.has("delayed-refunds") ? workMs(scenario) : 0;
        await scenario.sleep(workMs(scenario) - delay);
        await client.send(wallet.refund, subject, subject, { delay: `${delay}ms` });
        accepted.push(subject);
      }),
    *audit() {
      for (const subject of accepted) yield* expectOnce(bank, subject);
      for (const { subject, value } of bank.entries())
        if (value !== CENTS) yield { subject, problem: `${value} cents were refunded` };
    },
  };
}
