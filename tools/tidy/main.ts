// Repository checks that the linter does not provide: allowed imports, APIs forbidden in the core, and file and function
// length. All files are read in one pass. Every rule reports how many files it checked.
//
//   node tools/tidy/main.ts

import { readFileSync } from "node:fs";
import { join } from "node:path";

import { listSourceFiles, ROOT } from "../source-files.ts";
import { type Rule, runRule } from "./rule.ts";
import { dependencyReasons } from "./rules/dependency-reasons.ts";
import { determinism } from "./rules/determinism.ts";
import { emptyCatches } from "./rules/empty-catches.ts";
import { exampleImports } from "./rules/example-imports.ts";
import { fileComments } from "./rules/file-comments.ts";
import { fileNames } from "./rules/file-names.ts";
import { focusedTests } from "./rules/focused-tests.ts";
import { folderLevels } from "./rules/folder-levels.ts";
import { forms } from "./rules/forms.ts";
import { declaredImports, importArrows } from "./rules/import-arrows.ts";
import { folderCycles, importCycles } from "./rules/import-cycles.ts";
import { extrasReaders, extrasWriters } from "./rules/invocation-extras.ts";
import { lockHosts, lockPlatforms } from "./rules/lock-files.ts";
import { pagePaths } from "./rules/page-paths.ts";
import { serverParts } from "./rules/server-parts.ts";
import { fileSizes, functionSizes, type Size, sizes } from "./rules/sizes.ts";
import { starExports } from "./rules/star-exports.ts";
import { contracts, sharedHooks, testFiles } from "./rules/test-files.ts";
import { readSource, type SourceFile } from "./source-file.ts";

const READ = /\.([cm]?[jt]sx?|json|ya?ml|lock|md)$|(^|\/)go\.mod$/;
const ADVISED_FILE_LINES = 600;

const paths = listSourceFiles();
const files = paths
  .filter((path) => READ.test(path))
  .map((path) => readSource(path, readFileSync(join(ROOT, path), "utf8")));

const rules: readonly Rule[] = [
  importArrows,
  declaredImports,
  folderLevels,
  serverParts,
  importCycles,
  folderCycles,
  testFiles,
  contracts,
  sharedHooks,
  focusedTests,
  determinism,
  extrasWriters,
  extrasReaders,
  fileNames,
  fileComments,
  starExports,
  emptyCatches,
  forms,
  lockHosts,
  lockPlatforms,
  dependencyReasons,
  pagePaths(paths),
  exampleImports,
  sizes,
];

let found = 0;
const seen: string[] = [];
for (const rule of rules) {
  const { filesSeen, findings } = runRule(rule, files);
  seen.push(`${rule.name} ${filesSeen}`);
  found += findings.length;
  for (const { path, line, message } of findings) console.log(`${path}:${line}: ${rule.name}: ${message}`);
}
console.log(`files checked: ${seen.join(", ")}`);
reportSizes(files);
console.log(`tidy: ${found} findings on ${files.length} files`);
process.exitCode = found > 0 ? 1 : 0;

function reportSizes(all: readonly SourceFile[]): void {
  const parsed = all.filter((file) => file.syntax !== undefined);
  const sources = parsed.filter((file) => !file.isTest);
  reportSize("source files", fileSizes(sources));
  reportSize("test files", fileSizes(parsed.filter((file) => file.isTest)));
  reportSize("functions", functionSizes(sources));
  for (const { path, lines } of fileSizes(sources))
    if (lines > ADVISED_FILE_LINES)
      console.log(`advice: ${path} has ${lines} lines: check that it has one job`);
}

function reportSize(what: string, measured: readonly Size[]): void {
  const sorted = measured.toSorted((a, b) => a.lines - b.lines);
  const at = (share: number): number => sorted[Math.floor(share * (sorted.length - 1))]?.lines ?? 0;
  const total = sorted.reduce((sum, size) => sum + size.lines, 0);
  const largest = sorted.at(-1);
  const max = largest === undefined ? "none" : `${largest.lines} (${largest.key})`;
  const lines = what === "functions" ? "" : `, ${total} lines`;
  console.log(`${what}: ${sorted.length}${lines}; lines p50 ${at(0.5)}, p95 ${at(0.95)}, max ${max}`);
}
