import { escapeLine } from "@holdfast/ui/text";

import type { EndedScheduledRunView, ScheduledCommandView } from "../model/schedules/schedule-view.ts";
import { formatRelative } from "./format-time.ts";

interface EnvironmentSchedules {
  readonly project: string;
  readonly environment: string;
  readonly schedules: readonly ScheduledCommandView[] | undefined;
}

/** Returns the lines of the "Schedules" section of `status`, if there are any. `command` formats a Slipway command. */
export function scheduleSection(
  environments: readonly EnvironmentSchedules[],
  now: number,
  command: (words: string) => string,
): readonly string[] {
  const lines = environments.flatMap(({ project, environment, schedules = [] }) =>
    schedules.flatMap((schedule) => {
      const { name, cron, zone } = schedule;
      const logCommand = command(`logs ${project} --env ${environment} --schedule ${name}`);
      return [
        `  ${project} ${environment}: ${name} (${cron} ${zone})`,
        ...detailLines(schedule, now, logCommand).map((line) => `    ${line}`),
      ];
    }),
  );
  return lines.length === 0 ? [] : ["", "Schedules", ...lines.map(escapeLine)];
}

export function runOutcomeText({ outcome, reason }: EndedScheduledRunView): string {
  return `${outcome.replace("_", " ")}${reason === undefined ? "" : ` (${reason})`}`;
}

function detailLines(
  { nextAt, pausedReason, running, last, skipped, warning }: ScheduledCommandView,
  now: number,
  logCommand: string,
): readonly string[] {
  const lines: string[] = [];
  if (running !== undefined)
    lines.push(`Running: started ${formatRelative(running.startedAt, now)} on ${running.deployment}`);
  if (last !== undefined) {
    const reason = last.reason === undefined ? "" : ` (${last.reason})`;
    lines.push(`Last run: ${last.outcome.replace("_", " ")} ${formatRelative(last.endedAt, now)}${reason}`);
    if (last.outcome !== "succeeded" && last.outcome !== "not_started") lines.push(`Log: ${logCommand}`);
  }
  if (skipped !== undefined)
    lines.push(`Skipped: due ${formatRelative(skipped.dueAt, now)}. ${skipped.reason}`);
  if (warning !== undefined) lines.push(`Warning: ${warning}`);
  if (nextAt === null) return [...lines, `Paused: ${pausedReason}`];
  return [...lines, `Next run: ${nextAt < now ? "waiting, due " : ""}${formatRelative(nextAt, now)}`];
}
