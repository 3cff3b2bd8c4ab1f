import { CancelledError, service, TerminalError } from "@holdfast/sdk/v1";

import { stopIfUnrouted } from "../database/activate-deployment.ts";
import { deploymentQuery } from "../database/queries.ts";
import type { WorkflowDeps } from "./dependencies.ts";
import { awaitRequestDrain, whenAppDrained } from "./drain-requests.ts";
import type { RetireDeployInput } from "./handler-references.ts";

/** Stops a deployment that has been replaced. It can be restarted from its artifact. */
export function defineRetireDeploymentService(deps: WorkflowDeps) {
  const { database, desired, clock } = deps;
  return service("retirement", {
    stop: async (ctx, { deployment, activation }: RetireDeployInput): Promise<void> => {
      const isDue = await ctx.run("is it due", () => isStillReplaced(deps, deployment, activation));
      if (!isDue) return;
      try {
        await ctx.run("last requests", async (step) => {
          const next = (await findEnvironment(deps, deployment))?.liveId ?? deployment;
          await awaitRequestDrain(deps, next, step.signal, (signal) =>
            whenAppDrained(deps, deployment, signal),
          );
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

function findEnvironment({ database }: WorkflowDeps, deployment: string) {
  return deploymentQuery(database.read, deployment)
    .select(["deployment.environmentId", "environment.liveId"])
    .executeTakeFirst();
}

/**
 * Returns whether `activation` is still the latest switch that replaced the deployment. If the deployment has since gone
 * live and been replaced again, the retirement call for that later switch stops it instead.
 */
async function isStillReplaced(
  { database }: WorkflowDeps,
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
