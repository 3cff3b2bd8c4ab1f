import type { Command } from "commander";

import { CliExitCode, type CliActionWrapper } from "../command-context.ts";
import { promptYesNo } from "../prompts.ts";

const QUESTION =
  "Slipway will start the applications, resume interrupted work, and take over its Kubernetes objects and connected repositories. " +
  "If the original server is still running, everything runs twice.\nContinue?";

export function addActivateCommand(program: Command, run: CliActionWrapper): void {
  program
    .command("activate")
    .option("--yes", "skip the confirmation prompt")
    .summary("let restored data start applications and accept changes")
    .description(
      "Activate a running Slipway that is passive, because its data was restored from a backup with a restore window. Stop the original server first. An activation cannot be undone.",
    )
    .action(
      run(async (context, { yes }: { readonly yes?: boolean }) => {
        const { client, caller } = context;
        const isPassive = (await client.machine()).passive !== undefined;
        if (isPassive && yes !== true && !(await promptYesNo(caller, QUESTION))) return CliExitCode.overtaken;
        if (isPassive) await client.activate();
        context.result({ wasPassive: isPassive }, () =>
          isPassive ? "Slipway is active. Its live deployments are starting." : "Slipway is already active.",
        );
        return CliExitCode.ok;
      }),
    );
}
