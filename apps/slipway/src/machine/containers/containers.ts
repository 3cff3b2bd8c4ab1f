import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, stat, writeFile } from "node:fs/promises";
import { dirname, join, posix } from "node:path";
import { promisify } from "node:util";

import { TerminalError } from "@holdfast/sdk";

import { containerCommand } from "../../model/command-words.ts";
import type { Images } from "../../model/interfaces/images.ts";
import type { InstanceSpec } from "../../model/interfaces/region.ts";
import { exposedPort } from "../images/exposed-port.ts";
import { OWNER_VARIABLE } from "../process/leftovers.ts";
import { COMMAND_HOLDER } from "./command-holder.ts";
import { ContainerEngine, isMissing } from "./container-engine.ts";
import type { ContainerRun } from "./container-run.ts";
import { PulledImages, type ImageConfig, type PulledImage } from "./pulled-images.ts";
import { ENGINE_FILE, labelsOf, removeStrays } from "./strays.ts";

/** DATA_DIR in a container. No image has anything there. */
const DATA_DIR = "/slipway/data";
/** A file in the folder of an instance that has had a container. */
const CONTAINER_MARK = "container";
/** The processor's time is shared out in periods of this length, µs. */
const PERIOD_US = 100_000;
/** Most processes and threads in a container. */
const PIDS_MAX = 4_096;
/** Between attempts to remove what is left, while the engine is gone, ms. */
const SWEEP_AGAIN_MS = 2_000;

export interface ContainerSettings {
  /** Of the engine. */
  readonly socket: string;
  /** Name of a network of the engine, or "host". */
  readonly network: string;
}

export interface ContainersOptions extends ContainerSettings {
  readonly images: Images;
  readonly dataDirectory: string;
}

/** A program of a deployment with an image. */
export interface ContainerWish {
  readonly spec: InstanceSpec;
  readonly commandLine: string;
  /** Its own folder, in that of its deployment. */
  readonly home: string;
  /** The folder of this machine that is its DATA_DIR. */
  readonly data: string | undefined;
  /** Where it is reached on the loopback of this machine. */
  readonly port: number;
  readonly variables: Readonly<Record<string, string>>;
  readonly hasInput: boolean;
  readonly needsCode?: boolean;
  readonly graceMs: number;
}

interface EngineInfo {
  readonly MemoryLimit: boolean;
  readonly CpuCfsQuota: boolean;
}

/** The container engine of this machine, as regions use it: it makes of an instance what its keeper has the engine run. */
export class Containers {
  /** The module that runs a one-off command. */
  readonly commandHolder = COMMAND_HOLDER;
  readonly #options: ContainersOptions;
  readonly #engine: ContainerEngine;
  readonly #images: PulledImages;
  #sweepAgain: NodeJS.Timeout | undefined = undefined;

  constructor(options: ContainersOptions) {
    this.#options = options;
    this.#engine = new ContainerEngine(options.socket);
    this.#images = new PulledImages(this.#engine, options.images);
  }

  /** See `PulledImages.get`. */
  async pull(image: string): Promise<void> {
    await this.#images.get(image);
  }

