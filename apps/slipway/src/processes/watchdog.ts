// Runs a program and terminates it when Slipway exits. The watchdog's standard input is a pipe from Slipway. When the pipe closes,
// the watchdog terminates the program and all of its descendants. Slipway also stops a program by closing the pipe, so a normal
// stop and a crash use the same code path.
//
//   node watchdog.ts GRACE_MS COMMAND_LINE < pipe
//
// The watchdog leads the process group in which the program runs, and exits with the program's exit code.

import { spawn } from "node:child_process";

import { killWindowsProcessTree } from "./kill-windows-tree.ts";

const EXIT_SIGNALLED = 128;
const [graceMs, commandLine] = process.argv.slice(2);
if (graceMs === undefined || commandLine === undefined)
  throw new Error("usage: watchdog.ts GRACE_MS COMMAND_LINE");

const isWindows = process.platform === "win32";
let isEnding = false;

// SIGTERM goes to the whole group, including the shell. The trap makes the shell wait for the program, which may need time
// to shut down. Unlike an ignored signal, a trap is not inherited by the program.
const program = spawn(isWindows ? commandLine : `trap : TERM; ${commandLine}`, {
  shell: true,
  windowsHide: true,
  stdio: ["ignore", "inherit", "inherit"],
});
program.on("error", (error) => {
  console.error(`could not be started: ${error.message}`);
  process.exit(EXIT_SIGNALLED);
});
program.on("exit", (code) => {
  // Kill any processes that the program leaves behind, because Slipway may have exited.
  if (isEnding && !isWindows) signalGroup("SIGKILL");
  process.exit(code ?? EXIT_SIGNALLED);
});

// `end` sends SIGTERM to the whole group, which includes this process.
process.on("SIGTERM", () => undefined);

for (const event of ["end", "close", "error"]) process.stdin.on(event, end);
process.stdin.resume();

function end(): void {
  if (isEnding) return;
  isEnding = true;
  if (isWindows) return killWindowsProcessTree(program);
  signalGroup("SIGTERM");
  setTimeout(() => signalGroup("SIGKILL"), Number(graceMs));
}

function signalGroup(signal: NodeJS.Signals): void {
  process.kill(-process.pid, signal);
}
