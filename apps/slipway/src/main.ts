// Slipway, a deployment platform. `slipway --help` lists its commands.

import { enableCompileCache } from "node:module";

// Users see the launcher (tools/launcher.mjs) as the Slipway process, so `kill -9` on the launcher must kill this process
// too. The applications keep running. The data directory is released for the next start.
if (process.send !== undefined) {
  const crash = (): void => void process.kill(process.pid, "SIGKILL");
  if (!process.connected) crash();
  process.once("disconnect", crash).channel?.unref();
}

// Hide secrets, because every user of this machine can read a process's command line. The launcher applies the same rule.
if (/:\/\/[^:]*:.*@|\0--token|\0env\0(.*\0)?set\0/s.test(process.argv.join("\0"))) process.title = "slipway";

// Enable the compile cache before the imports below. This matters only when the file is run directly, because `npm start`
// has already enabled the cache.
enableCompileCache();
const { toCliProcess } = await import("./cli/command-context.ts");
const { runSlipwayCli } = await import("./cli/program.ts");

/** The time allowed for flushing the remaining output. */
const EXIT_MS = 500;

process.exitCode = await runSlipwayCli(process.argv.slice(2), toCliProcess(process));
// All important work has finished. Do not wait for remaining timers or connections, such as those of a deployed program.
setTimeout(() => process.exit(), EXIT_MS).unref();
