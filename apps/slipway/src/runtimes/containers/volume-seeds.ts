/**
 * Records the image's files with which a volume was filled, and warns when a later image has other files there.
 *
 * The stored files are never updated. Code cannot be told from data, and replacing only the unmodified files would corrupt a database
 * that the image has initialized.
 */

import { readFile, writeFile } from "node:fs/promises";

import { reasonOf } from "../../model/error-reason.ts";
import { listPaths } from "../../model/unsaved-files-text.ts";
import { entriesOf } from "../local/created-files.ts";
import type { ImageContents } from "./image-contents.ts";
import { isWithin, placesOf, type VolumeLayout } from "./volume-layout.ts";

/** By the file's path in the container. */
type Digests = ReadonlyMap<string, string>;

export function writeSeed(file: string, digests: Digests): Promise<void> {
  return writeFile(file, JSON.stringify([...digests]));
}

/** The files of the volume at `path`, without those of the volumes within it. */
export function ownFiles(digests: Digests, path: string, mounts: readonly string[]): Digests {
  const nested = mounts.filter((mount) => isWithin(path, mount));
  return new Map(
    [...digests].filter(([file]) => isWithin(path, file) && !nested.some((mount) => isWithin(mount, file))),
  );
}

/** One warning for each volume in which the image has added, changed or deleted files since the volume was filled. */
export async function hiddenImageFilesWarnings(
  layout: VolumeLayout,
  contents: Pick<ImageContents, "digestsOf">,
): Promise<readonly string[]> {
  const warnings: string[] = [];
  const mounts = await layout.mounts();
  for (const path of mounts) {
    try {
      const isInParent = (await layout.filesInParent(path)) !== undefined;
      if (!isInParent && (await entriesOf(layout.folderOf(path))).length === 0) continue;
      const image = ownFiles(await contents.digestsOf(path), path, mounts);
      const seed = ownFiles(await seedOf(layout, path), path, mounts);
      const changed = [...new Set([...image.keys(), ...seed.keys()])].filter(
        (file) => image.get(file) !== seed.get(file),
      );
      if (changed.length === 0) continue;
      warnings.push(
        `The volume ${path} keeps its old files, so this version runs without the image's changes to ${listPaths(changed)}. ` +
          "If these are code or assets, move them out of the volume, or limit VOLUME to the folder with the data.",
      );
    } catch (error) {
      warnings.push(
        `Slipway could not check whether the volume ${path} hides changes in the image: ${reasonOf(error)}.`,
      );
    }
  }
  return warnings;
}

/** A volume that took its files from a parent volume has no record of its own. Neither has one that an earlier release created empty. */
async function seedOf(layout: VolumeLayout, path: string | undefined): Promise<Digests> {
  if (path === undefined) return new Map();
  try {
    return new Map(
      JSON.parse(await readFile(placesOf(layout.folderOf(path)).seedFile, "utf8")) as [string, string][],
    );
  } catch {
    return seedOf(layout, await layout.parentOf(path));
  }
}
