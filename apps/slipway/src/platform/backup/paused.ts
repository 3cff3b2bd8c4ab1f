import { spawn } from "node:child_process";
import { once } from "node:events";

/** The shell lets them go on when its input ends. So they also do if this process is killed. */
const PAUSE = `trap '' HUP INT TERM PIPE; kill -STOP "$@"; echo; read -r _; kill -CONT "$@"`;

/** The processes stand still during `work`. What is sent to them waits. */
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
    if (shell.signalCode !== null) resume(pids);
  }
}

/** For when that shell has been killed. A paused supervisor answers nobody, so that its program could not even be ended. */
export function resume(pids: readonly number[]): void {
  for (const pid of pids) {
    try {
      process.kill(pid, "SIGCONT");
    } catch {
      // ESRCH: it has ended meanwhile.
    }
  }
}
