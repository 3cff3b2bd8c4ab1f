/** Detects a process that has stopped responding. */

import { readFileSync } from "node:fs";

import type { Clock } from "../../base/index.ts";

/** The states of a main thread that is running, waiting for a core, or waiting for the disk. */
const BUSY_STATES = new Set(["R", "D"]);
/** Positions in `/proc/PID/stat`, counted from the field after the program's name. */
const [STATE, USER_TIME, SYSTEM_TIME] = [0, 11, 12];

const PING_MS = 1_000;
export const MISSED_PINGS_MAX = 15;
const LATE_PINGS = 5;

/** Counts pings and not elapsed time, so that a pause of the supervisor or of the whole machine counts as only one ping. */
export class SupervisorPingWatch {
  #missed = 0;
  #cancel: () => void;

  constructor(clock: Clock, ping: () => void, onUnresponsive: () => void) {
    const tick = (): void => {
      if (this.#missed++ === MISSED_PINGS_MAX) return onUnresponsive();
      ping();
      this.#cancel = clock.after(PING_MS, tick);
    };
    this.#cancel = clock.after(PING_MS, tick);
  }

  /** True if the process has not responded for several seconds. */
  get isLate(): boolean {
    return this.#missed > LATE_PINGS;
  }

  onResponse(): void {
    this.#missed = 0;
  }

  close(): void {
    this.#cancel();
  }
}

/**
 * Returns a function that reports whether the process is busy, or has used CPU time since the previous call. The function
 * always returns true on a system without `/proc`. This distinguishes a busy process from a frozen one: recovery can block the
 * event loop, so neither responds to pings.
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
