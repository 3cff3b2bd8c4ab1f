import type { Clock } from "../../model/interfaces/clock.ts";
import type { TreeStore } from "../../model/interfaces/tree-store.ts";
import { LINGER_MS } from "../../processes/lifeline.ts";
import type { Containers } from "../containers/containers.ts";
import { AppFolders } from "./app-folders.ts";
import { Departures } from "./departures.ts";
import { ProcessRegion } from "./process-region.ts";
import { RestartTurns } from "./restart-turns.ts";

/** Time to end for an instance that is asked to, ms. */
export const GRACE_MS = 30_000;
const CHECK_MS = 10_000;
const OTHER_PORT_MS = 15_000;

export interface RegionsOptions {
  readonly names: readonly string[];
  readonly clock: Clock;
  readonly store: TreeStore;
  readonly dataDirectory: string;
  /** A log of a deployment. That of its first web instance in a region has the region's name. */
  readonly logPath: (name: string, deployment: string) => string;
  /** Slipway's own. `childEnvironment` decides what instances get. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly healthTimeoutMs: number;
  /** Runs the deployments that have an image. */
  readonly containers?: Containers | undefined;
  /** How long instances go on without a Slipway, ms. Default: no limit. */
  readonly lingerMs?: number;
  /** Time to end for an instance that is asked to, ms. Default: half a minute. */
  readonly graceMs?: number;
  /** Between the health checks of an instance that is in service, ms. */
  readonly checkMs?: number;
  /** How long a program may listen on other ports only than its own before it counts as broken, ms. */
  readonly otherPortMs?: number;
}

/** The regions on this machine, and the folders that they share. Nothing starts before each of them was applied once. */
export function openRegions(options: RegionsOptions): {
  readonly regions: readonly ProcessRegion[];
  readonly folders: AppFolders;
} {
  const { names, clock, store, dataDirectory, environment, healthTimeoutMs, logPath } = options;
  const {
    lingerMs = LINGER_MS,
    graceMs = GRACE_MS,
    checkMs = CHECK_MS,
    otherPortMs = OTHER_PORT_MS,
  } = options;
  const folders = new AppFolders({ store, directory: dataDirectory, regions: names });
  const shared = {
    clock,
    folders,
    containers: options.containers,
    departures: new Departures(),
    logPath,
    turns: new RestartTurns(clock),
    environment,
    healthTimeoutMs,
    lingerMs,
    graceMs,
    times: { checkMs, otherPortMs },
  };
  const regions = names.map((name) => new ProcessRegion(name, shared));
  return { regions, folders };
}
