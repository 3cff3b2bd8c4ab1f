import { once } from "node:events";

import type { StepContext } from "@holdfast/sdk";

import { findRow, updateRoute } from "../database/queries.ts";
import { DEFAULT_SETTINGS } from "../model/app-settings.ts";
import type { DrainOptions } from "../model/interfaces/edge.ts";
import { parsePlan, type RunPlan } from "../model/run-plan.ts";
import { workerLabels } from "../model/workers.ts";
import type { Dependencies } from "./dependencies.ts";
import { commandExits } from "./regions.ts";

/** Describes a handover of an environment's files from the live deployment to the next one. */
interface HandOver {
  readonly environment: string;
  readonly next: string;
  readonly live: string;
  /** Earlier deployments that are still running. */
  readonly lingering: readonly string[];
}

/**
 * Waits for the in-flight requests of the versions that `next` replaces. The timeout is the `drain` setting of `next`, and
 * it restarts after a crash. Returns a user-facing description of the result.
 */
export async function awaitRequests(
  deps: Dependencies,
  next: string,
  signal: AbortSignal,
  wait: (signal: AbortSignal) => Promise<void>,
): Promise<string> {
  const { drainMs } = (await storedPlan(deps, next))?.settings ?? DEFAULT_SETTINGS;
  const limit = AbortSignal.timeout(drainMs);
  try {
    await wait(AbortSignal.any([signal, limit]));
    return "no requests in flight";
  } catch (error) {
    if (signal.aborted || !limit.aborted) throw error;
    return `timed out after ${drainMs / 1_000} s ("drain" in slipway.json); remaining requests will be terminated`;
  }
}

/**
 * Winds down a live version that keeps files, while it still serves all traffic. Waits for its long requests and those of
 * the `lingering` versions, and then stops its workers. Workers stop last, because requests may need them.
 */
export async function drainLiveVersion(
  deps: Dependencies,
  { environment, next, live, lingering }: HandOver,
  { signal: cancelled, idempotencyKey }: Pick<StepContext, "signal" | "idempotencyKey">,
): Promise<string> {
  // The waits below are shown to users as separate steps. The workflow runs them as one step, because a single timeout
  // covers them all.
  const displayed = (name: string, work: () => Promise<void>, describe: () => string): Promise<void> =>
    deps.recorder.record({ deployment: next, name, key: `${idempotencyKey}:${name}` }, work, describe);
  const workers = workerLabels((await storedPlan(deps, live))?.workers).join(", ");
  const endWorkers = (): Promise<void> =>
    displayed(
      "end workers",
      () => handOver(deps, environment, live, cancelled),
      () => `${workers} of ${live}`,
    );
  const hasCommands = (): boolean => commandExits(deps.regions, live).length > 0;
  const note = await awaitRequests(deps, next, cancelled, async (signal) => {
    const describe = (): string =>
      `a command on ${live} ${hasCommands() ? "is still running" : "has finished"}`;
    if (hasCommands()) await displayed("slipway run", () => awaitCommands(deps, live, signal), describe);
    for (const deployment of lingering) await whenUnused(deps, deployment, signal);
    if (workers !== "") {
      await whenUnused(deps, live, signal, { isLive: true, staysOpen: true });
      await endWorkers();
    }
    await whenUnused(deps, live, signal, { isLive: true });
  });
  if (workers !== "") await endWorkers(); // The workers are still running if the timeout expired.
  return note;
}

async function handOver(
  { database, desired, regions }: Dependencies,
  environment: string,
  live: string,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted();
  await database.change((change) => updateRoute(change, environment, { isHandingOver: 1 }));
  await desired.apply();
  await Promise.all(regions.map((region) => region.whenStopped(live)));
}

/** Resolves when a deployment has no long requests in flight. A running one-off command counts as a long request. */
export async function whenUnused(
  deps: Dependencies,
  deployment: string,
  signal: AbortSignal,
  options?: DrainOptions,
): Promise<void> {
  do {
    await awaitCommands(deps, deployment, signal);
    signal.throwIfAborted();
    await deps.edge.whenDrained(deployment, signal, options);
  } while (commandExits(deps.regions, deployment).length > 0);
}

/** Resolves when no one-off command is running for the deployment, or when the signal aborts. */
async function awaitCommands(
  { regions }: Dependencies,
  deployment: string,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted && commandExits(regions, deployment).length > 0)
    await Promise.race([Promise.all(commandExits(regions, deployment)), once(signal, "abort")]);
}

export async function storedPlan(
  { database }: Dependencies,
  deployment: string,
): Promise<RunPlan | undefined> {
  const row = await findRow(database.read, "deployment", deployment, ["plan"]);
  return parsePlan(row?.plan ?? null);
}
