import { readFileSync } from "node:fs";

/**
 * Returns true if a process is running and is not a zombie. An exited process stays in the process table until its parent
 * reaps it. In a container, orphans are adopted by the first process, which may never reap them.
 */
export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    // The format is "PID (NAME) STATE …", where the name may contain any character.
    return process.platform !== "linux" || !/\) Z [^)]*$/.test(readFileSync(`/proc/${pid}/stat`, "latin1"));
  } catch {
    return false; // No process has this id.
  }
}
