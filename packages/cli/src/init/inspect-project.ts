/** Collects the properties of an existing project that `init` must respect. */

import { existsSync } from "node:fs";
import { join } from "node:path";

import { npmWorkspaceRoot } from "./package-commands.ts";
import { dependencyNames, existingScripts, readPackageJson, type PackageJson } from "./package-json.ts";
import { listSources } from "./project-directory.ts";
import { type TsconfigSummary, isTypeScriptOlderThan, readTsconfigSummary } from "./tsconfig-summary.ts";

/** The keys that a package manager writes when it adds a package in an empty directory. */
const DEPENDENCIES_ONLY = /^(private|packageManager|(dev)?[dD]ependencies)$/;

export type UserPackage = {
  readonly directory: string;
  readonly manifest: PackageJson;
  readonly scripts: Readonly<Record<string, string>>;
  /** The packages that the project or the root of its workspace depends on. */
  readonly dependencies: ReadonlySet<string>;
  readonly sources: readonly string[];
  /** Undefined if the project has no tsconfig. */
  readonly compiler: TsconfigSummary | undefined;
  /** True if the project has neither code nor a tsconfig, so that `init` can choose its settings. */
  readonly isEmpty: boolean;
};

export function inspectProject(directory: string): UserPackage {
  const manifest = readPackageJson(directory) ?? { private: true };
  const root = npmWorkspaceRoot(directory) ?? directory;
  const sources = listSources(directory);
  const tsconfig = (sources.length === 0 ? [directory] : [directory, root])
    .map((each) => join(each, "tsconfig.json"))
    .find(existsSync);
  const isEmpty = sources.length === 0 && tsconfig === undefined;
  const canSetType =
    sources.length === 0 && Object.keys(manifest).every((key) => DEPENDENCIES_ONLY.test(key));
  return {
    directory,
    manifest: canSetType ? { type: "module", ...manifest } : manifest,
    scripts: existingScripts(manifest),
    dependencies: new Set([...dependencyNames(manifest), ...dependencyNames(readPackageJson(root))]),
    sources,
    compiler: tsconfig === undefined ? undefined : readTsconfigSummary(tsconfig, directory),
    isEmpty,
  };
}

/** Says what the user must change if the installed compiler cannot build the sample. */
export function typeScriptVersionWarning({ directory, compiler, isEmpty }: UserPackage): string | undefined {
  // `erasableSyntaxOnly` needs TypeScript 5.8.
  if (isEmpty && isTypeScriptOlderThan("5.8", directory))
    return "The installed TypeScript cannot read the new tsconfig.json: upgrade it to 5.9.";
  // The generic `Uint8Array` needs TypeScript 5.7.
  if (compiler?.checksLibraries === true && isTypeScriptOlderThan("5.7", directory))
    return `The installed TypeScript cannot check Holdfast's types: before you build, upgrade it to 5.9 or set "skipLibCheck": true in your tsconfig.`;
  return undefined;
}
