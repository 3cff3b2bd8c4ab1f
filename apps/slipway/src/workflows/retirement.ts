import { CancelledError, service } from "@holdfast/sdk";

import { stopUnvisited } from "../database/activate.ts";
import type { Machine } from "./machine.ts";
import type { Retirement } from "./references.ts";

/** How long the last requests of a replaced version may take. Open connections such as WebSockets end then. */
const DRAIN_TIMEOUT = "30s";

/** Stops a deployment that has been replaced. It can be started again from its artifact. */
export function defineRetirement(machine: Machine) {
  const { database, desired, clock, edge } = machine;
  return service("retirement", {
    stop: async (ctx, { deployment, activation }: Retirement): Promise<void> => {
      const isDue = await ctx.run("is it due", () => isStillReplaced(machine, deployment, activation));
      if (!isDue) return;
      try {
        await ctx.run("last requests", ({ signal }) => edge.whenDrained(deployment, signal), {
          timeout: DRAIN_TIMEOUT,
          retry: { attempts: 1 },
        });
      } catch (error) {
        if (error instanceof CancelledError) throw error; // Otherwise they have had their time.
      }
      await ctx.run("stop", async () => {
        const row = await database.read
          .selectFrom("deployment")
          .select("environmentId")
          .where("id", "=", deployment)
          .executeTakeFirst();
        if (row === undefined) return;
        await database.change((change) => stopUnvisited(change, row.environmentId, deployment, clock.now()));
        await desired.apply();
      });
    },
  });
}

/** It may have been live again since, and been replaced again: then a later call stops it, at its own time. */
async function isStillReplaced(
  { database }: Machine,
  deployment: string,
  activation: string,
): Promise<boolean> {
  const latest = await database.read
    .selectFrom("activation")
    .select("id")
    .where("fromId", "=", deployment)
    .orderBy("routeVersion", "desc")
    .limit(1)
    .executeTakeFirst();
  return latest === undefined || latest.id === activation;
}
