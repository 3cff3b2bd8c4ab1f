import { constants } from "node:os";
import { dirname, resolve } from "node:path";

import { DEV_MODE_SYMBOL, type Servable } from "@holdfast/protocol";
import type { Interceptor, ServedEndpoint } from "@holdfast/sdk";

import { type CliCommand, defineCommand, stringFlag } from "../command.ts";
import { GoProgram } from "../dev/go-program.ts";
import {
  DEV_DRAIN_MS,
  type DevChildToParentMessage,
  type DevParentToChildMessage,
} from "../dev/ipc-messages.ts";
import { importFileExports, loadServices, ImportedSdkLocator } from "../dev/load-services.ts";
import { toServicesLoadError } from "../dev/services-load-error.ts";
import { fileChangeStamp } from "../dev/watched-files.ts";
import { ExitCode } from "../exit-code.ts";
import { SIGNALLED } from "../server/shutdown-signal.ts";
import { readPort } from "../shared/option-parsers.ts";

/**
 * An internal command that `dev` starts in a child process with an IPC channel. The child exits when `dev` exits, even if
 * `dev` was killed.
 */
export const devServices: CliCommand = defineCommand({
  args: [{ name: "file", help: "the services file" }],
  options: {
    port: stringFlag("PORT", "port to listen on, if it is free"),
    "no-warnings": { type: "boolean", help: "do not warn about mistakes in handlers" },
  },
  async run({ args, options, environment }) {
    const file = resolve(environment.directory, args[0] ?? "");
    process.on("disconnect", () => process.exit());
    // A terminal sends SIGINT and SIGHUP to both processes. Ignore them, because `dev` decides when this process exits.
    for (const signal of ["SIGINT", "SIGHUP"]) process.on(signal, () => {});
    const stopped = untilStopped();
    const port = readPort(options.port, "--port") ?? 0;
    try {
      if (file.endsWith(".go")) await superviseGoProgram(dirname(file), port, stopped);
      const endpoint = await start(file, port, !options["no-warnings"]);
      await sendToParent({ kind: "ready", url: endpoint.url, port: endpoint.port });
      await endpoint.close({ drainTimeout: `${await stopped}ms` });
    } catch (error) {
      await sendToParent({ kind: "failed", error: toServicesLoadError(error, environment.directory) });
      process.exit(ExitCode.failed);
    }
    // Exit explicitly, because the services file may have open connections and timers.
    process.exit(ExitCode.ok);
  },
});

/** Runs a Go program as a child of this process, so that the program does not outlive `dev`. */
async function superviseGoProgram(directory: string, port: number, stopped: Promise<number>): Promise<never> {
  const program = new GoProgram({ directory, port, onSource: reportImported });
  void program
    .start(({ exitCode, signalCode }) =>
      process.exit(exitCode ?? SIGNALLED + constants.signals[signalCode ?? "SIGKILL"]),
    )
    .then(sendToParent, (error: unknown) =>
      sendToParent({ kind: "failed", error: toServicesLoadError(error, directory) }),
    );
  await program.stop(await stopped);
  process.exit(ExitCode.ok);
}

function reportImported(file: string): void {
  void sendToParent({ kind: "imported", file, stamp: fileChangeStamp(file) }); // Loading continues even if this fails.
}

async function start(file: string, port: number, warnings: boolean): Promise<ServedEndpoint> {
  const sdk = new ImportedSdkLocator();
  const reported = new Set<string>();
  const services = await loadServices(file, (imported) => {
    // Report each file once. Only the first report carries the stamp of the version that was actually loaded.
    if (reported.has(imported)) return;
    reported.add(imported);
    reportImported(imported);
  });
  const { serve } = await sdk.load();
  const interceptors = await findInterceptors(file);
  const serveAt = (at: number): Promise<ServedEndpoint> =>
    // `drainTimeout` is for older SDKs, whose `close` takes no timeout.
    serve({
      services: services as Servable[],
      port: at,
      ...(interceptors === undefined ? {} : { interceptors }),
      drainTimeout: `${DEV_DRAIN_MS.reload}ms`,
      // Older SDKs do not read `isDevelopment` from the server.
      ...(warnings && { [DEV_MODE_SYMBOL]: true }),
    });
  return serveAt(port).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "EADDRINUSE") return serveAt(0);
    throw error;
  });
}

/** An export of this name can also belong to another library, so a different shape only causes a warning. */
async function findInterceptors(file: string): Promise<readonly Interceptor[] | undefined> {
  const { interceptors } = await importFileExports(file);
  const hasHook = (each: unknown): boolean => "attempt" in Object(each) || "step" in Object(each);
  if (Array.isArray(interceptors) && interceptors.every(hasHook)) return interceptors as Interceptor[];
  if (interceptors !== undefined)
    process.stderr.write(
      "The export `interceptors` is ignored, because it is not an array such as [{ attempt, step }].\n",
    );
  return undefined;
}

/** Waits for a stop request. Resolves with the drain timeout for running steps, in milliseconds. */
function untilStopped(): Promise<number> {
  return new Promise((resolve) => {
    process.on("SIGTERM", () => resolve(DEV_DRAIN_MS.stop));
    process.on("message", (message: DevParentToChildMessage) => {
      if (message.kind === "stop") resolve(message.drainMs);
    });
  });
}

/** Sends a message to `dev`. Resolves once it has been sent, so that the process can then exit. */
function sendToParent(message: DevChildToParentMessage): Promise<void> {
  return new Promise((resolve) => {
    if (process.send === undefined) resolve();
    else process.send(message, undefined, {}, () => resolve());
  });
}
