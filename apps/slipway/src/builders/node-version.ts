/** Applications run on Slipway's own Node version. This module warns if an application requests a different one. */

import { join } from "node:path";

import { readTextLossy } from "../app-files/text-files.ts";

const VERSION_FILES = [".nvmrc", ".node-version"];
const COMPARISON = /(<=?|>=?)?\s*v?(\d+)((?:\.[\dx*]+)*)\S*/gi;

/**
 * Returns a warning if Slipway's Node version is outside the range that the application requests. Compares major versions
 * only. Unrecognized ranges, such as "lts/*", allow any version.
 */
export function nodeVersionWarnings(
  directories: readonly string[],
  engine: string | undefined,
  own = process.versions.node,
): readonly string[] {
  const inFiles = directories.flatMap((directory) =>
    VERSION_FILES.map(
      (name) => [name, readTextLossy(join(directory, name)).replaceAll(/#.*/g, "").trim()] as const,
    ),
  );
  const major = Number.parseInt(own, 10);
  return [['"engines" in package.json', engine ?? ""] as const, ...inFiles]
    .filter(([, requested]) => /^[\d\s.<>=^~|*vx-]+$/i.test(requested))
    .filter(([, requested]) => !requested.split("||").some((range) => allows(range, major)))
    .slice(0, 1)
    .map(
      ([name, requested]) =>
        `${name} requests Node ${requested}, but Slipway builds and runs applications with Node ${own}.`,
    );
}

function allows(range: string, major: number): boolean {
  const comparisons = range.replace(/(\S+)\s+-\s+/, ">=$1 <=").matchAll(COMPARISON);
  return [...comparisons].every(([, operator = "", first, rest = ""]) => {
    const named = Number(first);
    if (operator === "") return major === named;
    if (major !== named) return operator.startsWith(">") === major > named;
    if (operator === "<") return /[1-9]/.test(rest);
    return operator !== ">" || /\d/.test(rest);
  });
}
