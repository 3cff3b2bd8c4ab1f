/** Debian's Chromium, or what else there is of its kind. */
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";

import { chromium, type Browser } from "playwright-core";

const NAMES = ["chromium", "chromium-browser", "google-chrome-stable", "google-chrome"];

// Nothing is downloaded.
const folders = (process.env["PATH"] ?? "").split(delimiter);
const executable = NAMES.flatMap((name) => folders.map((folder) => join(folder, name))).find((path) =>
  existsSync(path),
);
const NEEDS = "needs Chromium: apt-get install chromium";
if (executable === undefined) console.log(`NOT TRIED: pages in a browser: ${NEEDS}`);

/** For the `describe` around the tests. The time is for all of them: a browser that shares two processors with others takes minutes. */
export const IN_BROWSER = { skip: executable === undefined ? NEEDS : false, timeout: 3_400_000 };

export function launch(): Promise<Browser> {
  // Its sandbox refuses to work for root, as whom containers run tests.
  return chromium.launch({ executablePath: executable ?? "", chromiumSandbox: process.getuid?.() !== 0 });
}
