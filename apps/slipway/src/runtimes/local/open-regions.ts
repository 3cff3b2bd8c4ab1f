import type { Clock } from "../../model/interfaces/clock.ts";
import type { TreeStore } from "../../model/interfaces/tree-store.ts";
import { LINGER_MS } from "../../processes/lifeline.ts";
import type { Containers } from "../containers/containers.ts";
import { AppFolders } from "../files/app-folders.ts";
import { ProcessRegion } from "./process-region.ts";
import { RestartQueue } from "./restart-queue.ts";
import { StoppingPrograms } from "./stopping-programs.ts";

/** The default grace period for stopping an instance, in milliseconds. */
export const STOP_GRACE_MS = 30_000;
const CHECK_MS = 10_000;
const OTHER_PORT_MS = 15_000;

export interface RegionsOptions {
  readonly names: readonly string[];
  readonly clock: Clock;
  readonly store: TreeStore;
  readonly dataDirectory: string;
  /** Returns the path of one of a deployment's logs. The log of the first web instance in a region is named after the region. */
  readonly logPath: (name: string, deployment: string) => string;
  /** Slipway's own environment variables. `childEnvironment` selects the ones that instances get. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly healthTimeoutMs: number;
  /** Runs the deployments that have an image. */
  readonly containers?: Containers | undefined;
  /** How long instances keep running without Slipway, in milliseconds. Unlimited by default. */
  readonly lingerMs?: number;
  /** The grace period for stopping an instance, in milliseconds. Defaults to 30 seconds. */
  readonly graceMs?: number;
  /** The interval between health checks of an instance in service, in milliseconds. */
  readonly checkMs?: number;
  /** A program that listens on other ports but not on its assigned port counts as broken after this many milliseconds. */
  readonly otherPortMs?: number;
}

/**
 * Opens the regions on this machine and the directories that they share. Nothing starts until `apply` has been called on
 * every region.
 */
export function openRegions(options: RegionsOptions): {
  readonly regions: readonly ProcessRegion[];
  readonly folders: AppFolders;
} {
  const { names, clock, store, dataDirectory, environment, healthTimeoutMs, logPath } = options;
  const {
    lingerMs = LINGER_MS,
    graceMs = STOP_GRACE_MS,
    checkMs = CHECK_MS,
    otherPortMs = OTHER_PORT_MS,
  } = options;
  const folders = new AppFolders({ store, directory: dataDirectory, regions: names });
  const shared = {
    clock,
    folders,
    containers: options.containers,
    departures: new StoppingPrograms(),
    logPath,
    turns: new RestartQueue(clock),
    environment,
    healthTimeoutMs,
    lingerMs,
    graceMs,
    times: { checkMs, otherPortMs },
  };
  const regions = names.map((name) => new ProcessRegion(name, shared));
  return { regions, folders };
}
