import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { TerminalError } from "@holdfast/sdk/v1";

import { tryParseJsonBytes } from "../../images/manifests.ts";
import { splitCommandLine, containerCommand } from "../../model/container-command.ts";
import { exposedPorts, portGuessText } from "../../model/image-ports.ts";
import { noImageUserWarning, findImageUser, type ImageUser } from "../../model/image-user.ts";
import type { PullSpecProvider } from "../../model/interfaces/images.ts";
import type { DeploymentImageSpec, InstanceSpec } from "../../model/interfaces/region.ts";
import { SIGTERM } from "../../model/stop-signal.ts";
import { PROCESS_OWNER_ENV_VAR } from "../../processes/orphans.ts";
import { readIfExists } from "../../secrets/private-files.ts";
import type { ContainerSpec } from "../container-engine/container-spec.ts";
import { DockerApiClient, EngineGone, ignoreDocker404 } from "../container-engine/docker-api-client.ts";
import {
  EPHEMERAL_FILE_LIST_NAME,
  listEphemeralContainerFiles,
} from "../container-engine/ephemeral-files.ts";
import { DeploymentDir } from "../files/deployment-folder.ts";
import { PersistentFiles } from "../files/persistent-files.ts";
import { SupervisedProcess } from "../supervisor/supervised-process.ts";
import { CONTAINER_COMMAND_HELPER_PATH } from "./command-holder.ts";
import { ContainerHealthcheck, skippedHealthcheckReason, HEALTHY_FILE } from "./container-healthcheck.ts";
import { PulledImageFs } from "./image-contents.ts";
import { ImagePuller, type PulledImage } from "./image-puller.ts";
import {
  ONE_OFF_CONTAINER_LABEL,
  containerLabels,
  DOCKER_SOCKET_PATH_FILE,
  findContainers,
  removeOrphanContainers,
} from "./orphan-containers.ts";
import { CONTAINER_DATA_DIR, VolumeLayout } from "./volume-layout.ts";
import { mountVolumes, type VolumeMountOptions } from "./volume-mounts.ts";
import { hiddenImageFilesWarnings } from "./volume-seeds.ts";

/** A marker file in the directory of an instance that has had a container. */
const CONTAINER_MARK = "container";
/** The period of the CPU quota, in microseconds. */
const PERIOD_US = 100_000;
/** The maximum number of processes and threads in a container. */
const PIDS_MAX = 4_096;
/** The delay between attempts to remove leftover containers while the engine is down, in milliseconds. */
const SWEEP_AGAIN_MS = 2_000;

export interface ContainerSettings {
  readonly socket: string;
  /** The name of one of the engine's networks, or "host". */
  readonly network: string;
}

export interface ContainerManagerOptions extends ContainerSettings {
  readonly images: PullSpecProvider;
  readonly dataDirectory: string;
}

/** A program to run from a deployment's image. */
export interface ContainerRunRequest {
  readonly spec: InstanceSpec;
  readonly commandLine: string;
  /** The program's own directory, inside its deployment's directory. */
  readonly home: string;
  /** The host directory that is mounted as CONTAINER_DATA_DIR. */
  readonly data: string | undefined;
  /** The port at which the program is reachable on the host's loopback interface. */
  readonly port: number;
  readonly variables: Readonly<Record<string, string>>;
  readonly hasInput: boolean;
  readonly needsCode?: boolean;
  /** See `ContainerSpec`. */
  readonly engineWaitMs?: number;
  readonly graceMs: number;
  readonly withoutBackup: VolumeMountOptions["withoutBackup"];
}

interface EngineInfo {
  readonly MemoryLimit: boolean;
  readonly CpuCfsQuota: boolean;
}

/**
 * The regions' interface to the local container engine. Converts an instance spec into a container definition, which the
 * instance's supervisor then runs.
 */
export class ContainerManager {
  readonly commandHolder = CONTAINER_COMMAND_HELPER_PATH;
  readonly #options: ContainerManagerOptions;
  readonly #engine: DockerApiClient;
  readonly #images: ImagePuller;
  readonly #accounts = new Map<string, ImageUser>();
  /** The most recent volume operation of each environment. */
  readonly #mounting = new Map<string, Promise<unknown>>();
  #sweepAgain: NodeJS.Timeout | undefined = undefined;

  constructor(options: ContainerManagerOptions) {
    this.#options = options;
    this.#engine = new DockerApiClient(options.socket);
    this.#images = new ImagePuller(this.#engine, options.images, options.dataDirectory);
  }

