import type { AppSettings } from "../app-settings.ts";
import type { ImageSearchPath } from "../entrypoint-wrappers.ts";
import type { ImageUser } from "../image-user.ts";
import type { ProjectScope } from "../token-scope.ts";
import type { AppWorker } from "../workers.ts";
import type { DirTreeRef } from "./file-tree-store.ts";

export interface BuildRequest {
  readonly deployment: string;
  /** The project ID. A long-running build delays only other builds of the same project. */
  readonly project?: string;
  /** The project name, which is also the name of a built image. */
  readonly projectName?: string;
  /** The projects whose images the Dockerfile may reference. */
  readonly scope?: ProjectScope;
  readonly source: string;
  /** A key that is the same for all executions of this build. */
  readonly key: string;
  /** The application's directory within the tree, such as "apps/web" in a monorepo. Default: the root. */
  readonly folder?: string;
  readonly variables?: Readonly<Record<string, string>>;
  /**
   * The names of the link variables, which hold other projects' URLs. If the source mentions none of these names, the build
   * does not depend on their values.
   */
  readonly links?: readonly string[];
  /** The names of the variables that are not secrets. Only these may appear in an image's history. */
  readonly plain?: readonly string[];
  /**
   * Forces a new build, for example because the pages are generated from external data that has changed. By default, an
   * earlier build of the same input is reused.
   */
  readonly isFresh?: boolean;
  /** True if release 0.5 or earlier created the project. Its Dockerfile may rely on a build Job repeating every RUN. */
  readonly isLegacyProject?: boolean;
  /** Queued production builds start before preview builds. Priority never stops a running build. */
  readonly priority?: "production" | "preview";
  /** Called when the build gets a slot, before it starts. If this throws, the build does not start. */
  readonly onBegin?: () => void | Promise<void>;
  /** Lets the build take over the slot of an earlier build of its environment. */
  readonly succession?: BuildSupersedeInfo;
}

export interface BuildSupersedeInfo {
  readonly environment: string;
  readonly number: number;
  /** Called before the queue stops the build of the deployment `earlier`. Returns false to keep that build running. */
  readonly supersede: (earlier: string) => Promise<boolean>;
}

/** The run-time configuration that an image declares. Plans from earlier Slipway versions have only `port` and `user`. */
export interface ImageConfig {
  /** The preferred exposed port. */
  readonly port?: number;
  /** The remaining exposed ports, in order of preference. */
  readonly otherPorts?: readonly number[];
  readonly user?: string;
  /** The resolved account, for clusters. Set unless the kubelet can verify and apply `user` itself. */
  readonly account?: ImageUser;
  /** The ENTRYPOINT arguments that precede every command. By default, commands replace ENTRYPOINT. */
  readonly wrapper?: readonly string[];
  /**
   * The image's WORKDIR and PATH. Set together with `wrapper`, and used to detect a command that already invokes the
   * wrapper.
   */
  readonly lookup?: ImageSearchPath;
  /** A Linux signal number. Default: SIGTERM. */
  readonly stopSignal?: number;
  readonly healthcheck?: ImageHealthcheck;
  readonly volumes?: readonly string[];
  /** The names of the ENV variables that end in _URL. A link to another project can override such a variable. */
  readonly urlVariables?: readonly string[];
  /** Set if the image is known to have /bin/sh. */
  readonly hasShell?: boolean;
}

export interface ImageHealthcheck {
  readonly command: readonly string[];
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly startPeriodMs: number;
  readonly retries: number;
}

/** The names of the variables that a Dockerfile declares, whether or not they are set. */
export interface BuildVariableUse {
  readonly args: readonly string[];
  readonly secrets: readonly string[];
}

export interface BuildResult {
  readonly artifact: DirTreeRef;
  /**
   * The image name with its digest, in the format of `PullSpecProvider`. If set, the deployment runs in containers and the artifact
   * contains nothing runnable.
   */
  readonly image?: string;
  readonly imageConfig?: ImageConfig;
  /**
   * The start command. It runs in `folder` of the unpacked artifact, with PORT set. If empty, the image's own command is
   * used.
   */
  readonly start: string;
  /** The application's directory within the artifact. Default: the root. */
  readonly folder?: string;
  /** The command that runs once, in the same directory, before a new version starts. */
  readonly release?: string;
  readonly workers?: readonly AppWorker[];
  /** For an image, the settings that did not come from the image, in slipway.json format. A later push inherits them. */
  readonly externalSettings?: Readonly<Record<string, unknown>>;
  /** The settings from slipway.json, with all defaults applied. */
  readonly settings: AppSettings;
  /** Warnings about possible problems, as complete sentences. They are also written to the log before the build. */
  readonly warnings?: readonly string[];
  /** Whether an earlier build of the same source was used. */
  readonly isCached: boolean;
  /** If absent, the build could read every variable. */
  readonly variableUse?: BuildVariableUse;
  /** The links whose values occur in the artifact. Absent if the artifact was not searched. */
  readonly embeddedLinks?: readonly string[];
  /** The committed file that sets each variable that a link could hide. */
  readonly committedUrls?: Readonly<Record<string, string>>;
  /** True if the build read no cache. */
  readonly skippedCache?: boolean;
}

export interface BuildQueuePosition {
  /** The 1-based position among the waiting builds. */
  readonly place: number;
  /** The deployments whose running builds block this one. */
  readonly behind: readonly string[];
}

export interface AppBuilder {
  /** True if builds cannot access Slipway's machine. */
  readonly isIsolated?: boolean;
  /**
   * Builds the source. Safe to retry: an interrupted build leaves nothing that affects a later one.
   *
   * @throws TerminalError for every failure that a retry cannot fix, such as "build_command_failed" when the application's
   * own build fails. Other errors are retryable.
   */
  build(request: BuildRequest, signal: AbortSignal): Promise<BuildResult>;
  /** Returns the build's position in the queue, or undefined if it is not waiting. */
  placeOf(deployment: string): BuildQueuePosition | undefined;
  /** Stops the builder's background work. Builds that run outside this machine continue. */
  close?(): void;
}

/**
 * Identifies a set of caches. Each project has one set for production and one for its previews, because a build can write
 * anything into a cache.
 */
export interface BuildCacheOwner {
  readonly project?: string;
  readonly priority?: "production" | "preview";
}

/** The caches that package managers and compilers reuse between runs. */
export interface BuildCaches {
  /** Runs a build, or a release command that builds something. `variables` point its programs to the caches. */
  use<Result>(
    owner: BuildCacheOwner,
    work: (variables: Readonly<Record<string, string>>) => Promise<Result>,
  ): Promise<Result>;
  /** Evicts caches that exceed the size limit. Does nothing while the caches are in use; a later call evicts them. */
  limit(): Promise<void>;
}
