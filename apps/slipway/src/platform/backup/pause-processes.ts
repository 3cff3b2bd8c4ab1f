import { spawn } from "node:child_process";
import { once } from "node:events";

import { signalProcess } from "../../processes/orphans.ts";

/**
 * A shell script that suspends the processes and resumes them when its standard input closes. This ensures that they resume
 * even if the current process is killed.
 */
const PAUSE = `trap '' HUP INT TERM PIPE; kill -STOP "$@"; echo; read -r _; kill -CONT "$@"`;

/** Suspends the processes while `work` runs. Data sent to them is queued. */
export async function whilePaused<Result>(
  pids: readonly number[],
  work: () => Promise<Result>,
): Promise<Result> {
  if (pids.length === 0) return work();
  const shell = spawn("/bin/sh", ["-c", PAUSE, "pause", ...pids.map(String)], {
    detached: true,
    stdio: ["pipe", "pipe", "ignore"],
  });
  const ended = once(shell, "exit");
  try {
    await Promise.race([once(shell.stdout, "data"), ended]);
    return await work();
  } finally {
    shell.stdin.destroy();
    await ended;
    if (shell.signalCode !== null) resumeProcesses(pids);
  }
}

/**
 * Resumes the processes directly. This is needed if the pausing shell was killed, because a supervisor that stayed suspended
 * could not even stop its program.
 */
export function resumeProcesses(pids: readonly number[]): void {
  for (const pid of pids) signalProcess(pid, "SIGCONT");
}
