import { spawn } from "node:child_process";
import { once } from "node:events";

import { HOLDFAST_VERSION } from "@holdfast/protocol";

import type { CliEnv } from "../process-environment.ts";
import type { UserPackage } from "./inspect-project.ts";
import type { NextStep } from "./next-steps.ts";
import { packageInstallCommand, type PackageManager } from "./package-commands.ts";

/** Must match the value in bin/holdfast.mjs. */
export const NODE_VERSION_MIN = { major: 24, minor: 15 } as const;
/** The Node to install if the running one is too old. Must match the value in bin/holdfast.mjs. */
const RECOMMENDED_NODE_MAJOR = 26;

export type InitInstallCommand = { readonly packages: readonly string[]; readonly command: string };

export type HostInfo = {
  readonly platform: string;
  readonly arch: string;
  /** Undefined on Bun and Deno. */
  readonly nodeVersion: string | undefined;
};

/**
 * Returns the packages that a project lacks: types for the editor, and a newer Node if the current one is too old to run a
 * server. Node is an optional dependency, so that package managers skip it on other platforms.
 */
export function planInitPackageInstalls(
  project: UserPackage,
  manager: PackageManager,
  host: HostInfo,
): readonly InitInstallCommand[] {
  const add = (kind: "dev" | "optional", packages: readonly string[]): readonly InitInstallCommand[] =>
    packages.length === 0 ? [] : [{ packages, command: packageInstallCommand(manager, packages, kind) }];
  const node =
    isSupportedNode(host.nodeVersion ?? "") || !canAddNode(manager, host) ? [] : [nodeBinPackage(host)];
  return [...add("dev", missingTypes(project)), ...add("optional", node)];
}

/**
 * Returns the installation of Holdfast itself, or the step that the user must take instead. A declared version is kept. The
 * command names the release's registry, because the default registry may have an unrelated package with the same name.
 */
export function planHoldfastInstall(
  { dependencies }: UserPackage,
  manager: PackageManager,
  registry: string | undefined,
): { readonly installations: readonly InitInstallCommand[]; readonly manualSteps: readonly NextStep[] } {
  const manual = (...step: NextStep) => ({ installations: [], manualSteps: [step] });
  if (dependencies.has("holdfast")) return manual(`${manager.name} install`, "");
  if (registry === undefined)
    return manual(
      packageInstallCommand(manager, ["…"]),
      "use the file or Git URL from which you got Holdfast",
    );
  const packages = [`holdfast@${HOLDFAST_VERSION}`];
  const command = packageInstallCommand(manager, packages, "exact");
  // Yarn has no --registry option since version 2.
  if (manager.name === "yarn") return manual(command, "# only after you have set the registry");
  return { installations: [{ packages, command: `${command} --registry=${registry}` }], manualSteps: [] };
}

/** Returns an instruction if the user must install a newer Node, because `init` cannot add one. */
export function nodeUpgradeHint(manager: PackageManager, host: HostInfo): string | undefined {
  if (isSupportedNode(host.nodeVersion ?? "") || canAddNode(manager, host)) return undefined;
  return `Install Node ${NODE_VERSION_MIN.major}.${NODE_VERSION_MIN.minor} or later, which the server requires. ${manager.name} cannot add it for one platform only.`;
}

/**
 * Returns false if the manager would also install this platform's Node elsewhere, where it would break every script. The Node
 * packages declare `os` as a string instead of a list. Modern Yarn then skips none of them, and pnpm not those for Windows.
 */
function canAddNode({ name, isModernYarn }: PackageManager, { platform }: HostInfo): boolean {
  return !isModernYarn && !(name === "pnpm" && platform === "win32");
}

/** Never includes a declared package, because another version could break the project's build. */
function missingTypes({ isEmpty, compiler, dependencies }: UserPackage): readonly string[] {
  if (!isEmpty && compiler === undefined) return [];
  // Node's types change the types of globals such as `setTimeout`, so a project gets them only if its compiler needs them.
  const needsNodeTypes =
    compiler === undefined || compiler.checksLibraries || compiler.types?.includes("node") === true;
  return ["typescript", ...(needsNodeTypes ? ["@types/node"] : [])].filter((name) => !dependencies.has(name));
}

export function isSupportedNode(version: string): boolean {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return (
    major > NODE_VERSION_MIN.major || (major === NODE_VERSION_MIN.major && minor >= NODE_VERSION_MIN.minor)
  );
}

/**
 * Returns the platform-specific Node package, which provides the `node` binary for the project's scripts. The cross-platform
 * `node` package is not used because it downloads Node in an install script, which npm 12 does not run.
 */
export function nodeBinPackage({ platform, arch }: Pick<HostInfo, "platform" | "arch">): string {
  const name = `${platform === "win32" ? "win" : platform}-${arch}`;
  return `node-${name === "darwin-arm64" ? "bin-" : ""}${name}@${RECOMMENDED_NODE_MAJOR}`;
}

/** Runs the install command. Resolves with true if it succeeded. */
export async function installPackages(
  { command }: InitInstallCommand,
  directory: string,
  { variables }: Pick<CliEnv, "variables">,
): Promise<boolean> {
  // On Windows, package managers are batch files, which need a shell. No part of the command comes from user input.
  const child = spawn(command, {
    cwd: directory,
    env: variables as NodeJS.ProcessEnv,
    shell: true,
    stdio: "ignore",
  });
  const [code] = (await once(child, "close")) as [number | null];
  return code === 0;
}
