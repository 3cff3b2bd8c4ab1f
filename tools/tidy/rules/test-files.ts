// Keeps test-only files (see `isTestFile`) out of the product. No product source may import them, and no package.json may
// reference them. Harnesses may import them. The `.contract.ts` suffix is reserved for suites that several implementations
// share.

import { posix } from "node:path";

import { isHarness, isTestFile } from "../../source-files.ts";
import type { Rule } from "../rule.ts";
import { type Finding, findingAt, type SourceFile } from "../source-file.ts";

export const testFiles: Rule = {
  name: "test-files",
  applies: (file) =>
    file.path.endsWith("package.json") ||
    (file.syntax !== undefined && !file.isTest && !isHarness(file.path)),
  check: (files) => files.flatMap((file) => (file.syntax === undefined ? named(file) : imported(file))),
};

function imported(file: SourceFile): Finding[] {
  return (file.syntax?.imports ?? [])
    .filter(({ specifier }) => specifier.startsWith(".") && isTestFile(pathFrom(file, specifier)))
    .map(({ specifier, offset }) =>
      findingAt(file, offset, `"${specifier}" is test code: move the shared code to a non-test file`),
    );
}

/**
 * Checks the entry points, commands and import aliases in a package.json. Exclusion patterns start with "!" and are not
 * matched.
 */
function named(file: SourceFile): Finding[] {
  return [...file.text.matchAll(/"(\.\/[^"]+)"(?!\s*:)/g)]
    .filter(([, path = ""]) => isTestFile(pathFrom(file, path)))
    .map(({ index, 1: path }) =>
      findingAt(file, index, `"${path}" is test code and cannot be an entry point`),
    );
}

export const contracts: Rule = {
  name: "contracts",
  applies: (file) => file.path.endsWith(".contract.ts"),
  check: (files) =>
    files
      .filter(({ syntax }) => syntax?.imports.every(({ specifier }) => specifier !== "node:test"))
      .map((file) =>
        findingAt(file, 0, "the file declares no tests: move harnesses and fakes to a testing/ directory"),
      ),
};

function pathFrom(file: SourceFile, specifier: string): string {
  return posix.join(posix.dirname(file.path), specifier);
}

/**
 * Forbids top-level `beforeEach` and `afterEach` in unit tests. They share a process, so such a hook would run for the tests
 * of all files.
 */
export const sharedHooks: Rule = {
  name: "shared-hooks",
  applies: (file) => /(?<!\.(process|long|build))\.test\.ts$/.test(file.path),
  check: (files) =>
    files.flatMap((file) =>
      Array.from(file.text.matchAll(/^(before|after)Each\(/gm), ({ index }) =>
        findingAt(
          file,
          index,
          "this hook runs for every test in the workspace: move it into a describe block",
        ),
      ),
    ),
};
