import type { Command } from "commander";

import { dataFormatText } from "../../model/replica-status.ts";
import { SlipwayError } from "../../web/api/client.ts";
import { CliExitCode, type CliActionWrapper } from "../command-context.ts";
import { promptYesNo } from "../prompts.ts";

const QUESTION = "After this, you can go back to an older release only by restoring a backup.\nContinue?";

export function addFinishUpgradeCommand(program: Command, run: CliActionWrapper): void {
  program
    .command("finish-upgrade")
    .option("--yes", "skip the confirmation prompt")
    .summary("start the newest data format on upgraded replicas")
    .description(
      "Start the newest data format now, and migrate the database. Fails while an older replica runs. Afterward, an older release can no longer use the data.",
    )
    .action(
      run(async (context, { yes }: { readonly yes?: boolean }) => {
        if (yes !== true && !(await promptYesNo(context.caller, QUESTION))) return CliExitCode.overtaken;
        const status = await context.client.finishUpgrade().catch((error: unknown) => {
          if (!(error instanceof SlipwayError && error.code === "not_found")) throw error;
          throw new SlipwayError({
            status: 409,
            code: "upgrade_blocked",
            detail:
              "The upgrade cannot be finished: the leader or single server runs release 0.6.0 or earlier.",
            hint: "Upgrade every replica, and retry. A single server needs no such command.",
          });
        });
        context.result(status, () => dataFormatText(status));
        return CliExitCode.ok;
      }),
    );
}
