// Distributes the test files of a phase over processes, and reports each process as it ends. The unit tests of a workspace share
// processes, which is two orders of magnitude faster than one process per file and exposes tests that leak state.

import { testDepth } from "@holdfast/testkit";

import { areaOf } from "./areas.ts";
import { isQuick, kindOf, type TestPhase } from "./file-kinds.ts";
import { type PhaseReport, printFailures } from "./phase.ts";
import type { RunRecord } from "./run-record.ts";
import { type ProcessResult, runTestProcess } from "./test-process.ts";
import { buildWorkerBundles } from "./worker-bundles.ts";

/**
 * The number of concurrent test processes, tuned for two cores. Quick tests often wait for a disk or a child process, so a
 * third process keeps both cores busy. A build uses all cores, and Maven does not support concurrent downloads.
 */
const CONCURRENCY: Readonly<Record<TestPhase, number>> = { unit: 3, process: 3, slow: 3, long: 2, build: 1 };
/** A workspace with more unit test files than this is split, so that no single process determines the duration of the phase. */
const UNIT_FILES_MAX = 80;
const SLOW_FILES_MAX = 20;

export interface RunOptions {
  /** If true, a skip fails unless it is permitted. */
  readonly isStrict: boolean;
  /** Receives each result. Files that it lists as passed do not run again. */
  readonly record: RunRecord | undefined;
}

export async function runTestFiles(
  phase: TestPhase,
  files: readonly string[],
  { isStrict, record }: RunOptions,
): Promise<PhaseReport> {
  const earlier = record?.passedRuns(files) ?? [];
  const remaining = record?.remaining(files) ?? files;
  const { shared = [], own = [], alone = [] } = Object.groupBy(remaining, isolationOf);
  if (remaining.some(isQuick)) await buildWorkerBundles();

  const results: ProcessResult[] = [];
  let finishedFiles = files.length - remaining.length;
  const work = async (queue: string[][]): Promise<void> => {
    for (let group = queue.shift(); group !== undefined; group = queue.shift()) {
      const result = await runTestProcess(group, isStrict);
      results.push(result);
      record?.append(result);
      finishedFiles += group.length;
      if (!group.some(isQuick)) console.log(`[${finishedFiles}/${files.length}] ${describeProcess(result)}`);
      printFailures(phase, result.failures);
    }
  };
  const queue = [
    ...groupUnitFiles(shared, phase === "slow" ? SLOW_FILES_MAX : UNIT_FILES_MAX),
    ...own.map((path) => [path]),
  ];
  await Promise.all(Array.from({ length: CONCURRENCY[phase] }, () => work(queue)));
  await work(alone.map((path) => [path]));

  const all = [...earlier, ...results];
  const skips = all.flatMap((result) => result.skips);
  const flaky = record?.unrepeatedFailures(files) ?? [];
  printFailures(phase, flaky);
  const failures = [...results.flatMap((result) => result.failures), ...flaky];
  return {
    passed: all.reduce((sum, result) => sum + result.passed, 0),
    failed: failures.length,
    skipped: skips.length,
    extent: `${files.length} files${earlier.length === 0 ? "" : `, ${files.length - remaining.length} passed earlier`}`,
    failures,
    processes: results,
    ...(skips.length === 0 ? {} : { notes: skips.map((skip) => `SKIPPED: ${skip}`).join("\n") }),
  };
}

function isolationOf(path: string): "shared" | "own" | "alone" {
  if (kindOf(path) === "unit") return "shared";
  return !isQuick(path) && areaOf(path)?.runsAlone === true && testDepth() === "full" ? "alone" : "own";
}

export function describeProcess({ files, seconds, failures }: ProcessResult): string {
  const others = files.length === 1 ? "" : ` and ${files.length - 1} more`;
  return `${failures.length === 0 ? "ok    " : "FAILED"} ${seconds.toFixed(0).padStart(4)} s  ${files[0]}${others}`;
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
