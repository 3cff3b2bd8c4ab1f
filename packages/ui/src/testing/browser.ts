/** The executable names of Debian's Chromium and compatible browsers. */
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";

import { chromium, type Browser } from "playwright-core";

const NAMES = ["chromium", "chromium-browser", "google-chrome-stable", "google-chrome"];

// Use an installed browser. Nothing is downloaded.
const folders = (process.env["PATH"] ?? "").split(delimiter);
const executable = NAMES.flatMap((name) => folders.map((folder) => join(folder, name))).find((path) =>
  existsSync(path),
);
const NEEDS = "needs Chromium: apt-get install chromium";

/**
 * Options for the `describe` around browser tests. The timeout covers the whole suite, which takes minutes on two shared
 * cores.
 */
export const IN_BROWSER = { skip: executable === undefined ? NEEDS : false, timeout: 3_400_000 };

export function launch(): Promise<Browser> {
  // Chromium's sandbox does not work as root, which is how containers run the tests.
  return chromium.launch({ executablePath: executable ?? "", chromiumSandbox: process.getuid?.() !== 0 });
}
