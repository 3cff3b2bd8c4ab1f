// Slipway, a deployment platform. `slipway --help` lists its commands.

import { enableCompileCache } from "node:module";

// The launcher (tools/launcher.mjs) represents this process, so `kill -9` of it is a crash of Slipway: the applications keep running, and the
// data directory is free for the next start.
if (process.send !== undefined) {
  const crash = (): void => void process.kill(process.pid, "SIGKILL");
  if (!process.connected) crash();
  process.once("disconnect", crash).channel?.unref();
}

// Every user of this machine can read the command line of a process. The launcher has the same rule.
if (/:\/\/[^:]*:.*@|\0--token|\0env\0(.*\0)?set\0/s.test(process.argv.join("\0"))) process.title = "slipway";

// `npm start` has done this already. The line is for programs that start this file directly, and comes before what it speeds up.
enableCompileCache();
const { callerOf } = await import("./cli/caller.ts");
const { runCommandLine } = await import("./cli/program.ts");

/** Time for writing the last output, ms. */
const EXIT_MS = 500;

process.exitCode = await runCommandLine(process.argv.slice(2), callerOf(process));
// Everything important has ended. Do not wait for remaining timers or connections, for example of a deployed program.
setTimeout(() => process.exit(), EXIT_MS).unref();
