/** Distinguishes a busy process from a frozen one. Recovery can block the event loop, so neither responds to pings. */

import { readFileSync } from "node:fs";

/** The states of a main thread that is running, waiting for a core, or waiting for the disk. */
const BUSY_STATES = new Set(["R", "D"]);
/** Positions in `/proc/PID/stat`, counted from the field after the program's name. */
const [STATE, USER_TIME, SYSTEM_TIME] = [0, 11, 12];

/**
 * Returns a function that reports whether the process is busy, or has used CPU time since the previous call. The function
 * always returns true on a system without `/proc`.
 */
export function watchCpuActivity(pid: number | undefined): () => boolean {
  let lastTime = 0;
  return () => {
    let stat: string;
    try {
      stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    } catch {
      return true;
    }
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    const time = Number(fields[USER_TIME]) + Number(fields[SYSTEM_TIME]);
    const hasRun = time !== lastTime;
    lastTime = time;
    return hasRun || BUSY_STATES.has(fields[STATE] ?? "");
  };
}
