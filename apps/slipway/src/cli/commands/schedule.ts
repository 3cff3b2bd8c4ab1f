import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import { escapeLine } from "@holdfast/ui/text";
import type { Command } from "commander";

import type { ScheduledRunHistory } from "../../model/schedules/schedule-view.ts";
import { formatRelative } from "../../text/format-time.ts";
import { runOutcomeText } from "../../text/schedule-report.ts";
import { terminalTable } from "../../text/table.ts";
import { CliExitCode, type CliActionWrapper, type SlipwayCli } from "../command-context.ts";
import { resolveCliEnvironment } from "../resolve-target.ts";

const POLL_MS = 1_000;

interface ScheduleOptions {
  readonly project?: string;
  readonly env?: string;
}

interface RunOptions extends ScheduleOptions {
  readonly detach?: boolean;
  readonly key?: string;
}

export function addScheduleCommands(program: Command, run: CliActionWrapper): void {
  const schedule = program.command("schedule").description("Run a scheduled command now, or list its runs.");
  const subcommand = (name: string): Command =>
    schedule
      .command(name)
      .argument("<name>", "name of the scheduled command")
      .option("--project <name>", "project name; optional if there is only one project")
      .option("--env <name>", "environment; default: production");
  subcommand("run")
    .option("--detach", "do not wait for the result")
    .option(
      "--key <key>",
      "idempotency key; repeating the command with this key within a day starts no second run",
    )
    .description("Run a scheduled command now, and wait for its result. Ctrl-C does not stop the run.")
    .action(run(runNow));
  subcommand("history")
    .description("List the recent runs of a scheduled command, newest first.")
    .action(
      run(async (context, name: string, { project, env }: ScheduleOptions) => {
        const { place } = await resolveCliEnvironment(context, project, env);
        const history = await context.client.scheduledRuns(place, name);
        context.result(history, () => historyTable(context, history));
      }),
    );
}

async function runNow(context: SlipwayCli, name: string, options: RunOptions): Promise<number> {
  const { client, caller } = context;
  const { place } = await resolveCliEnvironment(context, options.project, options.env);
  const started = await client.runScheduledCommand(place, name, options.key ?? randomUUID());
  const logCommand = context.command(`logs ${started.deployment} --source schedule.${name}`);
  const startText = `Started "${name}" on ${started.deployment}. To see its output: ${logCommand}`;
  if (options.detach === true) {
    context.result(started, () => startText);
    return CliExitCode.ok;
  }
  if (context.options.json !== true) caller.printError(startText);
  for (; ; await sleep(POLL_MS)) {
    const { running, runs } = await client.scheduledRuns(place, name);
    if (running?.manual?.id === started.manual?.id) continue;
    const ended = runs.find(({ manual }) => manual?.id === started.manual?.id);
    if (ended === undefined)
      throw new Error(`The result of the run is not in the history. To see its output: ${logCommand}`);
    context.result(ended, () => escapeLine(`Result: ${runOutcomeText(ended)}`));
    return ended.outcome === "succeeded" ? CliExitCode.ok : CliExitCode.failed;
  }
}

function historyTable({ caller }: SlipwayCli, { running, runs }: ScheduledRunHistory): string {
  const now = Date.now();
  const all = [
    ...(running === undefined ? [] : [{ ...running, endedAt: now, result: "running" }]),
    ...runs.map((each) => ({ ...each, result: runOutcomeText(each) })),
  ];
  if (all.length === 0) return "This command has not run yet.";
  const rows = all.map(({ startedAt, endedAt, manual, deployment, result }) => [
    formatRelative(startedAt, now),
    `${Math.max(0, Math.round((endedAt - startedAt) / 1_000))}s`,
    escapeLine(manual === undefined ? "schedule" : `manual (${manual.actor})`),
    deployment,
    escapeLine(result),
  ]);
  return terminalTable(["STARTED", "DURATION", "TRIGGER", "DEPLOYMENT", "RESULT"], rows, caller.terminal);
}
