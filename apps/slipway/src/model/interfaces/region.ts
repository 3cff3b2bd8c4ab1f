import type { Writable } from "node:stream";

import type { AppIdentity } from "../app-identity.ts";
import type { PortGuess } from "../image-ports.ts";
import type { K8sPatch } from "../patch/kubernetes-patch.ts";
import type { K8sServiceLinks } from "../service-discovery.ts";
import type { ImageConfig } from "./builder.ts";
import type { RegionEdgeReplicas } from "./edge.ts";

/** Describes the instances of one deployment's program for a region to run. Immutable: a new version is a new deployment. */
export interface InstanceSpec {
  readonly deployment: string;
  /**
   * The worker's name. Undefined for the web process. A worker has no health check and no address. It starts only after the
   * workers of other deployments with the same `files` have exited in all regions.
   */
  readonly worker?: string;
  /** The host name that the instances serve. Health checks send it in the Host header. */
  readonly host: string;
  /** Digest of the artifact. */
  readonly artifact: string;
  /**
   * The image name with its digest, in the format of `PullSpecProvider`. If set, the deployment runs in containers and the artifact
   * contains nothing runnable.
   */
  readonly image?: string;
  /** The start command. If empty, the image's own command is used. */
  readonly start: string;
  /** The working directory within the artifact. Default: the artifact's root. */
  readonly folder?: string;
  /** Number of instances in this region. Default: 1. */
  readonly count?: number;
  readonly variables?: Readonly<Record<string, string>>;
  /** Defaults for `variables`. */
  readonly identity?: AppIdentity;
  /** The health check path. Default: /healthz, or / if that returns 404. */
  readonly health?: string;
  /** See `AppSettings.livenessTimeoutMs`. */
  readonly livenessTimeoutMs?: number;
  /**
   * The protocol of the instances. The region uses it for health checks and includes it in instance addresses. Default:
   * HTTP/1.1.
   */
  readonly protocol?: "h2c";
  /** The environment ID, which identifies the files that persist across deployments. If undefined, no files persist. */
  readonly files?: string;
  /** The time between the stop signal and the kill, in milliseconds. Default: 30 seconds. */
  readonly graceMs?: number;
  /** The resource limits of each container. Default: none. */
  readonly memoryBytes?: number;
  readonly cpus?: number;
  /** The port that the image listens on in its container. Default: the exposed port, or any port. */
  readonly port?: number;
  /** See `Plan.portGuess`. Used only in messages. */
  readonly portGuess?: PortGuess;
  readonly imageConfig?: ImageConfig;
  /** Information that only clusters need. */
  readonly cluster?: ImageConfig & {
    /** The project and environment names, such as "shop/production". */
    readonly place: string;
    /** Set if the patch came from a pull request. Only grants that explicitly include it then apply. */
    readonly isPullRequest?: true;
    readonly patch?: readonly K8sPatch[];
    /**
     * True if an earlier Slipway release deployed this version. The patch is then merged using that release's rules, so that
     * no pod restarts.
     */
    readonly hasLegacyPatch?: boolean;
    readonly discovery?: K8sServiceLinks;
    /** See `Plan.defaultRequests`. */
    readonly defaultRequests?: Readonly<Record<string, ResourceRequests>>;
  };
}

export interface ResourceRequests {
  readonly cpu?: string;
  readonly memory?: string;
}

/** The fields that determine a deployment's directory. */
export type DeploymentFilesSpec = Pick<InstanceSpec, "deployment" | "artifact" | "image" | "files">;

export type DeploymentImageSpec = DeploymentFilesSpec &
  Pick<InstanceSpec, "imageConfig" | "health" | "port" | "portGuess">;

