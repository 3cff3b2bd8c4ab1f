import { join } from "node:path";

import { TerminalError } from "@holdfast/sdk/v1";

import { isWindowsShell } from "../../builders/shell-quoting.ts";
import { applyStartEnvFile } from "../../builders/start-environment.ts";
import type { InstanceSpec } from "../../model/interfaces/region.ts";
import { childEnvironment } from "../../processes/child-environment.ts";
import type { ContainerManager } from "../containers/containers.ts";
import type { AppDirManager } from "../files/app-folders.ts";
import { SupervisedProcess } from "../supervisor/supervised-process.ts";

export interface AppProcessOptions {
  readonly region: string;
  readonly folders: AppDirManager;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** How long an instance keeps running without Slipway, in milliseconds. */
  readonly lingerMs: number;
  /** The grace period for stopping an instance, in milliseconds, unless its spec sets one. */
  readonly graceMs: number;
  /**
   * The timeout for becoming healthy, in milliseconds. Also limits the wait for a container engine to report a command's
   * exit code.
   */
  readonly healthTimeoutMs: number;
  /** If undefined, deployments with an image cannot run. */
  readonly containers: ContainerManager | undefined;
}

export interface AppProcessSpec {
  /** The instance's name in the deployment's directory. */
  readonly name: string;
  readonly commandLine: string;
  /** See `ContainerSpec`. */
  readonly needsCode?: boolean;
  readonly port: number;
  readonly log: string;
  /**
   * Data to store with the process. `startAppProcess` adds the field `ownPort`, the port that the program must listen on. In a
   * container, `ownPort` can differ from `port`.
   */
  readonly note: object;
}

/** Starts a command in its deployment's directory, with the variables that every instance gets. */
export async function startAppProcess(
  spec: InstanceSpec,
  { name, commandLine, port, log, note, needsCode = false }: AppProcessSpec,
  options: AppProcessOptions,
): Promise<SupervisedProcess> {
  const { folders, lingerMs } = options;
  const { ownPort, ...location } = await acquireAppFolder(
    spec,
    { name, commandLine, port, needsCode, hasInput: false },
    options,
  );
  const home = folders.instanceHome(spec.deployment, name);
  const graceMs = spec.graceMs ?? options.graceMs;
  const command = { commandLine, environment: location.environment };
  return SupervisedProcess.start(home, {
    ...location,
    ...(isWindowsShell ? applyStartEnvFile(location.directory, command) : command),
    log,
    lingerMs,
    graceMs,
    note: { ...note, ownPort },
  });
}

/** Returns a program's working directory and environment. Also registers the program as a user of the deployment's directory. */
export async function acquireAppFolder(
  spec: InstanceSpec,
  program: Pick<AppProcessSpec, "name" | "commandLine" | "port" | "needsCode"> & {
    readonly hasInput: boolean;
  },
  options: AppProcessOptions,
) {
  const { region, folders, environment } = options;
  const { deployment, variables } = spec;
  const identity = await spec.identity?.settled();
  const { root, data } = await folders.enter(spec, program.name);
  const directory = join(root, spec.folder ?? "");
  const home = folders.instanceHome(deployment, program.name);
  const location = { owner: home, directory, root };
  const supervisorEnvironment = childEnvironment(environment, location, {});
  const own = { ...identity, ...variables, REGION: region, DEPLOYMENT: deployment };
  if (spec.image !== undefined) {
    const graceMs = spec.graceMs ?? options.graceMs;
    const request = { ...program, spec, home, data, graceMs, variables: { PYTHONUNBUFFERED: "1", ...own } };
    const { run, port } = await requireContainerEngine(options).define({
      ...request,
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
    PYTHONUNBUFFERED: "1", // Otherwise Python's output can be delayed by hours.
    ...(data === undefined ? {} : { DATA_DIR: data }),
    ...own,
    PORT: String(program.port),
  };
  const programEnvironment = childEnvironment(environment, location, additions);
  return { directory, environment: programEnvironment, supervisorEnvironment, ownPort: program.port };
}

/** @throws TerminalError "containers_unavailable" if no container engine is configured. */
export function requireContainerEngine({
  containers,
}: Pick<AppProcessOptions, "containers">): ContainerManager {
  if (containers !== undefined) return containers;
  throw new TerminalError(
    "Running an image requires a container engine. Start Slipway with --containers docker or --containers podman.",
    {
      code: "containers_unavailable",
      status: 422,
    },
  );
}
