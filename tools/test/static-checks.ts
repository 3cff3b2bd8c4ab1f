// Runs the static checks. Each counts as one test, and each verifies how many files it covered, so that a tool that silently
// checks nothing cannot pass.

import { existsSync, readdirSync } from "node:fs";
import { join, relative } from "node:path";

import { isTestFile, listSourceFiles, ROOT } from "../source-files.ts";
import { checkFailed, checkPassed, checkSkipped, type PhaseReport } from "./phase.ts";
import { runNode } from "./run-command.ts";
import { distinctErrors } from "./type-errors.ts";

/** The timeout for a hung tool. The slowest takes 15 seconds, and many times that on a busy machine. */
const CHECK_TIMEOUT_MS = 900_000;
const PROJECTS_AT_ONCE = 2;

/** Compiles every tsconfig and asserts that together they cover every source file. */
export async function checkTypes(): Promise<PhaseReport> {
  const projects = listSourceFiles().filter(isTypesProject);
  const sources = listSourceFiles().filter((path) => /\.tsx?$/.test(path) && !isUncheckedTest(path));
  const reports = new Map<string, string>();
  const seen = new Set<string>();

  const queue = [...projects];
  const work = async (): Promise<void> => {
    for (let project = queue.shift(); project !== undefined; project = queue.shift()) {
      const args = [
        "node_modules/typescript/bin/tsc",
        "--project",
        project,
        "--listFiles",
        "--pretty",
        "false",
      ];
      const { exitCode, output } = await runNode(args, CHECK_TIMEOUT_MS);
      const diagnostics: string[] = [];
      for (const line of output.split("\n")) {
        if (line !== "" && existsSync(line)) seen.add(relative(ROOT, line).replaceAll("\\", "/"));
        else if (line !== "") diagnostics.push(line);
      }
      if (exitCode !== 0) reports.set(project, diagnostics.join("\n"));
    }
  };
  await Promise.all(Array.from({ length: PROJECTS_AT_ONCE }, work));

  const failures = distinctErrors(reports);
  const missed = sources.filter((path) => !seen.has(path));
  if (missed.length > 0) failures.push(`Files not included in any tsconfig.json:\n${missed.join("\n")}`);
  const extent = `${projects.length} projects, ${sources.length} files`;
  return failures.length > 0 ? checkFailed(extent, failures.join("\n")) : checkPassed(extent);
}

/** Tests are not type-checked, except for the tests of the types themselves. */
function isUncheckedTest(path: string): boolean {
  return isTestFile(path) && !path.endsWith(".types.test.ts");
}

/** Excludes the root tsconfig.json, which is for editors and the linter, and the base config, which is not a project. */
function isTypesProject(path: string): boolean {
  const file = path.slice(path.lastIndexOf("/") + 1);
  return /^tsconfig(\.\w+)?\.json$/.test(file) && path !== "tsconfig.base.json" && path !== "tsconfig.json";
}

export async function checkLint(): Promise<PhaseReport> {
  if (!hasNativePart("@oxlint") || !hasNativePart("@oxlint-tsgolint")) return noNativePart("oxlint");
  const args = ["node_modules/oxlint/bin/oxlint", "--type-aware", "--deny-warnings"];
  return toPhaseReport(await runNode(args, CHECK_TIMEOUT_MS));
}

export async function checkFormat(): Promise<PhaseReport> {
  if (!hasNativePart("@oxfmt")) return noNativePart("oxfmt");
  const report = toPhaseReport(await runNode(["node_modules/oxfmt/bin/oxfmt", "--check"], CHECK_TIMEOUT_MS));
  const failures = report.failures.map(
    (failure) => `${failure.trimEnd()}\nTo fix this, run: node_modules/.bin/oxfmt`,
  );
  return { ...report, failures };
}

export async function checkTidy(): Promise<PhaseReport> {
  if (!hasNativePart("@oxc-parser")) return noNativePart("oxc-parser");
  return toPhaseReport(await runNode(["tools/tidy/main.ts"], CHECK_TIMEOUT_MS), { notes: true });
}

interface Finished {
  readonly exitCode: number | undefined;
  readonly output: string;
}

/** Converts a tool's result to a report. A successful exit passes only if the tool reports a nonzero file count. */
function toPhaseReport(
  { exitCode, output }: Finished,
  options: { notes: boolean } = { notes: false },
): PhaseReport {
  const files = Number(/ on (\d+) files/.exec(output)?.[1] ?? 0);
  const extent = `${files} files`;
  if (exitCode !== 0) return checkFailed(extent, output);
  if (files === 0) return checkFailed(extent, `The check did not process any files.\n${output}`);
  return checkPassed(extent, options.notes ? output.trimEnd() : undefined);
}

/**
 * Returns false if a tool's native package is missing, because npm skips optional packages that it cannot fetch. Always true
 * on Linux, where CI runs, so that a missing package fails the check there.
 */
function hasNativePart(scope: string): boolean {
  if (process.platform === "linux") return true;
  const folder = join(ROOT, "node_modules", scope);
  const system = `${process.platform}-${process.arch}`;
  return existsSync(folder) && readdirSync(folder).some((name) => name.includes(system));
}

function noNativePart(tool: string): PhaseReport {
  return checkSkipped(`skipped: no ${tool} installed for ${process.platform}-${process.arch}`);
}