/** The complete desired state of a region. A higher generation replaces a lower one. */
export interface DesiredInstances {
  readonly generation: number;
  readonly instances: readonly InstanceSpec[];
  /**
   * Deployments whose release command may have run but whose result is not recorded yet. A region that has the result must
   * retain it.
   */
  readonly releasing?: readonly string[];
  /**
   * The live deployment of each environment, keyed by environment ID. A deployment is included if it is running, or if it
   * was stopped only so that its successor can start. A region with autoscaling starts the next version with the live
   * deployment's instance count. A local region transfers the live deployment's files to the next version.
   */
  readonly live?: Readonly<Record<string, string>>;
  /** The deployments that receive a share of the traffic as canaries. A local region passes on the files that they write. */
  readonly canaries?: readonly string[];
  /** The scheduled runs whose result is not recorded yet. A region stops every other run, and discards its result. */
  readonly scheduled?: readonly { readonly id: string; readonly deployment: string }[];
}

/** One occurrence of a scheduled command. */
export interface ScheduledRun {
  /** Identifies the occurrence in the whole installation. Never reused. */
  readonly id: string;
  /** The schedule's name: letters, digits, "-" and "_". A run waits for a stopping run of the same schedule to exit. */
  readonly name: string;
  readonly command: string;
  /** Variables in addition to the version's. They must not be secret. */
  readonly variables: Readonly<Record<string, string>>;
  /** When the command gets the stop signal, in epoch milliseconds. It is killed after the version's grace period. */
  readonly deadline: number;
  /** The version's `keepsFiles` setting. Default: whether the region finds persistent files. */
  readonly keepsFiles?: boolean | undefined;
  /**
   * Durably stores `attempt` unless the run already has one, and returns whether the stored attempt is this one. A region
   * starts the command only after a true result, so the command starts at most once. Returns false after the run has ended.
   */
  readonly claimStart: (attempt: string) => Promise<boolean>;
}

export interface ScheduledRunResult {
  /** An "interrupted" command may have done any part of its work, and one that is "not_started" has done none. */
  readonly outcome: "succeeded" | "failed" | "timed_out" | "interrupted" | "not_started";
  /** Set if the command exited by itself. */
  readonly exitCode?: number;
  /** Why the run did not succeed, as a lower-case clause without a final period. */
  readonly reason?: string;
  /** The end of the run's output: at most 100 lines and 16,000 characters. */
  readonly lines: readonly string[];
}

/** A set of files that a version wrote to its working directory, and that could not be passed on. */
export interface OrphanedAppFiles {
  readonly deployment: string;
  /** The time at which the files were set aside, in epoch milliseconds. */
  readonly at: number;
  /** The directory on Slipway's machine that holds the files. */
  readonly directory: string;
}

/** The programs that a version would run in a region. */
export interface PreflightPrograms {
  readonly web: InstanceSpec;
  readonly workers: readonly InstanceSpec[];
  /** The release command, if it needs to run. */
  readonly release?: string | undefined;
  /** True if the live version stops first, which frees its share of a quota. */
  readonly replacesLive: boolean;
  /** Returns whether the deployment can continue without this region while it is unreachable or full. */
  readonly isDispensable: (state: "unreachable" | "full") => boolean;
}

/** The problems and warnings that a check found. Each entry is a sentence without its final period. */
export interface PreflightResult {
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}

/** The status of an instance. "unready" means that the pod is running but its kubelet reports it as not ready. */
export type InstanceStatus = "starting" | "healthy" | "unready" | "restarting" | "stopping";

export interface AppInstance {
  readonly deployment: string;
  /** The worker's name. Undefined for the web process. A worker counts as healthy once it has run briefly. */
  readonly worker?: string;
  /** The 0-based index, less than the deployment's `count` in this region. */
  readonly index: number;
  readonly status: InstanceStatus;
  /** The instance's address, once it has responded. */
  readonly address: HostPort | undefined;
  /**
   * True if the instance has stopped responding to health checks. The edge proxy aborts the requests that are still waiting
   * for a response from the instance.
   */
  readonly isUnresponsive?: boolean;
  /**
   * True if the instance is slow to respond and could be either hung or busy. The edge proxy aborts only the requests that
   * it can retry.
   */
  readonly isStalled?: boolean;
  readonly restarts: number;
  /** The start time of the current process, in epoch milliseconds. */
  readonly startedAt: number | undefined;
  readonly lastExit: InstanceExit | undefined;
  /** Set if the instance fails persistently rather than as a one-off. */
  readonly trouble?: InstanceFailure;
}

