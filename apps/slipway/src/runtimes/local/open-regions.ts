import type { SlipwayClock } from "../../model/interfaces/clock.ts";
import type { FileTreeStore } from "../../model/interfaces/file-tree-store.ts";
import { DETACHED_LINGER_MS } from "../../processes/detached-process-socket.ts";
import type { ContainerManager } from "../containers/containers.ts";
import { AppDirManager } from "../files/app-folders.ts";
import type { HealthTimings } from "./health-watch.ts";
import { LocalRegion, StoppingProcesses } from "./local-region.ts";
import { InstanceRestartQueue } from "./restart-queue.ts";
import { ScheduledFileGuard } from "./scheduled-file-guard.ts";

/** The default grace period for stopping an instance, in milliseconds. */
export const STOP_GRACE_MS = 30_000;
const CHECK_MS = 10_000;
const OTHER_PORT_MS = 15_000;

export interface LocalRegionsOptions extends Partial<HealthTimings> {
  readonly names: readonly string[];
  readonly clock: SlipwayClock;
  readonly store: FileTreeStore;
  readonly dataDirectory: string;
  /** Returns the path of one of a deployment's logs. The log of the first web instance in a region is named after the region. */
  readonly logPath: (name: string, deployment: string) => string;
  /** Slipway's own environment variables. `childEnvironment` selects the ones that instances get. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly healthTimeoutMs: number;
  /** Runs the deployments that have an image. */
  readonly containers?: ContainerManager | undefined;
  /** How long instances keep running without Slipway, in milliseconds. Unlimited by default. */
  readonly lingerMs?: number;
  /** The grace period for stopping an instance, in milliseconds. Defaults to 30 seconds. */
  readonly graceMs?: number;
}

/**
 * Opens the regions on this machine and the directories that they share. Nothing starts until `apply` has been called on
 * every region.
 */
export function openLocalRegions(options: LocalRegionsOptions): {
  readonly regions: readonly LocalRegion[];
  readonly folders: AppDirManager;
} {
  const { names, store, dataDirectory, checkMs = CHECK_MS, otherPortMs = OTHER_PORT_MS, ...rest } = options;
  const folders = new AppDirManager({ store, directory: dataDirectory, regions: names });
  const shared = {
    ...rest,
    folders,
    containers: rest.containers,
    departures: new StoppingProcesses(),
    fileGuard: new ScheduledFileGuard(folders, rest.clock),
    restartQueue: new InstanceRestartQueue(rest.clock),
    lingerMs: rest.lingerMs ?? DETACHED_LINGER_MS,
    graceMs: rest.graceMs ?? STOP_GRACE_MS,
    times: { checkMs, otherPortMs },
  };
  return { regions: names.map((name) => new LocalRegion(name, shared)), folders };
}
