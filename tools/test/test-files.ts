// Runs *.test.ts files with node:test. The unit tests of a workspace share processes, which is two orders of magnitude
// faster than one process per file and exposes tests that leak state. Every other file has its own process, and its suffix
// determines when it runs:
//
//   *.process.test.ts   with `npm test`
//   *.slow.*test.ts     with `npm run test:slow`: unit and process tests that take several seconds
//   *.long.test.ts      with `npm run test:long`: tests that are too slow for every CI run or need a program in another language
//   *.build.test.ts     before the long tests: builds such a program

import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import { pathToFileURL } from "node:url";

import { listSourceFiles, ROOT } from "../source-files.ts";
import type { FinishedTest, TestLine } from "./event-reporter.ts";
import type { PhaseReport, ProcessTime } from "./phase.ts";
import { type CommandOutcome, runNode } from "./run-command.ts";
import { buildWorkerBundles } from "./worker-bundles.ts";

/** The timeout for a test file. On a busy machine, the slowest file takes ten minutes. */
const FILE_TIMEOUT_MS = 3_600_000;
/** The timeout for a unit or process test. On a busy machine, the slowest takes a few minutes. */
const QUICK_TEST_TIMEOUT_MS = 600_000;
/**
 * The time after which a process is killed if a unit test blocks the event loop, which prevents the test's own timeout from
 * firing.
 */
const BLOCKED_MS_MAX = 660_000;
/**
 * The time after which a process is killed if its unit tests have finished but a timer, socket or child process is still
 * open. It allows for 40 servers to close one after another.
 */
const OPEN_MS_MAX = 300_000;
/**
 * The number of concurrent test processes, tuned for two cores. Quick tests often wait for a disk or a child process, so a
 * third process keeps both cores busy. A build uses all cores, and Maven does not support concurrent downloads.
 */
const CONCURRENCY: Readonly<Record<TestPhase, number>> = { unit: 3, process: 3, slow: 3, long: 2, build: 1 };
/** A workspace with more unit test files than this is split, so that no single process determines the duration of the phase. */
const UNIT_FILES_MAX = 80;
const SLOW_FILES_MAX = 20;
/**
 * A larger young generation needs fewer collections, and helper threads only add overhead while all cores are busy. The memory
 * reducer would run full collections while tests wait. Unlike most V8 flags, these do not invalidate the compile cache.
 */
const UNIT_V8_FLAGS = ["--min-semi-space-size=32", "--single-threaded-gc", "--no-memory-reducer"];
/** The prefix of output lines that are shown even if nothing failed. */
const NOT_TRIED = "NOT TRIED: ";

const OWN_PROCESS = ["process", "long", "build"] as const;

type TestFileKind = "unit" | (typeof OWN_PROCESS)[number];
type TestPhase = TestFileKind | "slow";

export async function runTestFiles(
  phase: TestPhase,
  isChosen: (path: string) => boolean,
): Promise<PhaseReport> {
  const files = listSourceFiles().filter((path) => phaseOf(path) === phase && isChosen(path));
  const { shared = [], own = [] } = Object.groupBy(files, (path) =>
    kindOf(path) === "unit" ? "shared" : "own",
  );
  const runs = [
    ...groupUnitFiles(shared, phase === "slow" ? SLOW_FILES_MAX : UNIT_FILES_MAX),
    ...own.map((path) => [path]),
  ];
  const results: RunResult[] = [];
  if (files.some(isQuick)) await buildWorkerBundles();

  const queue = [...runs];
  const work = async (): Promise<void> => {
    for (let run = queue.shift(); run !== undefined; run = queue.shift())
      results.push(await runTogether(run));
  };
  await Promise.all(Array.from({ length: CONCURRENCY[phase] }, work));

  // Deduplicate, because several files may report the same missing requirement.
  const notTried = [...new Set(results.flatMap((result) => result.notTried))];
  return {
    passed: results.reduce((sum, result) => sum + result.passed, 0),
    failed: results.reduce((sum, result) => sum + result.failures.length, 0),
    skipped: results.reduce((sum, result) => sum + result.skipped, 0),
    extent: `${files.length} files`,
    failures: results.flatMap((result) => result.failures),
    tests: results.flatMap((result) => result.tests),
    times: results.map(({ what, seconds }) => ({ what, seconds })),
    ...(notTried.length === 0 ? {} : { notes: notTried.join("\n") }),
  };
}

