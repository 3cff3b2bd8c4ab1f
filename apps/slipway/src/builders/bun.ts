/** Decides when an application needs Bun, as its package manager or as a program that its commands call. */

import { constants, existsSync } from "node:fs";
import { copyFile, mkdir, realpath, rm, symlink } from "node:fs/promises";
import { join, resolve } from "node:path";

import { type AppPackageJson, readAppPackageJson } from "../app-files/package-json.ts";
import type { AppSourceLocation, BuildStep } from "./language-plan.ts";
import { isWindowsShell } from "./shell-quoting.ts";
import { findAppWorkspaceRoot, workspacePackages } from "./workspace.ts";

/** The tool for an application that names no version. */
const DEFAULT_BUN_TOOL = "bun@1";

const LOCK_FILES = ["bun.lock", "bun.lockb"];
const BUN_CALL = /(^|[\s;&|("'`])bunx?(?=$|[\s;&|)"'`])/;
/** Matches a command line that can run package scripts by name. */
const SCRIPT_RUNNER = /\b(npm|pnpm|yarn|run-[sp]|turbo)\b|\bnode --run\b/;
const INSTALL_SCRIPTS = ["install", "prepare"];
/** npm rejects these dependency protocols. */
const BEYOND_NPM = /^(workspace|catalog):/;

/** Returns whether a package or workspace root names Bun in `packageManager`, or has a Bun lock file. */
export function isBunProject(root: string, manifest: AppPackageJson | undefined): boolean {
  if (manifest?.packageManager?.startsWith("bun@") === true) return true;
  return LOCK_FILES.some((name) => existsSync(join(root, name)));
}

/**
 * Returns whether a package or workspace root has dependencies that npm cannot install. Any other Bun project may already
 * deploy with npm and depend on its behavior, such as running install scripts that Bun skips.
 */
export function requiresBunInstall(root: string, manifest: AppPackageJson | undefined): boolean {
  const manifests = [manifest, ...workspacePackages(root).map((local) => local.manifest)];
  return manifests.some((each) => each?.dependencyRanges.some((range) => BEYOND_NPM.test(range)) === true);
}

/** Returns the npm package that provides Bun, or undefined if no command needs it. */
export function findBunTool(location: AppSourceLocation, commands: readonly BuildStep[]): string | undefined {
  const directory = resolve(location.root, location.folder);
  const root = readAppPackageJson(findAppWorkspaceRoot(directory, resolve(location.root)));
  const isDependency = [root, readAppPackageJson(directory)].some((each) =>
    each?.dependencies.includes("bun"),
  );
  const isNeeded = commands.some(({ command, folder, isInstall = false }) => {
    // The application's own copy is available once the packages are installed.
    if (isDependency) return isInstall && BUN_CALL.test(command);
    const { scripts = {} } = readAppPackageJson(join(location.root, folder)) ?? {};
    return callsBun(command, scripts, isInstall ? INSTALL_SCRIPTS : []);
  });
  if (!isNeeded) return undefined;
  return /^bun@\d[^+]*/.exec(root?.packageManager ?? "")?.[0] ?? DEFAULT_BUN_TOOL;
}

/** Follows the scripts that the command names, the `implied` scripts, and their hooks. */
function callsBun(command: string, scripts: AppPackageJson["scripts"], implied: readonly string[]): boolean {
  const withHooks = (name: string): readonly string[] =>
    Object.entries(scripts)
      .filter(([script]) => [name, `pre${name}`, `post${name}`].includes(script))
      .map(([, line]) => line);
  // The loop also visits the lines that it adds, each once.
  const lines = new Set([command, ...implied.flatMap(withHooks)]);
  for (const line of lines) {
    if (BUN_CALL.test(line)) return true;
    if (!SCRIPT_RUNNER.test(line)) continue;
    for (const word of line.split(/[\s;&|()"']+/))
      for (const called of withHooks(word.replace(/^npm:/, ""))) lines.add(called);
  }
  return false;
}

/**
 * Copies an installed Bun into the application, because an artifact must outlive the build cache. `programs` is the tool's
 * `node_modules/.bin`. The application's own `node_modules/.bin` is on the `PATH` of all its commands.
 */
export async function addBunToApp(programs: string, directory: string): Promise<void> {
  const target = join(directory, "node_modules", ".bin");
  await mkdir(target, { recursive: true });
  const names = isWindowsShell ? ["bun.exe", "bunx.exe"] : ["bun", "bunx"];
  // On Windows, npm writes wrapper scripts instead of links.
  const binary = await realpath(join(programs, isWindowsShell ? "../bun/bin/bun.exe" : "bun"));
  for (const name of names) {
    await rm(join(target, name), { force: true }); // Do not write through an existing link.
    if (name === "bunx") await symlink("bun", join(target, name));
    else await copyFile(binary, join(target, name), constants.COPYFILE_FICLONE);
  }
}
