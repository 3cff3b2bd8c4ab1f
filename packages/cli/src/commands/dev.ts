import { existsSync, readdirSync, statSync } from "node:fs";
import { basename, join, resolve } from "node:path";

import { startServer } from "@holdfast/server";

import { CliError, usageError } from "../cli-error.ts";
import { type CliCommand, defineCommand, stringFlag } from "../command.ts";
import { DEV_DIRECTORY, wipeDevDirectory } from "../dev/dev-directory.ts";
import { DevReporter } from "../dev/dev-reporter.ts";
import { DevSession } from "../dev/dev-session.ts";
import { envFileOption } from "../dev/env-files.ts";
import { ExitCode } from "../exit-code.ts";
import { shouldUseColor } from "../output/colors.ts";
import type { CliOutput } from "../output/output.ts";
import type { CliEnv } from "../process-environment.ts";
import { loadServerConfig, serverOptionSpecs, inProcessAdmin } from "../server/server-options.ts";
import { createShutdownSignal } from "../server/shutdown-signal.ts";
import { engineFailureExitCode, toStartupError } from "../server/start-failure.ts";
import { readPort } from "../shared/option-parsers.ts";

/** The file extensions of the other languages that have a Restate SDK. */
const OTHER_LANGUAGE = /\.(py|java|kt|rs)$/;

const SERVICES_FILES = ["services.ts", "services.mts", "services.js", "services.mjs"];

export const dev: CliCommand = defineCommand({
  description:
    "Runs a server, and a separate process for the services, objects and workflows that the file exports. That process " +
    "restarts when you save the file or one of its imports. The server keeps running, and invocations continue with the new code. " +
    "Data is kept between runs. For Go, specify the directory of a main package that serves its handlers on the port in the " +
    "variable PORT. The package is rebuilt when you save.",
  args: [
    {
      name: "file",
      help: "TypeScript or JavaScript file that exports services, or directory of a Go program",
    },
  ],
  options: {
    ...serverOptionSpecs,
    data: stringFlag("DIR", `data directory; default ${DEV_DIRECTORY}`),
    "service-port": stringFlag("PORT", "port for your services; default: the port of the previous run"),
    "env-file": envFileOption,
    fresh: { type: "boolean", help: "delete all data before starting" },
  },
  examples: [
    { line: "holdfast dev services.ts", help: "start the server and print example calls" },
    { line: "holdfast dev ./cmd/workflows", help: "build and run a Go program" },
    { line: "holdfast dev src/services.ts --fresh", help: "start with an empty data directory" },
    {
      line: "holdfast dev services.ts --ingress-port 0 --admin-port 0 --json",
      help: "for scripts: one JSON event per line",
    },
  ],
  async run({ args, options, out, environment }) {
    const path = resolve(environment.directory, args[0] ?? "");
    if (!existsSync(path)) throw missingFileError(args[0] ?? "", environment.directory);
    const file = isGoPackage(path) ? join(path, "*.go") : path;
    if (OTHER_LANGUAGE.test(file))
      throw usageError(`holdfast dev runs only TypeScript, JavaScript and Go, not ${args[0]}`, {
        hint: "Start your program separately, then run: holdfast serve --data ./data --service-url http://localhost:9080 (docs/start/go.md)",
      });
    const servicePort = readPort(options["service-port"], "--service-port");
    const config = loadServerConfig(options, environment, { data: DEV_DIRECTORY });
    const data = resolve(environment.directory, config.values.data);
    if (options.fresh) await wipeDevDirectory(data);
    const reporter = new DevReporter(out, environment.directory);
    using stop = createShutdownSignal(() => out.note("Stopping."));
    let loadedAt = Date.now();
    const server = await startServer({
      config,
      hadOtherCode: (_url, createdAt) => createdAt < loadedAt,
      onFailed: (reason) => process.exit(engineFailureExitCode(reason)),
      onLog: (line) => reporter.log(line),
    }).catch((error: unknown) => {
      throw toStartupError(error, data);
    });
    reporter.server({ ingressUrl: server.ingressUrl, adminUrl: server.adminUrl, data });
    const session = new DevSession({
      file,
      envFiles: options["env-file"].map((name) => resolve(environment.directory, name)),
      data,
      ingressUrl: server.ingressUrl,
      servicePort,
      admin: inProcessAdmin(server, config),
      reporter,
      onLoad: () => (loadedAt = Date.now()),
      stop,
      directory: environment.directory,
      variables: childVariables(environment, out),
    });
    await session.run();
    await server.close();
    reporter.stopped();
  },
});

/**
 * Returns the child's environment variables, with `FORCE_COLOR` set if our own output is colored. The child writes to a pipe
 * and would otherwise disable color.
 */
function childVariables({ variables, stdout }: CliEnv, out: CliOutput): CliEnv["variables"] {
  const isColoured = !out.isJson && shouldUseColor(stdout, variables);
  return isColoured ? { FORCE_COLOR: "1", ...variables } : variables;
}

function isGoPackage(path: string): boolean {
  return statSync(path).isDirectory() && readdirSync(path).some((name) => name.endsWith(".go"));
}

function missingFileError(file: string, directory: string): CliError {
  const existing = [basename(file), ...SERVICES_FILES]
    .flatMap((name) => [`src/${name}`, name])
    .find((path) => existsSync(resolve(directory, path)));
  return new CliError("file-not-found", `File not found: ${file}`, {
    exitCode: ExitCode.notFound,
    hint:
      existing === undefined
        ? "Specify the file that exports your services. To create a sample project, run holdfast init."
        : `Did you mean "${existing}"?`,
  });
}