  /** See `ImagePuller.get`. */
  async pull(image: string): Promise<void> {
    await this.#images.get(image);
  }

  /** See `ImagePuller.prune`. Does nothing while the engine is down. */
  async prune(needed: () => Promise<ReadonlySet<string>>): Promise<void> {
    await this.#images.prune(needed).catch((error: unknown) => {
      if (!(error instanceof EngineGone)) throw error;
    });
  }

  /** See `Region.imageWarnings`. */
  async warningsOf(version: DeploymentImageSpec): Promise<readonly string[]> {
    const { dataDirectory, network } = this.#options;
    const image = await this.#images.get(version.image ?? "");
    await using contents = this.#imageContents(image, this.#folderPath(version.deployment));
    const { warnings } = await this.#resolveAccount(image, contents);
    const files =
      version.files === undefined
        ? undefined
        : new PersistentFiles(join(dataDirectory, "files"), version.files);
    const layout = files && new VolumeLayout(files.path, Object.keys(image.Config.Volumes ?? {}));
    const ofVolumes = layout && [
      ...(await layout.warnings()),
      ...(await hiddenImageFilesWarnings(layout, contents)),
    ];
    // On the host network, Slipway assigns a free port.
    const ofPort = version.portGuess && network !== "host" ? [`${portGuessText(version.portGuess)}.`] : [];
    return [...warnings, ofPort, skippedHealthcheckReason(version, network) ?? [], ofVolumes ?? []].flat();
  }

  /** See `Region.unsavedFiles`. */
  async unsavedFiles(deployment: string): Promise<readonly string[]> {
    const folder = this.#folderPath(deployment);
    // One container per program is enough.
    const isFirst = ({ home }: { readonly home: string }): boolean =>
      dirname(home) === folder && basename(home).endsWith(".0");
    const found = await findContainers(this.#engine, this.#options.dataDirectory, isFirst).catch(() => []);
    const running = await Promise.all(found.map(({ Id }) => listEphemeralContainerFiles(this.#engine, Id)));
    const list = readIfExists(join(folder, EPHEMERAL_FILE_LIST_NAME));
    const exited = (list && tryParseJsonBytes(list)) as string[] | undefined;
    return [...new Set([...running.flat(), ...(exited ?? [])])];
  }

  /**
   * Returns the instance's health check, if it has one. Workers have none, because an image's HEALTHCHECK is meant for the
   * web server.
   */
  getHealthcheck(spec: InstanceSpec, home: string): ContainerHealthcheck | undefined {
    const settings = spec.worker === undefined ? spec.imageConfig?.healthcheck : undefined;
    if (settings === undefined || skippedHealthcheckReason(spec, this.#options.network) !== undefined)
      return undefined;
    return new ContainerHealthcheck(this.#engine, settings, {
      name: containerName(spec.deployment, home),
      home,
    });
  }

  /**
   * Pulls the image, prepares the volumes and returns the container's definition, along with the port that it must listen
   * on.
   */
  async define(wish: ContainerRunRequest): Promise<{ readonly run: ContainerSpec; readonly port: number }> {
    const { socket, network, dataDirectory } = this.#options;
    const { spec, commandLine, home, data, hasInput, needsCode = false, engineWaitMs, withoutBackup } = wish;
    await writeFile(join(dataDirectory, DOCKER_SOCKET_PATH_FILE), socket);
    await writeFile(join(home, CONTAINER_MARK), "");
    await rm(join(home, HEALTHY_FILE), { force: true });
    const image = await this.#images.get(spec.image ?? "");
    await using contents = this.#imageContents(image, home);
    const gateway = network === "host" ? undefined : await this.#gateway();
    const port =
      gateway === undefined
        ? wish.port
        : (spec.port ?? exposedPorts(image.Config.ExposedPorts)[0] ?? wish.port);
    const account = await this.#resolveAccount(image, contents);
    const declared = Object.keys(image.Config.Volumes ?? {});
    const variables = {
      HOST: gateway === undefined ? "127.0.0.1" : "0.0.0.0",
      ...(data === undefined ? {} : { DATA_DIR: CONTAINER_DATA_DIR }),
      ...(image.Config.Env?.some((each) => each.startsWith("HOME=")) ? {} : { HOME: account.home }),
      ...wish.variables,
      PORT: String(port),
      [PROCESS_OWNER_ENV_VAR]: home,
    };
    const [program, ...args] = containerCommand(commandLine, spec.imageConfig);
    if (splitCommandLine(commandLine)[0] === "/bin/sh" && !(await contents.has("/bin/sh"))) throw noShell();
    const published = { [`${port}/tcp`]: [{ HostIp: "127.0.0.1", HostPort: String(wish.port) }] };
    const definition = {
      Image: image.Id,
      ...(program === undefined ? {} : { Entrypoint: [program], Cmd: args }),
      Env: Object.entries(variables).map(([name, value]) => `${name}=${value}`),
      User: `${account.uid}:${account.gid}`,
      Labels: {
        ...containerLabels(dataDirectory, home),
        ...((hasInput || needsCode) && { [ONE_OFF_CONTAINER_LABEL]: "1" }),
      },
      OpenStdin: hasInput,
      StdinOnce: hasInput,
      // In seconds. This timeout applies only when the container engine shuts down. In all other cases, Slipway sends the
      // signals itself.
      StopTimeout: Math.ceil(wish.graceMs / 1_000),
      StopSignal: String(spec.imageConfig?.stopSignal ?? SIGTERM),
      // Slipway runs the check itself, because podman needs systemd to run it.
      Healthcheck: { Test: ["NONE"] },
      ...(gateway && { ExposedPorts: { [`${port}/tcp`]: {} } }),
      HostConfig: {
        NetworkMode: network,
        // The sysctl lets the program listen on port 80 without a capability.
        ...(gateway && { PortBindings: published, Sysctls: { "net.ipv4.ip_unprivileged_port_start": "0" } }),
        Mounts:
          data === undefined
            ? []
            : await this.#mount(
                { data, version: dirname(home), declared, account, contents, withoutBackup },
                wish.graceMs,
              ),
        GroupAdd: account.groups.map(String),
        CapDrop: ["ALL"],
        SecurityOpt: ["no-new-privileges"],
        PidsLimit: PIDS_MAX,
        // The supervisor writes the log.
        LogConfig: { Type: "none" },
        ...(await this.#resourceLimits(spec)),
      },
    };
    const name = containerName(spec.deployment, home);
    return {
      run: { socket, name, home, gateway, needsCode, ...(engineWaitMs && { engineWaitMs }), definition },
      port,
    };
  }

  /**
   * Removes the container of a permanently stopped instance before its directory is deleted. Instances that never had a
   * container do not contact the engine.
   */
  async release(home: string): Promise<void> {
    if (existsSync(join(home, CONTAINER_MARK))) await this.sweep(home);
  }

  /**
   * Removes the containers of instances whose directories no longer exist. Never rejects, and keeps retrying while the
   * engine is down.
   */
  async sweep(leaving?: string): Promise<void> {
    try {
      const isStray = (home: string): boolean => home === leaving || !existsSync(home);
      await removeOrphanContainers(this.#engine, this.#options.dataDirectory, isStray);
    } catch {
      clearTimeout(this.#sweepAgain);
      this.#sweepAgain = setTimeout(() => void this.sweep(), SWEEP_AGAIN_MS).unref();
    }
  }

  #folderPath(deployment: string): string {
    return new DeploymentDir(join(this.#options.dataDirectory, "apps"), deployment).path;
  }

  #imageContents({ Id }: PulledImage, home: string): PulledImageFs {
    return new PulledImageFs(this.#engine, Id, containerLabels(this.#options.dataDirectory, home));
  }

  /**
   * Resolves the container's user. If Slipway does not run as root, containers run as Slipway's own user. Without root,
   * Slipway could neither change the owner of volume files nor read another user's files for a backup.
   */
  async #resolveAccount(
    { Id, Config: { User = "" } }: PulledImage,
    contents: PulledImageFs,
  ): Promise<ImageUser> {
    const account =
      this.#accounts.get(Id) ??
      findImageUser(User, User === "" ? { passwd: "", group: "" } : await contents.accountFiles());
    this.#accounts.set(Id, account);
    const uid = process.getuid?.() ?? 0;
    if (uid === 0) return User === "" ? { ...account, warnings: [noImageUserWarning()] } : account;
    const warning =
      User === ""
        ? noImageUserWarning(uid)
        : `The image's USER "${User}" is not used, because Slipway does not run as root. The program runs as user ${uid}.`;
    const warnings = User !== "" && account.uid === uid ? account.warnings : [warning];
    return {
      ...account,
      uid,
      gid: process.getgid?.() || uid,
      groups: [account.gid, ...account.groups],
      warnings,
    };
  }

  /** Serializes volume preparation, because the instances of a deployment start concurrently and share their volumes. */
  #mount(requested: Omit<VolumeMountOptions, "vacate">, graceMs: number): Promise<readonly object[]> {
    const vacate = (folder: string) =>
      stopVolumeUsers(this.#engine, this.#options.dataDirectory, folder, graceMs);
    const request = { ...requested, vacate };
    const mounts = (this.#mounting.get(request.data) ?? Promise.resolve()).then(() => mountVolumes(request));
    const settled: Promise<unknown> = Promise.allSettled([mounts]).then(
      () => this.#mounting.get(request.data) === settled && this.#mounting.delete(request.data),
    );
    this.#mounting.set(request.data, settled);
    return mounts;
  }

  async #gateway(): Promise<string> {
    const { network } = this.#options;
    type Range = { readonly Subnet?: string; readonly Gateway?: string };
    type Network = { readonly IPAM: { readonly Config: readonly Range[] | null } };
    const found = await this.#engine
      .call<Network>("GET", `/networks/${encodeURIComponent(network)}`)
      .catch(ignoreDocker404);
    const { Subnet = "", Gateway } = found?.IPAM.Config?.find((range) => range.Subnet?.includes(".")) ?? {};
    // Docker reports no gateway until the daemon's first restart. In that case, the gateway is the first address of the
    // subnet.
    const gateway = Gateway || Subnet.replace(/(\d+)\/\d+$/, (_, last: string) => String(Number(last) + 1));
    if (gateway !== "") return gateway;
    throw new Error(
      `the container engine has no network "${network}" with an IPv4 gateway. See --container-network`,
    );
  }

  /**
   * Returns the resource limits. Throws if the engine cannot enforce a limit, because the engine would otherwise silently
   * run the container without it.
   */
  async #resourceLimits({ memoryBytes, cpus }: InstanceSpec): Promise<{ readonly Memory?: number }> {
    if (memoryBytes === undefined && cpus === undefined) return {};
    const can = await this.#engine.call<EngineInfo>("GET", "/info");
    const cannot = (name: string): Error =>
      new Error(
        `the container engine cannot enforce "${name}" in slipway.json, because the required cgroup controller is unavailable`,
      );
    if (memoryBytes !== undefined && !can.MemoryLimit) throw cannot("memory");
    if (cpus !== undefined && !can.CpuCfsQuota) throw cannot("cpus");
    return {
      ...(memoryBytes === undefined ? {} : { Memory: memoryBytes, MemorySwap: memoryBytes }),
      ...(cpus === undefined ? {} : { CpuPeriod: PERIOD_US, CpuQuota: Math.round(cpus * PERIOD_US) }),
    };
  }
}

function noShell(): TerminalError {
  const advice = "Use only a program and its arguments, without variables, && or |";
  return new TerminalError(`The command needs /bin/sh, but the image has no shell. ${advice}.`, {
    code: "settings_invalid",
    status: 422,
  });
}

/** Returns a name that is the same for every container of an instance. */
function containerName(deployment: string, home: string): string {
  return `slipway-${deployment}-${createHash("sha256").update(home).digest("hex").slice(0, 12)}`;
}

// Stops the containers that use a volume, so that files can move out of it.

/**
 * Stops the containers that mount `folder`. Each instance is stopped by its supervisor, which completes the graceful stop
 * even if Slipway is killed. The region then restarts the instance. `graceMs` is used if a supervisor does not report its
 * instance's grace period.
 *
 * @throws TerminalError "volume_in_use" if a command uses the volume, because a command cannot be restarted. Nothing is
 * stopped in that case.
 */
async function stopVolumeUsers(
  engine: DockerApiClient,
  dataDirectory: string,
  folder: string,
  graceMs: number,
): Promise<void> {
  const users = await findContainers(engine, dataDirectory, ({ Mounts }) =>
    (Mounts ?? []).some(({ Source }) => Source === folder),
  );
  if (users.some(({ Labels, State }) => ONE_OFF_CONTAINER_LABEL in Labels && State === "running"))
    throw new TerminalError(
      "The new image changes a VOLUME path to a subdirectory, but a running command is using that volume. Retry when the command has finished.",
      { code: "volume_in_use", status: 409 },
    );
  await Promise.all(
    users.map(async ({ Id, home, Labels }) => {
      const program = ONE_OFF_CONTAINER_LABEL in Labels ? undefined : await SupervisedProcess.takeOver(home);
      program?.stop(program.graceMs ?? graceMs);
      await program?.exited;
      // A supervisor that was killed leaves its container behind.
      await engine.remove(Id);
    }),
  );
}
