// The test suite, cheapest checks first. The last line is the verdict: "N passed, N failed".

import { writeFileSync } from "node:fs";
import { relative } from "node:path";
import { parseArgs } from "node:util";

import { ROOT } from "../source-files.ts";
import type { PhaseReport } from "./phase.ts";
import { stopChildrenOnSignal } from "./run-command.ts";
import { checkFormat, checkLint, checkTidy, checkTypes } from "./static-checks.ts";
import { runTestFiles } from "./test-files.ts";
import { isInTurn, readTurn, TURNS } from "./turns.ts";

const HELP = `Runs the checks and tests. The last line counts them.

  npm test                          types, lint, format, tidy, unit, process
  npm run test:long                 what takes too long for that: build, long
  npm run test:long -- --turn 3     a fifth of that: 1 to 5, or "commit" for the turn of this commit
  npm test -- --phase unit          one phase (repeatable)
  npm test -- --only journal        test files whose path contains the text (repeatable), without the static checks
  npm test -- --results FILE        also prints where the time went, and writes one JSON line per test

--only and --results go with "npm run test:long", too.`;

interface Choice {
  /** A path has to contain one of them, if there are any. */
  readonly only: readonly string[];
  readonly turn: number | undefined;
}

const PHASES: Readonly<Record<string, (choice: Choice) => Promise<PhaseReport>>> = {
  types: checkTypes,
  lint: checkLint,
  format: checkFormat,
  tidy: checkTidy,
  unit: (choice) => runTestFiles("unit", (path) => isNamed(path, choice)),
  process: (choice) => runTestFiles("process", (path) => isNamed(path, choice)),
  build: (choice) => runTestFiles("build", (path) => isDue(path, choice)),
  long: (choice) => runTestFiles("long", (path) => isDue(path, choice)),
};
const STATIC_CHECKS = ["types", "lint", "format", "tidy"];
const SHOWN_FROM_SECONDS = 10;
const SLOW_TESTS_SHOWN = 10;

try {
  process.exitCode = await main();
} catch (error) {
  const { code, message } = error as NodeJS.ErrnoException;
  if (code?.startsWith("ERR_PARSE_ARGS") !== true) throw error;
  console.error(`${message}\n\n${HELP}`);
  process.exitCode = 2;
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      help: { type: "boolean", default: false },
      only: { type: "string", multiple: true, default: [] },
      phase: { type: "string", multiple: true },
      results: { type: "string" },
      turn: { type: "string" },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const names = values.phase ?? [...(values.only.length === 0 ? STATIC_CHECKS : []), "unit", "process"];
  const unknown = names.find((name) => !Object.hasOwn(PHASES, name));
  if (unknown !== undefined) {
    console.error(`There is no phase "${unknown}". There are: ${Object.keys(PHASES).join(", ")}.`);
    return 1;
  }
  const turn = values.turn === undefined ? undefined : readTurn(values.turn);
  if (values.turn !== undefined && turn === undefined) {
    console.error(`There is no turn "${values.turn}". There are 1 to ${TURNS.length}, and "commit".`);
    return 1;
  }
  if (turn !== undefined) {
    console.log(`Turn ${turn} of ${TURNS.length}. This repeats it: npm run test:long -- --turn ${turn}`);
    // A file that runs in every turn may do a fifth of its work in each.
    process.env["HOLDFAST_TURN"] = `${turn}/${TURNS.length}`;
  }
  stopChildrenOnSignal();
  return runPhases(names, { only: values.only, turn }, values.results);
}

function isNamed(path: string, { only }: Choice): boolean {
  return only.length === 0 || only.some((text) => path.includes(text));
}

function isDue(path: string, choice: Choice): boolean {
  return isNamed(path, choice) && (choice.turn === undefined || isInTurn(path, choice.turn));
}

/** Resolves with the exit code. `results`: the file that gets a line per test. */
async function runPhases(
  names: readonly string[],
  choice: Choice,
  results: string | undefined,
): Promise<number> {
  const reports: PhaseReport[] = [];
  for (const name of names) {
    const started = performance.now();
    const report = await PHASES[name]?.(choice);
    if (report === undefined) continue;
    printPhase(name, report, ((performance.now() - started) / 1_000).toFixed(1));
    reports.push(report);
  }
  if (results !== undefined) {
    const tests = reports.flatMap((report) => report.tests ?? []);
    writeFileSync(results, tests.map((test) => `${JSON.stringify(test)}\n`).join(""));
    printTimes(reports);
  }

  const total = (count: "passed" | "failed" | "skipped"): number =>
    reports.reduce((sum, report) => sum + report[count], 0);
  const skipped = total("skipped") > 0 ? `, ${total("skipped")} skipped` : "";
  console.log(`${total("passed")} passed, ${total("failed")} failed${skipped}`);
  return total("failed") > 0 || total("passed") === 0 ? 1 : 0;
}

function printTimes(reports: readonly PhaseReport[]): void {
  const print = (seconds: number, what: string): void =>
    console.log(`${seconds.toFixed(0).padStart(6)} s  ${what}`);
  const processes = reports.flatMap((report) => report.times ?? []).toSorted((a, b) => b.seconds - a.seconds);
  console.log(`\nProcesses of ${SHOWN_FROM_SECONDS} s and more:`);
  for (const { what, seconds } of processes) if (seconds >= SHOWN_FROM_SECONDS) print(seconds, what);
  const tests = reports.flatMap((report) => report.tests ?? []).toSorted((a, b) => b.ms - a.ms);
  console.log("The longest tests:");
  for (const { file, name, ms } of tests.slice(0, SLOW_TESTS_SHOWN))
    print(ms / 1_000, `${relative(ROOT, file)}: ${name}`);
  console.log();
}

function printPhase(name: string, report: PhaseReport, seconds: string): void {
  if (report.notes !== undefined) console.log(report.notes);
  for (const failure of report.failures) console.log(`\nFAILED ${name}: ${failure.trimEnd()}\n`);
  const counts = `${report.passed} passed, ${report.failed} failed`;
  console.log(`${name.padEnd(8)} ${counts.padEnd(24)} ${report.extent.padEnd(28)} ${seconds.padStart(6)} s`);
}
