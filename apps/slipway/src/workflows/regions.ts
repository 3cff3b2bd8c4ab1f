import { TerminalError } from "@holdfast/sdk/v1";

import { findDbRow } from "../database/queries.ts";
import type { Region } from "../model/interfaces/region.ts";
import type { RunPlan } from "../model/run-plan.ts";
import type { WorkflowDeps } from "./dependencies.ts";

/** @throws TerminalError "no_region". Waiting for the region could keep a stopped live version offline indefinitely. */
export function requireRegion(regions: readonly Region[], name: string): Region {
  const region = regions.find((each) => each.name === name);
  if (region !== undefined) return region;
  const names = regions.map((each) => each.name).join(", ");
  throw new TerminalError(`Unknown region "${name}". Available regions: ${names}.`, {
    code: "no_region",
    status: 422,
  });
}

/** Whether a running deployment has to scale up before it takes over from the live one. */
export function needsScaleUp(regions: readonly Region[], deployment: string): boolean {
  return regions.some((region) => region.lacksCapacity?.(deployment) === true);
}

export function oneOffExitWaits(regions: readonly Region[], deployment: string): readonly Promise<unknown>[] {
  return regions.flatMap((region) => region.commandsOf(deployment));
}

/**
 * Returns true if the live version must stop before the next one starts. The plan's `appKeepsFiles` decides if it is set.
 * Otherwise this is true if the live version has written files, or has a running command that may be about to write some.
 */
export async function mustStopLiveFirst(
  regions: readonly Region[],
  { live, environment }: { readonly live: string; readonly environment: string },
  next: RunPlan | undefined,
): Promise<boolean> {
  if (next?.settings.keepsFiles !== undefined) return next.settings.keepsFiles;
  const local = regions.filter(({ takes }) => takes !== "images"); // Files written in a pod are lost anyway.
  if (oneOffExitWaits(local, live).length > 0) return true;
  return appKeepsFiles(regions, live, environment);
}

export async function whenAppStopped({ regions }: WorkflowDeps, deployment: string): Promise<void> {
  await Promise.all(regions.map((region) => region.whenStopped(deployment)));
}

/**
 * Waits until an abandoned replacement has stopped. A replacement that failed or yielded may still be writing the
 * environment's files, so `next` must not start before then.
 */
export async function whenAbandonedDeployStopped(
  deps: WorkflowDeps,
  environment: string,
  next: string,
): Promise<void> {
  const row = await findDbRow(deps.database.read, "environment", environment, ["replacingId"]);
  const abandoned = row?.replacingId ?? next;
  if (abandoned !== next) await whenAppStopped(deps, abandoned);
}

/** Unlike `mustStopLiveFirst`, ignores running commands. If a command writes files, the switch stops the live version first. */
export async function appKeepsFiles(
  regions: readonly Region[],
  live: string,
  environment: string,
): Promise<boolean> {
  return (await Promise.all(regions.map((region) => region.keepsFiles(live, environment)))).includes(true);
}
