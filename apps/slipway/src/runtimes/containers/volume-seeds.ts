/**
 * Records which image files populated a volume, and warns when a later image has different files there.
 *
 * The stored files are never updated. Slipway cannot distinguish code from data, and replacing only the unmodified files
 * would corrupt a database that the image initialized.
 */

import { readFile, writeFile } from "node:fs/promises";

import { errorSummary } from "../../model/error-messages.ts";
import { formatPathList } from "../../model/lost-container-files-text.ts";
import { listDir } from "../files/created-files.ts";
import type { PulledImageFs } from "./image-contents.ts";
import { isSubpath, volumeMetadataPaths, type VolumeLayout } from "./volume-layout.ts";

/** Digests keyed by the file's path in the container. */
type Digests = ReadonlyMap<string, string>;

export function writeVolumeSeedDigests(file: string, digests: Digests): Promise<void> {
  return writeFile(file, JSON.stringify([...digests]));
}

/** Returns the files of the volume at `path`, excluding those of nested volumes. */
export function volumeFileDigests(digests: Digests, path: string, mounts: readonly string[]): Digests {
  const nested = mounts.filter((mount) => isSubpath(path, mount));
  return new Map(
    [...digests].filter(([file]) => isSubpath(path, file) && !nested.some((mount) => isSubpath(mount, file))),
  );
}

/** Returns one warning for each volume in which the image has added, changed or deleted files since the volume was populated. */
export async function hiddenImageFilesWarnings(
  layout: VolumeLayout,
  contents: Pick<PulledImageFs, "digestsOf">,
): Promise<readonly string[]> {
  const warnings: string[] = [];
  const mounts = await layout.mounts();
  for (const path of mounts) {
    try {
      const isInParent = (await layout.filesInParent(path)) !== undefined;
      if (!isInParent && (await listDir(layout.volumeFolder(path))).length === 0) continue;
      const image = volumeFileDigests(await contents.digestsOf(path), path, mounts);
      const seed = volumeFileDigests(await readSeed(layout, path), path, mounts);
      const changed = [...new Set([...image.keys(), ...seed.keys()])].filter(
        (file) => image.get(file) !== seed.get(file),
      );
      if (changed.length === 0) continue;
      warnings.push(
        `The volume ${path} keeps its old files, so this version runs without the image's changes to ${formatPathList(changed)}. ` +
          "If these are code or assets, move them out of the volume, or limit VOLUME to the folder with the data.",
      );
    } catch (error) {
      warnings.push(
        `Slipway could not check whether the volume ${path} hides changes in the image: ${errorSummary(error)}.`,
      );
    }
  }
  return warnings;
}

/**
 * Returns a volume's seed, falling back to the parent volume's seed. A volume has no seed of its own if it took its files
 * from a parent, or if an earlier Slipway release created it empty.
 */
async function readSeed(layout: VolumeLayout, path: string | undefined): Promise<Digests> {
  if (path === undefined) return new Map();
  try {
    return new Map(
      JSON.parse(await readFile(volumeMetadataPaths(layout.volumeFolder(path)).seedFile, "utf8")) as [
        string,
        string,
      ][],
    );
  } catch {
    return readSeed(layout, await layout.parentVolume(path));
  }
}
