// Runs test files in one child process with node:test, and determines the result from its events and its exit.

import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import { pathToFileURL } from "node:url";

import { ROOT } from "../source-files.ts";
import { END_LINE, type FinishedTest, type TestLine } from "./event-reporter.ts";
import { isQuick, kindOf } from "./file-kinds.ts";
import { isPermittedSkip } from "./permitted-skips.ts";
import { type CommandOutcome, runNode } from "./run-command.ts";

/** The timeout for a test file. */
const FILE_TIMEOUT_MS = 3_600_000;
/** The timeout for a unit or process test. On a busy machine, the slowest takes a few minutes. */
const QUICK_TEST_TIMEOUT_MS = 600_000;
/**
 * The time after which a process is killed if a unit or process test blocks the event loop, which prevents the test's own
 * timeout from firing.
 */
const BLOCKED_MS_MAX = 660_000;
/**
 * The time after which a process is killed if its tests have finished but a timer, socket or child process is still open.
 * It allows for 40 servers to close one after another.
 */
const OPEN_MS_MAX = 300_000;
/** The same limit for long and build tests. Between two of them, a hook may stop one cluster and start another. */
const LONG_OPEN_MS_MAX = 900_000;
/**
 * A larger young generation needs fewer collections, and helper threads only add overhead while all cores are busy. The memory
 * reducer would run full collections while tests wait. Unlike most V8 flags, these do not invalidate the compile cache.
 */
const UNIT_V8_FLAGS = ["--min-semi-space-size=32", "--single-threaded-gc", "--no-memory-reducer"];
const TRACE_READS = `--import=${new URL("record/trace-reads.ts", import.meta.url).href}`;
const SKIP_ADVICE =
  "Add the missing program to tools/test/required-programs.ts, or the skip to tools/test/permitted-skips.ts.";

export interface ProcessResult {
  readonly files: readonly string[];
  readonly seconds: number;
  readonly passed: number;
  /** One printable line per skipped test, with the reason. */
  readonly skips: readonly string[];
  /** The diagnostics that start with "NOTE: ". Unlike other diagnostics, they are printed even if all tests pass. */
  readonly notes: readonly string[];
  readonly failures: readonly string[];
  readonly tests: readonly FinishedTest[];
  /** The inputs that the process read, if they were traced. */
  readonly reads: readonly string[];
  /** The directory with the logs, if the process failed. */
  readonly logs?: string;
}

type TestOutcome = CommandOutcome & {
  /** The tests that were still running when the process exited. */
  readonly running: readonly string[];
  readonly isReportComplete: boolean;
};

type Summary = Omit<ProcessResult, "files" | "seconds" | "reads">;

export interface ProcessOptions {
  /** If true, a skip fails unless it is permitted. */
  readonly isStrict: boolean;
  /** If true, the result lists the inputs that the process read. */
  readonly tracesReads: boolean;
}

/** Runs the files without isolation between them. The directory with the report and the logs is kept if they fail. */
export async function runTestProcess(
  files: readonly string[],
  { isStrict, tracesReads }: ProcessOptions,
): Promise<ProcessResult> {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-test-logs-"));
  const removeFolder = (): void => rmSync(folder, { recursive: true, force: true });
  process.once("exit", removeFolder);
  const events = join(folder, "events.jsonl");
  const started = performance.now();
  const args = testArguments(files, events, files.every(isQuick) ? QUICK_TEST_TIMEOUT_MS : FILE_TIMEOUT_MS);
  const outcome = await runNode(tracesReads ? [TRACE_READS, ...args] : args, FILE_TIMEOUT_MS, {
    hangs: () => hangs(files, events),
    environment: { HOLDFAST_TEST_LOG_DIRECTORY: folder },
  });
  const seconds = (performance.now() - started) / 1_000;
  // If the child died before its reporter opened the file, its exit code and output show why.
  const report = existsSync(events) ? readFileSync(events, "utf8") : "";
  const end = { ...outcome, running: runningTests(events), isReportComplete: report.endsWith(END_LINE) };
  const result = {
    ...summarize(files, parseReport(report), end, isStrict),
    files,
    seconds,
    reads: readLines(join(folder, "reads.txt")),
  };
  process.off("exit", removeFolder);
  if (result.failures.length === 0) {
    removeFolder();
    return result;
  }
  writeFileSync(join(folder, "failures.txt"), result.failures.join("\n\n"));
  return { ...result, logs: folder };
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
  return readLines(`${events}.running`);
}

