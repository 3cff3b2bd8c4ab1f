import type { Writable } from "node:stream";

import type { PatchDocument } from "../cluster-patch.ts";
import type { PortGuess } from "../image-ports.ts";
import type { ImageConfig } from "./builder.ts";

/** Instances of one program of a deployment for a region to run. It never changes: another version is another deployment. */
export interface InstanceSpec {
  readonly deployment: string;
  /**
   * Name of the worker, unless it is the web process. A worker has no health check and no address. It starts when those of other
   * deployments with the same `files` have ended, in whatever region.
   */
  readonly worker?: string;
  /** Host name that it serves. Health checks have it in their Host header. */
  readonly host: string;
  /** Digest of the artifact. */
  readonly artifact: string;
  /** With its digest, as `Images` names it. It runs in containers then, and the artifact has nothing that runs. */
  readonly image?: string;
  /** Empty: the image's own command. */
  readonly start: string;
  /** Folder in the artifact that it runs in. Default: the artifact's root. */
  readonly folder?: string;
  /** Number of instances in this region. Default: 1. */
  readonly count?: number;
  readonly variables?: Readonly<Record<string, string>>;
  /** Path of the health check. Default: /healthz, or / where that is 404. */
  readonly health?: string;
  /** Default: HTTP/1.1. The region checks health with it, and names it in the addresses of the instances. */
  readonly protocol?: "h2c";
  /** Names the files that survive deployments: the environment's id. Without it there are none. */
  readonly files?: string;
  /** Between the request to end and the kill, ms. Default: half a minute. */
  readonly graceMs?: number;
  /** Limits of each container. Default: none. */
  readonly memoryBytes?: number;
  readonly cpus?: number;
  /** Where the image listens in its container. Default: the port that it exposes, or any. */
  readonly port?: number;
  /** See `Plan`. Used only in messages. */
  readonly portGuess?: PortGuess;
  readonly imageConfig?: ImageConfig;
  /** What only a cluster needs to know. */
  readonly cluster?: ImageConfig & {
    /** Names of project and environment: "shop/production". */
    readonly place: string;
    readonly patch?: readonly PatchDocument[];
    /** An earlier release of Slipway deployed the version. Its objects are merged as they were then, so that no pod restarts. */
    readonly hasLegacyPatch?: boolean;
  };
}

/** What the folder of a deployment is made of. */
export type VersionSpec = Pick<InstanceSpec, "deployment" | "artifact" | "image" | "files">;

export type ImageVersion = VersionSpec & Pick<InstanceSpec, "imageConfig" | "health" | "port" | "portGuess">;

/** The complete desired state of a region. A higher generation replaces a lower one. */
export interface DesiredInstances {
  readonly generation: number;
  readonly instances: readonly InstanceSpec[];
  /** Deployments whose release command may have run without a record of it. A region that knows how it ended keeps that. */
  readonly releasing?: readonly string[];
  /**
   * By environment id: the live deployment, if it runs or has stopped only for its successor. A region that scales instances starts
   * the environment's next version at the size of this one. A region on this machine passes on its files.
   */
  readonly live?: Readonly<Record<string, string>>;
}

/** The programs that a version would run in a region. */
export interface CheckRequest {
  readonly web: InstanceSpec;
  readonly workers: readonly InstanceSpec[];
  /** The release command, if it is due. */
  readonly release?: string | undefined;
  /** The live version stops first, which frees its share of a quota. */
  readonly replacesLive: boolean;
  /** Whether the deployment can continue without this region, which is unreachable or has no room yet. */
  readonly isDispensable: (state: "unreachable" | "full") => boolean;
}

/** Each entry is a sentence without its final period. */
export interface CheckResult {
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}

/** "unready": a pod runs, but its kubelet reports it as not ready. */
export type InstanceStatus = "starting" | "healthy" | "unready" | "restarting" | "stopping";

/** An instance that a region is running. */
export interface Instance {
  readonly deployment: string;
  /** Name of the worker, unless it is the web process. A worker is healthy once it has run for a moment. */
  readonly worker?: string;
  /** From 0 to the deployment's `count` in this region. */
  readonly index: number;
  readonly status: InstanceStatus;
  /** Its address, once it has answered. */
  readonly address: Address | undefined;
  /** Set when it has stopped responding to health checks. The edge gives up the requests that still await its response. */
  readonly isUnresponsive?: boolean;
  /** Set when it may be hanging or just busy. The edge gives up only the requests that it can retry. */
  readonly isStalled?: boolean;
  /** Number of restarts. */
  readonly restarts: number;
  /** When its present process was started, ms since the Unix epoch. */
  readonly startedAt: number | undefined;
  readonly lastExit: InstanceExit | undefined;
  /** Set when it was no accident, but does not work. */
  readonly trouble?: InstanceTrouble;
}

/** Whether a worker has become ready since it was started. "overdue": it has exceeded a time limit, or cannot start. It may still become ready. */
export interface WorkerReadiness {
  readonly status: "pending" | "ready" | "overdue";
  /** What it waits for, as a sentence without its final period. */
  readonly reason?: string;
}

