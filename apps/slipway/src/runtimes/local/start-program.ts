import { join } from "node:path";

import { TerminalError } from "@holdfast/sdk";

import type { InstanceSpec } from "../../model/interfaces/region.ts";
import { childEnvironment } from "../../processes/child-environment.ts";
import type { Containers } from "../containers/containers.ts";
import { SupervisedProcess } from "../supervisor/supervised-process.ts";
import type { AppFolders } from "./app-folders.ts";

export interface StartOptions {
  readonly region: string;
  readonly folders: AppFolders;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** How long an instance goes on without a Slipway, ms. */
  readonly lingerMs: number;
  /** Time to end for an instance that is asked to, ms, unless its spec says it. */
  readonly graceMs: number;
  /** Time to become healthy, and the longest wait for a container engine that has the exit code of a command, ms. */
  readonly healthTimeoutMs: number;
  /** Undefined: deployments with an image cannot run. */
  readonly containers: Containers | undefined;
}

export interface StartedProgram {
  /** The instance's name in the deployment's folder. */
  readonly name: string;
  readonly commandLine: string;
  /** See `ContainerRun`. */
  readonly needsCode?: boolean;
  readonly port: number;
  readonly log: string;
  /** The port that it has to listen on is added as `ownPort`. In a container, that may be another one. */
  readonly note: object;
}

/** Starts a command of a deployment in its folder, with the variables that every instance gets. */
export async function startProgram(
  spec: InstanceSpec,
  { name, commandLine, port, log, note, needsCode = false }: StartedProgram,
  options: StartOptions,
): Promise<SupervisedProcess> {
  const { folders, lingerMs } = options;
  const { ownPort, ...place } = await enterFolder(
    spec,
    { name, commandLine, port, needsCode, hasInput: false },
    options,
  );
  const home = folders.homeOf(spec.deployment, name);
  const graceMs = spec.graceMs ?? options.graceMs;
  return SupervisedProcess.start(home, {
    ...place,
    commandLine,
    log,
    lingerMs,
    graceMs,
    note: { ...note, ownPort },
  });
}

/** Where a program of a deployment runs, and with which variables. It uses the folder under its name from here on. */
export async function enterFolder(
  spec: InstanceSpec,
  program: Pick<StartedProgram, "name" | "commandLine" | "port" | "needsCode"> & {
    readonly hasInput: boolean;
  },
  options: StartOptions,
) {
  const { region, folders, environment } = options;
  const { deployment, variables } = spec;
  const { root, data } = await folders.enter(spec, program.name);
  const directory = join(root, spec.folder ?? "");
  const home = folders.homeOf(deployment, program.name);
  const place = { owner: home, directory, root };
  const supervisorEnvironment = childEnvironment(environment, place, {});
  const own = { ...variables, REGION: region, DEPLOYMENT: deployment };
  if (spec.image !== undefined) {
    const graceMs = spec.graceMs ?? options.graceMs;
    const wish = { ...program, spec, home, data, graceMs, variables: { PYTHONUNBUFFERED: "1", ...own } };
    const { run, port } = await containersIn(options).define({
      ...wish,
      engineWaitMs: options.healthTimeoutMs,
      withoutBackup: (move) => folders.whileInPlace(spec.files ?? deployment, move),
    });
    return {
      directory: root,
      environment: supervisorEnvironment,
      supervisorEnvironment,
      container: run,
      ownPort: port,
    };
  }
  const additions = {
    HOST: "127.0.0.1",
    NODE_ENV: "production",
    PYTHONUNBUFFERED: "1", // Otherwise its output comes hours later.
    ...(data === undefined ? {} : { DATA_DIR: data }),
    ...own,
    PORT: String(program.port),
  };
  const programEnvironment = childEnvironment(environment, place, additions);
  return { directory, environment: programEnvironment, supervisorEnvironment, ownPort: program.port };
}

/** @throws TerminalError "containers_unavailable" if there are none. */
export function containersIn({ containers }: Pick<StartOptions, "containers">): Containers {
  if (containers !== undefined) return containers;
  throw new TerminalError("An image needs containers: start Slipway with --containers docker, or podman.", {
    code: "containers_unavailable",
    status: 422,
  });
}
