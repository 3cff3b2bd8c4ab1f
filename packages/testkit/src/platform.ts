/** Values for node:test's `skip` option. `feature` names what the test uses, such as "/proc" or "file modes". */
import { lstatSync, symlinkSync } from "node:fs";

import { TemporaryDirectory } from "./temporary-directory.ts";

export function needsLinux(feature: string): string | false {
  return process.platform !== "linux" && `needs Linux: ${feature}`;
}

export function needsPosix(feature: string): string | false {
  return process.platform === "win32" && `needs Linux or macOS: ${feature}`;
}

/** Windows creates symbolic links only in Developer Mode, and junctions always. Wine creates neither. */
export function needsLinks(type: "dir" | "junction" = "dir"): string | false {
  if (process.platform !== "win32") return false;
  using directory = new TemporaryDirectory();
  try {
    symlinkSync(directory.make("target"), directory.file("link"), type);
    lstatSync(directory.file("link"));
    return false;
  } catch {
    return `needs a system that can create ${type === "dir" ? "symbolic links" : "junctions"}`;
  }
}
