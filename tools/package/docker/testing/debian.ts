/** A substitute for the image `debian:12-slim`. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";

import { cachedBuild, runProgram } from "@holdfast/testkit";

export function debianMissing(): string | undefined {
  if (spawnSync("mmdebstrap", ["--version"]).status === 0) return undefined;
  return "needs mmdebstrap: apt-get install mmdebstrap";
}

/**
 * Returns an archive of a minimal Debian 12, which like `debian:12-slim` has only the required packages and apt. It also has
 * libatomic, because a build in a network namespace cannot download it. The first call on a machine downloads the packages, so call
 * this before entering the namespace.
 */
export async function debianArchive(): Promise<string> {
  const entry = await cachedBuild("debian-minimal-libatomic", [], async (directory) => {
    const args = ["--variant=minbase", "--include=libatomic1", "bookworm", join(directory, "root.tar")];
    await runProgram("unshare", ["--mount", "mmdebstrap", ...args]);
  });
  return join(entry, "root.tar");
}
