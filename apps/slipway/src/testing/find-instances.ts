import { readFileSync } from "node:fs";
import { join } from "node:path";

import { findOwnedProcesses } from "../processes/orphans.ts";

/** Returns the pids of a data directory's supervisors and of the programs that they run. Linux only. */
export function findInstances(directory: string): {
  readonly supervisors: readonly number[];
  readonly programs: readonly number[];
} {
  const all = findOwnedProcesses(join(directory, "apps"));
  const isSupervisor = (pid: number): boolean =>
    readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("supervisor.ts");
  return { supervisors: all.filter(isSupervisor), programs: all.filter((pid) => !isSupervisor(pid)) };
}
