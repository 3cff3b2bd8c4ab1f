import { existsSync } from "node:fs";
import { join } from "node:path";

import type { PackageJson } from "../app-files/package-json.ts";
import { readText } from "../app-files/text-files.ts";
import { isWindowsShell } from "./host-shell.ts";

export interface PackageInstaller {
  /** The npm package that provides the package manager, such as "pnpm@10.0.0". Undefined for npm itself. */
  readonly tool: string | undefined;
  readonly install: string;
  /** Returns the command that runs a package script along with its hooks, such as `prebuild`. */
  readonly run: (script: string) => string;
}

const PNPM = "pnpm";
const YARN = "yarn";
const YARN_BERRY = "@yarnpkg/cli-dist";

/** Detects the package manager of a package or workspace root, from `packageManager` or from the lock file. */
export function detectInstaller(root: string, manifest: PackageJson | undefined): PackageInstaller {
  const has = (name: string): boolean => existsSync(join(root, name));
  const [, name, version] = /^(npm|pnpm|yarn)@(\d[^+]*)/.exec(manifest?.packageManager ?? "") ?? [];
  if (name === PNPM || (name === undefined && (has("pnpm-lock.yaml") || has("pnpm-workspace.yaml")))) {
    // Let pnpm update an outdated lock file, as it would on a developer's machine.
    const install = "pnpm install --no-frozen-lockfile";
    return {
      tool: `${PNPM}@${version ?? pnpmVersion(root)}`,
      install,
      run: (script) => `pnpm run ${script}`,
    };
  }
  if (name === YARN || (name === undefined && has("yarn.lock"))) return yarn(root, version);
  const isLocked = has("package-lock.json") || has("npm-shrinkwrap.json");
  return {
    tool: undefined,
    install: isLocked ? "npm ci" : "npm install",
    run: (script) => `npm run ${script}`,
  };
}

/** Returns the newest major pnpm version that reads the lock file without converting it. */
function pnpmVersion(root: string): string {
  const [, lockVersion = "9"] =
    /^lockfileVersion: *'?(\d+)/m.exec(readText(join(root, "pnpm-lock.yaml")) ?? "") ?? [];
  const versions: Readonly<Record<string, string>> = { "5": "7", "6": "8" };
  return versions[lockVersion] ?? "10";
}

function yarn(root: string, version: string | undefined): PackageInstaller {
  const lock = readText(join(root, "yarn.lock"));
  const isFirst = version === undefined ? !(lock ?? "").includes("__metadata:") : version.startsWith("1.");
  const isLocked = lock !== undefined && lock.trim() !== "";
  // In CI, newer Yarn versions do not write a lock file unless explicitly allowed to.
  const [first, later] = isLocked ? [" --frozen-lockfile", " --immutable"] : ["", " --no-immutable"];
  // Without a lock file, newer Yarn versions search the parent directories for the project.
  const mark =
    lock === undefined && !isFirst ? `${isWindowsShell ? "type nul >" : "touch"} yarn.lock && ` : "";
  return {
    tool: isFirst ? `${YARN}@${version ?? "1"}` : `${YARN_BERRY}@${version ?? "4"}`,
    install: `${mark}yarn install${isFirst ? first : later}`,
    run: (script) => `yarn run ${script}`,
  };
}
