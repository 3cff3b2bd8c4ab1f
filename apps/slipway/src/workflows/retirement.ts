import { CancelledError, service, TerminalError } from "@holdfast/sdk";

import { stopIfUnrouted } from "../database/activate.ts";
import { selectDeployment } from "../database/queries.ts";
import type { Dependencies } from "./dependencies.ts";
import { awaitRequests, whenUnused } from "./drain-requests.ts";
import type { RetirementRequest } from "./handler-references.ts";

/** Stops a deployment that has been replaced. It can be restarted from its artifact. */
export function defineRetirement(deps: Dependencies) {
  const { database, desired, clock } = deps;
  const options = { cancellation: "strict" } as const;
  return service("retirement", options, {
    stop: async (ctx, { deployment, activation }: RetirementRequest): Promise<void> => {
      const isDue = await ctx.run("is it due", () => isStillReplaced(deps, deployment, activation));
      if (!isDue) return;
      try {
        await ctx.run("last requests", async (step) => {
          const next = (await findEnvironment(deps, deployment))?.liveId ?? deployment;
          await awaitRequests(deps, next, step.signal, (signal) => whenUnused(deps, deployment, signal));
        });
      } catch (error) {
        // Older versions of Slipway recorded the drain timeout as a failure of this step.
        if (error instanceof CancelledError || !(error instanceof TerminalError)) throw error;
      }
      await ctx.run("stop", async () => {
        const row = await findEnvironment(deps, deployment);
        if (row === undefined || !(await isStillReplaced(deps, deployment, activation))) return;
        await database.change((change) => stopIfUnrouted(change, row.environmentId, deployment, clock.now()));
        await desired.apply();
      });
    },
  });
}

function findEnvironment({ database }: Dependencies, deployment: string) {
  return selectDeployment(database.read, deployment)
    .select(["deployment.environmentId", "environment.liveId"])
    .executeTakeFirst();
}

/**
 * Returns whether `activation` is still the latest switch that replaced the deployment. If the deployment has since gone
 * live and been replaced again, the retirement call for that later switch stops it instead.
 */
async function isStillReplaced(
  { database }: Dependencies,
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
