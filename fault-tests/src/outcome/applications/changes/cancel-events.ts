/** A trial expires once, but never after its customer has upgraded. A release changes the event that reports the upgrade. */
import { type Context, event, handler, service } from "@holdfast/sdk/v1";

import { type Item, Provider } from "../../provider.ts";
import type { Scenario } from "../../scenario.ts";
import { expectOnce, providerSteps, RECOMMENDED, tags } from "../application.ts";
import {
  type Changes,
  type ChangingApplication,
  steadyTraffic,
  transition,
  type Versions,
  workMs,
} from "./change.ts";

/** The name of the event. Customers cannot upgrade in a release that has none. */
type Code = string | undefined;

export const CANCEL_EVENT_CHANGES: Changes<Code> = {
  add: [undefined, "trial/upgraded"],
  remove: ["trial/upgraded", undefined],
  rename: ["trial/upgraded", "plan/purchased"],
};

const upgraded = (name: string) => event<Item>(name, { key: ({ subject }) => subject });

export function cancelEvents(scenario: Scenario, [v1, v2]: Versions<Code>): ChangingApplication {
  const accounts = new Provider(scenario, "trials", "expire-trial");
  const { book } = providerSteps(scenario);
  const expected = new Set<string>();
  let current = v1;

  const define = (name: Code) =>
    service("trials", RECOMMENDED, {
      start: handler(
        { tags, ...(name !== undefined && { cancelOn: upgraded(name) }) },
        async (ctx: Context, trial: Item) => {
          await ctx.sleep(`${workMs(scenario)}ms`);
          await book(ctx, accounts, trial);
        },
      ),
    });

  return {
    providers: [accounts],
    definitions: (release) => [define(release === "v2" ? v2 : v1)],
    intendedRemovals(release) {
      const { from, to } = transition([v1, v2], release);
      return from !== undefined && to === undefined ? [from] : [];
    },
    onRelease: (release) => void (current = release === "v2" ? v2 : v1),
    traffic: (client) =>
      steadyTraffic(scenario, "trial", async (subject) => {
        await client.send(define(current).start, { subject }, { group: subject });
        // An invocation that predates the option is exempt from it, so its customer is offered no upgrade.
        const upgrades = current !== undefined && scenario.has(`${subject}.upgrade`, 0.7);
        await scenario.sleep(0.9 * workMs(scenario));
        if (upgrades && current !== undefined) await client.emit(upgraded(current), { subject });
        else expected.add(subject);
      }),
    *audit() {
      for (const subject of expected) yield* expectOnce(accounts, subject);
      for (const { subject } of accounts.entries())
        if (!expected.has(subject)) yield { subject, problem: "the trial expired after the upgrade" };
    },
  };
}