export interface InstanceTrouble {
  /** "start": it does not become healthy. "end": it does, and ends soon after, again and again. */
  readonly kind: "start" | "end";
  /** A sentence without its end. */
  readonly reason: string;
  /** Name of the worker that has it, if not the web process. */
  readonly worker?: string;
}

/** Why and when an instance last ended by itself, with the last lines that it wrote. */
export interface InstanceExit {
  /** In ms since the Unix epoch. */
  readonly at: number;
  readonly reason: string;
  readonly lastLines: readonly string[];
}

export interface Address {
  /** What is spoken there. Default: HTTP/1.1. */
  readonly protocol?: "h2c";
  readonly host: string;
  readonly port: number;
}

/** A command that somebody runs beside the instances of a deployment. */
export interface RunningCommand {
  readonly input: Writable;
  /** The command waits while this is not read. */
  readonly output: AsyncIterable<CommandOutput>;
  /** Resolves with the exit code, as a shell reports it. */
  readonly exited: Promise<number>;
  /** Asks it to end, as an instance is asked. */
  stop(): void;
  /** Nobody reads `output` any more: the command does not wait for that. */
  ignoreOutput(): void;
}

export interface CommandOutput {
  readonly kind: "stdout" | "stderr";
  readonly data: Uint8Array;
}

/**
 * A place where instances run. It gets the desired state and not commands. So `apply` may be repeated, late, or follow a restart
 * in which the region lost its state, and always leads to the same instances.
 */
export interface Region {
  readonly name: string;
  /** Set if it runs only deployments with an image, or only those without. */
  readonly takes?: "images" | "folders" | undefined;
  /** Starts missing instances and stops surplus ones, in the background. Ignores a lower generation than before. */
  apply(desired: DesiredInstances): void;
  /**
   * Resolves when all web instances of the deployment answer their health checks, with the address of the first.
   *
   * @throws TerminalError "region_unhealthy", with the last lines of the instance's log in `data`, when they do not within
   *   the region's time limit, when one keeps exiting, or when they are no longer wanted. Another error when the signal
   *   aborts, or when the program that the region belongs to is about to end. A region that cannot be reached is waited for,
   *   unless `isDispensable` says that the deployment can do without it.
   */
  whenHealthy(deployment: string, signal: AbortSignal, isDispensable?: () => boolean): Promise<Address>;
  /** Whether a running deployment has too few instances to take over from the live one. `whenHealthy` then scales it up. */
  lacksCapacity?(deployment: string): boolean;
  /** For a worker of a live deployment whose patch defines readiness. */
  readinessOf?(deployment: string, worker: string): WorkerReadiness;
  /** Resolves when all processes of the deployment that are no longer wanted have ended. */
  whenStopped(deployment: string): Promise<void>;
  list(): readonly Instance[];
  /** By deployment, in whole sentences: what it waits for here, and what others have changed of it. */
  notes?(): ReadonlyMap<string, readonly string[]>;
  /** Calls the listener after each change of what `list` or `notes` says. Returns a function that ends this. */
  onChange(listener: () => void): () => void;
  /**
   * Runs a command once, as an instance would run: the release command of a new version. Its output is in the instance's log.
   *
   * @throws TerminalError "release_failed", with the last lines of the log in `data`, when it ends with another exit code than 0.
   */
  runOnce(spec: InstanceSpec, command: string, signal: AbortSignal): Promise<void>;
  /**
   * Starts a command with the folder, variables and files of a deployment. It ends at the latest with the deployment's web instances
   * in this region, and with this process. Undefined if these are not wanted.
   */
  startCommand(deployment: string, commandLine: string): Promise<RunningCommand | undefined>;
  /** The ends of the commands that run beside a deployment. */
  commandsOf(deployment: string): readonly Promise<unknown>[];
  /**
   * Makes the folder that a deployment runs in, if it is not there. What the deployment is to replace can run meanwhile.
   *
   * It also gets the deployment's image.
   *
   * @throws TerminalError "disk_full", "region_unhealthy", "image_pull_failed" or "containers_unavailable", when it cannot be made.
   *   Another error while a registry or the container engine does not answer.
   */
  prepare(version: VersionSpec): Promise<void>;
  /** Finds out, without starting anything, whether the region would accept a version. Waits while the region is unreachable. */
  check?(request: CheckRequest, signal: AbortSignal): Promise<CheckResult>;
  /** How the image of a prepared deployment runs differently here than under Docker, and which stored files it will not see. */
  imageWarnings?(version: ImageVersion): Promise<readonly string[]>;
  /** Paths that the deployment's containers have written outside their volumes. */
  unsavedFiles?(deployment: string): Promise<readonly string[]>;
  /** Removes the images that this region has pulled and that are not in `needed`. */
  pruneImages?(needed: () => Promise<ReadonlySet<string>>): Promise<void>;
  /** Whether the deployment has written files that have to be there after the next deployment. `environment` is its environment's id. */
  keepsFiles(deployment: string, environment: string): Promise<boolean>;
  /** Those of them that are in the folder that it runs in, as paths of files and folders. No container would see them. */
  filesInFolder(deployment: string, environment: string): Promise<readonly string[]>;
  /** Ends all instances, or with `keep` leaves them to the next Slipway. A cluster always keeps them. */
  close(options?: { readonly keep?: boolean }): Promise<void>;
}
