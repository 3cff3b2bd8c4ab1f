/** Runs `holdfast serve --rehearse` and prints its report. */
import { escapeLine } from "@holdfast/protocol";
import { rehearse, type LoadedConfig, type Rehearsal } from "@holdfast/server";

import { ExitCode } from "../exit-code.ts";
import type { Output } from "../output/output.ts";
import { toStartupError } from "./start-failure.ts";

export async function reportRehearsal(config: LoadedConfig, out: Output): Promise<ExitCode> {
  const report = await rehearse(config).catch((error: unknown) => {
    throw toStartupError(error, config.values.data);
  });
  out.result(report, () => show(report, out));
  return report.problems.length === 0 ? ExitCode.ok : ExitCode.dataDamaged;
}

function show(report: Rehearsal, out: Output): void {
  out.print("Rehearsal: nothing was started or changed.");
  out.fields([
    ["  Newest record", report.lastRecordAt],
    ["  Partitions", String(report.partitions)],
    ["  Overdue timers", String(report.overdueTimers)],
  ]);
  const sections = {
    "A start would take over these invocations": report.invocations.map(
      ({ handler, status, count }) => `${handler}: ${count} ${status}`,
    ),
    "A start would call these deployments": report.deployments.map(
      ({ url, services }) => `${url}: ${services.join(", ")}`,
    ),
    "A start would run these schedules": report.schedules.map(({ name, dueAt }) => `${name}: due ${dueAt}`),
    "A start would read from Kafka and commit these offsets": report.subscriptions.map(
      ({ source, sink, groupId, offsets }) =>
        `${source} to ${sink}: group ${groupId}, offsets ${offsets.join(", ") || "unknown"}`,
    ),
    "A start would write to these systems": report.destinations.map(
      ({ setting, address }) => `${setting}: ${address}`,
    ),
    Warnings: report.warnings,
    "The data is damaged, so this report may be incomplete": report.problems,
  };
  for (const [heading, lines] of Object.entries(sections)) {
    if (lines.length > 0) out.heading(heading);
    for (const line of lines) out.print(`  ${escapeLine(line)}`);
  }
}
