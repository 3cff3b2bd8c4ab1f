// Keeps the results of a release candidate after a fix of shared files, which would otherwise invalidate all of them. Whoever makes
// the fix names the tests that it affects. A carried result keeps the commit that it ran on, so the evidence page can show it.

import type { Depth } from "@holdfast/testkit";

import { type CommitFiles, Fingerprints } from "./fingerprints.ts";
import { isSeparate } from "./inputs.ts";
import { type RecordedRun, RunRecord } from "./run-record.ts";

/** Starts the input that names the commit of a carried result. It matches no file, but the key covers it. */
const RAN_ON = "ran-on:";

export interface Carry {
  readonly recordPath: string;
  readonly depth: Depth;
  readonly earlierCommit: string;
  readonly earlierFiles: CommitFiles;
  readonly files: CommitFiles;
  /** The test files that the fix does not affect. */
  readonly tests: readonly string[];
}

/** Returns the number of carried files. A file is not carried if it has failed, or if it or one of its inputs has changed. */
export function carryResults({
  recordPath,
  depth,
  earlierCommit,
  earlierFiles,
  files,
  tests,
}: Carry): number {
  const withoutFix = new Map([
    ...[...earlierFiles].filter(([path]) => !isSeparate(path)),
    ...[...files].filter(([path]) => isSeparate(path)),
  ]);
  const earlier = new RunRecord(recordPath, new Fingerprints(withoutFix, depth));
  const fingerprints = new Fingerprints(files, depth);
  const record = new RunRecord(recordPath, fingerprints);
  const carried = record
    .remaining(tests)
    .filter((path) => earlier.latest(path, "passed") && !earlier.latest(path, "failed"));
  const runs = [...Map.groupBy(carried, (path) => earlier.latest(path, "passed"))].flatMap(([run, paths]) => {
    if (run === undefined) return [];
    const inputs = carriedFrom(run) === undefined ? [...run.inputs, RAN_ON + earlierCommit] : run.inputs;
    const key = fingerprints.key(paths[0] ?? "", inputs, "passed");
    const seconds = Math.ceil((run.seconds * paths.length) / run.ids.length);
    return { ...run, key, seconds, inputs, ids: paths.map((path) => fingerprints.id(path)) };
  });
  record.appendRuns(runs);
  return carried.length;
}

/** Returns the commit that a carried result ran on. */
export function carriedFrom({ inputs }: RecordedRun): string | undefined {
  return inputs.find((input) => input.startsWith(RAN_ON))?.slice(RAN_ON.length);
}
