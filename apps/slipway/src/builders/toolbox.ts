import { randomBytes } from "node:crypto";
import { accessSync, constants, existsSync, renameSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { delimiter, join } from "node:path";

import { UV } from "./python-plan.ts";
import { quote } from "./site.ts";

/** Runs a command line in a folder. Rejects if it fails. */
export type RunCommand = (command: string, directory: string) => Promise<void>;

/**
 * Package managers that the machine does not have. Each version is kept in a folder of the data directory, and put on
 * the search path of the builds that need it.
 */
export class Toolbox {
  readonly #directory: string;
  readonly #workDirectory: string;

  /** Installations begin in the directory for work, which is cleared at a start: a crash leaves nothing. */
  constructor(directory: string, workDirectory: string) {
    this.#directory = directory;
    this.#workDirectory = workDirectory;
  }

  /** Folders for the search path. `path` is the machine's own. */
  async prepare(tools: readonly string[], path: string, run: RunCommand): Promise<readonly string[]> {
    const folders: string[] = [];
    for (const tool of tools) {
      if (tool === UV && isOnPath(UV, path)) continue;
      folders.push(await this.#install(tool, run));
    }
    return folders;
  }

  async #install(tool: string, run: RunCommand): Promise<string> {
    const home = join(this.#directory, tool.replaceAll("/", "+"));
    const programs = tool === UV ? join(home, "bin") : join(home, "node_modules", ".bin");
    if (existsSync(home)) return programs;
    // Aside first: a folder that has its name is complete.
    const aside = join(this.#workDirectory, `tool.${randomBytes(4).toString("hex")}`);
    await mkdir(aside, { recursive: true });
    await mkdir(this.#directory, { recursive: true });
    try {
      const command =
        tool === UV
          ? `python3 -m pip install --quiet --disable-pip-version-check --target . ${UV}`
          : `npm install --prefix . --no-audit --no-fund --loglevel=error ${quote(tool)}`;
      await run(command, aside);
      // Another build may have installed it meanwhile. None waits for another's installation, which may hang.
      if (!existsSync(home)) renameSync(aside, home);
    } finally {
      await rm(aside, { recursive: true, force: true });
    }
    return programs;
  }
}

function isOnPath(program: string, path: string): boolean {
  return path.split(delimiter).some((folder) => {
    try {
      accessSync(join(folder, program), constants.X_OK);
      return true;
    } catch {
      return false; // Not there, or not for this user.
    }
  });
}
