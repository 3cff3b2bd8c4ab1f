// In a checkout, the compiled program (dist/, built by tools/package/library.mjs) can be stale. It is used only if every
// source file still has the size and modification time that it had at build time.

import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";

/** The file next to the build output that lists the source files and their fingerprints. */
export const INPUTS_FILE = "inputs.json";

/** Returns the values used to detect that a file has changed since it was compiled. */
export function fingerprint(path) {
  const { size, mtimeMs } = statSync(path);
  return [size, mtimeMs];
}

/**
 * Returns true if `dist` was built from the current sources. Source paths are relative to `root`.
 *
 * This is deliberately a plain loop. Hot code here would make Node load its compilers, which cost 6 MB that an idle server
 * does not otherwise need.
 */
export function isCurrentBuild(dist, root) {
  try {
    const inputs = JSON.parse(readFileSync(join(dist, INPUTS_FILE), "utf8"));
    for (const path in inputs) {
      const [size, mtimeMs] = inputs[path];
      const now = statSync(`${root}/${path}`);
      if (now.size !== size || now.mtimeMs !== mtimeMs) return false;
    }
    return true;
  } catch {
    return false; // There is no build, or a source file is missing. Fall back to the sources.
  }
}