/**
 * Whether a worker has become ready since it started. "overdue" means that it has timed out or cannot start, although it may
 * still become ready.
 */
export interface WorkerReadiness {
  readonly status: "pending" | "ready" | "overdue";
  /** What the worker is waiting for, as a sentence without its final period. */
  readonly reason?: string;
}

export interface InstanceFailure {
  /** "start": the instance does not become healthy. "end": it becomes healthy but repeatedly exits soon after. */
  readonly kind: "start" | "end";
  /** The reason, as a sentence without its final period. */
  readonly reason: string;
  /** The name of the affected worker. Undefined for the web process. */
  readonly worker?: string;
}

/** The time and reason of an instance's last unexpected exit, with its last log lines. */
export interface InstanceExit {
  /** The time of the exit, in epoch milliseconds. */
  readonly at: number;
  readonly reason: string;
  readonly lastLines: readonly string[];
}

export interface HostPort {
  /** The protocol at this address. Default: HTTP/1.1. */
  readonly protocol?: "h2c";
  readonly host: string;
  readonly port: number;
  /** The port inside a pod or container, if the application chose it. Otherwise, Slipway has assigned `port`. */
  readonly ownPort?: number;
  /** The name by which a pod knows itself. */
  readonly ownHost?: string;
}

/** A one-off command that a user runs alongside a deployment's instances. */
export interface RunningOneOffCommand {
  readonly input: Writable;
  /** The command's output. The command blocks if the caller does not read it. */
  readonly output: AsyncIterable<CommandOutputChunk>;
  /** Complete sentences. Set if `output` may differ from what the command wrote. */
  readonly outputWarning?: string;
  /** Resolves with the exit code, as a shell reports it. */
  readonly exited: Promise<number>;
  /** Asks the command to exit, with the same signal as an instance. */
  stop(): void;
  /** Discards further output, so that the command does not block once the caller stops reading `output`. */
  ignoreOutput(): void;
}

export interface CommandOutputChunk {
  readonly kind: "stdout" | "stderr";
  readonly data: Uint8Array;
}

/**
 * A place where instances run. A region receives the desired state rather than commands. `apply` therefore converges to the
 * same instances even if it is repeated, delayed, or called after the region lost its state in a restart.
 */
