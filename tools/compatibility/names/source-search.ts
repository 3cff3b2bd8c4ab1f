import { readFileSync } from "node:fs";
import { join } from "node:path";

import { isHarness, isTestFile, listSourceFiles, ROOT } from "../../source-files.ts";

const productFiles = listSourceFiles().filter((path) => !isTestFile(path) && !isHarness(path));

/** Returns the first group of each match in the product's files. Use it only for names that no table lists. */
export function searchSources(paths: RegExp, pattern: RegExp): string[] {
  return productFiles
    .filter((path) => paths.test(path))
    .flatMap((path) =>
      Array.from(readFileSync(join(ROOT, path), "utf8").matchAll(pattern), ([, name = ""]) => name),
    );
}
