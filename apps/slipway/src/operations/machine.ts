import { statfs } from "node:fs/promises";

import { isDeploymentOf } from "../model/deployment-id.ts";
import { RUNNING } from "../model/deployment-status.ts";
import type { Scope } from "../model/scope.ts";
import type { Core } from "./core.ts";

/** The machine that Slipway runs on, as far as it matters to whoever deploys there. */
export interface MachineView {
  /** Where visitors arrive. With the host name of an environment in place of this one, it is the environment's address. */
  readonly url: string;
  /** The words that run Slipway's commands on this machine, such as "npx slipway". */
  readonly program: string;
  readonly regions: ReadonlyArray<{
    readonly name: string;
    readonly instances: number;
    readonly healthy: number;
  }>;
  /** Of all deployments that run or start. No more than `max` may. */
  readonly instances: { readonly wanted: number; readonly max: number };
  /** Of the data directory, in bytes. */
  readonly disk: { readonly free: number; readonly size: number };
}

export interface MachineFacts {
  readonly dataDirectory: string;
  readonly program: string;
  readonly urlOf: (host: string) => string;
}

/** With a scope, only the instances of its projects are counted. */
export async function viewMachine(
  core: Core,
  { dataDirectory, program, urlOf }: MachineFacts,
  scope?: Scope,
): Promise<MachineView> {
  const { database, regions, instancesMax, baseDomain } = core;
  const isCounted = (deployment: string): boolean =>
    scope === undefined || scope.some((project) => isDeploymentOf(project, deployment));
  const running = await database.read
    .selectFrom("deployment")
    .select(["id", "instances"])
    .where("status", "in", RUNNING)
    .execute();
  const wanted = running.filter(({ id }) => isCounted(id)).reduce((sum, row) => sum + row.instances, 0);
  const { bavail, blocks, bsize } = await statfs(dataDirectory);
  return {
    url: urlOf(baseDomain),
    program,
    regions: regions.map((region) => {
      const instances = region.list().filter(({ deployment }) => isCounted(deployment));
      const healthy = instances.filter(({ status }) => status === "healthy").length;
      return { name: region.name, instances: instances.length, healthy };
    }),
    instances: { wanted, max: instancesMax },
    disk: { free: bavail * bsize, size: blocks * bsize },
  };
}
