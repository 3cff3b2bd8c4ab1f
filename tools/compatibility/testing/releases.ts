/** Reads earlier releases from the Git history, so that tests can run their examples, servers, SDKs and Slipway. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";

import { cachedBuild, runBuild, runProgram, TemporaryDirectory } from "@holdfast/testkit";

import { ROOT } from "../../source-files.ts";

export interface Release {
  readonly name: string;
  readonly commit: string;
  /** The features that store data, in addition to the data directories of the engine and Slipway. */
  readonly features: readonly ("backups" | "PostgreSQL" | "NATS JetStream" | "MariaDB")[];
}

/** Oldest first. */
export const RELEASES: readonly Release[] = [
  { name: "0.1", commit: "8fc2ad8", features: [] },
  { name: "0.2", commit: "cf005e48", features: ["backups", "PostgreSQL", "NATS JetStream"] },
  { name: "0.3", commit: "3af7f183", features: ["backups", "PostgreSQL", "NATS JetStream"] },
  { name: "0.4", commit: "70532345", features: ["backups", "PostgreSQL", "NATS JetStream", "MariaDB"] },
  { name: "0.5", commit: "709ad6e51", features: ["backups", "PostgreSQL", "NATS JetStream", "MariaDB"] },
  { name: "0.6.0", commit: "eef7216f1", features: ["backups", "PostgreSQL", "NATS JetStream", "MariaDB"] },
];

/**
 * The releases whose examples must work with the current packages, and from which a cluster must upgrade under load. Besides
 * the latest release, this is 0.5: its examples use the API before `holdfast/v1`, and its cluster has an older storage format.
 */
export const BASELINE_RELEASES: readonly Release[] = RELEASES.filter(
  (release) => release.name === "0.5" || release === RELEASES.at(-1),
);

/** The data format of the latest release, and the newer one of the current code. */
export const RELEASED_FORMAT = 10;
export const NEXT_FORMAT = 11;

/** Returns the reason to skip tests that need the commit, as in a shallow clone or an unpacked archive. */
export function lacksRelease(commit: string): string | undefined {
  return spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: ROOT }).status === 0
    ? undefined
    : `needs the commit ${commit} in the Git history: run git fetch --unshallow`;
}

/** Writes the commit's files that match the Git pathspecs to `directory`. An empty list selects all files. */
export async function extractRelease(
  commit: string,
  directory: string,
  pathspecs: readonly string[],
): Promise<void> {
  using work = new TemporaryDirectory();
  const archive = work.file("release.tar");
  await runProgram("git", ["archive", "--output", archive, commit, ...pathspecs], { directory: ROOT });
  await runProgram("tar", ["-xf", archive], { directory });
}

/** Returns a checkout of the commit, with the runtime dependencies of its lock file. Tests share it, so do not modify it. */
export function installRelease(commit: string): Promise<string> {
  return cachedBuild("release", [commit], async (directory) => {
    await extractRelease(commit, directory, []);
    const args = ["ci", "--omit=dev", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
    const { status, stderr } = runBuild("npm", args, { cwd: directory });
    assert.equal(status, 0, stderr);
  });
}
