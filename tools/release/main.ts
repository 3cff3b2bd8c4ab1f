// Builds a release in a temporary clone of the last commit, so that no local file enters an artifact. The clone's own scripts do
// the work. The output directory appears only when it is complete.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { runCommand } from "@holdfast/testkit";

import { runQuietly } from "../package/run-quietly.ts";
import { ROOT } from "../source-files.ts";
import { HELP, readOptions, type ReleaseOptions } from "./options.ts";
import { describeMissingTools } from "./required-tools.ts";

await runCommand(HELP, async () => {
  const options = readOptions(process.argv.slice(2));
  if (options.help) {
    console.log(HELP);
    return 0;
  }
  const problems = findProblems(options);
  for (const problem of problems) console.error(problem);
  return problems.length === 0 && (await buildInClone(options)) ? 0 : 1;
});

function findProblems({ artifacts, output }: ReleaseOptions): readonly string[] {
  if (process.platform !== "linux" || process.arch !== "x64") return ["Build the release on Linux x64."];
  if (!existsSync(join(ROOT, ".git"))) return ["Build the release in a Git clone of the repository."];
  if (existsSync(output))
    return [`${output} already exists. Delete it, or name a new directory with --output.`];
  const missing = describeMissingTools(artifacts, process.env);
  return missing.length === 0
    ? []
    : [...missing, "To build only the other artifacts, list them with --only."];
}

/** Resolves with true if the release was built. */
async function buildInClone(options: ReleaseOptions): Promise<boolean> {
  if (runQuietly("git", ["status", "--porcelain"], ROOT) !== "")
    console.error("The release does not include your uncommitted changes.");
  // The artifacts must be readable by other users, such as the user of an image.
  process.umask(0o022);
  const partial = `${options.output}.partial-${process.pid}`;
  mkdirSync(partial, { recursive: true });
  const work = mkdtempSync(join(tmpdir(), "holdfast-release-"));
  const clone = join(work, "source");
  try {
    console.log("Installing the dependencies in a temporary clone");
    const build = [
      join(clone, "tools/release/build-artifacts.ts"),
      JSON.stringify({ ...options, output: partial, work }),
    ];
    const isBuilt =
      (await succeeds("git", ["-c", "advice.detachedHead=false", "clone", "--quiet", ROOT, clone], work)) &&
      (await succeeds("npm", ["ci", "--include=dev", "--ignore-scripts", "--loglevel=error"], clone)) &&
      (await succeeds(process.execPath, build, clone));
    if (isBuilt) renameSync(partial, options.output);
    console.log(isBuilt ? `The release is in ${options.output}` : "The release was not built.");
    return isBuilt;
  } finally {
    for (const path of [partial, work]) rmSync(path, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** A signal stops the command instead of this process, which then deletes the temporary files. */
async function succeeds(command: string, args: readonly string[], cwd: string): Promise<boolean> {
  const child = spawn(command, args, { cwd, stdio: "inherit" });
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => child.kill(signal));
  return (await once(child, "exit"))[0] === 0;
}
