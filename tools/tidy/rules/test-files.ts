// What exists for tests alone (isTestFile says what does) must not reach users: no source imports it, and no package.json
// names it. Harnesses may import it. A suite that several implementations pass is a `.contract.ts`, and nothing else is.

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
      findingAt(file, offset, `"${specifier}" is for tests: move what both need out of it`),
    );
}

/** Entry points, commands and imports by another name. Patterns that leave files out of a package begin with "!". */
function named(file: SourceFile): Finding[] {
  return [...file.text.matchAll(/"(\.\/[^"]+)"(?!\s*:)/g)]
    .filter(([, path = ""]) => isTestFile(pathFrom(file, path)))
    .map(({ index, 1: path }) => findingAt(file, index, `"${path}" is for tests: it can be no entry point`));
}

export const contracts: Rule = {
  name: "contracts",
  applies: (file) => file.path.endsWith(".contract.ts"),
  check: (files) =>
    files
      .filter(({ syntax }) => syntax?.imports.every(({ specifier }) => specifier !== "node:test"))
      .map((file) =>
        findingAt(file, 0, "it declares no tests: harnesses and fakes belong in a folder testing/"),
      ),
};

function pathFrom(file: SourceFile, specifier: string): string {
  return posix.join(posix.dirname(file.path), specifier);
}

/** The unit tests of a workspace share a process. There, such a hook runs for the tests of all files. */
export const sharedHooks: Rule = {
  name: "shared-hooks",
  applies: (file) => /(?<!\.(process|long|build))\.test\.ts$/.test(file.path),
  check: (files) =>
    files.flatMap((file) =>
      Array.from(file.text.matchAll(/^(before|after)Each\(/gm), ({ index }) =>
        findingAt(file, index, "this hook runs for every test of the workspace: move it into a describe"),
      ),
    ),
};
