import { randomUUID } from "node:crypto";
import { resolve } from "node:path";

import type { Command } from "commander";

import type { DeploymentDetail } from "../../operations/views.ts";
import type { CommandContext } from "../command-context.ts";
import type { Runner } from "../runner.ts";
import { answerBegun, watchDeployment } from "../watch-deployment.ts";

interface DeployOptions {
  readonly project?: string;
  readonly env?: string;
  readonly detach?: boolean;
}

export function addDeploy(program: Command, run: Runner): void {
  program
    .command("deploy")
    .argument("[folder]", "the application", ".")
    .summary("deploy an application")
    .description(
      "Deploy an application, and show what happens until it is live or has failed. Ctrl-C asks whether to cancel it.",
    )
    .option("--project <name>", "default: what the application calls itself")
    .option("--env <name>", "another environment than production: a preview with an address of its own")
    .option("--detach", "do not wait for the end")
    .action(
      run(async (context, folder: string, options: DeployOptions) => {
        const begun = await begin(context, resolve(context.caller.folder, folder), options);
        return options.detach === true ? answerBegun(context, begun) : watchDeployment(context, begun);
      }),
    );
}

async function begin(
  context: CommandContext,
  directory: string,
  { project, env: environment }: DeployOptions,
): Promise<DeploymentDetail> {
  const { client, isHere } = context.slipway;
  const place = {
    ...(project === undefined ? {} : { project }),
    ...(environment === undefined ? {} : { environment }),
    key: randomUUID(),
  };
  if (isHere) return client.deploy({ directory, ...place });
  const { sendFolder } = await import("../send-folder.ts");
  return sendFolder(
    directory,
    client,
    (source) => client.deploy({ ...source, ...place }),
    context.caller.printError,
  );
}
