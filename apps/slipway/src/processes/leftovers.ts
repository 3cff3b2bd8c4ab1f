/**
 * Finds processes that an earlier run of Slipway left behind. Normally there are none, because something outside of each program
 * ends it in time: its watchdog or its supervisor. This handles the case that these were killed, but not the program.
 *
 * Every program that Slipway starts has the folder that it belongs to in its environment, and its children inherit it. The holder
 * of the data directory's lock may therefore end every process with that variable. Linux only.
 */

import { readdirSync, readFileSync } from "node:fs";
import { sep } from "node:path";

/** Set in the environment of everything Slipway starts: the data directory, or the folder in it that the program belongs to. */
export const OWNER_VARIABLE = "SLIPWAY_OWNER";

/** One second in all. A killed process that still exists by then waits for a disk, and delays nothing. */
const ROUNDS_MAX = 200;
const PAUSE_MS = 5;

/** Process ids of what belongs to the folder or to any folder in it, without this process. */
export function findAllWithin(directory: string): readonly number[] {
  const mark = `${OWNER_VARIABLE}=${directory}`;
  return findByVariable((variable) => variable === mark || variable.startsWith(mark + sep));
}

/**
 * Ends what belongs to exactly this folder, and what that may have started in the meantime, and waits until it is gone, but not for
 * ever. Returns how many processes there were. The caller holds the lock on the data directory.
 */
export function killLeftovers(owner: string): number {
  return killMarked(`${OWNER_VARIABLE}=${owner}`);
}

/** The same for everything that has a variable with this value, as "NAME=value", in its environment. */
export function killMarked(mark: string): number {
  const killed = new Set<number>();
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const pids = findByVariable((variable) => variable === mark);
    if (pids.length === 0) break;
    for (const pid of pids) {
      killed.add(pid);
      try {
        process.kill(pid, "SIGKILL");
      } catch {
        // ESRCH: it has ended by itself meanwhile.
      }
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PAUSE_MS);
  }
  return killed.size;
}

function findByVariable(isMeant: (variable: string) => boolean): readonly number[] {
  if (process.platform !== "linux") return [];
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name) && name !== String(process.pid))
    .filter((pid) => environmentOf(pid).some(isMeant))
    .map(Number);
}

function environmentOf(pid: string): readonly string[] {
  try {
    return readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
  } catch {
    return []; // The process has ended, or belongs to another user.
  }
}
