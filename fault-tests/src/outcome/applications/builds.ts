/** Each build is published once and returns its machine. No more machines are leased at a time than the limit allows. */
import { type Context, handler, service } from "@holdfast/sdk/v1";

import { type Item, Provider } from "../provider.ts";
import type { Scenario } from "../scenario.ts";
import { type Application, expectOnce, providerSteps, RECOMMENDED, tags } from "./application.ts";

const MACHINES_MAX = 2;

export function builds(scenario: Scenario): Application {
  const machines = new Provider(scenario, "builds", "lease-machine");
  const registry = new Provider(scenario, "builds", "publish");
  const { book, bookWithUndo } = providerSteps(scenario);
  const subjects = scenario.subjects("build", 4);

  const definition = service(
    "builds",
    { ...RECOMMENDED, inactivityTimeout: "3s" },
    {
      build: handler({ tags }, async (ctx: Context, build: Item) => {
        const lease = await bookWithUndo(ctx, machines, build);
        await ctx.sleep("40s", "compile");
        await book(ctx, registry, build);
        await ctx.run("return machine", (step) => machines.reverse(step, lease));
      }),
    },
  );

  return {
    providers: [machines, registry],
    definitions: () => [definition],
    traffic: async (client) => {
      await client.admin.limitRules.set({ handler: "builds/build", inFlight: MACHINES_MAX });
      await scenario.spread(subjects, (subject) => client.send(definition.build, { subject }));
    },
    *audit() {
      for (const subject of subjects) yield* expectOnce(registry, subject);
      for (const { subject } of machines.entries())
        yield { subject, problem: "the machine was not returned" };
      if (machines.peak > MACHINES_MAX) yield { subject: "builds", problem: "too many machines were leased" };
    },
  };
}
