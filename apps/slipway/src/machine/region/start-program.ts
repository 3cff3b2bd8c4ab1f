import { join } from "node:path";

import type { InstanceSpec } from "../../model/interfaces/region.ts";
import { childEnvironment } from "../process/child-environment.ts";
import { KeptProcess } from "../process/kept-process.ts";
import type { AppFolders } from "./app-folders.ts";

export interface StartOptions {
  readonly region: string;
  readonly folders: AppFolders;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** How long an instance goes on without a Slipway, ms. */
  readonly lingerMs: number;
  /** Time to end for an instance that is asked to, ms. */
  readonly graceMs: number;
}

export interface StartedProgram {
  /** The instance's name in the deployment's folder. */
  readonly name: string;
  readonly commandLine: string;
  readonly port: number;
  readonly log: string;
  readonly note: unknown;
}

/** Starts a command of a deployment in its folder, with the variables that every instance gets. */
export async function startProgram(
  spec: InstanceSpec,
  { name, commandLine, port, log, note }: StartedProgram,
  options: StartOptions,
): Promise<KeptProcess> {
  const { folders, lingerMs, graceMs } = options;
  const place = await enterFolder(spec, name, port, options);
  const home = folders.homeOf(spec.deployment, name);
  return KeptProcess.start(home, { ...place, commandLine, log, lingerMs, graceMs, note });
}

/** Where a program of a deployment runs, and with which variables. It uses the folder under its name from here on. */
export async function enterFolder(
  spec: InstanceSpec,
  name: string,
  port: number,
  { region, folders, environment }: StartOptions,
) {
  const { deployment, variables } = spec;
  const { root, data } = await folders.enter(spec, name);
  const directory = join(root, spec.folder ?? "");
  const place = { owner: folders.homeOf(deployment, name), directory, root };
  const additions = {
    HOST: "127.0.0.1",
    NODE_ENV: "production",
    PYTHONUNBUFFERED: "1", // Otherwise its output comes hours later.
    ...(data === undefined ? {} : { DATA_DIR: data }),
    ...variables,
    PORT: String(port),
    REGION: region,
    DEPLOYMENT: deployment,
  };
  return {
    directory,
    environment: childEnvironment(environment, place, additions),
    keeperEnvironment: childEnvironment(environment, place, {}),
  };
}
