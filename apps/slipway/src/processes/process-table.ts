/** Inspects and signals processes that may exit at any time. */

import { readdirSync, readFileSync } from "node:fs";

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
export function processGroup(pid: string): number {
  const stat = readProcFile(pid, "stat");
  return Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[2]);
}

/** Lists the IDs of all processes. Requires Linux. */
export function listPids(): readonly string[] {
  return readdirSync("/proc").filter((name) => /^\d+$/.test(name));
}
