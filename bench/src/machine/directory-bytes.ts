import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";

const BYTES_PER_BLOCK = 512;

/** Returns the disk space used by all files under a directory. */
export function directoryBytes(directory: string): number {
  let bytes = 0;
  for (const entry of entriesOf(directory)) {
    const stat = statSync(entry, { throwIfNoEntry: false });
    bytes += (stat?.blocks ?? 0) * BYTES_PER_BLOCK;
  }
  return bytes;
}

function entriesOf(directory: string): readonly string[] {
  try {
    return readdirSync(directory, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name));
  } catch {
    return []; // A directory was deleted during the scan.
  }
}
