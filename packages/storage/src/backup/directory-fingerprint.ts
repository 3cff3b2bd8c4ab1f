import { closeSync, existsSync, openSync, statSync } from "node:fs";
import { join } from "node:path";

import { FILE_MODE } from "../system-files.ts";

const OWNER_FILE = "backup-owner";

/** Identifies a data directory by the metadata of an empty file. A rename preserves the result, and a copy or restore does not. */
export function dataDirectoryFingerprint(directory: string): string {
  const path = join(directory, OWNER_FILE);
  // After an offline backup by root, the server may not be allowed to open the file.
  if (!existsSync(path)) closeSync(openSync(path, "a", FILE_MODE));
  const { ino, birthtimeNs, mtimeNs } = statSync(path, { bigint: true });
  return `${ino}-${birthtimeNs}-${mtimeNs}`;
}
