import { spawn } from "node:child_process";
import { once } from "node:events";

import type { Environment } from "../environment.ts";

/** Must match the value in bin/holdfast.mjs. */
const NODE_MIN = { major: 24, minor: 15 };

/**
 * Each package manager's arguments for adding development dependencies and optional dependencies. An optional dependency can
 * be skipped on other platforms.
 */
const MANAGERS = {
  npm: { development: "install --save-dev", optional: "install --save-optional" },
  pnpm: { development: "add --save-dev", optional: "add --save-optional" },
  yarn: { development: "add --dev", optional: "add --optional" },
  bun: { development: "add --dev", optional: "add --optional" },
};

export type Installation = { readonly packages: readonly string[]; readonly command: string };

/** Describes the machine and its tools. `userAgent` identifies the package manager that started the CLI. */
export type Machine = {
  readonly platform: string;
  readonly arch: string;
  readonly nodeVersion: string;
  readonly userAgent?: string | undefined;
};

/**
 * Returns the packages that a project needs: types for the editor, and a newer Node if the current one is too old to run an
 * engine.
 */
export function installationsFor(machine: Machine): readonly Installation[] {
  const name = /^(pnpm|yarn|bun)\//.exec(machine.userAgent ?? "")?.[1] as keyof typeof MANAGERS | undefined;
  const manager = name ?? "npm";
  const add = (kind: "development" | "optional", packages: readonly string[]): Installation => ({
    packages,
    command: [manager, MANAGERS[manager][kind], ...packages].join(" "),
  });
  const types = add("development", ["typescript", "@types/node"]);
  return isNewEnough(machine.nodeVersion) ? [types] : [types, add("optional", [nodePackage(machine)])];
}

function isNewEnough(version: string): boolean {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return major > NODE_MIN.major || (major === NODE_MIN.major && minor >= NODE_MIN.minor);
}

/**
 * Returns the platform-specific Node package, which provides the `node` binary for the project's scripts. The cross-platform
 * `node` package is not used because it downloads Node in an install script, which npm 12 does not run.
 */
function nodePackage({ platform, arch }: Machine): string {
  const name = `${platform === "win32" ? "win" : platform}-${arch}`;
  return `node-${name === "darwin-arm64" ? "bin-" : ""}${name}@${NODE_MIN.major}`;
}

/** Runs the install command. Resolves with true if it succeeded. */
export async function install(
  { command }: Installation,
  directory: string,
  { variables }: Pick<Environment, "variables">,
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
