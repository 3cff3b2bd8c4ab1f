import { parseDuration } from "@holdfast/sdk";
import type { Command } from "commander";

import { UsageError } from "../../platform/config.ts";
import { formatWhen } from "../../text/elapsed.ts";
import type { PlaceName } from "../../web/api/client.ts";
import { confirm } from "../ask.ts";
import type { CommandContext } from "../command-context.ts";
import { ExitCode } from "../exit-code.ts";
import type { Runner } from "../runner.ts";
import { meansBackup, restoreFile } from "./backup.ts";

interface DeleteOptions {
  readonly env?: string;
  readonly after: string;
  readonly reason?: string;
  readonly yes?: boolean;
}

/** Adds the commands that delete and restore a project. */
export function addProjectCommands(program: Command, run: Runner): void {
  program
    .command("delete")
    .argument("<project>")
    .option("--env <name>", "only this preview, which cannot be restored")
    .option("--after <time>", "how long it can be restored", "3d")
    .option("--reason <text>", "for the history")
    .option("--yes", "do not ask")
    .summary("delete a project, some days later")
    .description(
      "Take a project off the net at once, and delete it with all its files some days later. Until then it can be restored.",
    )
    .action(
      run(async (context, project: string, { env, after, reason, yes }: DeleteOptions) => {
        if (env !== undefined) return removePreview(context, { project, environment: env }, yes === true);
        const delay = parseDuration(after);
        if (delay === undefined)
          throw new UsageError(`--after is "${after}"; it has to be a time such as "3d" or "12h".`);
        const date = dateText(Date.now() + delay);
        const question = `${project} goes off the net now, and is deleted with all its files on ${date}.\nUntil then this brings it back: ${context.command(`restore ${project}`)}\nGo on?`;
        if (yes !== true && !(await confirm(context.caller, question))) return ExitCode.overtaken;
        const planned = await context.client.deleteProject(project, {
          after: `${delay}ms`,
          ...(reason === undefined ? {} : { reason }),
        });
        context.answer(planned, () =>
          planned.dueAt <= Date.now()
            ? `${project} is off the net, and is being deleted.`
            : `${project} is off the net, and is deleted ${formatWhen(planned.dueAt, Date.now())}, on ${dateText(planned.dueAt)}.${
                planned.isOld ? " That was planned already." : ""
              }\nTo bring it back: ${context.command(`restore ${project}`)}`,
        );
        return ExitCode.ok;
      }),
    );
  program
    .command("restore")
    .argument("<project|file>")
    .summary("take the deletion of a project back, or restore a backup")
    .description(
      "With a project: take its deletion back. What was live is live again soon. With the file of a backup: check it, and fill the empty data directory (--data) from it. The next start there brings back what was live.",
    )
    .action(
      run(async (context, what: string) => {
        if (await meansBackup(context, what)) return restoreFile(context, what);
        await context.client.restoreProject(what);
        context.answer({ restored: what }, () => `${what} is not deleted. What was live is being started.`);
      }),
    );
}

async function removePreview(
  context: CommandContext,
  place: Required<PlaceName>,
  isSure: boolean,
): Promise<ExitCode> {
  const name = `${place.project} (${place.environment})`;
  if (!isSure && !(await confirm(context.caller, `${name} is deleted with all its files. Go on?`)))
    return ExitCode.overtaken;
  await context.client.removePreview(place);
  context.answer({ removed: place }, () => `${name} is being removed.`);
  return ExitCode.ok;
}

/** Formats a time in the user's time zone. */
function dateText(at: number): string {
  return new Date(at).toLocaleString("en-GB", { dateStyle: "full", timeStyle: "short" });
}
