/**
 * Finds processes that an earlier Slipway run left behind. Normally there are none, because each program's watchdog or
 * supervisor stops it. This module handles the case in which the watchdog or supervisor was killed but the program was not.
 *
 * Every program that Slipway starts has its owner directory in an environment variable, which its children inherit. The
 * holder of the data directory's lock may therefore kill every process with that variable. On Windows, the environment of
 * another process cannot be read, so nothing is found.
 */

import { readdirSync, readFileSync } from "node:fs";
import { sep } from "node:path";

import { findPidsByEnvWithPs } from "./ps-and-lsof.ts";

/** Set in every process that Slipway starts. Holds the data directory, or the subdirectory that the program belongs to. */
export const PROCESS_OWNER_ENV_VAR = "SLIPWAY_OWNER";

/**
 * Together, these limit the wait for killed processes to about one second. A killed process that still exists after that is
 * blocked on disk I/O, so there is no need to wait for it.
 */
const ROUNDS_MAX = 200;
const PAUSE_MS = 5;

/** Returns the PIDs of the processes that belong to the directory or its subdirectories, excluding this process. */
export function findOwnedProcesses(directory: string): readonly number[] {
  const mark = `${PROCESS_OWNER_ENV_VAR}=${directory}`;
  return findByVariable((variable) => variable === mark || variable.startsWith(mark + sep));
}

/**
 * Kills the processes that belong to exactly this directory, including any that they start in the meantime. Waits a limited
 * time for them to exit. Returns the number of processes killed. The caller must hold the data directory's lock.
 */
export function killOrphans(owner: string): number {
  return killByEnvVar(`${PROCESS_OWNER_ENV_VAR}=${owner}`);
}

/** Like `killOrphans`, for all processes whose environment contains `mark`, given as "NAME=value". */
export function killByEnvVar(mark: string): number {
  const killed = new Set<number>();
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const pids = findByVariable((variable) => variable === mark);
    if (pids.length === 0) break;
    for (const pid of pids) {
      killed.add(pid);
      signalProcess(pid, "SIGKILL");
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PAUSE_MS);
  }
  return killed.size;
}

function findByVariable(matches: (variable: string) => boolean): readonly number[] {
  if (process.platform === "darwin") return findPidsByEnvWithPs(matches).filter((pid) => pid !== process.pid);
  if (process.platform !== "linux") return [];
  return listPids()
    .filter((name) => name !== String(process.pid))
    .filter((pid) => readProcFile(pid, "environ").split("\0").some(matches))
    .map(Number);
}

/** Inspects and signals processes that may exit at any time. */
export function signalProcess(pid: number, signal: number | NodeJS.Signals): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false; // The process has exited, or belongs to another user.
  }
}

/** Reads a file under /proc. Returns an empty string if the process has exited or belongs to another user. */
export function readProcFile(pid: number | string, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return "";
  }
}

/** Returns the process group: the third field after the program name, which may itself contain spaces and parentheses. */
export function readProcessGroupId(pid: string): number {
  const stat = readProcFile(pid, "stat");
  return Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[2]);
}

/** Lists the IDs of all processes. Requires Linux. */
export function listPids(): readonly string[] {
  return readdirSync("/proc").filter((name) => /^\d+$/.test(name));
}
