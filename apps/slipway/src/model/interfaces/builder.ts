import type { AppSettings } from "../app-settings.ts";
import type { ProgramLookup } from "../entrypoint.ts";
import type { ImageAccount } from "../image-user.ts";
import type { Scope } from "../scope.ts";
import type { Worker } from "../workers.ts";
import type { Tree } from "./tree-store.ts";

export interface BuildRequest {
  readonly deployment: string;
  /** Id of its project. A long build holds up only builds of the same one. */
  readonly project?: string;
  /** Name of its project, and so of an image that is built. */
  readonly projectName?: string;
  /** The projects whose images the Dockerfile may name. */
  readonly scope?: Scope;
  /** Digest of the source tree. */
  readonly source: string;
  /** Constant over all executions of this build. */
  readonly key: string;
  /** Folder in the tree that holds the application: "apps/web" in a monorepo. Default: the root. */
  readonly folder?: string;
  /** The environment's variables, for the build. */
  readonly variables?: Readonly<Record<string, string>>;
  /** Names of those variables that only say where other projects are. A source that mentions none of them does not depend on them. */
  readonly links?: readonly string[];
  /** Names of those variables that are no secrets. Only they may be written into an image's history. */
  readonly plain?: readonly string[];
  /** Builds in any case: pages may be made of what has changed elsewhere. Default: an earlier build of the same input is used. */
  readonly isFresh?: boolean;
  /** Production goes before previews when builds wait for their turn. What runs is never ended for it. */
  readonly priority?: "production" | "preview";
  /** Called when the build's turn has come, before it begins. When it throws, the build does not begin. */
  readonly onBegin?: () => void | Promise<void>;
  /** Lets the build take over the slot of an earlier build of its environment. */
  readonly succession?: Succession;
}

export interface Succession {
  readonly environment: string;
  /** The deployment's number in the environment. */
  readonly number: number;
  /** Called before the build of `earlier` is stopped. Returns false if that build has to continue. */
  readonly supersede: (earlier: string) => Promise<boolean>;
}

/** What an image declares about how it runs. Plans of earlier versions of Slipway have only `port` and `user`. */
export interface ImageConfig {
  /** The preferred one of the ports that it exposes. */
  readonly port?: number;
  /** The remaining exposed ports, in order of preference. */
  readonly otherPorts?: readonly number[];
  readonly user?: string;
  /** For a cluster. Set unless the kubelet can verify and apply `user` itself. */
  readonly account?: ImageAccount;
  /** The words of ENTRYPOINT that precede every command. Default: commands replace ENTRYPOINT. */
  readonly wrapper?: readonly string[];
  /** Set with `wrapper`, to recognize a command that names it. */
  readonly lookup?: ProgramLookup;
  /** A signal number of Linux. Default: SIGTERM. */
  readonly stopSignal?: number;
  readonly healthcheck?: ImageHealthcheck;
  readonly volumes?: readonly string[];
  /** Names in ENV that end in _URL, which a link to another project may replace. */
  readonly urlVariables?: readonly string[];
  /** Set if the image is known to have /bin/sh. */
  readonly hasShell?: boolean;
}

export interface ImageHealthcheck {
  /** The program and its arguments. */
  readonly command: readonly string[];
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly startPeriodMs: number;
  readonly retries: number;
}

export interface Built {
  readonly artifact: Tree;
  /** With its digest, as `Images` names it. It runs in containers then, and the artifact has nothing that runs. */
  readonly image?: string;
  readonly imageConfig?: ImageConfig;
  /** The command line that starts it, to be run in `folder` of the unpacked artifact with PORT set. Empty: the image's own command. */
  readonly start: string;
  /** Folder of the artifact that holds the application. Default: the root. */
  readonly folder?: string;
  /** Command line that runs once before a new version starts, in the same folder. */
  readonly release?: string;
  readonly workers?: readonly Worker[];
  /** With an image: the settings that did not come from the image, in the form of a slipway.json. A later push inherits them. */
  readonly externalSettings?: Readonly<Record<string, unknown>>;
  /** From slipway.json, with all defaults filled in. */
  readonly settings: AppSettings;
  /** What may keep it from working, in whole sentences. The log had them before the build. */
  readonly warnings?: readonly string[];
  /** Whether an earlier build of the same source was used. */
  readonly isCached: boolean;
}

export interface QueuePlace {
  /** Among the builds that wait, from 1. */
  readonly place: number;
  /** Deployments whose running builds it waits for. */
  readonly behind: readonly string[];
}

/** Builds an artifact from uploaded source. */
export interface Builder {
  /**
   * May be repeated: an interrupted build leaves nothing that a later one could trip over.
   *
   * @throws TerminalError for every failure that another try cannot mend, such as "build_command_failed" when the application's
   *   own build fails. Other errors are worth another try.
   */
  build(request: BuildRequest, signal: AbortSignal): Promise<Built>;
  /** Undefined when the deployment's build does not wait. */
  placeOf(deployment: string): QueuePlace | undefined;
}
