// Runs the test suite, with the cheapest checks first. The last line of output is the summary: "N passed, N failed".

import { writeFileSync } from "node:fs";
import { relative } from "node:path";
import { parseArgs } from "node:util";

import { ROOT } from "../source-files.ts";
import { type Area, AREAS, isInAreas } from "./areas.ts";
import { readHistory } from "./changes.ts";
import type { PhaseReport } from "./phase.ts";
import { stopChildrenOnSignal } from "./run-command.ts";
import { describeSelection, selectAreas } from "./selection.ts";
import { checkFormat, checkLint, checkTidy, checkTypes } from "./static-checks.ts";
import { runTestFiles } from "./test-files.ts";

const HELP = `Runs the checks and tests. The last line of output shows the totals.

  npm test                              the quick tests: unit, process
  npm run check                         the static checks: types, lint, format, tidy
  npm run test:slow                     the slow unit and process tests: slow
  npm run test:long                     the long tests: build, long
  npm run test:all                      all of these
  npm run test:long -- --changed        only the areas that CI selects for this commit
  npm run test:long -- --area console   one area (repeatable)
  npm run test:long -- --list           list the areas without running them
  npm run test:long -- --shard 2/5      only this shard of the simulator's seeds
  npm test -- --phase unit              one phase (repeatable)
  npm test -- --only journal            quick and slow files whose path contains the text (repeatable)
  npm test -- --results FILE            also print timings, and write one JSON line per test to FILE

--only and --results also work with the long tests.`;

interface Choice {
  /** If not empty, a test's path must contain one of these strings. */
  readonly only: readonly string[];
  /** Undefined selects all long tests. */
  readonly areas: readonly Area[] | undefined;
}

const PHASES: Readonly<Record<string, (choice: Choice) => Promise<PhaseReport>>> = {
  types: checkTypes,
  lint: checkLint,
  format: checkFormat,
  tidy: checkTidy,
  unit: (choice) => runTestFiles("unit", (path) => isNamed(path, choice)),
  process: (choice) => runTestFiles("process", (path) => isNamed(path, choice)),
  slow: (choice) => runTestFiles("slow", (path) => isNamed(path, choice)),
  build: (choice) => runTestFiles("build", (path) => isDue(path, choice)),
  long: (choice) => runTestFiles("long", (path) => isDue(path, choice)),
};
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
      area: { type: "string", multiple: true },
      changed: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
      list: { type: "boolean", default: false },
      only: { type: "string", multiple: true, default: [] },
      phase: { type: "string", multiple: true },
      results: { type: "string" },
      shard: { type: "string" },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const names = values.phase ?? ["unit", "process", ...(values.only.length > 0 ? ["slow"] : [])];
  const unknown = names.find((name) => !Object.hasOwn(PHASES, name));
  if (unknown !== undefined) {
    console.error(`Unknown phase "${unknown}". Use one of: ${Object.keys(PHASES).join(", ")}.`);
    return 1;
  }
  const unknownArea = values.area?.find((name) => !AREAS.some((area) => area.name === name));
  if (unknownArea !== undefined) {
    console.error(`Unknown area "${unknownArea}". Use one of: ${AREAS.map(({ name }) => name).join(", ")}.`);
    return 1;
  }
  if (values.shard !== undefined && !/^[1-5]\/5$/.test(values.shard)) {
    console.error(`Invalid shard "${values.shard}". Use a value from 1/5 to 5/5.`);
    return 1;
  }
  let areas = values.area && AREAS.filter(({ name }) => values.area?.includes(name));
  let { shard } = values;
  if (values.changed) {
    const selection = selectAreas(readHistory(ROOT));
    if (!values.list) console.log(describeSelection(selection));
    areas = [...(areas ?? []), ...selection.selected.keys()];
    shard ??= selection.shard;
  }
  if (values.list) {
    console.log((areas ?? AREAS).map(({ name }) => name).join("\n"));
    return 0;
  }
  if (shard !== undefined) process.env["HOLDFAST_SHARD"] = shard;
  stopChildrenOnSignal();
  return runPhases(names, { only: values.only, areas }, values.results);
}

function isNamed(path: string, { only }: Choice): boolean {
  return only.length === 0 || only.some((text) => path.includes(text));
}

function isDue(path: string, choice: Choice): boolean {
  return isNamed(path, choice) && (choice.areas === undefined || isInAreas(path, choice.areas));
}

/** Runs the phases and resolves with the exit code. If `results` is given, one line per test is written to that file. */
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
  if (total("passed") + total("failed") + total("skipped") === 0)
    console.log(
      `No matching tests in these phases: ${names.join(", ")}. To run the long tests, use: npm run test:long`,
    );
  console.log(`${total("passed")} passed, ${total("failed")} failed${skipped}`);
  return total("failed") > 0 || total("passed") === 0 ? 1 : 0;
}

function printTimes(reports: readonly PhaseReport[]): void {
  const print = (seconds: number, what: string): void =>
    console.log(`${seconds.toFixed(0).padStart(6)} s  ${what}`);
  const processes = reports.flatMap((report) => report.times ?? []).toSorted((a, b) => b.seconds - a.seconds);
  console.log(`\nProcesses that took ${SHOWN_FROM_SECONDS} s or longer:`);
  for (const { what, seconds } of processes) if (seconds >= SHOWN_FROM_SECONDS) print(seconds, what);
  const tests = reports.flatMap((report) => report.tests ?? []).toSorted((a, b) => b.ms - a.ms);
  console.log("Slowest tests:");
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
