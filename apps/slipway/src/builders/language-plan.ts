import type { BuildSettings } from "../model/app-settings.ts";

/** Where an application is, and what its slipway.json says about its build. */
export interface Place {
  /** Root of the unpacked tree. */
  readonly root: string;
  /** The application's folder in it, "" for the root. */
  readonly folder: string;
  readonly settings: BuildSettings;
}

export interface Step {
  readonly command: string;
  /** Relative to the root of the tree. */
  readonly folder: string;
  /** Installs dependencies: also those that are only needed for the build, whatever NODE_ENV says. */
  readonly isInstall?: boolean;
}

/** What one language does for an application. */
export interface LanguagePlan {
  /** Programs that it needs and that Slipway can fetch, such as "pnpm@10.0.0". */
  readonly tools?: readonly string[];
  /** Comes first, also before an installation of the application's own. */
  readonly setup?: readonly Step[];
  readonly install: readonly Step[];
  readonly build: readonly Step[];
  /** Folders with the application's own programs, relative to its folder, for the search path. */
  readonly path?: readonly string[];
  /** Variables that it gets where it runs. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Files that Slipway adds to the application's folder: contents by path. */
  readonly files?: Readonly<Record<string, string>>;
  /** What is done otherwise than the application's files say, in whole sentences. */
  readonly warnings?: readonly string[];
  /** Whether it has a server for certain, and other languages in the folder only help. */
  readonly isServer: boolean;
  /** Looks for what can be started, when all steps have run. */
  readonly findStart: () => Start | undefined;
}

export interface Start {
  readonly command: string;
  /** A site has been built: the packages that built it are not needed any more. */
  readonly isSite?: boolean;
  readonly release?: string;
  /** Like those of `LanguagePlan`. */
  readonly files?: Readonly<Record<string, string>>;
}
