/** An overdue account is reminded once and then suspended once, but nothing happens to it after it has paid. */
import type { Client } from "@holdfast/client";
import { type Context, event, handler, service, workflow } from "@holdfast/sdk/v1";

import { type Item, Provider } from "../provider.ts";
import { MINUTE, type Scenario } from "../scenario.ts";
import { type Application, expectOnce, providerSteps, RECOMMENDED, tags } from "./application.ts";

const paid = event<Item>("invoice/paid", { key: ({ subject }) => subject });

export function reminders(scenario: Scenario): Application {
  const mail = new Provider(scenario, "reminders", "remind");
  const accounts = new Provider(scenario, "reminders", "suspend");
  const { book } = providerSteps(scenario);
  const subjects = scenario.subjects("account", 5);
  const paidAt = new Map<string, number>();

  // The same process in two styles: a workflow that sleeps, and a handler that sends a delayed call.
  const dunning = workflow(
    "dunning",
    { ...RECOMMENDED, tags, cancelOn: paid },
    async (ctx, account: Item) => {
      await book(ctx, mail, account);
      await ctx.sleep("20s");
      await book(ctx, accounts, account);
    },
  );
  const chain = service("reminders", RECOMMENDED, {
    remind: handler({ tags, cancelOn: paid }, async (ctx: Context, account: Item): Promise<void> => {
      await book(ctx, mail, account);
      await ctx.send(chain.suspend, account, { delay: "20s", id: account.subject });
    }),
    suspend: handler({ tags, cancelOn: paid }, (ctx: Context, account: Item) => book(ctx, accounts, account)),
  });

  async function becomeOverdue(client: Client, subject: string): Promise<void> {
    const { invocationId } = scenario.has(`${subject}.workflow`)
      ? await client.send(dunning, subject, { subject })
      : await client.send(chain.remind, { subject }, { group: subject });
    scenario.trace(`${subject} is overdue as ${invocationId}`);
    if (!scenario.has(`${subject}.payment`, 0.7)) return;
    await scenario.sleepUpTo(`${subject}.delay`, 1.5 * MINUTE);
    await client.emit(paid, { subject });
    scenario.trace(`${subject} has paid`);
    paidAt.set(subject, scenario.now);
  }

  return {
    providers: [mail, accounts],
    definitions: () => [dunning, chain],
    traffic: (client) => scenario.spread(subjects, (subject) => becomeOverdue(client, subject)),
    *audit() {
      for (const subject of subjects)
        for (const provider of [mail, accounts]) {
          const [entries, time] = [provider.entries(subject), paidAt.get(subject)];
          if (time === undefined || entries.length > 0) yield* expectOnce(provider, subject);
          if (entries.some(({ at }) => at > (time ?? Infinity)))
            yield { subject, problem: `"${provider.step}" took effect after the payment` };
        }
    },
  };
}
