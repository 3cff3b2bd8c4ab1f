// Decides which test files share a process, which processes run concurrently, and in which order they start.

import { type Durations, expectedSeconds } from "./durations.ts";
import { kindOf, type TestPhase } from "./file-kinds.ts";
import { isHeavy } from "./heavy-files.ts";
import { SHARED_PROCESSES } from "./shared-processes.ts";

/**
 * The number of concurrent test processes, tuned for two cores. Quick tests often wait for a disk or a child process, so a
 * third process keeps both cores busy. A build uses all cores, and Maven does not support concurrent downloads.
 */
const CONCURRENCY: Readonly<Record<TestPhase, number>> = { unit: 3, process: 3, slow: 3, long: 2, build: 1 };
/** A workspace with more unit test files than this is split, so that no single process determines the duration of the phase. */
const UNIT_FILES_MAX = 80;
const SLOW_FILES_MAX = 20;

/** A queue of processes. It starts when every process of the previous queue has ended. */
export interface ProcessQueue {
  readonly concurrency: number;
  /** The files of each process, in starting order. */
  readonly processes: readonly (readonly string[])[];
}

/** The longest processes start first, so that none runs alone at the end. Equal durations keep the order of `files`. */
export function schedule(phase: TestPhase, files: readonly string[], durations: Durations): ProcessQueue[] {
  const concurrency = CONCURRENCY[phase];
  if (phase !== "long" && phase !== "build") {
    const { unit = [], process = [] } = Object.groupBy(files, (path) => kindOf(path) ?? "unit");
    const groups = groupUnitFiles(unit, phase === "slow" ? SLOW_FILES_MAX : UNIT_FILES_MAX);
    return [{ concurrency, processes: [...groups, ...process.map((path) => [path])] }];
  }
  const processes = [
    ...Map.groupBy(files, (path) => SHARED_PROCESSES.find((list) => list.includes(path)) ?? path).values(),
  ].toSorted((a, b) => expectedSeconds(b, durations) - expectedSeconds(a, durations));
  return [
    { concurrency: 1, processes: processes.filter((group) => group.some(isHeavy)) },
    { concurrency, processes: processes.filter((group) => !group.some(isHeavy)) },
  ];
}

/** Returns the time until the last of these long or build processes ends, if each takes its recorded duration. */
export function scheduledSeconds(queues: readonly ProcessQueue[], durations: Durations): number {
  let total = 0;
  for (const { concurrency, processes } of queues) {
    const ends = Array.from({ length: concurrency }, () => 0);
    for (const files of processes) {
      const start = Math.min(...ends);
      ends[ends.indexOf(start)] = start + expectedSeconds(files, durations);
    }
    total += Math.max(...ends);
  }
  return total;
}

/**
 * The unit tests of a workspace share processes, which is two orders of magnitude faster than one process per file and exposes
 * tests that leak state. The largest workspace comes first.
 */
function groupUnitFiles(files: readonly string[], filesMax: number): string[][] {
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
