// Computes the build ID that `holdfast cluster` shows. It hashes the sources, because a build may have no Git history.

import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, sep } from "node:path";

/**
 * Returns esbuild's `define` option.
 *
 * @param {string} root
 * @returns {Record<string, string>}
 */
export function defineBuildId(root) {
  const hash = createHash("sha256");
  for (const name of readdirSync(join(root, "packages")).toSorted()) {
    const directory = join(root, "packages", name, "src");
    if (!existsSync(directory)) continue;
    const paths = readdirSync(directory, { recursive: true, encoding: "utf8" })
      .map((path) => path.replaceAll(sep, "/"))
      .filter((path) => /\.tsx?$/.test(path) && !/\.test\.|\btesting\//.test(path));
    for (const path of paths.toSorted()) hash.update(readFileSync(join(directory, path)));
  }
  return { BUNDLED_BUILD_ID: JSON.stringify(hash.digest("hex").slice(0, 8)) };
}
