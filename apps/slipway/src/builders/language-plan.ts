import type { BuildSettings } from "../model/app-settings.ts";

/** An application's location and the build settings from its slipway.json. */
export interface AppSourceLocation {
  /** Root of the unpacked tree. */
  readonly root: string;
  /** The application's directory relative to `root`, or "" for the root itself. */
  readonly folder: string;
  readonly settings: BuildSettings;
}

export interface BuildStep {
  readonly command: string;
  /** The working directory, relative to the root of the tree. */
  readonly folder: string;
  /** True if the step installs dependencies. Build-only dependencies are installed too, regardless of NODE_ENV. */
  readonly isInstall?: boolean;
}

/** The part of an application's build plan that belongs to one language. */
export interface LanguagePlan {
  /** Required tools that Slipway can download, such as "pnpm@10.0.0". */
  readonly tools?: readonly string[];
  /** Steps that run first, even before a custom install command. */
  readonly setup?: readonly BuildStep[];
  readonly install: readonly BuildStep[];
  readonly build: readonly BuildStep[];
  /** Directories to add to `PATH`, relative to the application's directory. */
  readonly path?: readonly string[];
  /** Environment variables that the application receives at run time. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Files that Slipway adds to the application's directory, as contents keyed by path. */
  readonly files?: Readonly<Record<string, string>>;
  /** Warnings, as complete sentences, for cases in which the build does not do what the application's files specify. */
  readonly warnings?: readonly string[];
  /**
   * True if this language definitely provides the server. Any other language in the directory is then used only for build
   * steps.
   */
  readonly isServer: boolean;
  /** Finds the start command. Called after all steps have run. */
  readonly findStart: () => AppStartPlan | undefined;
}

export interface AppStartPlan {
  readonly command: string;
  /** True if the result is a static site. A static site does not need its build dependencies at run time. */
  readonly isSite?: boolean;
  readonly release?: string;
  /** Files to add, as in `LanguagePlan`. */
  readonly files?: Readonly<Record<string, string>>;
}