function readLines(path: string): string[] {
  return existsSync(path) ? readFileSync(path, "utf8").split("\n").filter(Boolean) : [];
}

/** Returns true if no test has started or finished for too long. */
export function hangs(files: readonly string[], events: string): boolean {
  const file = statSync(`${events}.running`, { throwIfNoEntry: false });
  // The file is empty until the first test starts.
  if (file === undefined || file.size === 0) return false;
  const idleMs = Date.now() - file.mtimeMs;
  if (runningTests(events).length > 0) return files.every(isQuick) && idleMs > BLOCKED_MS_MAX;
  return idleMs > (files.every(isQuick) ? OPEN_MS_MAX : LONG_OPEN_MS_MAX);
}

export function parseReport(text: string): readonly TestLine[] {
  const lines: TestLine[] = [];
  for (const line of text.split("\n")) {
    // Skip an incomplete last line, which a killed child can leave behind.
    if (line.endsWith("}")) lines.push(JSON.parse(line) as TestLine);
  }
  return lines;
}

function summarize(
  files: readonly string[],
  lines: readonly TestLine[],
  outcome: TestOutcome,
  isStrict: boolean,
): Summary {
  const failures: string[] = [];
  let passed = 0;
  const skips: string[] = [];

  for (const line of lines) {
    if (line.kind === "diagnostic") continue;
    const where = relative(ROOT, line.file).replaceAll("\\", "/");
    // For a file that declares no test, node:test reports the file itself as a passed test.
    const empty = line.kind === "pass" && resolve(ROOT, line.name) === line.file;
    if (line.kind === "fail") failures.push(`${where}: ${line.name}\n${line.error ?? ""}`);
    else if (empty) failures.push(`${where}: declares no tests`);
    else if (line.kind === "pass") passed += 1;
    else if (!isStrict || isPermittedSkip(where, line.skipReason))
      skips.push(`${line.name}: ${line.skipReason}`);
    else failures.push(`${where}: ${line.name}\nThe test was skipped: ${line.skipReason}\n${SKIP_ADVICE}`);
  }

  const endedBadly = outcome.exitCode !== 0 || !outcome.isReportComplete;
  const silent =
    (endedBadly && lines.every(({ kind }) => kind !== "fail")) ||
    passed + skips.length + failures.length === 0;
  const killed = outcome.timedOut || outcome.exitCode === undefined;
  if (silent || killed) failures.push(describeBadEnd(files, lines, outcome));
  else if (failures.length > 0 && outcome.output !== "") failures.push(...attach(failures, outcome.output));
  const notes = diagnosticsOf(lines).filter((message) => message.startsWith("NOTE: "));
  return { passed, skips, notes, failures, tests: lines.filter((line) => line.kind !== "diagnostic") };
}

function diagnosticsOf(lines: readonly TestLine[]): string[] {
  return lines.flatMap((line) => (line.kind === "diagnostic" ? [line.message] : []));
}

/** Appends the process's output to its last failure, so that the output is not counted as another failure. */
function attach(failures: string[], output: string): string[] {
  const last = failures.pop() ?? "";
  return [`${last}\n--- process output ---\n${output.trimEnd()}`];
}

/** Describes why the process ended abnormally although no test failed, and includes its output. */
function describeBadEnd(files: readonly string[], lines: readonly TestLine[], outcome: TestOutcome): string {
  const end = outcome.timedOut
    ? "did not exit: a test is hanging, or a timer, socket or child process is still open"
    : outcome.exitCode === undefined
      ? "was terminated by a signal"
      : `exited with code ${outcome.exitCode} ${outcome.isReportComplete ? "although no test failed" : "before its tests had finished"}`;
  const running = outcome.running.map((name) => `still running: ${name}`);
  const last = lines.findLast((line) => line.kind !== "diagnostic");
  if (running.length === 0 && last !== undefined) running.push(`the last test was: ${last.name}`);
  return [`${files.join(", ")}: ${end}`, ...running, ...diagnosticsOf(lines), outcome.output.trimEnd()].join(
    "\n",
  );
}
