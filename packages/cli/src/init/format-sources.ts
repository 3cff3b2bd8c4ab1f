/** Formats new files with the project's own formatter, because many projects check formatting in their lint script. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";

import type { ProjectInfo } from "./inspect-project.ts";
import { readPackageJson } from "./package-json.ts";
import { ancestorDirectories } from "./project-directory.ts";

const FORMATTERS = { prettier: ["--write"], oxfmt: [], "@biomejs/biome": ["check", "--write"] };
const TIMEOUT_MS = 60_000;

/** A formatter that is not installed or fails is ignored, because the files work without it. */
export function formatSources({ directory, dependencies }: ProjectInfo, files: readonly string[]): void {
  if (files.length === 0) return;
  for (const [name, args] of Object.entries(FORMATTERS)) {
    if (!dependencies.has(name)) continue;
    const installed = ancestorDirectories(directory)
      .map((each) => join(each, "node_modules", name))
      .find(existsSync);
    if (installed === undefined) continue;
    const bin = readPackageJson(installed)?.["bin"] ?? {};
    const program = join(installed, typeof bin === "string" ? bin : String(Object.values(bin)[0]));
    spawnSync(process.execPath, [program, ...args, ...files], {
      cwd: directory,
      stdio: "ignore",
      timeout: TIMEOUT_MS,
    });
  }
}
