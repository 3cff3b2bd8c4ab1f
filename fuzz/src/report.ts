/** Formats the results of a run as the table in docs/internals/testing.md. */
import type { TargetReport } from "./engine/supervisor.ts";

export function formatResults(reports: readonly TargetReport[]): string {
  const rows = reports.map(
    ({ name, executions, corpusFiles, blocks, findings }) =>
      `| ${name} | ${executions.toLocaleString("en-US")} | ${corpusFiles} | ${blocks} | ${findings} |`,
  );
  return [
    "| Target | Executions | Corpus size | Blocks covered | Findings |",
    "|---|---:|---:|---:|---:|",
    ...rows,
  ].join("\n");
}
