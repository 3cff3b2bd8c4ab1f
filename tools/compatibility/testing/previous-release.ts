import { spawnSync } from "node:child_process";

import { runProgram, TemporaryDirectory } from "@holdfast/testkit";

import { ROOT } from "../../source-files.ts";

/** The commit whose examples must work with the current packages. */
export const PREVIOUS_RELEASE = "709ad6e51";

/** The reason to skip tests that need the release, as in a shallow clone or an unpacked archive. */
export const lacksPreviousRelease =
  spawnSync("git", ["cat-file", "-e", `${PREVIOUS_RELEASE}^{commit}`], { cwd: ROOT }).status === 0
    ? undefined
    : `needs the commit ${PREVIOUS_RELEASE} in the Git history: run git fetch --unshallow`;

/** Writes the release's files that match the Git pathspecs to `directory`. */
export async function extractPreviousRelease(directory: string, pathspecs: readonly string[]): Promise<void> {
  using work = new TemporaryDirectory();
  const archive = work.file("release.tar");
  await runProgram("git", ["archive", "--output", archive, PREVIOUS_RELEASE, ...pathspecs], {
    directory: ROOT,
  });
  await runProgram("tar", ["-xf", archive], { directory });
}
