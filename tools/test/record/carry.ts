// Keeps the results of a release candidate after a fix of shared files, which would otherwise invalidate all of them. The author of
// the fix names the tests that it affects. A carried result keeps its candidate, so the evidence page can show it.

import type { Depth } from "@holdfast/testkit";

import { type CommitFiles, Fingerprints } from "./fingerprints.ts";
import { isSeparate } from "./inputs.ts";
import { type RecordedRun, RunRecord } from "./run-record.ts";

/** Starts the input that names the candidate of a carried result. It matches no file, but the key covers it. */
const CARRIED_FROM = "carried-from:";

export interface Carry {
  readonly recordPath: string;
  readonly depth: Depth;
  readonly candidate: string;
  readonly candidateFiles: CommitFiles;
  /** The files of the commit with the fix. */
  readonly files: CommitFiles;
  readonly tests: readonly string[];
  /** The path prefixes of the tests that the fix affects. */
  readonly affected: readonly string[];
}

/**
 * Returns the number of carried files. A file is not carried if it has failed on either commit, or if it or one of its inputs has
 * changed.
 */
export function carryResults(carry: Carry): number {
  const { recordPath, depth, candidate, candidateFiles, files, tests, affected } = carry;
  const earlier = new RunRecord(recordPath, new Fingerprints(candidateFiles, depth));
  const fingerprints = new Fingerprints(files, depth);
  const record = new RunRecord(recordPath, fingerprints);
  const withoutFix = new Fingerprints(
    new Map([
      ...[...candidateFiles].filter(([path]) => !isSeparate(path)),
      ...[...files].filter(([path]) => isSeparate(path)),
    ]),
    depth,
  );

  const passes = record.remaining(tests).flatMap((path) => {
    const run = earlier.latest(path, "passed");
    if (run === undefined || affected.some((prefix) => path.startsWith(prefix))) return [];
    if (earlier.latest(path, "failed") ?? record.latest(path, "failed")) return [];
    const isUnchanged =
      files.get(path) === candidateFiles.get(path) && withoutFix.key(path, run.inputs, "passed") === run.key;
    return isUnchanged ? { path, run } : [];
  });
  record.appendRuns(
    Array.from(
      Map.groupBy(passes, ({ run }) => run),
      ([run, group]) => {
        const inputs =
          carriedFrom(run) === undefined ? [...run.inputs, CARRIED_FROM + candidate] : run.inputs;
        return {
          ...run,
          key: fingerprints.key(group[0]?.path ?? "", inputs, "passed"),
          seconds: Math.ceil((run.seconds * group.length) / run.ids.length),
          ids: group.map(({ path }) => fingerprints.id(path)),
          inputs,
        };
      },
    ),
  );
  return passes.length;
}

/** Returns the first candidate that a carried result counted for. */
export function carriedFrom({ inputs }: RecordedRun): string | undefined {
  return inputs.find((input) => input.startsWith(CARRIED_FROM))?.slice(CARRIED_FROM.length);
}
