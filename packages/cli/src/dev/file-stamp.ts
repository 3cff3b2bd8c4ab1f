import { statSync } from "node:fs";

/** Returns a string that differs between versions of a file. It can also change when a file is saved unmodified. */
export function fileStamp(path: string): string {
  const stat = statSync(path, { throwIfNoEntry: false });
  return stat === undefined ? "absent" : `${stat.mtimeMs} ${stat.size} ${stat.ino}`;
}
