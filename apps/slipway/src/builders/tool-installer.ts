import { randomBytes } from "node:crypto";
import { accessSync, constants, existsSync, renameSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { delimiter, join } from "node:path";

import { appConfigError } from "../app-files/package-json.ts";
import { UV_TOOL_NAME } from "./python-plan.ts";
import { quoteArgument } from "./shell-quoting.ts";

interface InstallOptions {
  readonly directory: string;
  /** Installations are staged here. The directory is cleared at startup, so a crash leaves nothing behind. */
  readonly workDirectory: string;
  /** Runs a command line in a directory. Rejects if the command fails. */
  readonly run: (command: string, directory: string) => Promise<void>;
}

/**
 * Installs the package managers that the machine lacks, each version in its own subdirectory. Returns the directories to add
 * to `PATH`. `path` is the machine's own `PATH`.
 */
export async function installTools(
  tools: readonly string[],
  path: string,
  options: InstallOptions,
): Promise<readonly string[]> {
  const folders: string[] = [];
  for (const tool of tools) {
    if (tool === UV_TOOL_NAME && process.platform === "win32")
      throw appConfigError(
        "Slipway cannot build Python applications on Windows. Run Slipway in WSL instead.",
      );
    if (tool === UV_TOOL_NAME && isOnPath(UV_TOOL_NAME, path)) continue;
    if (tool.startsWith("bun@") && ["bun", "bun.exe"].some((name) => isOnPath(name, path))) continue;
    folders.push(await install(tool, options));
  }
  return folders;
}

async function install(tool: string, { directory, workDirectory, run }: InstallOptions): Promise<string> {
  const home = join(directory, tool.replaceAll("/", "+"));
  const programs = tool === UV_TOOL_NAME ? join(home, "bin") : join(home, "node_modules", ".bin");
  if (existsSync(home)) return programs;
  // Install into a temporary directory and then rename it, so that a directory with the final name is always complete.
  const aside = join(workDirectory, `tool.${randomBytes(4).toString("hex")}`);
  await mkdir(aside, { recursive: true });
  await mkdir(directory, { recursive: true });
  try {
    const command =
      tool === UV_TOOL_NAME
        ? `python3 -m pip install --quiet --disable-pip-version-check --target . ${UV_TOOL_NAME}`
        : `npm install --prefix . --no-audit --no-fund --loglevel=error ${quoteArgument(tool)}`;
    // Bun's install script puts its binary in place, and newer npm versions run only the scripts that are allowed.
    if (tool.startsWith("bun@"))
      await writeFile(join(aside, "package.json"), '{ "allowScripts": { "bun": true } }');
    await run(command, aside);
    // Another build might have installed the tool in the meantime. Builds install tools independently, so that one hung
    // installation cannot block other builds.
    if (!existsSync(home)) renameSync(aside, home);
  } finally {
    await rm(aside, { recursive: true, force: true });
  }
  return programs;
}

function isOnPath(program: string, path: string): boolean {
  return path.split(delimiter).some((folder) => {
    try {
      accessSync(join(folder, program), constants.X_OK);
      return true;
    } catch {
      return false; // The file is missing or not executable by this user.
    }
  });
}
