import { readFileSync } from "node:fs";
import { join } from "node:path";

import { findAllWithin } from "../processes/leftovers.ts";

/** Process ids of the keepers and of the programs that they keep, on a data directory. Linux only. */
export function findInstances(directory: string): {
  readonly keepers: readonly number[];
  readonly programs: readonly number[];
} {
  const all = findAllWithin(join(directory, "apps"));
  const isKeeper = (pid: number): boolean =>
    readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("keeper.ts");
  return { keepers: all.filter(isKeeper), programs: all.filter((pid) => !isKeeper(pid)) };
}
