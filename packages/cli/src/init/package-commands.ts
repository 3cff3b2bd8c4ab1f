/** Finds a project's package manager, and builds its commands. They contain no syntax that differs between shells. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { readPackageJson } from "./package-json.ts";
import { ancestorDirectories, readFileIfExists } from "./project-directory.ts";

/** npm comes last, because an accidental `npm install` leaves its lock file in the projects of other managers. */
const MANAGERS = {
  pnpm: { files: ["pnpm-lock.yaml", "pnpm-workspace.yaml"], add: "add", flag: "--save-" },
  bun: { files: ["bun.lock", "bun.lockb"], add: "add", flag: "--" },
  yarn: { files: ["yarn.lock", ".yarnrc.yml"], add: "add", flag: "--" },
  npm: { files: ["package-lock.json", "npm-shrinkwrap.json"], add: "install", flag: "--save-" },
};
type Name = keyof typeof MANAGERS;
const NAMES = Object.keys(MANAGERS) as readonly Name[];

export type PackageManager = {
  readonly name: Name;
  /** True for Yarn 2 and later. */
  readonly isModernYarn: boolean;
  /** The options that the manager requires to add a package to the root of a workspace, if the project is one. */
  readonly rootOptions: readonly string[];
};

/** The project and its workspace take precedence over `userAgent`, which identifies the manager that started the CLI. */
export function findPackageManager(directory: string, userAgent = ""): PackageManager {
  const root = npmWorkspaceRoot(directory) ?? directory;
  const name =
    declaredManager(directory) ??
    declaredManager(root) ??
    NAMES.find((each) => userAgent.startsWith(`${each}/`)) ??
    "npm";
  const isModernYarn =
    name === "yarn" && /^__metadata:/m.test(readFileIfExists(join(root, "yarn.lock")) ?? "");
  const rootOptions: string[] = [];
  if (name === "pnpm" && existsSync(join(directory, "pnpm-workspace.yaml")))
    rootOptions.push("--workspace-root");
  if (name === "yarn" && !isModernYarn && isWorkspaceRoot(directory)) rootOptions.push("-W");
  return { name, isModernYarn, rootOptions };
}

export function npmWorkspaceRoot(directory: string): string | undefined {
  return ancestorDirectories(directory).find(isWorkspaceRoot);
}

export function packageInstallCommand(
  { name, rootOptions }: PackageManager,
  packages: readonly string[],
  kind?: "dev" | "optional" | "exact",
): string {
  const { add, flag } = MANAGERS[name];
  return [name, add, ...(kind === undefined ? [] : [flag + kind]), ...rootOptions, ...packages].join(" ");
}

export function packageScriptCommand({ name }: PackageManager, script: string): string {
  // `bun test` starts Bun's own test runner instead of the script.
  return script === "test" && name !== "bun" ? `${name} test` : `${name} run ${script}`;
}

function isWorkspaceRoot(directory: string): boolean {
  if (existsSync(join(directory, "pnpm-workspace.yaml"))) return true;
  try {
    return readPackageJson(directory)?.["workspaces"] !== undefined;
  } catch {
    return false; // An unreadable package.json in a parent directory does not concern the project.
  }
}

function declaredManager(directory: string): Name | undefined {
  const { packageManager, devEngines } = (readPackageJson(directory) ?? {}) as {
    packageManager?: string;
    devEngines?: { packageManager?: { name?: string } | { name?: string }[] };
  };
  const engine = [devEngines?.packageManager].flat()[0]?.name;
  return (
    NAMES.find((name) => String(packageManager).startsWith(`${name}@`)) ??
    NAMES.find((name) => name === engine) ??
    NAMES.find((name) => MANAGERS[name].files.some((file) => existsSync(join(directory, file))))
  );
}
