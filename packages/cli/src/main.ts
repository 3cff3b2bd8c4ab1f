/** The CLI entry point. Runs the command given in the arguments of this process. */
import module from "node:module";

// Enable Node's compile cache, which makes the next start several times faster. bin/holdfast.mjs has already enabled it, but
// other programs may start this file directly.
module.enableCompileCache?.();
// A thread takes about as long to start as the server's code takes to load, so do both concurrently.
if (process.argv[2] === "serve") (await import("@holdfast/server/log-thread")).startSpareLogThread();
const { processCliEnvironment } = await import("./process-environment.ts");
const { runHoldfastCli } = await import("./run-command-line.ts");

// The reader may close the pipe, as in `holdfast invocations list | head`, or the output disk may be full. A server must
// keep running in both cases. A SIGTERM listener indicates that this process runs a server.
for (const stream of [process.stdout, process.stderr]) {
  stream.on("error", (error: NodeJS.ErrnoException) => {
    if (process.listenerCount("SIGTERM") > 0) return;
    if (error.code === "EPIPE") process.exit();
    // Fail if the result cannot be written to stdout. Ignore write errors on stderr.
    if (stream === process.stdout) throw error;
  });
}

process.exitCode = await runHoldfastCli(process.argv.slice(2), processCliEnvironment());
