import { statfs } from "node:fs/promises";

import type { AlertReceiverStatus } from "../model/alert-status.ts";
import type { BackupStatus } from "../model/backup-status.ts";
import { isProjectDeployment } from "../model/deployment-id.ts";
import { MUST_RUN_STATUSES } from "../model/deployment-status.ts";
import type { RegionEdgeStatus } from "../model/interfaces/edge.ts";
import type { PassiveStatus } from "../model/passive-status.ts";
import type { ReplicaStatus } from "../model/replica-status.ts";
import type { ProjectScope } from "../model/token-scope.ts";
import { readAlertReceiverStatuses } from "../notifications/alert-cursors.ts";
import type { OperationDeps } from "./dependencies.ts";

/** The information about Slipway's machine that is relevant to users who deploy. */
export interface SlipwayHostView {
  /** The edge proxy's URL. Substituting an environment's host name gives that environment's URL. */
  readonly url: string;
  /** The command that runs Slipway's CLI on this machine, such as "npx slipway". */
  readonly program: string;
  readonly regions: ReadonlyArray<{
    readonly name: string;
    readonly instances: number;
    readonly healthy: number;
    readonly edge?: RegionEdgeStatus;
  }>;
  /** The total instances of all running or starting deployments, and the maximum allowed. */
  readonly instances: { readonly wanted: number; readonly max: number };
  /** Present if builds run in isolated Jobs. */
  readonly hasBuildJobs?: true;
  /** The free and total space of the data directory's disk, in bytes. */
  readonly disk: { readonly free: number; readonly size: number };
  /** The state of scheduled backups. Absent without a schedule, and for tokens that are limited to projects. */
  readonly backups?: BackupStatus;
  /** Absent without the setting, and for tokens that are limited to projects. */
  readonly restoreWindowMs?: number;
  /** Present until restored data is activated. */
  readonly passive?: PassiveStatus;
  /** Absent without alert receivers, and for tokens that are limited to projects. */
  readonly alerts?: readonly AlertReceiverStatus[];
  /** Absent without replicas, and for tokens that are limited to projects. */
  readonly replica?: ReplicaStatus;
}

export interface SlipwayHostInfo {
  readonly dataDirectory: string;
  readonly program: string;
  readonly backups?: BackupStatus | undefined;
  readonly restoreWindowMs?: number | undefined;
  readonly passive?: PassiveStatus;
  readonly replica?: ReplicaStatus | undefined;
  readonly urlOf: (host: string) => string;
}

/** Describes the machine. With a scope, counts only the instances of its projects. */
export async function readSlipwayHostView(
  deps: OperationDeps,
  { dataDirectory, program, backups, restoreWindowMs, passive, replica, urlOf }: SlipwayHostInfo,
  scope?: ProjectScope,
): Promise<SlipwayHostView> {
  const { database, regions, instancesMax, baseDomain, publicDomains } = deps;
  const isCounted = (deployment: string): boolean =>
    scope === undefined || scope.some((project) => isProjectDeployment(project, deployment));
  const running = await database.read
    .selectFrom("deployment")
    .select(["id", "instances"])
    .where("status", "in", MUST_RUN_STATUSES)
    .execute();
  const desired = running.filter(({ id }) => isCounted(id)).reduce((sum, row) => sum + row.instances, 0);
  const { bavail, blocks, bsize } = await statfs(dataDirectory);
  const alerts = scope === undefined ? await readAlertReceiverStatuses(deps) : [];
  return {
    url: urlOf(publicDomains[0] ?? baseDomain),
    program,
    regions: regions.map((region) => {
      const instances = region.list().filter(({ deployment }) => isCounted(deployment));
      const healthy = instances.filter(({ status }) => status === "healthy").length;
      const edge = region.edge?.status();
      return { name: region.name, instances: instances.length, healthy, ...(edge && { edge }) };
    }),
    instances: { wanted: desired, max: instancesMax },
    disk: { free: bavail * bsize, size: blocks * bsize },
    ...(backups === undefined || scope !== undefined ? {} : { backups }),
    ...(restoreWindowMs === undefined || scope !== undefined ? {} : { restoreWindowMs }),
    ...(passive && { passive }),
    ...(alerts.length === 0 ? {} : { alerts }),
    ...(replica === undefined || scope !== undefined ? {} : { replica }),
  };
}
