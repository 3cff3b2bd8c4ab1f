/** Runs `slipway serve --rehearse` and prints its report. */

import { escapeLine } from "@holdfast/ui/text";

import { dryRunStartup, type BackupStartupRehearsal } from "../platform/backup/startup-dry-run.ts";
import { automationHeading, automationLines } from "../platform/backup/stored-automation.ts";
import type { Config } from "../platform/config.ts";
import { CliExitCode, type SlipwayCli } from "./command-context.ts";

export async function reportStartupDryRun(context: SlipwayCli, config: Config): Promise<CliExitCode> {
  const report = await dryRunStartup(config);
  context.result(report, () => format(report));
  return report.problems.length === 0 ? CliExitCode.ok : CliExitCode.failed;
}

function format(report: BackupStartupRehearsal): string {
  const sections: Record<string, readonly string[]> = {
    "A start would take over these deployments": report.deployments.map(
      ({ project, environment, number, status }) => `${project} ${environment} #${number}: ${status}`,
    ),
    "A start would take over these workflows": report.invocations.map(
      ({ handler, status, count }) => `${handler}: ${count} ${status}`,
    ),
    "These projects are scheduled for deletion": report.deletions.map(
      ({ project, dueAt }) => `${project}: due ${dueAt}`,
    ),
    "A start would delete the Kubernetes objects of this installation's other deployments":
      report.kubernetes.map(({ name, namespace }) => `region ${name}, namespace ${namespace}`),
    "A start would write to these systems": report.destinations.map(
      ({ setting, address }) => `${setting}: ${address}`,
    ),
    [automationHeading(report.automation.isPaused)]: [
      ...automationLines(report.automation),
      ...report.automation.alertReceivers.map((name) => `alert receiver ${name}`),
    ],
    "The data is damaged, so this report may be incomplete": report.problems,
  };
  return [
    "Rehearsal: nothing was started or changed.",
    `  Newest workflow record: ${report.lastRecordAt ?? "unknown"}`,
    ...(report.isPassive
      ? ["  The data is passive. A start does the following only after: slipway activate"]
      : []),
    ...Object.entries(sections).flatMap(([heading, lines]) =>
      lines.length === 0 ? [] : ["", heading, ...lines.map((line) => `  ${escapeLine(line)}`)],
    ),
  ].join("\n");
}
