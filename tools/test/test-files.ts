// Runs the test files of a phase, and reports each process as it ends.

import { testDepth } from "@holdfast/testkit";

import { readDurations } from "./durations.ts";
import { isQuick, type TestPhase } from "./file-kinds.ts";
import { type PhaseReport, printFailures } from "./phase.ts";
import type { RunRecord } from "./record/run-record.ts";
import { schedule } from "./schedule.ts";
import { type ProcessResult, runTestProcess } from "./test-process.ts";
import { buildWorkerBundles } from "./worker-bundles.ts";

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
  const remaining = record?.remaining(files) ?? files;
  if (remaining.some(isQuick)) await buildWorkerBundles();

  const results: ProcessResult[] = [];
  const earlier = files.length - remaining.length;
  let finishedFiles = earlier;
  const work = async (queue: (readonly string[])[]): Promise<void> => {
    for (let group = queue.shift(); group !== undefined; group = queue.shift()) {
      const result = await runTestProcess(group, { isStrict, tracesReads: record !== undefined });
      results.push(result);
      record?.append(result);
      finishedFiles += group.length;
      if (!group.some(isQuick)) console.log(`[${finishedFiles}/${files.length}] ${describeProcess(result)}`);
      printFailures(phase, result.failures);
    }
  };
  // The durations are those of the full depth. The gate lists its files in their order at the depth "sample".
  const durations = testDepth() === "full" ? readDurations() : {};
  for (const { concurrency, processes } of schedule(phase, remaining, durations)) {
    const queue = [...processes];
    await Promise.all(Array.from({ length: concurrency }, () => work(queue)));
  }

  const skips = results.flatMap((result) => result.skips);
  const notes = [...skips.map((skip) => `SKIPPED: ${skip}`), ...results.flatMap((result) => result.notes)];
  const flaky = record?.unrepeatedFailures(files) ?? [];
  printFailures(phase, flaky);
  const failures = [...results.flatMap((result) => result.failures), ...flaky];
  return {
    passed: results.reduce((sum, result) => sum + result.passed, 0),
    failed: failures.length,
    skipped: skips.length,
    extent: `${files.length} files${earlier === 0 ? "" : `, ${earlier} passed earlier`}`,
    failures,
    processes: results,
    ...(notes.length === 0 ? {} : { notes: notes.join("\n") }),
  };
}

export function describeProcess({ files, seconds, failures, logs }: ProcessResult): string {
  const others = files.length === 1 ? "" : ` and ${files.length - 1} more`;
  return `${failures.length === 0 ? "ok    " : "FAILED"} ${seconds.toFixed(0).padStart(4)} s  ${files[0]}${others}${logs === undefined ? "" : `, logs in ${logs}`}`;
}