function kindOf(path: string): TestFileKind | undefined {
  if (!path.endsWith(".test.ts")) return undefined;
  return OWN_PROCESS.find((kind) => path.endsWith(`.${kind}.test.ts`)) ?? "unit";
}

export function phaseOf(path: string): TestPhase | undefined {
  return isQuick(path) && path.includes(".slow.") ? "slow" : kindOf(path);
}

function isQuick(path: string): boolean {
  return kindOf(path) === "unit" || kindOf(path) === "process";
}

/** Returns the files of each process. The largest workspace comes first, so that it does not run alone at the end. */
export function groupUnitFiles(files: readonly string[], filesMax: number = UNIT_FILES_MAX): string[][] {
  const workspaces = Map.groupBy(files, (path) => {
    const [top, second] = path.split("/");
    return top === "packages" || top === "apps" ? `${top}/${second}` : (top ?? path);
  });
  return [...workspaces.values()]
    .toSorted((a, b) => b.length - a.length)
    .flatMap((paths) => splitEvenly(paths, filesMax));
}

function splitEvenly(files: readonly string[], filesMax: number): string[][] {
  const count = Math.ceil(files.length / filesMax);
  const size = Math.ceil(files.length / count);
  return Array.from({ length: count }, (_, index) => files.slice(index * size, (index + 1) * size));
}

interface RunResult extends ProcessTime {
  readonly passed: number;
  readonly skipped: number;
  readonly failures: readonly string[];
  readonly tests: readonly FinishedTest[];
  /** The lines in which test files report what they could not test on this machine, and how to enable it. */
  readonly notTried: readonly string[];
}

type TestOutcome = CommandOutcome & {
  /** The tests that were still running when the process exited. */
  readonly running: readonly string[];
};

type Summary = Omit<RunResult, keyof ProcessTime>;

function nameOf(files: readonly string[]): string {
  const [first = ""] = files;
  return files.length === 1 ? first : `${first} and ${files.length - 1} more`;
}

