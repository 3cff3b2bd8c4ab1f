import { parseDuration } from "@holdfast/sdk/v1";
import type { Command } from "commander";

import { requestsDeletionDelay } from "../../model/deletion-delay.ts";
import { UsageError } from "../../platform/config.ts";
import { formatRelative } from "../../text/format-time.ts";
import type { EnvironmentTarget } from "../../web/api/client.ts";
import { CliExitCode, type SlipwayCli, type CliActionWrapper } from "../command-context.ts";
import { promptYesNo } from "../prompts.ts";
import { isBackupArgument, restoreBackupFile } from "./backup.ts";

/** The API's limit. A longer reason, such as a commit message, must not prevent the deletion of a preview. */
const REASON_CHARACTERS_MAX = 1_000;

interface DeleteOptions {
  readonly env?: string;
  readonly after?: string;
  readonly reason?: string;
  readonly yes?: boolean;
}

export function addProjectCommands(program: Command, run: CliActionWrapper): void {
  program
    .command("delete")
    .argument("<project>")
    .option("--env <name>", "delete only this preview; it cannot be restored")
    .option("--after <time>", "grace period during which the project can be restored; default: 3d")
    .option("--reason <text>", "reason to record in the history")
    .option("--yes", "skip the confirmation prompt")
    .summary("delete a project after a grace period")
    .description(
      "Take a project offline immediately, and delete it with all its files after a grace period. You can restore the project during the grace period.",
    )
    .action(
      run(async (context, project: string, options: DeleteOptions) => {
        const { env, after = "3d", reason, yes } = options;
        if (env !== undefined) return removePreview(context, { project, environment: env }, options);
        const delay = parseDuration(after);
        if (delay === undefined)
          throw new UsageError(`--after must be a duration such as "3d" or "12h", but is "${after}".`);
        const date = dateText(Date.now() + delay);
        const question = `${project} will go offline now and will be deleted with all its files on ${date}.\nTo restore it before then: ${context.command(`restore ${project}`)}\nContinue?`;
        if (yes !== true && !(await promptYesNo(context.caller, question))) return CliExitCode.overtaken;
        const planned = await context.client.deleteProject(project, {
          after: `${delay}ms`,
          ...(reason === undefined ? {} : { reason }),
        });
        if (planned.isOld && (options.after ?? reason) !== undefined)
          context.warn(
            "A scheduled deletion keeps its --after and --reason. To change them, restore the project first.",
          );
        context.result(planned, () =>
          planned.dueAt <= Date.now()
            ? `${project} is offline and is being deleted.`
            : `${project} is offline and will be deleted ${formatRelative(planned.dueAt, Date.now())}, on ${dateText(planned.dueAt)}.${
                planned.isOld ? " The deletion was already scheduled." : ""
              }\nTo restore it: ${context.command(`restore ${project}`)}`,
        );
        return CliExitCode.ok;
      }),
    );
  program
    .command("restore")
    .argument("<project|file>")
    .option("--activate", "activate the restored data immediately, even if the backup has a restore window")
    .summary("restore a deleted project or a backup")
    .description(
      "Given a project, cancel its scheduled deletion and restart its live deployments. Given a backup file or its s3:// URL, verify it and restore it to an empty data directory (--data). The live deployments restart when Slipway next starts on that directory. If the backup has a restore window, they also wait for the activate command.",
    )
    .action(
      run(async (context, what: string, { activate = false }: { readonly activate?: boolean }) => {
        if (await isBackupArgument(context, what)) return restoreBackupFile(context, what, { activate });
        if (activate)
          throw new UsageError(
            `--activate applies only to a backup. To restore the project ${what}, omit it.`,
          );
        await context.client.restoreProject(what);
        context.result({ restored: what }, () => `${what} was restored. Its live deployments are starting.`);
      }),
    );
}

async function removePreview(
  context: SlipwayCli,
  target: Required<EnvironmentTarget>,
  { after, reason, yes }: DeleteOptions,
): Promise<CliExitCode> {
  if (requestsDeletionDelay(after))
    throw new UsageError(
      "--after cannot delay the deletion of a preview. Nothing was deleted. To delete the preview immediately and permanently, omit --after.",
    );
  const name = `${target.project} (${target.environment})`;
  const question = `${name} will be deleted with all its files. Continue?`;
  if (yes !== true && !(await promptYesNo(context.caller, question))) return CliExitCode.overtaken;
  await context.client.removePreview(
    target,
    reason ? { reason: reason.slice(0, REASON_CHARACTERS_MAX) } : {},
  );
  context.result({ removed: target }, () => `${name} is being removed.`);
  return CliExitCode.ok;
}

/** Formats a time in the user's time zone. */
function dateText(at: number): string {
  return new Date(at).toLocaleString("en-GB", { dateStyle: "full", timeStyle: "short" });
}
