/** Stores expensive builds outside the checkout, so that all checkouts on a machine share them. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, renameSync, statSync, utimesSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

import { TemporaryDirectory } from "./temporary-directory.ts";

const UNUSED_MS_MAX = 14 * 24 * 3_600_000;

/**
 * Returns the directory that `build` filled for these inputs, and calls `build` only if there is none. Do not modify it.
 *
 * `inputs` must contain everything that affects the result, and no path of the checkout. The platform and the source text of
 * `build` are added automatically. The directory is renamed when the build succeeds, so its content must not depend on its
 * path. Each build first deletes the entries that have not been used for two weeks.
 */
export async function cachedBuild(
  name: string,
  inputs: readonly (string | Uint8Array)[],
  build: (directory: string) => void | Promise<void>,
  cache: string = join(homedir(), ".cache", "holdfast", "builds"),
): Promise<string> {
  const hash = createHash("sha256");
  for (const input of [process.platform, process.arch, build.toString(), ...inputs])
    hash.update(`${Buffer.byteLength(input)}:`).update(input);
  const entry = join(cache, `${name}-${hash.digest("hex").slice(0, 16)}`);

  if (!existsSync(entry)) {
    mkdirSync(cache, { recursive: true });
    deleteUnused(cache);
    using work = new TemporaryDirectory(cache);
    const output = work.make("output");
    await build(output);
    try {
      renameSync(output, entry);
    } catch (error) {
      // A concurrent build of the same inputs may have finished first.
      if (!existsSync(entry)) throw error;
    }
  }
  utimesSync(entry, new Date(), new Date());
  return entry;
}

/** Moves each entry before deleting it, so that an interrupted deletion leaves no partial entry. */
function deleteUnused(cache: string): void {
  using trash = new TemporaryDirectory(cache);
  for (const name of readdirSync(cache)) {
    const path = join(cache, name);
    try {
      if (Date.now() - statSync(path).mtimeMs > UNUSED_MS_MAX) renameSync(path, trash.file(name));
    } catch (error) {
      // Another process may have deleted it.
      if (existsSync(path)) throw error;
    }
  }
}
