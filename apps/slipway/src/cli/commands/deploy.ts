import { randomUUID } from "node:crypto";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import type { Command } from "commander";

import type { DeploymentDetail } from "../../operations/views.ts";
import { SlipwayError, type SlipwayClient } from "../../web/api/client.ts";
import type { SlipwayCli, CliActionWrapper } from "../command-context.ts";
import { printWatchHint, watchDeployment } from "../watch-deployment.ts";
import { SKIP_CANARY_OPTION } from "./canary.ts";

const RETRY_MS = 500;

interface DeployOptions {
  readonly project?: string;
  readonly env?: string;
  readonly image?: string;
  readonly skipCanary?: boolean;
  readonly detach?: boolean;
}

export function addDeployCommand(program: Command, run: CliActionWrapper): void {
  program
    .command("deploy")
    .argument("[folder]", "application directory", ".")
    .summary("deploy an application")
    .description(
      "Deploy an application and show its progress until it is live or fails. Ctrl-C asks whether to cancel the deployment.",
    )
    .option("--project <name>", "project name; default: the application's name")
    .option("--env <name>", "deploy to a preview environment with its own URL instead of production")
    .option(
      "--image <name>",
      "deploy this image, by digest or tag; only settings are read from the directory",
    )
    .option(...SKIP_CANARY_OPTION)
    .option("--detach", "do not wait for the deployment to finish")
    .action(
      run(async (context, folder: string, options: DeployOptions) => {
        const started = await begin(context, resolve(context.caller.folder, folder), options);
        return options.detach === true ? printWatchHint(context, started) : watchDeployment(context, started);
      }),
    );
}

async function begin(
  context: SlipwayCli,
  directory: string,
  { project, env: environment, image, skipCanary }: DeployOptions,
): Promise<DeploymentDetail> {
  const { client, isHere } = context.slipway;
  const target = {
    ...(project === undefined ? {} : { project }),
    ...(environment === undefined ? {} : { environment }),
    ...(skipCanary === undefined ? {} : { skipCanary }),
    key: randomUUID(),
  };
  if (image !== undefined) {
    const { readFolderSettings } = await import("../../builders/app-source.ts");
    const settings = await readFolderSettings(directory, (text) =>
      context.caller.printError(`Warning: ${text}`),
    );
    return send(context, { image, settings, ...target });
  }
  try {
    if (isHere) return await send(context, { directory, ...target });
  } catch (error) {
    // Such a server reads no local directories, but it accepts an upload if its builds run as Jobs.
    if (!(error instanceof SlipwayError) || error.code !== "images_only") throw error;
  }
  const { uploadSource } = await import("../upload-source.ts");
  return uploadSource(
    directory,
    client,
    (source) => send(context, { ...source, ...target }),
    context.caller.printError,
  );
}

/**
 * Requests the deployment. If the database becomes unavailable during the request, retries until it recovers. The request's
 * idempotency key makes the retries safe.
 */
async function send(
  context: SlipwayCli,
  requested: Parameters<SlipwayClient["deploy"]>[0],
): Promise<DeploymentDetail> {
  for (let hasStarted = false; ; hasStarted = true) {
    try {
      return await context.client.deploy(requested);
    } catch (error) {
      if (!(error instanceof SlipwayError)) throw error;
      if (error.code !== "database_away_meanwhile" && !(hasStarted && error.code === "database_away"))
        throw error;
      if (!hasStarted && context.options.json !== true)
        context.print(`${error.message} The deployment is waiting for the database.`);
    }
    await sleep(RETRY_MS);
  }
}
