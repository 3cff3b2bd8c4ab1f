import { existsSync } from "node:fs";
import { resolve } from "node:path";

import { closestName } from "@holdfast/protocol";
import type { Command } from "commander";

import { refuseHalfRestored } from "../../platform/backup/marks.ts";
import {
  commandFlags,
  readConfig,
  UsageError,
  type Config,
  type GivenSettings,
} from "../../platform/config.ts";
import { DataLockedError } from "../../platform/data-lock.ts";
import type { CommandContext } from "../command-context.ts";
import { ExitCode } from "../exit-code.ts";
import type { StartCommand } from "../foreground.ts";
import type { Runner } from "../runner.ts";

interface StartOptions extends GivenSettings {
  readonly once?: boolean;
  readonly keepApps?: boolean;
}

const KEEP_APPS = [
  "--keep-apps",
  "when it is stopped, leave the applications running for the next start, which has a minute",
] as const;

/** Slipway itself: without a command, and as `serve`. */
export function addStart(program: Command, run: Runner): void {
  program
    .argument("[folder]", "an application to deploy at the start; without one, the sample")
    .option("--once", "stop when the deployment has come to its end")
    .option(...KEEP_APPS)
    .action(
      run(async (context, folder: string | undefined, options: StartOptions) => {
        const directory = folder === undefined ? undefined : resolve(context.caller.folder, folder);
        if (directory !== undefined && !existsSync(directory)) throw unknownWord(folder ?? "", program);
        return start(context, options, directory === undefined ? "sample" : { directory });
      }),
    );
  program
    .command("serve")
    .summary("start without deploying anything")
    .description("Start without deploying anything, for a service manager.")
    .option(...KEEP_APPS)
    .action(run((context) => start(context, context.options as StartOptions, "nothing")));
}

async function start(
  { caller }: CommandContext,
  options: StartOptions,
  deploy: StartCommand["deploy"],
): Promise<ExitCode> {
  const config = readConfig(options, caller.environment, caller.folder);
  refuseHalfRestored(config.dataDirectory);
  const { once = false, keepApps = false } = options;
  const command = { deploy, once, keepApps, program: caller.program };
  try {
    // Most commands ask a running Slipway, and need none of its parts.
    const { Foreground } = await import("../foreground.ts");
    return (await Foreground.run(config, command, caller.terminal)) === 0 ? ExitCode.ok : ExitCode.failed;
  } catch (error) {
    if (!(error instanceof DataLockedError)) throw error;
    caller.printError(lockedText(error, config, command));
    return ExitCode.failed;
  }
}

function lockedText(error: DataLockedError, config: Config, { deploy, program }: StartCommand): string {
  const pid = error.holder?.pid;
  const flags = commandFlags(config);
  const directory = typeof deploy === "object" ? deploy.directory : "path/to/app";
  const rows = [
    ["deploy into it", `${program} deploy ${directory}${flags}`],
    ["see what it does", `${program} status${flags}`],
    ...(pid === undefined ? [] : [["stop it", `kill ${pid}`]]),
    ["run another beside", `${program} --data another/directory`],
  ];
  return [error.message, ...rows.map(([what = "", line]) => `  ${what.padEnd(18)}  ${line}`)].join("\n");
}

function unknownWord(word: string, program: Command): UsageError {
  const names = program.commands.map((command) => command.name());
  const closest = closestName(word, names);
  const hint = closest === undefined ? "" : ` Did you mean "${closest}"?`;
  return new UsageError(`There is neither a command nor a folder "${word}".${hint}`);
}
