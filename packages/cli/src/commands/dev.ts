import { resolve } from "node:path";

import { startServer } from "@holdfast/server";

import { usageError } from "../cli-error.ts";
import { type CliCommand, defineCommand, stringFlag } from "../command.ts";
import { ApplicationFollower } from "../dev/application-follower.ts";
import { loadDevConfig } from "../dev/dev-config.ts";
import { DevDeployment } from "../dev/dev-deployment.ts";
import { DEV_DIRECTORY, readLastDevPort, wipeDevDirectory } from "../dev/dev-directory.ts";
import { DevReporter } from "../dev/dev-reporter.ts";
import { DevSession } from "../dev/dev-session.ts";
import { parseDevTarget } from "../dev/dev-target.ts";
import { envFileOption } from "../dev/env-files.ts";
import { shouldUseColor } from "../output/colors.ts";
import type { CliOutput } from "../output/output.ts";
import type { CliEnv } from "../process-environment.ts";
import { serverOptionSpecs, inProcessAdmin } from "../server/server-options.ts";
import { createShutdownSignal, waitForAbort } from "../server/shutdown-signal.ts";
import { engineFailureExitCode, toStartupError } from "../server/start-failure.ts";
import { readPort } from "../shared/option-parsers.ts";

export const dev: CliCommand = defineCommand({
  description:
    "Runs a server, and a separate process for the services, objects and workflows that the file exports. That process " +
    "restarts when you save the file or one of its imports. The server keeps running, and invocations continue with the new code. " +
    "Data is kept between runs. For Go, specify the directory of a main package that serves its handlers on the port in the " +
    "variable PORT. The package is rebuilt when you save. With a URL, the server follows an application that you run " +
    "yourself, and registers it whenever it changes.",
  args: [
    {
      name: "file|url",
      help: "TypeScript or JavaScript file that exports services, directory of a Go program, or URL that serves handlers",
    },
  ],
  options: {
    ...serverOptionSpecs,
    data: stringFlag("DIR", `data directory; default ${DEV_DIRECTORY}`),
    "service-port": stringFlag("PORT", "port for your services; default: the port of the previous run"),
    "env-file": envFileOption,
    fresh: { type: "boolean", help: "delete all data before starting" },
    "no-warnings": { type: "boolean", help: "do not warn about mistakes in handlers" },
  },
  examples: [
    { line: "holdfast dev services.ts", help: "start the server and print example calls" },
    { line: "holdfast dev http://localhost:3000/api/holdfast", help: "follow a route of your web app" },
    { line: "holdfast dev ./cmd/workflows", help: "build and run a Go program" },
    { line: "holdfast dev src/services.ts --fresh", help: "start with an empty data directory" },
    {
      line: "holdfast dev services.ts --ingress-port 0 --admin-port 0 --json",
      help: "for scripts: one JSON event per line",
    },
  ],
  async run({ args, options, out, environment }) {
    const { directory } = environment;
    const target = parseDevTarget(args[0] ?? "", directory);
    const isUrl = "url" in target;
    for (const name of ["env-file", "service-port"] as const)
      if (isUrl && (options[name]?.length ?? 0) > 0)
        throw usageError(`--${name} cannot be used with a URL`, {
          hint: "Remove the option, and configure the application's own server instead.",
        });
    const servicePort = readPort(options["service-port"], "--service-port");
    const { config, notice } = loadDevConfig(options, environment);
    const data = resolve(directory, config.values.data);
    if (options.fresh) await wipeDevDirectory(data, { keepsKey: isUrl });
    const reporter = new DevReporter(out, directory);
    using stop = createShutdownSignal(() => out.note("Stopping."));
    let follower: ApplicationFollower | undefined;
    let loadedAt = Date.now();
    const warnings = !options["no-warnings"];
    const server = await startServer({
      config,
      isDevelopment: warnings,
      // An application can run edited code before this process learns of the edit.
      hadOtherCode: (url, createdAt) => (isUrl ? url === target.url : createdAt < loadedAt),
      followedUrl: isUrl ? target.url : undefined,
      onFailed: (reason) => process.exit(engineFailureExitCode(reason)),
      onLog: (line) => {
        reporter.log(line, !isUrl);
        follower?.observe(line);
      },
    }).catch((error: unknown) => {
      throw toStartupError(error, data);
    });
    const { engine, ingressUrl, adminUrl } = server;
    reporter.server({ ingressUrl, adminUrl, data, identityKey: isUrl ? engine.identityKey : undefined });
    if (notice !== undefined) reporter.warning(notice);
    if (engine.isPassive) {
      reporter.warning("The data is passive. Your services start after you run holdfast activate.");
      await Promise.race([new Promise<void>((done) => engine.whenActive(done)), waitForAbort(stop)]);
    }
    const lastPort = readLastDevPort(data);
    const deployment = new DevDeployment({
      server,
      admin: inProcessAdmin(server, config),
      reporter,
      lastPort,
    });
    const variables = childVariables(environment, out);
    const common = { deployment, reporter, stop, directory, variables, warnings };
    if (isUrl) {
      follower = new ApplicationFollower({ ...common, url: target.url, engine });
      await follower.run();
    } else
      await new DevSession({
        ...common,
        file: target.file,
        envFiles: options["env-file"].map((name) => resolve(directory, name)),
        data,
        port: servicePort ?? lastPort ?? 0,
        onLoad: () => (loadedAt = Date.now()),
      }).run();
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
