// Runs the test suite, with the cheapest checks first. The last line of output is the summary: "N passed, N failed".

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";

import { OptionError, runCommand, testDepth } from "@holdfast/testkit";

import { listSourceFiles, ROOT } from "../source-files.ts";
import { areaOf, AREAS } from "./areas.ts";
import { isQuick, phaseOf, type TestPhase } from "./file-kinds.ts";
import { GATE_FILES, NPM_RELEASES_BEFORE } from "./gate.ts";
import { HELP, type Options, type Phase, readOptions } from "./options.ts";
import { partOf, QUICK_PART } from "./parts.ts";
import { type PhaseReport, printFailures } from "./phase.ts";
import { Fingerprints, readCommitFiles } from "./record/fingerprints.ts";
import { RunRecord } from "./record/run-record.ts";
import { requiredPrograms } from "./required-programs.ts";
import { stopChildrenOnSignal } from "./run-command.ts";
import { checkFormat, checkLint, checkTidy, checkTypes } from "./static-checks.ts";
import { describeProcess, type RunOptions, runTestFiles } from "./test-files.ts";
import type { ProcessResult } from "./test-process.ts";

const CHECKS = { types: checkTypes, lint: checkLint, format: checkFormat, tidy: checkTidy };
const SHOWN_FROM_SECONDS = 10;
const SLOW_TESTS_SHOWN = 10;

await runCommand(HELP, async () => {
  const options = readOptions(process.argv.slice(2));
  process.env["HOLDFAST_TEST_DEPTH"] = options.gate ? "sample" : testDepth();
  const files = selectFiles(options);
  const record = options.record === undefined ? undefined : openRecord(options.record);
  if (options.help) console.log(HELP);
  else if (options.list) console.log(AREAS.map(({ name }) => name).join("\n"));
  else if (options["list-programs"])
    console.log(requiredPrograms(record?.remaining(files) ?? files).join("\n"));
  else return await runPhases(options, files, record);
  return 0;
});

function selectFiles({ phases, only, areas, parts, gate }: Options): string[] {
  return (gate ? [...listSourceFiles().filter(isQuick), ...GATE_FILES] : listSourceFiles())
    .filter((path) => phases.some((phase) => phase === phaseOf(path)))
    .filter((path) => parts === undefined || parts.some((part) => part === partOf(path)))
    .filter((path) => only.length === 0 || only.some((text) => path.includes(text)))
    .filter(
      (path) => isQuick(path) || areas === undefined || areas.some((name) => name === areaOf(path)?.name),
    );
}

/** Resolves with the exit code. */
async function runPhases(
  options: Options,
  files: readonly string[],
  record: RunRecord | undefined,
): Promise<number> {
  if (testDepth() === "sample") process.env["npm_config_before"] = NPM_RELEASES_BEFORE;
  stopChildrenOnSignal();
  process.env["HOLDFAST_TEST_RUN_DIRECTORY"] = createRunDirectory();

  const hasChecks = options.parts?.includes(QUICK_PART) ?? true;
  const reports: PhaseReport[] = [];
  for (const phase of options.phases.filter((each) => hasChecks || isTestPhase(each))) {
    const started = performance.now();
    const report = await runPhase(phase, files, { record, isStrict: options.strict || record !== undefined });
    printPhase(phase, report, ((performance.now() - started) / 1_000).toFixed(1));
    reports.push(report);
  }
  const processes = reports.flatMap((report) => report.processes ?? []);
  if (options.results !== undefined) writeResults(options.results, processes);
  for (const result of processes) if (result.failures.length > 0) console.log(describeProcess(result));

  const total = (count: "passed" | "failed" | "skipped"): number =>
    reports.reduce((sum, report) => sum + report[count], 0);
  const skipped = total("skipped") > 0 ? `, ${total("skipped")} skipped` : "";
  const isEmpty = files.length === 0 && total("passed") + total("failed") + total("skipped") === 0;
  if (isEmpty)
    console.log(
      `No matching tests in these phases: ${options.phases.join(", ")}. To run the long tests, use: npm run test:long`,
    );
  console.log(`${total("passed")} passed, ${total("failed")} failed${skipped}`);
  const hasEarlierResults = record !== undefined && !isEmpty;
  return total("failed") === 0 && (total("passed") > 0 || hasEarlierResults) ? 0 : 1;
}

async function runPhase(phase: Phase, files: readonly string[], options: RunOptions): Promise<PhaseReport> {
  if (isTestPhase(phase)) {
    const ownFiles = files.filter((path) => phaseOf(path) === phase);
    return runTestFiles(phase, ownFiles, options);
  }
  const report = await CHECKS[phase]();
  printFailures(phase, report.failures);
  return report;
}

function isTestPhase(phase: Phase): phase is TestPhase {
  return !Object.hasOwn(CHECKS, phase);
}

/** Creates the directory for files that the tests share. A `TemporaryDirectory` would exit on a signal before the tests have stopped. */
function createRunDirectory(): string {
  const path = mkdtempSync(join(tmpdir(), "holdfast-test-run-"));
  process.once("exit", () => rmSync(path, { recursive: true, force: true }));
  return path;
}

function openRecord(path: string): RunRecord {
  const status = ["status", "--porcelain", "--untracked-files=normal"];
  const changes = execFileSync("git", status, { cwd: ROOT, encoding: "utf8" }).trimEnd();
  if (changes !== "")
    throw new OptionError(`--record needs a committed tree. Commit or remove these changes:\n${changes}`);
  return new RunRecord(path, new Fingerprints(readCommitFiles("HEAD"), testDepth()));
}

function writeResults(path: string, processes: readonly ProcessResult[]): void {
  const tests = processes.flatMap((result) => result.tests);
  writeFileSync(path, tests.map((test) => `${JSON.stringify(test)}\n`).join(""));
  console.log(`\nProcesses that took ${SHOWN_FROM_SECONDS} s or longer:`);
  for (const result of processes.toSorted((a, b) => b.seconds - a.seconds))
    if (result.seconds >= SHOWN_FROM_SECONDS) console.log(describeProcess(result));
  console.log("Slowest tests:");
  for (const { file, name, ms } of tests.toSorted((a, b) => b.ms - a.ms).slice(0, SLOW_TESTS_SHOWN))
    console.log(`${(ms / 1_000).toFixed(0).padStart(11)} s  ${relative(ROOT, file)}: ${name}`);
  console.log();
}

function printPhase(name: string, report: PhaseReport, seconds: string): void {
  if (report.notes !== undefined) console.log(report.notes);
  const counts = `${report.passed} passed, ${report.failed} failed`;
  console.log(`${name.padEnd(8)} ${counts.padEnd(24)} ${report.extent.padEnd(28)} ${seconds.padStart(6)} s`);
}