export interface Region {
  readonly name: string;
  /** Set if the region runs only deployments with an image, or only those without. */
  readonly takes?: "images" | "folders" | undefined;
  readonly edge?: RegionEdgeReplicas | undefined;
  /** Starts missing instances and stops surplus ones, in the background. Ignores a generation lower than the current one. */
  apply(desired: DesiredInstances): void;
  /**
   * Resolves with the first instance's address when all web instances of the deployment pass their health checks. Waits for
   * an unreachable region, unless `isDispensable` returns true.
   *
   * @throws TerminalError "region_unhealthy", with the instance's last log lines in `data`, if the region's timeout expires,
   * an instance keeps exiting, or the instances are no longer wanted. Throws another error if the signal aborts or the
   * region's process is shutting down.
   */
  whenHealthy(deployment: string, signal: AbortSignal, isDispensable?: () => boolean): Promise<HostPort>;
  /** Returns the requests for a new deployment that specifies none. Never rejects. */
  defaultRequests?(): Promise<ResourceRequests>;
  /** Whether a running deployment has too few instances to take over from the live one. `whenHealthy` then scales it up. */
  lacksCapacity?(deployment: string): boolean;
  /** Returns the readiness of a live deployment's worker whose patch defines readiness. */
  readinessOf?(deployment: string, worker: string): WorkerReadiness;
  /** Resolves when all of the deployment's processes that are no longer in the desired state have exited. */
  whenStopped(deployment: string): Promise<void>;
  list(): readonly AppInstance[];
  /**
   * Returns status notes for each deployment, as complete sentences. The notes describe what the deployment is waiting for
   * in this region, and any changes made to it outside Slipway.
   */
  notes?(): ReadonlyMap<string, readonly string[]>;
  /** Calls the listener whenever the result of `list` or `notes` changes. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
  /**
   * Runs a new version's release command once, in the same setup as an instance. Its output goes to the instance's log.
   *
   * @throws TerminalError "release_failed", with the last log lines in `data`, if the command exits with a nonzero code.
   */
  runOnce(spec: InstanceSpec, command: string, signal: AbortSignal): Promise<void>;
  /**
   * Runs a scheduled command in the same setup as the release command, and resolves when it has ended. The run must be in
   * `DesiredInstances.scheduled`. Its version needs no instances, but the run is interrupted before another version takes
   * over its persistent files.
   *
   * Safe to repeat, also in another process. The signal ends only the wait. Rejects if the signal aborts, the region closes
   * or `claimStart` rejects.
   */
  runScheduled(spec: InstanceSpec, run: ScheduledRun, signal: AbortSignal): Promise<ScheduledRunResult>;
  /**
   * Starts a command with a deployment's directory, variables and files. The command is stopped when the deployment's web
   * instances in this region stop, or when this process exits. Returns undefined if the region's desired state does not
   * include those instances.
   */
  startCommand(deployment: string, commandLine: string): Promise<RunningOneOffCommand | undefined>;
  /** Returns a promise for the exit of each one-off command of a deployment. */
  commandsOf(deployment: string): readonly Promise<unknown>[];
  /**
   * Creates the deployment's directory if it does not exist, and pulls its image. The version being replaced can keep
   * running in the meantime.
   *
   * @throws TerminalError "disk_full", "region_unhealthy", "image_pull_failed" or "containers_unavailable" if that fails.
   * Throws another error while a registry or the container engine does not respond.
   */
  prepare(version: DeploymentFilesSpec): Promise<void>;
  /** Checks whether the region would accept a version, without starting anything. Waits while the region is unreachable. */
  check?(request: PreflightPrograms, signal: AbortSignal): Promise<PreflightResult>;
  /**
   * Returns warnings for a prepared deployment. They describe how its image behaves differently here than under Docker, and
   * which stored files it will not see.
   */
  imageWarnings?(version: DeploymentImageSpec): Promise<readonly string[]>;
  /** Paths that the deployment's containers have written outside their volumes. */
  unsavedFiles?(deployment: string): Promise<readonly string[]>;
  /** Removes the images that this region has pulled and that are not in `needed`. */
  pruneImages?(needed: () => Promise<ReadonlySet<string>>): Promise<void>;
  /**
   * Returns whether the deployment has written files that must survive the next deployment. `environment` is the environment
   * ID.
   */
  keepsFiles(deployment: string, environment: string): Promise<boolean>;
  /**
   * Returns the paths of the persistent files and directories that are inside the deployment's working directory. A
   * container would not see them.
   */
  filesInFolder(deployment: string, environment: string): Promise<readonly string[]>;
  /** Returns the paths that both deployments have written in their working directories. */
  conflictingFiles?(one: string, other: string): Promise<readonly string[]>;
  /** Returns the paths that other versions have written in their working directories, and that the deployment has not received. */
  filesElsewhere?(deployment: string, environment: string): Promise<readonly string[]>;
  /** Lists the environment's files that were set aside, oldest first. Cheap enough for every status request. */
  setAsideFiles?(environment: string): readonly OrphanedAppFiles[];
  /** Returns the volumes with files that are no longer mounted if the declared volumes change from `before` to `after`. */
  removedVolumes?(
    environment: string,
    before: readonly string[],
    after: readonly string[],
  ): Promise<readonly string[]>;
  /** Stops all instances. With `keep`, leaves them running for the next Slipway process. A cluster always keeps them. */
  close(options?: { readonly keep?: boolean }): Promise<void>;
}