/** Runs the files in one child process, without isolation between them. */
async function runTogether(files: readonly string[]): Promise<RunResult> {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-test-"));
  const events = join(folder, "events.jsonl");
  const started = performance.now();
  try {
    const isUnit = files.every((path) => kindOf(path) === "unit");
    const outcome = await runNode(
      testArguments(files, events, files.every(isQuick) ? QUICK_TEST_TIMEOUT_MS : FILE_TIMEOUT_MS),
      FILE_TIMEOUT_MS,
      () => isUnit && hangs(events),
    );
    const seconds = (performance.now() - started) / 1_000;
    return {
      ...summarize(files, readEvents(events), { ...outcome, running: runningTests(events) }),
      what: nameOf(files),
      seconds,
    };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Returns the Node arguments that run the files and write the test events to `events`. */
export function testArguments(files: readonly string[], events: string, testTimeoutMs: number): string[] {
  const preloaded = ["tools/test/running-tests.ts", "packages/testkit/src/loopback-only.ts"];
  // Preload fast-check only where it is used. Loading it takes longer than starting most of the other test processes.
  if (files.every((path) => kindOf(path) === "unit" || kindOf(path) === "long"))
    preloaded.push("tools/test/seeded-properties.ts");
  if (files.every(isQuick)) preloaded.push("tools/test/use-worker-bundles.ts");
  const isUnit = files.every((path) => kindOf(path) === "unit");
  if (isUnit) preloaded.push("tools/test/promise-tracking.ts");
  return [
    ...(isUnit ? UNIT_V8_FLAGS : []),
    "--test",
    "--test-isolation=none",
    `--test-timeout=${testTimeoutMs}`,
    ...preloaded.map((file) => `--import=${pathToFileURL(join(ROOT, file))}`),
    `--test-reporter=${pathToFileURL(join(ROOT, "tools/test/event-reporter.ts"))}`,
    `--test-reporter-destination=${events}`,
    ...files,
  ];
}

/** Returns the names that `running-tests.ts` last wrote. */
export function runningTests(events: string): readonly string[] {
  const path = `${events}.running`;
  return existsSync(path) ? readFileSync(path, "utf8").split("\n").filter(Boolean) : [];
}

/** Returns true if no test has started or finished for too long. */
function hangs(events: string): boolean {
  const file = statSync(`${events}.running`, { throwIfNoEntry: false });
  // The file is empty until the first test starts.
  if (file === undefined || file.size === 0) return false;
  return Date.now() - file.mtimeMs > (runningTests(events).length === 0 ? OPEN_MS_MAX : BLOCKED_MS_MAX);
}

function readEvents(path: string): readonly TestLine[] {
  let text = "";
  try {
    text = readFileSync(path, "utf8");
  } catch {
    // The child died before its reporter opened the file. Its exit code and output show why.
  }
  const lines: TestLine[] = [];
  for (const line of text.split("\n")) {
    // Skip an incomplete last line, which a killed child can leave behind.
    if (line.endsWith("}")) lines.push(JSON.parse(line) as TestLine);
  }
  return lines;
}

function summarize(files: readonly string[], lines: readonly TestLine[], outcome: TestOutcome): Summary {
  const failures: string[] = [];
  let passed = 0;
  let skipped = 0;

  for (const line of lines) {
    if (line.kind === "diagnostic") continue;
    const where = relative(ROOT, line.file).replaceAll("\\", "/");
    // For a file that declares no test, node:test reports the file itself as a passed test.
    const empty = line.kind === "pass" && resolve(ROOT, line.name) === line.file;
    if (line.kind === "fail") failures.push(`${where}: ${line.name}\n${line.error ?? ""}`);
    else if (empty) failures.push(`${where}: declares no tests`);
    else if (line.kind === "skip") skipped += 1;
    else passed += 1;
  }

  const silent = failures.length === 0 && (outcome.exitCode !== 0 || passed + skipped === 0);
  const killed = outcome.timedOut || outcome.exitCode === undefined;
  if (silent || killed) failures.push(describeBadEnd(files, lines, outcome));
  else if (failures.length > 0 && outcome.output !== "") failures.push(...attach(failures, outcome.output));
  const notTried = outcome.output.split("\n").filter((line) => line.startsWith(NOT_TRIED));
  const tests = lines.filter((line) => line.kind !== "diagnostic");
  for (const { name, skipReason } of tests)
    if (skipReason !== undefined) notTried.push(`${NOT_TRIED}${name}: ${skipReason}`);
  return { passed, skipped, failures, tests, notTried };
}

/** Appends the process's output to its last failure, so that the output is not counted as another failure. */
function attach(failures: string[], output: string): string[] {
  const last = failures.pop() ?? "";
  return [`${last}\n--- process output ---\n${output.trimEnd()}`];
}

/** Describes why the process ended abnormally although no test failed, and includes its output. */
function describeBadEnd(files: readonly string[], lines: readonly TestLine[], outcome: TestOutcome): string {
  const diagnostics = lines.flatMap((line) => (line.kind === "diagnostic" ? [line.message] : []));
  const end = outcome.timedOut
    ? "did not exit: a test is hanging, or a timer, socket or child process is still open"
    : outcome.exitCode === undefined
      ? "was terminated by a signal"
      : `exited with code ${outcome.exitCode} although no test failed`;
  const running = outcome.running.map((name) => `still running: ${name}`);
  const last = lines.findLast((line) => line.kind !== "diagnostic");
  if (running.length === 0 && last !== undefined) running.push(`the last test was: ${last.name}`);
  return [`${files.join(", ")}: ${end}`, ...running, ...diagnostics, outcome.output.trimEnd()].join("\n");
}
