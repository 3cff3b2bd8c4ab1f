import { dirname } from "node:path";

import type { Region } from "./interfaces/region.ts";

/** Tells the operator about an environment's files that were set aside. Returns undefined if there are none. */
export function setAsideFilesWarning(regions: readonly Region[], environment: string): string | undefined {
  // All regions on this machine share the environment's files.
  const sets =
    regions.find((region) => region.setAsideFiles !== undefined)?.setAsideFiles?.(environment) ?? [];
  const newest = sets.at(-1);
  if (newest === undefined) return undefined;
  const older = sets.length === 1 ? "" : ` Older files are in ${dirname(newest.directory)}.`;
  return (
    `Files that ${newest.deployment} wrote to its working directory could not be passed on, so Slipway set them aside in ${newest.directory}.${older} ` +
    "Copy any data that you need. Then move the directory elsewhere to clear this warning."
  );
}