  /** Gets its image and makes its volumes. Also returns the port that it has to listen on. */
  async define(wish: ContainerWish): Promise<{ readonly run: ContainerRun; readonly port: number }> {
    const { socket, network, dataDirectory } = this.#options;
    const { spec, commandLine, home, data, hasInput, needsCode = false } = wish;
    await writeFile(join(dataDirectory, ENGINE_FILE), socket);
    await writeFile(join(home, CONTAINER_MARK), "");
    const image = await this.#images.get(spec.image ?? "");
    const gateway = network === "host" ? undefined : await this.#gateway();
    const port =
      gateway === undefined ? wish.port : (spec.port ?? exposedPort(image.Config.ExposedPorts) ?? wish.port);
    const user = await this.#userOf(image, home);
    const variables = {
      HOST: gateway === undefined ? "127.0.0.1" : "0.0.0.0",
      ...(data === undefined ? {} : { DATA_DIR }),
      ...wish.variables,
      PORT: String(port),
      [OWNER_VARIABLE]: home,
    };
    const [program, ...words] = containerCommand(commandLine, spec.imageConfig);
    if (program === "/bin/sh" && !(await this.#images.hasShell(image, labelsOf(dataDirectory, home))))
      throw noShell();
    const published = { [`${port}/tcp`]: [{ HostIp: "127.0.0.1", HostPort: String(wish.port) }] };
    const definition = {
      Image: image.Id,
      ...(program === undefined ? {} : { Entrypoint: [program], Cmd: words }),
      Env: Object.entries(variables).map(([name, value]) => `${name}=${value}`),
      User: user,
      Labels: labelsOf(dataDirectory, home),
      OpenStdin: hasInput,
      StdinOnce: hasInput,
      // For an engine that shuts down, in seconds. Otherwise Slipway sends the signals.
      StopTimeout: Math.ceil(wish.graceMs / 1_000),
      // Slipway checks its health.
      Healthcheck: { Test: ["NONE"] },
      ...(gateway && { ExposedPorts: { [`${port}/tcp`]: {} } }),
      HostConfig: {
        NetworkMode: network,
        // So that it can listen on port 80 without a capability.
        ...(gateway && { PortBindings: published, Sysctls: { "net.ipv4.ip_unprivileged_port_start": "0" } }),
        Mounts: data === undefined ? [] : await mountVolumes(image.Config, { data, home, user }),
        CapDrop: ["ALL"],
        SecurityOpt: ["no-new-privileges"],
        PidsLimit: PIDS_MAX,
        // Its keeper writes its log.
        LogConfig: { Type: "none" },
        ...(await this.#limitsOf(spec)),
      },
    };
    const name = `slipway-${spec.deployment}-${createHash("sha256").update(home).digest("hex").slice(0, 12)}`;
    return { run: { socket, name, home, gateway, needsCode, definition }, port };
  }

  /** An instance has ended for good, and its folder is about to go. A process waits for no engine. */
  async release(home: string): Promise<void> {
    if (existsSync(join(home, CONTAINER_MARK))) await this.sweep(home);
  }

  /** Removes the containers of instances whose folders are gone. Never fails: while the engine is gone, it goes on trying. */
  async sweep(leaving?: string): Promise<void> {
    try {
      const isStray = (home: string): boolean => home === leaving || !existsSync(home);
      await removeStrays(this.#engine, this.#options.dataDirectory, isStray);
    } catch {
      clearTimeout(this.#sweepAgain);
      this.#sweepAgain = setTimeout(() => void this.sweep(), SWEEP_AGAIN_MS).unref();
    }
  }

  /** Only root can give files to another user and still back them up. For everybody else, containers run as that user. */
  async #userOf(image: PulledImage, home: string): Promise<string> {
    const uid = process.getuid?.() ?? 0;
    if (uid !== 0) return `${uid}:${process.getgid?.() || uid}`;
    const { dataDirectory } = this.#options;
    return this.#images.userOf(image, labelsOf(dataDirectory, home));
  }

  async #gateway(): Promise<string> {
    const { network } = this.#options;
    type Range = { readonly Subnet?: string; readonly Gateway?: string };
    type Network = { readonly IPAM: { readonly Config: readonly Range[] | null } };
    const found = await this.#engine
      .call<Network>("GET", `/networks/${encodeURIComponent(network)}`)
      .catch((error: unknown) => (isMissing(error) ? undefined : Promise.reject(error)));
    const { Subnet = "", Gateway } = found?.IPAM.Config?.find((range) => range.Subnet?.includes(".")) ?? {};
    // Docker names no gateway until it has been started for the second time. It has taken the first address.
    const gateway = Gateway || Subnet.replace(/(\d+)\/\d+$/, (_, last: string) => String(Number(last) + 1));
    if (gateway !== "") return gateway;
    throw new Error(
      `the container engine has no network "${network}" with an IPv4 gateway. See --container-network`,
    );
  }

  /** An engine that cannot set a limit would run the container without it. */
  async #limitsOf({ memoryBytes, cpus }: InstanceSpec): Promise<{ readonly Memory?: number }> {
    if (memoryBytes === undefined && cpus === undefined) return {};
    const can = await this.#engine.call<EngineInfo>("GET", "/info");
    const cannot = (name: string): Error =>
      new Error(
        `the container engine cannot hold it to "${name}" of slipway.json: it lacks the control group`,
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
  const advice = "A command for it is a program and its arguments, without variables, && or |";
  return new TerminalError(`The command needs /bin/sh, but the image has no shell. ${advice}.`, {
    code: "settings_invalid",
    status: 422,
  });
}

/** DATA_DIR and each VOLUME are folders among the files of the environment, so they are backed up and deleted with these. */
async function mountVolumes(
  { Volumes }: ImageConfig,
  { data, home, user }: { readonly data: string; readonly home: string; readonly user: string },
): Promise<readonly object[]> {
  const folders = new Map<string, string>();
  for (const path of Object.keys(Volumes ?? {}).map((each) => posix.resolve("/", each)))
    folders.set(path, join(dirname(data), "volumes", encodeURIComponent(path)));
  folders.set(DATA_DIR, data);
  for (const folder of folders.values()) await mkdir(folder, { recursive: true, mode: 0o700 });
  // The version before may have had another user, and so has what was restored. It is done once for each folder of a
  // deployment, and again if a version that has failed beside this one has taken the files.
  const done = join(dirname(home), "volumes-given");
  const isGiven = existsSync(done) && (await stat(data)).uid === Number.parseInt(user, 10);
  if (process.getuid?.() === 0 && !isGiven) {
    // Unlike a walk by paths, chown cannot be led astray by links that a running container makes. "/." is for the administrator's link.
    await promisify(execFile)("chown", [
      "-fhR",
      user,
      ...[...folders.values()].map((each) => `${each}/.`),
    ]).catch(
      () => undefined, // A running version has deleted a file meanwhile.
    );
    await writeFile(done, "");
  }
  return [...folders].map(([Target, Source]) => ({ Type: "bind", Source, Target }));
}
